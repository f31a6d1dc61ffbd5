"""An HTTP/3 client that a test drives step by step. It verifies the server's certificate and signature."""

import socket
import time
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

from aioquic import tls
from aioquic.h3.connection import H3Connection
from aioquic.h3.events import DataReceived
from aioquic.quic.configuration import QuicConfiguration
from aioquic.quic.connection import QuicConnection
from aioquic.quic.events import HandshakeCompleted

from certificates import HOST
from processes import NEVER, PATIENCE


class QuicClosed(ConnectionError):
    """The connection has closed. The argument is QUIC's error code."""


class QuicClient:
    """Sends nothing before `send`, `handshake` or `get`. `options` are those of aioquic's QuicConfiguration."""

    def __init__(self, port: int, ca_file: Path, **options):
        defaults = {"alpn_protocols": ["h3"], "server_name": HOST, "cafile": str(ca_file), "idle_timeout": NEVER}
        self.tickets: list[tls.SessionTicket] = []
        self.quic = QuicConnection(
            configuration=QuicConfiguration(**defaults | options), session_ticket_handler=self.tickets.append
        )
        self._socket = socket.socket(type=socket.SOCK_DGRAM)
        self._socket.connect(("127.0.0.1", port))
        self._socket.settimeout(0.05)
        self.quic.connect(self._socket.getpeername(), time.monotonic())
        self._http = H3Connection(self.quic)
        self._bodies: dict[int, str] = {}
        self._is_established = False

    def __enter__(self) -> "QuicClient":
        return self

    def __exit__(self, *_):
        self.close()

    def send(self) -> "QuicClient":
        for datagram, _ in self.quic.datagrams_to_send(time.monotonic()):
            self._socket.send(datagram)
        return self

    def run_until(self, condition: Callable[[], object]):
        end = time.monotonic() + PATIENCE
        while not condition():
            if self.quic._close_event:
                raise QuicClosed(self.quic._close_event.error_code)
            if time.monotonic() > end:
                raise TimeoutError("no response over QUIC")
            self.send()
            try:
                self.quic.receive_datagram(self._socket.recv(65536), self._socket.getpeername(), time.monotonic())
            except TimeoutError:
                self.quic.get_timer()
                self.quic.handle_timer(time.monotonic())
            while event := self.quic.next_event():
                self._is_established |= isinstance(event, HandshakeCompleted)
                for part in self._http.handle_event(event):
                    if isinstance(part, DataReceived) and part.data:
                        self._bodies[part.stream_id] = part.data.decode()

    def handshake(self):
        self.run_until(lambda: self._is_established)

    def get(self, path: str = "/", is_early: bool = False) -> str:
        """The body of a short response."""
        if not is_early:
            self.handshake()
        stream = self.quic.get_next_available_stream_id()
        fields = {":method": "GET", ":scheme": "https", ":authority": HOST, ":path": path}
        self._http.send_headers(stream, [(name.encode(), text.encode()) for name, text in fields.items()], True)
        self.run_until(lambda: stream in self._bodies)
        return self._bodies[stream]

    def send_out_of_turn(self, length: int):
        """Sends handshake data before the server has sent its Finished."""
        self.run_until(lambda: self.quic._cryptos[tls.Epoch.HANDSHAKE].send.is_valid())
        self.quic._crypto_streams[tls.Epoch.HANDSHAKE].sender.write(bytes(length))
        self.send()

    def close(self):
        self.quic.close()
        with suppress(OSError):
            self.send()
        self._socket.close()


def fetch(port: int, ca_file: Path, path: str = "/", **options) -> str:
    """One connection with one request."""
    with QuicClient(port, ca_file, **options) as client:
        return client.get(path)
