"""Pebble, the ACME test CA, with a DNS server that resolves every name to 127.0.0.1."""

import json
import ssl
import urllib.request
from pathlib import Path

from processes import Service, clean_environment, free_port, is_listening, run, wait_until


class Pebble:
    """It validates HTTP challenges at `challenge_port`. Usable with `with`."""

    def __init__(self, folder: Path, challenge_port: int | None = None, lifetime: int = 47 * 86_400, program="pebble"):
        folder.mkdir()
        self.port, self._management, dns = free_port(), free_port(), free_port()
        self.challenge_port = challenge_port or free_port()
        # The certificate of the ACME API, and the root of the issued ones.
        self.ca_file, self.root = folder / "api.pem", folder / "root.pem"
        run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-noenc",
            "-subj", "/CN=Pebble", "-addext", "subjectAltName=IP:127.0.0.1",
            "-keyout", folder / "api.key", "-out", self.ca_file)  # fmt: skip
        settings = {
            "listenAddress": f"127.0.0.1:{self.port}",
            "managementListenAddress": f"127.0.0.1:{self._management}",
            "certificate": str(self.ca_file),
            "privateKey": str(folder / "api.key"),
            "httpPort": self.challenge_port,
            "tlsPort": free_port(),
            "certificateValidityPeriod": lifetime,
            "profiles": {"default": {"description": "", "validityPeriod": lifetime}},
        }
        (folder / "pebble.json").write_text(json.dumps({"pebble": settings}))
        env = clean_environment(PEBBLE_VA_NOSLEEP="1", PEBBLE_WFE_NONCEREJECT="0", PEBBLE_AUTHZREUSE="100")
        self.dns, self.dns_management = f"127.0.0.1:{dns}", f"127.0.0.1:{free_port()}"
        unused = ["-http01=", "-https01=", "-tlsalpn01=", "-defaultIPv6="]
        names = ["pebble-challtestsrv", "-dns01", self.dns, "-management", self.dns_management, *unused]
        self._names = Service(names, env, folder / "dns.log")
        self._ca = Service([program, "-config", folder / "pebble.json", "-dnsserver", self.dns], env, folder / "log")

    def __enter__(self):
        self._names.start()
        self._ca.start()
        wait_until(lambda: is_listening(self.port) and is_listening(self._management), "Pebble's start")
        self.root.write_bytes(self._get("roots/0"))
        return self

    def _get(self, path: str) -> bytes:
        handler = urllib.request.HTTPSHandler(context=ssl.create_default_context(cafile=self.ca_file))
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), handler)
        with opener.open(f"https://127.0.0.1:{self._management}/{path}") as response:
            return response.read()

    def status(self, serial: int) -> dict:
        return json.loads(self._get(f"cert-status-by-serial/{serial:x}"))

    def __exit__(self, *_):
        self._ca.stop()
        self._names.stop()

    def issued(self) -> int:
        return self._ca.text().count("Issued certificate serial")
