"""An HTTPS server that records what it receives. It accepts every Fortanix login and refuses all else."""

import json
import ssl
import threading
import uuid
from dataclasses import dataclass
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path


@dataclass(frozen=True)
class Received:
    # The request line, headers and body.
    text: str
    has_client_certificate: bool


class RecordingServer:
    """`token` is the bearer token that it issues. Without `identity` it speaks HTTP, as NGINX's API does."""

    def __init__(
        self,
        identity: Path | None,
        client_ca: Path | None = None,
        max_version: ssl.TLSVersion = ssl.TLSVersion.MAXIMUM_SUPPORTED,
    ) -> None:
        self.received: list[Received] = []
        self.token = f"token-{uuid.uuid4()}"
        self._server = _Server(("127.0.0.1", 0), _Handler)
        self._server.recorder = self
        self.address = f"{'localhost' if identity else '127.0.0.1'}:{self._server.server_address[1]}"
        self.url = f"{'https' if identity else 'http'}://{self.address}"
        if identity:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(identity)
            context.maximum_version = max_version
            if client_ca:
                context.load_verify_locations(client_ca)
                context.verify_mode = ssl.CERT_OPTIONAL
            self._server.socket = context.wrap_socket(
                self._server.socket, server_side=True, do_handshake_on_connect=False
            )

    def __enter__(self) -> "RecordingServer":
        threading.Thread(target=self._server.serve_forever, args=(0.02,), daemon=True).start()
        return self

    def __exit__(self, *_: object) -> None:
        self._server.shutdown()
        self._server.server_close()

    def has_seen(self, text: str) -> bool:
        return any(text in request.text for request in self.received)

    def response(self, path: str) -> tuple[int, object]:
        if path == "/api/":
            return 200, [9]
        if "health" in path:
            return 200, {}
        if path == "/sys/v1/session/auth":
            login = {"token_type": "Bearer", "expires_in": 600, "access_token": self.token}
            return 200, login | {"entity_id": str(uuid.uuid4())}
        return 403, {"message": "this server only records", "errors": ["this server only records"]}


class _Server(ThreadingHTTPServer):
    recorder: RecordingServer

    def handle_error(self, *_: object) -> None:
        """A client that does not trust the server ends the handshake."""


class _Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: _Server

    def respond(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length", 0))).decode()
        certificate = isinstance(self.connection, ssl.SSLSocket) and self.connection.getpeercert()
        self.server.recorder.received.append(Received(f"{self.requestline}\n{self.headers}{body}", bool(certificate)))
        status, value = self.server.recorder.response(self.path)
        content = json.dumps(value).encode()
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(content)))
        self.end_headers()
        self.wfile.write(content)

    do_GET = do_POST = do_PUT = do_PATCH = do_DELETE = respond

    def log_message(self, *_: object) -> None:
        pass
