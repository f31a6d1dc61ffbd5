"""A variable chooses the key, so the worker loads a key reference in each handshake."""

from contextlib import closing

import pytest

from certificates import HOST
from clients.tls_client import begin_handshake, get, handshakes
from kms import P256_KEY, RSA_KEY
from processes import NEVER, wait_until
from services.custom_nginx import PAGE, server
from services.overlap import assert_handshakes_overlap

pytestmark = pytest.mark.slow


@pytest.fixture(params=[RSA_KEY, P256_KEY])
def variable(request, nginx):
    """No other site has a key in the KMS, so nothing else keeps the worker logged in."""
    key, _ = nginx.kms_key(request.param)
    nginx.configure_kms(cache_ttl=NEVER)
    nginx.serve(
        f"map $ssl_server_name $key {{ {HOST} {key.with_suffix('')}; }}",
        server(nginx.port, "$key.key", "$key.crt"),
        nginx.file_site(),
        main=nginx.keep_environment(),
    )


def test_each_handshake_costs_one_request(variable, nginx, distant, contexts, kms):
    assert_handshakes_overlap(distant, nginx.port, contexts)
    with closing(kms.admin_session()) as admin:

        def requests_during(count):
            before = admin.metric("kmsd_requests_total")
            assert [one.error for one in handshakes(count, nginx.port, contexts, threads=1)] == [None] * count
            return admin.metric("kmsd_requests_total") - before

        assert requests_during(20) - requests_during(0) == 20


def test_the_first_handshakes_do_not_block(variable, nginx, distant, contexts):
    """The KMS holds the login, so the worker's eventfds show how many handshakes are paused."""
    distant.hang()
    clients = [begin_handshake(nginx.port, contexts[0])]
    wait_until(lambda: distant.held, "the login")
    assert [one.error for one in handshakes(2, nginx.file_port, contexts)] == [None] * 2
    before = nginx.eventfds()
    clients += [begin_handshake(nginx.port, context) for context in contexts * 4]
    wait_until(lambda: nginx.eventfds() == before + 8, "8 more paused handshakes")
    assert [one.error for one in handshakes(2, nginx.file_port, contexts)] == [None] * 2
    distant.go_on()
    assert [get(client) for client in clients] == [PAGE] * 9


def test_closing_a_connection_does_not_wait_for_the_kms(variable, nginx, distant, contexts):
    """Closing frees the last key of the worker."""
    with begin_handshake(nginx.port, contexts[0]) as client:
        assert get(client) == PAGE
        distant.hang()
    nginx.wait_for_log("closed keepalive connection")
    assert [one.error for one in handshakes(2, nginx.file_port, contexts)] == [None] * 2
    assert not distant.held
