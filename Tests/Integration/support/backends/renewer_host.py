"""A kmsd with a renewer's machine, and simulated web servers that answer HTTP challenges from the thumbprint."""

import base64
import hashlib
import json
import sys
import threading
from contextlib import ExitStack
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives import serialization
from fleet import Link

from kms import running_kms
from processes import clean_environment, output_of, run, without_root
from stored_sites import store_chain
from tls_material import make_ca, make_key, written

DAY = timedelta(days=1)


def key_digest(certificate: x509.Certificate) -> str:
    info = certificate.public_key().public_bytes(
        serialization.Encoding.DER, serialization.PublicFormat.SubjectPublicKeyInfo
    )
    return hashlib.sha256(info).hexdigest()


def names_of(certificate: x509.Certificate) -> set[str]:
    names = certificate.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    return set(names.get_values_for_type(x509.DNSName))


class _Challenges(BaseHTTPRequestHandler):
    def do_GET(self):
        host = self.server.host
        is_answered = self.headers["Host"].split(":")[0] not in host.unanswered
        body = f"{self.path.rsplit('/', 1)[1]}.{host.thumbprint}".encode()
        self.send_response_only(200 if is_answered else 404)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


class ReportingServer:
    """A web server's app, which reports what a test says."""

    def __init__(self, host: "RenewerHost", name: str):
        self.host, self.name = host, name
        host("server", "add", name, "--group", "web", "--output", host.folder / f"{name}.kms")
        self.api_key = host("app", "show-key", name).strip()

    def report(self, serves: dict[str, x509.Certificate] | None = None, new_names=(), thumbprint=None, **fields):
        sites = [
            {"key": key, "name": key, "serial": f"{one.serial_number:X}", "public_key": key_digest(one),
             "state": "ok", "failure": False} | fields
            for key, one in (serves or {}).items()
        ]  # fmt: skip
        challenges = {"thumbprint": thumbprint or self.host.thumbprint, "new_names": list(new_names)}
        body = {"role": "server", "host": self.name, "version": "1", "sites": sites, "challenges": challenges}
        self.host.kms.ask("PUT", "/sys/v1/fleet/report", body, self.host.bearer(self.api_key))


