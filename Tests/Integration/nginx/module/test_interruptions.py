"""Clients leave, timers expire and the KMS fails while handshakes are paused."""

import os
import socket
import time

import pytest

from clients.tls_client import begin_handshake, client_hello, get, handshakes, reset, send_to, visit
from processes import wait_until
from services.custom_nginx import PAGE
from services.overlap import pause_handshakes

pytestmark = pytest.mark.slow


def send_garbage(client):
    os.write(client.fileno(), b"This is no TLS record.")
    client.close()


@pytest.mark.parametrize("leave", [socket.socket.close, reset, send_garbage])
def test_clients_leave(nginx, distant, contexts, leave):
    nginx.serve(nginx.site())
    assert visit(nginx.port, contexts[0]).error is None
    clients = pause_handshakes(distant, nginx.port, contexts, 16)
    descriptors, eventfds = len(nginx.descriptors()), nginx.eventfds()
    for client in clients[:12]:
        leave(client)
    wait_until(lambda: nginx.eventfds() == eventfds - 12, "the cancellations, while the KMS hangs")
    distant.go_on()
    for client in clients[12:]:
        with client:
            assert get(client) == PAGE
    wait_until(lambda: len(nginx.descriptors()) == descriptors - 2 * 16, "the release of sockets and eventfds")


@pytest.mark.parametrize("leave", [socket.socket.close, reset])
def test_clients_that_leave_after_their_client_hello_cost_few_signatures(nginx, contexts, kms, leave, bound):
    """The client and the worker race, so the exact number depends on the machine."""
    nginx.serve(nginx.site())
    assert visit(nginx.port, contexts[0]).error is None
    hello, before = client_hello(), kms.signatures()
    for _ in range(200):
        leave(send_to(nginx.port, hello))
        time.sleep(0.002)
    assert visit(nginx.port, contexts[0]).error is None
    wasted = kms.signatures() - before - 1
    print(f"{wasted} of 200 cost a signature")
    assert wasted < 200 and "[crit]" not in nginx.error_log()
    bound(wasted, 20, "signatures")


@pytest.mark.parametrize("limit", [0, 4], ids=["the worker's queue", "the slot's queue"])
def test_queued_signatures_are_cancelled(nginx, distant, contexts, kms, many_files, limit):
    nginx.configure_kms(max_concurrent_requests_per_slot=limit)
    nginx.serve(nginx.site())
    assert visit(nginx.port, contexts[0]).error is None
    before = kms.signatures()
    staying = pause_handshakes(distant, nginx.port, contexts, limit or 256)
    eventfds = nginx.eventfds()
    leaving = [begin_handshake(nginx.port, context) for context in contexts * 20]
    staying.append(begin_handshake(nginx.port, contexts[0]))
    wait_until(lambda: nginx.eventfds() == eventfds + 41, "41 queued signatures")
    for client in leaving:
        reset(client)
    wait_until(lambda: nginx.eventfds() == eventfds + 1, "the cancellations")
    distant.go_on()
    assert {get(client) for client in staying} == {PAGE}
    assert kms.signatures() - before == len(staying)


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
