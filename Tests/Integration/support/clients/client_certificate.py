"""curl(1) as a visitor with a certificate, whose private key it reads from a file."""

import ssl
import threading
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

from certificates import Authority, make_rsa_key, public_half
from processes import run


class Page(BaseHTTPRequestHandler):
    """Says who came, and with which version of TLS."""

    def do_GET(self):
        subject = dict(part[0] for part in self.connection.getpeercert()["subject"])
        text = f"{subject['commonName']} {self.connection.version()}".encode()
        self.send_response(200)
        self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        self.wfile.write(text)

    def log_message(self, *_):
        pass


def ask_with_certificate(
    authority: Authority, directory: Path, public_key: Path, key_file: Path, version: str, environment: dict[str, str],
    *options: str,
) -> str:  # fmt: skip
    """The page that curl gets from a server which asks for a certificate."""
    certificate = authority.issue(public_key, f"client-{key_file.stem}-{version}", usage="clientAuth")
    server_key = make_rsa_key(directory / "server.key")
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=authority.certificate)
    context.load_cert_chain(authority.issue(public_half(server_key), "server", "localhost"), server_key)
    context.verify_mode = ssl.CERT_REQUIRED
    server = HTTPServer(("127.0.0.1", 0), Page)
    server.socket = context.wrap_socket(server.socket, server_side=True)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    try:
        return run(
            "curl", "--silent", "--show-error", *options, f"--tlsv{version}", "--tls-max", version,
            "--cacert", authority.certificate, "--cert", certificate, "--key", key_file,
            f"https://localhost:{server.server_port}/", env=environment,
        ).stdout.decode()  # fmt: skip
    finally:
        server.shutdown()
        server.server_close()
