"""An NGINX whose slot has a fallback. A front between it and the first KMS causes the outages."""

import http.client
import os
import socket
import ssl
import threading
import uuid
from contextlib import ExitStack, suppress
from functools import cache
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest
from any_backend import make_backend
from managed import Manager
from server_group import ServerGroup
from web_host import Host

from certificates import HOST
from clients.tls_client import visit
from kms import toml
from processes import free_port, wait_until
from tls_material import make_key, written

# The states in which a front responds by itself.
PAGES = {
    "throttling": (429, b"{}"),
    "unavailable": (503, b"{}"),
    "failing": (500, b"{}"),
    "without a route": (404, b"404 page not found"),
    "firewalled": (403, b"<html><body>Request blocked</body></html>"),
}


class Front:
    """It passes all headers on, so an AWS signature stays valid."""

    def __init__(self, kms_port: int, key, certificate):
        self.kms_port, self.port, self.state = kms_port, free_port(), "killed"
        self.tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self.tls.load_cert_chain(certificate, key)
        # A resumed session would hide a changed certificate.
        self.tls.num_tickets = 0
        self.hangs = lambda handler: False
        self.requests: list[str] = []
        self.peers: list = []
        self.seen = b""
        # Gets the body of a request and the KMS's status and body, and returns the two for the client.
        self.rewrite = lambda body, status, content: (status, content)
        self.become("well")

    def become(self, state: str):
        old, self.state = self.state, state
        if old == "killed" and state != old:
            self.server = ThreadingHTTPServer(("127.0.0.1", self.port), self.handler())
            self.server.socket.listen(128)
            self.server.socket = self.tls.wrap_socket(self.server.socket, True, do_handshake_on_connect=False)
            threading.Thread(target=self.server.serve_forever, args=(0.01,), daemon=True).start()
        elif state == "killed" and state != old:
            self.server.shutdown()
            self.server.server_close()
            self.drop_connections()

    def drop_connections(self):
        for peer in self.peers:
            with suppress(OSError):
                peer.shutdown(socket.SHUT_RDWR)

    def present(self, key, certificate):
        self.tls.load_cert_chain(certificate, key)
        self.drop_connections()

    def count(self, path: str) -> int:
        return sum(path in request for request in list(self.requests))

    def handler(self):
        front = self

        class Handler(BaseHTTPRequestHandler):
            protocol_version, disable_nagle_algorithm = "HTTP/1.1", True

            def handle(self):
                # A shutdown of the TLS socket itself would let it continue in plain text.
                plain = socket.socket(fileno=os.dup(self.connection.fileno()))
                front.peers.append(plain)
                self.number = len(front.peers)
                self.kms = http.client.HTTPSConnection(
                    "127.0.0.1", front.kms_port, context=ssl._create_unverified_context()
                )
                with plain, suppress(OSError):
                    super().handle()

            def do_GET(self):
                body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
                front.seen = (front.seen + bytes(self.headers) + body)[-100_000:]
                front.requests.append(self.path)
                if front.hangs(self):
                    self.rfile.read()
                    return
                wait_until(lambda: front.state != "hanging", "the end of the hang")
                status, content = PAGES.get(front.state, (0, b""))
                if not status:
                    self.kms.request(self.command, self.path, body, dict(self.headers))
                    status, content = (response := self.kms.getresponse()).status, response.read()
                    status, content = front.rewrite(body, status, content)
                self.wfile.write(b"HTTP/1.1 %d X\r\nContent-Length: %d\r\n\r\n%s" % (status, len(content), content))

            do_POST = do_PUT = do_PATCH = do_GET

        return Handler


class TwoSlots(Host):
    def __init__(self, group, folder, second):
        super().__init__(group, folder)
        binaries, first = self.binaries, self.backend
        self.first, self.second, self.key = first, second, f"k{uuid.uuid4().hex[:8]}"
        self.admins = [Manager(binaries, one, folder / f"admin-{n}") for n, one in enumerate((first, second))]
        self.front = Front(first.server.port, *self.pair("localhost"))
        self.callback(self.front.become, "killed")
        self.credentials = [written(folder / f"pin-{n}", one.pin.encode()) for n, one in enumerate((first, second))]
        self.env |= second.environment
        self.fallback_settings: dict = {}
        self.configure()

    def configure(self, **settings):
        slots = [
            self.first.settings | self.behind(self.front) | {"label": "Backend", "fallback": "Second"} | settings,
            self.second.settings | {"label": "Second"} | self.fallback_settings,
        ]
        for slot, file in zip(slots, self.credentials, strict=True):
            file.chmod(0o600)
            slot |= {"api_key": f"file:{file}"} if file.read_text() else {}
        self.settings.write_text(
            "".join(
                f"[[slot]]\n{toml({name: value for name, value in slot.items() if value is not None})}\n"
                for slot in slots
            )
        )

    def put_front_before_fallback(self, **settings) -> Front:
        front = Front(self.second.server.port, *self.pair("localhost"))
        self.callback(front.become, "killed")
        self.fallback_settings = self.behind(front) | settings
        self.configure()
        return front

    def behind(self, front: Front) -> dict:
        return {"api_endpoint": f"https://localhost:{front.port}", "ca_certs_file": str(self.folder / "ca.pem")}

    def add_key(self, type="ec", copy: str = "", name: str = HOST):
        """`copy` is the suffix of its name in the fallback."""
        key, certificate = self.pair(name, key=make_key(type))
        label = self.key + name.replace(".", "-") * (name != HOST)
        for admin, suffix in zip(self.admins, ("", copy), strict=True):
            admin("key", "import", label + suffix, "--file", key, *admin.manageable)
        self.admins[0]("key", "reference", label, "--output", key.with_suffix(".ref"))
        self.add_site(name, (key.with_suffix(".ref"), certificate))

    def start(self, more="", main="", workers=1, events=""):
        """The workers cannot read the credentials."""
        main += "".join(f"env {name};" for name in self.env)
        text = f"{main} http {{ access_log off; ssl_protocols TLSv1.2 TLSv1.3; include sites/*; }}"
        self.enter_context(self.nginx.configure(text, workers, events))

    def works(self) -> bool:
        return all([visit(self.port, client).error is None for client in self.clients])

    def lines(self, text: str) -> int:
        return self.nginx.error_log().count(text)

    def recover(self, name: str = HOST):
        """Ends the outage, and waits until the fallback has stopped signing."""

        def is_back() -> bool:
            before = self.second.signatures()
            for _ in range(2 * self.nginx.worker_count):
                with suppress(OSError):
                    self.served(name)
            return self.second.signatures() == before

        self.front.become("well")
        wait_until(is_back, "the return")

    def doctor(self, code: int = 0) -> str:
        return self.kmsctl(
            "doctor", "--slot=Backend", "--key", self.key, "--nginx-conf", self.nginx.configuration, code=code
        )


@pytest.fixture(scope="module")
def running(binaries, tmp_path_factory):
    with ExitStack() as stack:

        @cache
        def running(name: str, is_twin: bool):
            backend = make_backend(name, binaries, tmp_path_factory.mktemp(name) / "kms")
            backend.start()
            stack.callback(backend.stop)
            return backend

        yield running


@pytest.fixture
def two(request, binaries, nginx_module, running, tmp_path):
    first, second = getattr(request, "param", "fortanix-openbao").split("-")
    with ServerGroup(binaries, nginx_module, running(first, False), tmp_path) as group:
        yield group.add_host(tmp_path, TwoSlots, second=running(second, first == second))
