"""Each fault meets each operation: the right return value while the fault lasts, no credential to another host, and
afterwards everything works and is as it was.
"""

from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import dataclass, field

import pytest
from faults import FAULTS, OPERATIONS, ROUTES, Fault
from processes import PATIENCE, wait_until

pytestmark = pytest.mark.slow

# retry_timeout_millis for the faults that need it.
DEADLINE = 1.5
# The transport also retries an outage for 1.5 s, and may have begun a pause of 0.25 s by then.
LIMIT = DEADLINE * 1.1 + 0.25
# What the host may grow by, in kB: caches that are filled once.
GROWTH = 6_000
# One of each kind: of TLS, of the connection, of time, of a signature.


@dataclass
class Record:
    """What came of one fault."""

    # By operation: return value and seconds.
    lasting: dict[str, tuple[str, float]] = field(default_factory=dict)
    # By operation: return value, and how often its request was sent.
    once: dict[str, tuple[str, int]] = field(default_factory=dict)
    # Return values afterwards.
    healed: list[tuple[str, str]] = field(default_factory=list)
    # Requests over connections that the client must refuse.
    over_bad_connections: int = 0
    # Connections to another host.
    elsewhere: int = 0
    # The largest growth of a host.
    sockets: int = 0
    memory: int = 0
    log: str = ""


@dataclass
class Examination:
    """One fault, a server that has it, and hosts that meet it."""

    site: object
    name: str
    fault: Fault
    record: Record = field(default_factory=Record)

    def run(self) -> Record:
        with self.site.nobodys_server() as elsewhere, self.site.server() as self.server:
            self.server.elsewhere = elsewhere
            with self._host(DEADLINE if self.fault.needs_timeout else PATIENCE):
                for operation in self.fault.operations:
                    self._lasting(operation)
            if self.fault.once:
                with self._host(PATIENCE):
                    for operation in self.fault.operations:
                        self._once(operation)
            self.record.elsewhere = elsewhere.opened
            self.record.log = self.host.log()
        return self.record

    @contextmanager
    def _host(self, timeout: float):
        self.host = self.site.host(self.name, self.server, timeout=timeout)
        try:
            for operation in ("login", "prepare", *OPERATIONS[1:], "clean"):
                self.host.must(operation)
            before = self.host("state")
            yield
            after = self.host("state")
            self.record.memory = max(self.record.memory, after.memory - before.memory)
            self.record.sockets = max(self.record.sockets, after.sockets - before.sockets)
            # The server learns of the end of a connection a little after the client.
            wait_until(lambda: len(self.server.connections) <= 1, f"the end of connections\n{self.host.log()}")
        finally:
            self.server.heal()
            self.host.close()

    def _lasting(self, operation: str):
        self._ready(operation)
        self._spoil(operation)
        seen = len(self.server.requests)
        answer = self.host(operation)
        self.record.lasting[operation] = answer.value, answer.seconds
        if self.fault.is_connection:
            self.record.over_bad_connections += len(self.server.requests) - seen
        self.server.heal()
        self._check_healed(operation)

    def _once(self, operation: str):
        self._ready(operation)
        before = self.server.count(ROUTES[operation])
        self._spoil(operation, times=1)
        value = self.host(operation).value
        self.record.once[operation] = value, self.server.count(ROUTES[operation]) - before
        self.server.heal()
        self._check_healed(operation)

    def _spoil(self, operation: str, times: int | None = None):
        if self.fault.is_connection:
            self.fault.spoil(self.server)
        else:
            self.server.spoil(self.fault.spoil, ROUTES[operation], times)

    def _ready(self, operation: str):
        """Logged in, or out where the operation is the login."""
        if operation == "login":
            self.host("logout")
        else:
            assert self.host.in_time("login").value in ("OK", "USER_ALREADY_LOGGED_IN"), self.host.log()

    def _check_healed(self, operation: str):
        self._ready(operation)
        self.record.healed.append((operation, self.host.in_time(operation).value))
        if operation == "generate":
            self.host("clean")


@pytest.fixture(scope="module")
def examinations(site, request):
    """Those that were selected, all at once: they mostly wait."""
    selected = [item.callspec.params["name"] for item in request.session.items if item.module is request.module]
    with ThreadPoolExecutor(max_workers=8) as pool:
        yield {name: pool.submit(Examination(site, name, FAULTS[name]).run) for name in selected}


@pytest.mark.parametrize("name", FAULTS)
def test_fault(examinations, site, name, bound):
    fault = FAULTS[name]
    record = examinations[name].result()
    shown = record.log[-4000:]
    for operation in fault.operations:
        value, seconds = record.lasting[operation]
        assert value == fault.expected(operation), f"{operation}\n{shown}"
        assert seconds < PATIENCE, f"{operation} waited for its timeout\n{shown}"
        bound(seconds, LIMIT, f"seconds of {operation}")
        if expected := fault.expected_once(operation):
            value, sent = record.once[operation]
            assert value == expected, f"{operation}, once\n{shown}"
            if expected != "OK" and operation == "generate":
                assert sent == 1 + fault.is_resent, f"{operation} was sent {sent} times"
    assert [one for one in record.healed if one[1] != "OK"] == [], shown
    assert record.elsewhere == record.over_bad_connections == 0
    assert record.sockets == 0
    bound(record.memory, GROWTH, "growth of the host in kB")
    assert site.api_key not in record.log
