"""Pebble, the ACME test CA, with a DNS server that resolves every name to 127.0.0.1."""

import base64
import http.client
import json
import ssl
import threading
import urllib.request
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

from processes import Service, clean_environment, free_port, is_listening, output_of, run, wait_until


def _dns_options(address: str) -> list[str]:
    """Pebble 2.10 has another name for the option than 2.4, and would also serve DNS over HTTPS on a fixed port."""
    usage = output_of(run("pebble-challtestsrv", "-help", check=False))
    options = ["-dnsserver" if "-dnsserver" in usage else "-dns01", address]
    return [*options, "-doh="] if "-doh" in usage else options


class Pebble:
    """It validates HTTP challenges at `challenge_port`, and reuses validations as Let's Encrypt does."""

    def __init__(
        self,
        folder: Path,
        challenge_port: int | None = None,
        lifetime: int = 47 * 86_400,
        program="pebble",
        eab=None,
        port: int | None = None,
    ):
        """With `eab`, a MAC key for each key identifier, it requires external account binding."""
        folder.mkdir()
        self.port, self._management, dns = port or free_port(), free_port(), free_port()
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
            "externalAccountBindingRequired": bool(eab),
            "externalAccountMACKeys": eab or {},
        }
        (folder / "pebble.json").write_text(json.dumps({"pebble": settings}))
        env = clean_environment(PEBBLE_VA_NOSLEEP="1", PEBBLE_WFE_NONCEREJECT="0", PEBBLE_AUTHZREUSE="100")
        self.dns, self.dns_management = f"127.0.0.1:{dns}", f"127.0.0.1:{free_port()}"
        unused = ["-http01=", "-https01=", "-tlsalpn01=", "-defaultIPv6="]
        names = ["pebble-challtestsrv", *_dns_options(self.dns), "-management", self.dns_management, *unused]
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

    def resolve(self, name: str, address: str | None):
        """Points one name elsewhere, or with None back at the default."""
        url = f"http://{self.dns_management}/{'add-a' if address else 'clear-a'}"
        body = json.dumps({"host": name, "addresses": [address]}).encode()
        urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url, body).close()

    def issued(self) -> int:
        return self._ca.text().count("Issued certificate serial")


class PebbleFront(ThreadingHTTPServer):
    """A proxy that can change Pebble's responses. Any path `…/directory` is its directory. Usable with `with`."""

    def __init__(self, pebble: Pebble):
        super().__init__(("127.0.0.1", 0), _Forwarder)
        self.pebble, self.url = pebble, f"https://127.0.0.1:{self.server_port}"
        # It gets the path, and returns the status, the headers and the JSON body, of which it can change any.
        self.rewrite = lambda path, status, headers, body: (status, headers, body)
        # The URL of the account that signed the last request.
        self.account = None
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(pebble.ca_file, pebble.ca_file.with_suffix(".key"))
        self.socket = context.wrap_socket(self.socket, server_side=True, do_handshake_on_connect=False)

    def __enter__(self):
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()
        return self

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()


class _Forwarder(BaseHTTPRequestHandler):
    def forward(self):
        pebble = self.server.pebble
        context = ssl.create_default_context(cafile=pebble.ca_file)
        connection = http.client.HTTPSConnection("127.0.0.1", pebble.port, context=context)
        path = "/dir" if self.path.endswith("/directory") else self.path
        request = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        if request:
            self.server.account = json.loads(base64.urlsafe_b64decode(json.loads(request)["protected"] + "==")).get(
                "kid"
            )
        connection.request(self.command, path, request or None, {"User-Agent": "test", **self.headers})
        response = connection.getresponse()
        status, headers, body = response.status, response.getheaders(), response.read()
        connection.close()
        if body.startswith(b"{"):
            status, headers, value = self.server.rewrite(self.path, status, headers, json.loads(body))
            body = json.dumps(value).encode()
        self.send_response_only(status)
        for name, value in headers:
            if name.lower() not in ("content-length", "transfer-encoding"):
                self.send_header(name, value)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    do_GET = do_HEAD = do_POST = forward
