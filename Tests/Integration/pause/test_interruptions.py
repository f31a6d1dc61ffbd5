"""Clients leave, timers expire and the KMS fails while handshakes are paused."""

import os
import socket

import pytest

from clients.tls_client import connect, get, handshakes, reset, visit
from processes import wait_until
from services.custom_nginx import PAGE
from services.overlap import pause_handshakes

pytestmark = pytest.mark.slow


def send_garbage(client):
    os.write(client.fileno(), b"This is no TLS record.")
    client.close()


@pytest.mark.parametrize("leave", [socket.socket.close, reset, send_garbage])
def test_clients_leave(nginx, distant, contexts, leave):
    nginx.serve(nginx.site(), nginx.file_site())
    assert visit(nginx.port, contexts[0]).error is None
    clients = pause_handshakes(distant, nginx.port, contexts, 16)
    descriptors, eventfds = len(nginx.descriptors()), nginx.eventfds()
    for client in clients[:12]:
        leave(client)
    # After this request, the worker has seen the events of the clients that left.
    assert visit(nginx.file_port, contexts[0]).error is None
    assert nginx.eventfds() == eventfds
    distant.go_on()
    for client in clients[12:]:
        with client:
            assert get(client) == PAGE
    wait_until(lambda: len(nginx.descriptors()) == descriptors - 2 * 16, "the release of sockets and eventfds")


def test_idle_connections_make_room_for_paused_ones(nginx, distant, contexts):
    nginx.serve(nginx.site(listen="deferred"), events="worker_connections 32;")
    idle = [connect(nginx.port, contexts[0]) for _ in range(16)]
    assert [get(connection) for connection in idle] == [PAGE] * 16
    clients = pause_handshakes(distant, nginx.port, contexts, 24)
    assert idle[0].recv(1) == b""
    distant.go_on()
    assert [get(client) for client in clients] == [PAGE] * 24


def test_handshakes_fail_at_the_deadline_and_succeed_afterwards(nginx, distant, contexts):
    nginx.configure_kms(retry_timeout_millis=1000)
    nginx.serve(nginx.site())

    def all_succeed():
        """A busy machine can exceed the timeout with a healthy KMS."""
        return not any(one.error for one in handshakes(4, nginx.port, contexts))

    wait_until(all_succeed, "handshakes before the outage")
    before, known = nginx.descriptors(), len(nginx.error_log())
    distant.hang()
    for failed in handshakes(4, nginx.port, contexts):
        assert "alert internal error" in failed.error

    def failures():
        return [line for line in nginx.error_log()[known:].splitlines() if "SSL_do_handshake() failed" in line]

    wait_until(lambda: len(failures()) >= 4, "a log line for each handshake")
    assert all("[crit]" in line and "the KMS did not sign" in line for line in failures())
    wait_until(lambda: len(nginx.descriptors()) <= len(before), "the release of all descriptors")
    distant.go_on()
    wait_until(all_succeed, "handshakes after the outage")