class RenewerHost(ExitStack):
    """Calling it runs kmsctl as the administrator. The CA is reached through a `Link`."""

    def __init__(self, binaries, pebble, folder: Path):
        super().__init__()
        self.binaries, self.pebble, self.folder, self.state = binaries, pebble, folder, folder / "state"
        self.kms = self.enter_context(running_kms(binaries, folder / "kms"))
        self.binaries = replace(binaries, kmsctl=without_root(binaries.kmsctl, folder))
        self.to_ca = self.enter_context(Link(pebble.port))
        self.directory = f"https://127.0.0.1:{self.to_ca.port}/dir"
        self.thumbprint, self.unanswered = "", set()
        self.ca = make_ca("A CA without ACME")
        # Pebble's root counts as a public CA. A small trust store also saves time.
        trusted = written(folder / "trusted.pem", pebble.root.read_bytes() + self.ca.pem)
        self.options_file = folder / "renewer.conf"
        self.timer_env = clean_environment(SSL_CERT_FILE=str(trusted), KMSCTL_OPTIONS_FILE=str(self.options_file))
        self.env = self.timer_env | {
            "KMSCTL_ENDPOINT": self.kms.url,
            "KMSCTL_CA_FILE": str(self.kms.ca_file),
            "KMSCTL_SESSION": str(self.kms.directory / "session.json"),
        }
        server = self.enter_context(ThreadingHTTPServer(("127.0.0.1", pebble.challenge_port), _Challenges))
        server.host = self
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        self.callback(server.shutdown)

    def result(self, *arguments, code: int = 0, env=None):
        result = run(self.binaries.kmsctl, *arguments, env=env or self.env, check=False, cwd=self.folder)
        assert result.returncode == code, output_of(result)
        return result

    def __call__(self, *arguments, **options) -> str:
        return output_of(self.result(*arguments, **options))

    def json(self, *arguments, **options):
        return json.loads(self.result(*arguments, "--json", **options).stdout)

    def setup(self, *options, group="web", state=None, code: int = 0):
        """Returns the JSON result, or else the error. The web servers follow the account."""
        result = self.result(
            "renewer", "setup", "--group", group, "--acme-email", "admin@example.com", "--acme-server", self.directory,
            "--state", state or self.state, "--no-timer", "--sync-wait", "0s", "--json", *options,
            code=code, env=self.env | {"LEGO_CA_CERTIFICATES": str(self.pebble.ca_file)},
        )  # fmt: skip
        if code:
            return output_of(result)
        self.thumbprint = self.record(group)["thumbprint"]
        return json.loads(result.stdout)

    def record(self, group="web") -> dict:
        found = self.kms.ask("POST", "/crypto/v1/keys/info", {"name": f"{group}-renewer"})
        return json.loads(found["custom_metadata"]["kms-renewer"])

    def renew(self, *options, state=None, code: int = 0) -> str:
        """As the timer does: without a login, an endpoint or the CA's certificate in its environment."""
        return self("renewer", "run", "--state", state or self.state, *options, code=code, env=self.timer_env)

    def site(self, *arguments, **options) -> str:
        return self("site", *arguments, "--state", self.state, **options)

    def site_json(self, *arguments, **options):
        return self.json("site", *arguments, "--state", self.state, **options)

    def stored(self, key: str) -> x509.Certificate:
        found = self.kms.ask("POST", "/crypto/v1/keys/info", {"name": f"{key}-cert"})
        return x509.load_der_x509_certificate(base64.b64decode(found["value"]))

    def objects(self) -> dict[str, dict]:
        return {one["name"]: one for one in self.kms.ask("GET", "/crypto/v1/keys?limit=1000")}

    def bearer(self, api_key: str) -> str:
        return "Bearer " + self.kms.ask("POST", "/sys/v1/session/auth", None, f"Basic {api_key}")["access_token"]

    def store_chain(self, key: str, certificate: x509.Certificate, group_id: str, **record):
        store_chain(self.kms, group_id, key, certificate, {"renewal": "renewer"} | record)

    def adopt(self, name: str, days_left=80, key=None, certificate=None, manageable=True, group_id=None, **record):
        """A site whose key was on a disk. By default, its certificate lasts 90 days."""
        key, end = key or make_key(), datetime.now(UTC) + days_left * DAY
        certificate = certificate or self.ca.issue(name, key, end - 90 * DAY, end)
        group_id, label = group_id or self.kms.group_id, name.replace(".", "-")
        value = key.private_bytes(
            serialization.Encoding.DER, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
        )
        operations = ["SIGN", "VERIFY"] + ["APPMANAGEABLE"] * manageable
        body = {"name": label, "obj_type": "EC", "group_id": group_id, "key_ops": operations}
        self.kms.ask("PUT", "/crypto/v1/keys", body | {"value": base64.b64encode(value).decode()})
        self.store_chain(label, certificate, group_id, **record)
        return certificate

    def dns_options(self) -> list[str]:
        """Installs a DNS provider, which logs each name with its ZONE_TOKEN to `tokens`."""
        script = f"""#!{sys.executable}
import json, os, sys, urllib.request
action, name, value = sys.argv[1:]
print(name, os.environ["ZONE_TOKEN"], file=open("{self.folder}/tokens", "a"))
if action == "present":
    body = json.dumps(dict(host=name, value=value)).encode()
    urllib.request.urlopen("http://{self.pebble.dns_management}/set-txt", body)
"""
        written(self.folder / "dns", script.encode()).chmod(0o755)
        lines = f"EXEC_PATH={self.folder}/dns\nEXEC_POLLING_INTERVAL=1\nEXEC_SEQUENCE_INTERVAL=1\nZONE_TOKEN=shared\n"
        written(self.options_file, lines.encode())
        # Pebble's DNS server has no SOA and NS records.
        return ["--", "--dns", "exec", "--dns.resolvers", self.pebble.dns, "--dns.disable-cp"]
