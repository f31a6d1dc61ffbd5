"""A KMS that is far away: bytes pass to it late, or not at all while it hangs."""

import socket
import threading
import time

from services.tls_front import Relay


class DistantKMS(Relay):
    """In front of the KMS at `port`, which does the TLS; usable with `with`."""

    def __init__(self, port: int, latency: float = 0):
        # Seconds that each request is under way longer.
        self.latency = latency
        self.kms_port = port
        self._passes = threading.Event()
        self._passes.set()
        self._holds_new = False
        self._requests: set[socket.socket] = set()
        self._greeted: set[socket.socket] = set()
        # The connections whose request waits for `go_on`.
        self.held: set[socket.socket] = set()

    @property
    def url(self) -> str:
        return f"https://127.0.0.1:{self.port}"

    def serve(self, peer: socket.socket):
        self._requests.add(peer)
        self.join(peer, socket.create_connection(("127.0.0.1", self.kms_port)))

    def passed(self, source: socket.socket, chunk: bytes):
        if source not in self._requests:
            return
        if source in self._greeted and self._holds_new:
            self.held.add(source)
            self._passes.wait()
            self.held.discard(source)
        self._greeted.add(source)
        time.sleep(self.latency)

    def hang(self):
        """Holds all requests. A ClientHello still passes, because the module's connect timeout cannot be raised."""
        self._passes.clear()
        self._holds_new = True

    def pass_new(self):
        """Lets new requests pass, such as those of a reload. The held ones still wait for `go_on`."""
        self._holds_new = False

    def go_on(self):
        self.pass_new()
        self._passes.set()
