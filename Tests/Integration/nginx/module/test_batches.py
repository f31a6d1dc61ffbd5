"""A worker with a backlog of handshakes starts their signatures in batches."""

import os
from contextlib import ExitStack

import pytest

from clients.tls_client import HOST, begin_handshake, get, reset, visit
from processes import wait_until
from services.custom_nginx import PAGE, server

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("multi_accept", ["off", "on"])
def test_full_and_partial_batches_start_without_another_event(nginx, kms, contexts, multi_accept):
    nginx.serve(nginx.site(), events=f"multi_accept {multi_accept};")
    assert visit(nginx.port, contexts[0]).error is None
    before = kms.signatures()
    with ExitStack() as stack:
        with nginx.suspended():
            clients = [stack.enter_context(begin_handshake(nginx.port, contexts[n % 2])) for n in range(19)]
        wait_until(lambda: kms.signatures() == before + 19, "19 signatures")
        assert [get(client) for client in clients] == [PAGE] * 19


def test_a_signature_waits_for_its_batch_and_its_client_can_leave(nginx, contexts):
    # The second site reads its certificate from a pipe. That holds the worker while a batch is open.
    pipe, by_name = nginx.directory / HOST, f"{nginx.directory}/$ssl_server_name"
    os.mkfifo(pipe)
    pipe.chmod(0o644)
    nginx.serve(nginx.site(), server(nginx.file_port, by_name, by_name), events="multi_accept on;")
    assert visit(nginx.port, contexts[0]).error is None
    idle = nginx.eventfds()
    with nginx.suspended():
        leaving, staying = (begin_handshake(nginx.port, context) for context in contexts)
        holding = begin_handshake(nginx.file_port, contexts[0])
    with staying, holding:
        with pipe.open("w"):
            assert nginx.eventfds() <= idle
            reset(leaving)
        assert get(staying) == PAGE
    wait_until(lambda: nginx.eventfds() <= idle, "the end of both signatures")
