"""The first of two endpoints fails: the second does the work, where that is safe, and nobody waits longer than for one."""

from concurrent.futures import ThreadPoolExecutor

import pytest
from faults import FAULTS, OPERATIONS, ROUTES, Fault
from processes import PATIENCE, wait_until

pytestmark = pytest.mark.slow

# retry_timeout_millis and failover_timeout_millis for the faults that need them, in seconds.
DEADLINE, FAILOVER = 3.0, 0.5
LIMIT = DEADLINE * 1.1
CONCERNED = {name: fault for name, fault in FAULTS.items() if fault.with_another is not None}


def preferred(host, servers):
    """The endpoint that the host asks first now."""

    def only_one_asked():
        before = [len(server.requests) for server in servers]
        host.must("sign")
        asked = [one for one, count in zip(servers, before) if len(one.requests) > count]
        return len(asked) == 1 and asked[0]

    return wait_until(only_one_asked, "a signature without a failover")


def attempt(host, servers, fault: Fault, operation: str):
    """The answer, or None if a busy machine made the host miss the fault or exceed its timeout at the other endpoint."""
    assert host.in_time("login").value in ("OK", "USER_ALREADY_LOGGED_IN"), host.log()
    faulty = preferred(host, servers)
    if operation == "login":
        host("logout")
    before = faulty.count(ROUTES[operation])
    if fault.is_connection:
        fault.spoil(faulty)
    else:
        faulty.spoil(fault.spoil, ROUTES[operation])
    answer = host(operation)
    faulty.heal()
    if operation == "generate" and answer.value == "OK":
        host("clean")
    is_missed = not fault.is_connection and faulty.count(ROUTES[operation]) == before
    is_late = host.has_timed_out(answer) and fault.expected_with_another(operation) == "OK"
    return None if fault.needs_timeout and (is_missed or is_late) else answer


def meet(site, name: str, fault: Fault) -> dict:
    """The answer to each operation, whose preferred endpoint has the fault."""
    timeout, failover = (DEADLINE, FAILOVER) if fault.needs_timeout else (PATIENCE, PATIENCE)
    with site.nobodys_server() as elsewhere, site.server() as first, site.server() as second:
        first.elsewhere = second.elsewhere = elsewhere
        settings = {"endpoint_choice": "last_good", "failover_timeout_millis": int(failover * 1000)}
        host = site.host(f"two {name}", first, second, timeout=timeout, **settings)
        try:
            host.must("login")
            host.must("prepare")
            return {
                operation: wait_until(lambda: attempt(host, (first, second), fault, operation), f"{operation} in time")
                for operation in OPERATIONS
            }
        finally:
            first.heal()
            second.heal()
            host.close()


@pytest.fixture(scope="module")
def meetings(site):
    """All at once: they mostly wait."""
    with ThreadPoolExecutor(max_workers=8) as pool:
        yield {name: pool.submit(meet, site, name, fault) for name, fault in CONCERNED.items()}


@pytest.mark.parametrize("name", CONCERNED)
def test_the_other_endpoint_does_it(meetings, name, bound):
    for operation, answer in meetings[name].result().items():
        assert answer.value == CONCERNED[name].expected_with_another(operation), operation
        bound(answer.seconds, LIMIT, f"seconds of {operation}")
