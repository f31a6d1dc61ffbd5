"""A thousand faults leave nothing behind in the host: no connection, no memory."""

import pytest
from faults import FAULTS, ROUTES
from processes import wait_until

pytestmark = pytest.mark.slow

# Those that end a request at once.
QUICK = [
    "expired certificate", "401", "404", "500", "429 for an hour", "half the JSON", "the page of a portal", "no HTTP",
    "closes idle connections", "a signature by another key",
]  # fmt: skip
ROUND = 50
# In kB; a kilobyte that each fault left would be twice that.
GROWTH = 1_000


@pytest.fixture
def server(site):
    with site.server() as server:
        yield server


def test_nothing_is_left(site, server, bound, size):
    host = site.host("leaks", server)
    try:
        host.must("login")
        host.must("prepare")
        # What is filled once is filled by then.
        meet_all(host, server)
        before = host("state")
        for _ in range(size(short=1, whole=4)):
            meet_all(host, server)
        host.must("sign")
        after = host("state")
        wait_until(lambda: len(server.connections) <= 1, "the end of connections")
    finally:
        server.heal()
        host.close()
    assert after.sockets <= before.sockets
    bound(after.memory - before.memory, GROWTH, "growth of the host in kB")


def test_one_connection_replaces_another(site, server):
    """An operation with consequences has a connection of its own. The one before it ends at once, not with the next
    request, which may never come.
    """
    host = site.host("connections", server)
    try:
        sockets = {operation: host.must(operation).sockets for operation in ("login", "prepare", "generate", "clean")}
    finally:
        host.close()
    assert len(set(sockets.values())) == 1, sockets


def meet_all(host, server):
    for name in QUICK:
        fault = FAULTS[name]
        if fault.is_connection:
            fault.spoil(server)
        else:
            server.spoil(fault.spoil, ROUTES["sign"])
        for _ in range(ROUND):
            assert host("sign").value == fault.expected("sign"), f"{name}\n{host.log()}"
        server.heal()
        host.must("sign")
