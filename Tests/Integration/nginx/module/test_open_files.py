"""How many descriptors paused handshakes take, and what happens at the limit."""

from functools import partial

import pytest

from clients.tls_client import begin_handshake, connect, get, handshakes, visit
from kms import P256_KEY
from processes import wait_until
from services.custom_nginx import PAGE
from services.overlap import assert_handshakes_overlap, pause_handshakes, paused

pytestmark = pytest.mark.slow

LIMIT = 64
MESSAGE = f"the process has reached its limit of {LIMIT} open files"


def count_during_signatures(nginx, distant, contexts, count):
    """The worker's descriptors while `count` signatures are in progress."""
    with paused(distant, [partial(visit, nginx.port, contexts[0])] * count) as clients:
        descriptors = len(nginx.descriptors())
    assert [client.result().error for client in clients] == [None] * count
    return descriptors


def test_a_signature_takes_a_client_socket_an_eventfd_and_a_kms_socket(nginx, distant, contexts):
    nginx.serve(nginx.site())
    assert visit(nginx.port, contexts[0]).error is None
    few, many = (count_during_signatures(nginx, distant, contexts, count) for count in (4, 24))
    assert many - few == 3 * 20


def test_300_concurrent_signatures_with_a_hard_limit_of_1024(nginx, distant, contexts, many_files):
    """256 have a connection to the KMS, and the others are queued."""
    nginx.serve(nginx.site(), main="worker_rlimit_nofile 1024;", events="worker_connections 768;")
    assert visit(nginx.port, contexts[0]).error is None
    clients = pause_handshakes(distant, nginx.port, contexts, 256)
    before = nginx.eventfds()
    clients += [begin_handshake(nginx.port, context) for context in contexts * 22]
    wait_until(lambda: nginx.eventfds() == before + 44, "300 paused handshakes")
    distant.go_on()
    assert [get(client) for client in clients] == [PAGE] * 300


def test_the_module_raises_the_soft_limit(nginx, distant, contexts):
    nginx.wrap("prlimit", f"--nofile={LIMIT}:")
    nginx.serve(nginx.site())
    assert_handshakes_overlap(distant, nginx.port, contexts, LIMIT // 2)


def fill(nginx, contexts, free):
    """Connections that leave the worker `free` descriptors."""
    return [connect(nginx.file_port, contexts[0]) for _ in range(LIMIT - free - len(nginx.descriptors()))]


@pytest.fixture
def limited(nginx, distant, contexts):
    """A paused handshake, which occupies the worker's only connection to the KMS."""
    nginx.serve(nginx.site(), nginx.file_site(), main=f"worker_rlimit_nofile {LIMIT};")
    assert visit(nginx.port, contexts[0]).error is None
    return pause_handshakes(distant, nginx.port, contexts, 1)[0]


@pytest.mark.parametrize("free", [1, 2], ids=["eventfd", "KMS socket"])
def test_the_log_names_the_limit(limited, nginx, distant, contexts, free):
    others = fill(nginx, contexts, free)
    assert "alert internal error" in visit(nginx.port, contexts[0]).error
    nginx.wait_for_log(MESSAGE)
    (line, *_) = (line for line in nginx.error_log().splitlines() if MESSAGE in line)
    assert (str(distant.port) if free == 2 else "SSL_do_handshake() failed") in line

    for connection in others:
        connection.close()
    distant.go_on()
    assert get(limited) == PAGE
    wait_until(lambda: len(nginx.descriptors()) < LIMIT // 2, "the release of the descriptors")
    assert_handshakes_overlap(distant, nginx.port, contexts)


def test_restarts_of_the_kms_and_failed_requests_leak_nothing(nginx, distant, contexts, kms):
    nginx.configure_kms(retry_timeout_millis=5000)
    nginx.serve(nginx.site())
    assert visit(nginx.port, contexts[0]).error is None
    before = count_during_signatures(nginx, distant, contexts, 8)
    update_key = partial(kms.ask, "PATCH", f"/crypto/v1/keys/{kms.json('key', 'show', P256_KEY)['kid']}")
    disable, enable = (partial(update_key, {"enabled": value}) for value in (False, True))
    for fail, recover in ((kms.stop, kms.start), (disable, enable)):
        fail()
        try:
            assert all(one.error for one in handshakes(32, nginx.port, contexts))
        finally:
            recover()
        wait_until(lambda: visit(nginx.port, contexts[0]).error is None, "a handshake after the failures")
        assert count_during_signatures(nginx, distant, contexts, 8) == before
