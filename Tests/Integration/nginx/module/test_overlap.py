"""One worker serves other connections while handshakes wait for the KMS."""

from functools import partial

import pytest

from clients.quorum import Quorum
from clients.tls_client import connect, get, handshakes, visit
from kms import P256_KEY, RSA_KEY
from services.custom_nginx import PAGE
from services.overlap import assert_handshakes_overlap, paused


@pytest.mark.parametrize("key", [RSA_KEY, P256_KEY])
def test_handshakes_of_tls_12_and_13_overlap(nginx, distant, contexts, key):
    nginx.serve(nginx.site(key=key))
    assert_handshakes_overlap(distant, nginx.port, contexts, 16)


def test_open_connections_and_key_files_work_while_the_kms_hangs(nginx, distant, contexts):
    nginx.serve(nginx.site(), nginx.file_site())
    with (
        connect(nginx.port, contexts[0]) as established,
        paused(distant, [partial(visit, nginx.port, context) for context in contexts * 4]) as waiting,
    ):
        assert [get(established) for _ in range(10)] == [PAGE] * 10
        assert [one.error for one in handshakes(10, nginx.file_port, contexts)] == [None] * 10
        assert not any(client.done() for client in waiting)
    assert [client.result().error for client in waiting] == [None] * 8


def test_a_paused_handshake_never_waits_for_an_approval(nginx, kms, contexts):
    """It is the last test of this file, because the policy stays."""
    nginx.configure_kms(**{"quorum_approval.wait_for_quorum_approval.enabled": True})
    nginx.serve(nginx.site())
    people = Quorum(kms)
    people.guard(kms.api_key)
    assert visit(nginx.port, contexts[0]).error
    nginx.wait_for_log("A handshake never waits for an approval")
    assert not people.pending()
