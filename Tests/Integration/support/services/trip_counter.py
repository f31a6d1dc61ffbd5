# SPDX-License-Identifier: Apache-2.0
"""Relays that count the round trips for which a client waits, without reading what it sends."""

import re
import socket
import time
from collections.abc import Callable
from contextlib import ExitStack
from dataclasses import dataclass

from services.tls_front import Relay

# A response waits so long. So concurrent requests count once, and one whose client has left does not count.
HOLD_SECONDS = 0.03
# On a busy machine, a client can need longer to leave or to send its other requests.
LONG_HOLD_SECONDS = 0.3


@dataclass
class Connection:
    client: socket.socket
    # The counter's trips when the client last sent something.
    asked_at: int
    is_held: bool = False
    has_ended: bool = False


class TripCounter(ExitStack):
    """A logical clock for all its relays: a response is one trip later than all that the client had when it asked."""

    def __init__(self) -> None:
        super().__init__()
        self.trips = 0
        self.hold_seconds = HOLD_SECONDS
        self._ports: dict[int, int] = {}

    def fewest(self, count: Callable[[], int], goal: int) -> int:
        """A busy machine can only add trips, so a count above the goal is repeated with the long hold."""
        first = count()
        if first <= goal:
            return first
        self.hold_seconds = LONG_HOLD_SECONDS
        try:
            return min(first, count())
        finally:
            self.hold_seconds = HOLD_SECONDS

    def port_for(self, server: int) -> int:
        if server not in self._ports:
            self._ports[server] = self.enter_context(CountingRelay(server, self)).port
        return self._ports[server]

    def redirect(self, text: str) -> str:
        """Gives each URL of this machine the port of a relay."""
        return re.sub(
            r"(://(?:127\.0\.0\.1|localhost):)(\d+)", lambda url: f"{url[1]}{self.port_for(int(url[2]))}", text
        )


class CountingRelay(Relay):
    def __init__(self, server: int, counter: TripCounter):
        self._server, self._counter = server, counter
        self._connections: dict[socket.socket, Connection] = {}

    def serve(self, peer: socket.socket) -> None:
        server = socket.create_connection(("127.0.0.1", self._server))
        # TCP's handshake is the first trip.
        self._connections[peer] = self._connections[server] = Connection(peer, self._counter.trips + 1)
        self.join(peer, server)

    def passed(self, source: socket.socket, chunk: bytes) -> None:
        connection = self._connections[source]
        if source is connection.client:
            connection.asked_at, connection.is_held = max(connection.asked_at, self._counter.trips), True
        elif connection.is_held:
            connection.is_held, trips = False, connection.asked_at + 1
            time.sleep(self._counter.hold_seconds)
            if not connection.has_ended:
                self._counter.trips = max(self._counter.trips, trips)

    def ended(self, source: socket.socket) -> None:
        self._connections[source].has_ended = True
