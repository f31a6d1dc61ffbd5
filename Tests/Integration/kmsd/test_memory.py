"""What one request may cost: the memory of kmsd stays within bounds whatever is asked for, and so does its time."""

import http.client
import itertools
import json
import select
import ssl

import pytest
from processes import PATIENCE, wait_until
from kmsd_checks.wire import client_context, connect, read_all, request, statuses

pytestmark = pytest.mark.slow

KEYS = "/crypto/v1/keys"
MIB = 1 << 20
# The most that an object may have, and so many of them that one list is far longer than what a request may cost.
METADATA = {f"field {number}": "x" * 4096 for number in range(64)}
COUNT = 120
# In bytes. A list of all these objects is three times as long.
MOST = 10 * MIB
GROWTH = "growth of kmsd in bytes"


@pytest.fixture(scope="module")
def full(new_module_kms):
    kms = new_module_kms()
    kms.start()
    app = kms.connect(f"Basic {kms.make_app('app')}")
    body = {"obj_type": "SECRET", "value": "AAAA", "custom_metadata": METADATA}
    for number in range(COUNT):
        app.expect(201, "PUT", KEYS, {"name": f"key {number:03}", **body})
    yield kms, app
    app.close()


def growth(kms, work) -> int:
    """The most that kmsd has held during `work`, less what it held before."""
    work()
    before = kms.resident_bytes()
    kms.forget_peak()
    work()
    return kms.peak_bytes() - before


def test_a_long_list(full, bound):
    kms, app = full
    names = [f"key {number:03}" for number in range(COUNT)]

    def listing():
        answer = app.expect(200, "GET", f"{KEYS}?sort=name")
        assert len(answer.text) > 2.9 * MOST
        # kmsd does not know the length, because it never holds the whole list.
        assert {name.lower(): value for name, value in answer.headers.items()}["transfer-encoding"] == "chunked"
        objects = answer.json()
        assert [item["name"] for item in objects] == names
        assert all(item["custom_metadata"] == METADATA for item in objects)

    bound(growth(kms, listing), MOST, GROWTH)


def test_clients_that_do_not_take_their_lists(full, bound):
    """Each costs a part of its list, and nobody else has to wait."""
    kms, app = full
    connections = []

    def ask():
        for _ in range(20):
            context = ssl.create_default_context(cafile=kms.ca_file)
            connection = http.client.HTTPSConnection("127.0.0.1", kms.port, context=context, timeout=PATIENCE)
            connection.request("GET", KEYS, headers={"Authorization": app.authorization})
            connections.append((connection, connection.getresponse()))

    before = kms.resident_bytes()
    kms.forget_peak()
    try:
        ask()
        assert all(response.status == 200 for _, response in connections)
        app.expect(201, "PUT", KEYS, {"name": "meanwhile", "obj_type": "SECRET", "value": "AAAA"})
        app.expect(200, "GET", f"{KEYS}?limit=1")
        bound(kms.peak_bytes() - before, 60 * MIB, GROWTH)
        # The first one goes on where it was, and what was made meanwhile is in it or not.
        assert len(json.loads(connections[0][1].read())) in (COUNT, COUNT + 1)
    finally:
        for connection, _ in connections:
            connection.close()
        kid = app.expect(200, "POST", f"{KEYS}/info", {"name": "meanwhile"}).json()["kid"]
        app.expect(204, "DELETE", f"{KEYS}/{kid}")


def test_lists_in_a_batch(full, bound):
    kms, app = full

    def item(limit: int) -> dict:
        return {"SingleItem": {"method": "GET", "operation": f"{KEYS}?limit={limit}"}}

    def batch():
        items = [item(COUNT), *[item(16)] * 20]
        answer = app.expect(200, "POST", "/batch/v1", {"Batch": {"batch_execution_type": "Unordered", "items": items}})
        first, *others = [item["SingleItem"]["Result"] for item in answer.json()["Batch"]["items"]]
        assert first == {"status": 413, "body": 'The response exceeds 8 MiB; ask for fewer entries with "limit"'}
        assert [other["status"] for other in others] == [200] * 2 + [413] * 18
        assert "exceed 8 MiB" in others[-1]["body"]
        assert others[0]["body"][0]["custom_metadata"] == METADATA

    bound(growth(kms, batch), 80 * MIB, GROWTH)


@pytest.mark.parametrize("value", [b"1", b"1.5", b"true", b"null", b"{}", b"[]"])
def test_many_values(full, value, bound):
    """The slowest that there is for the decoder: it is refused, or answered within a second."""
    kms, app = full
    for count in (40_000, MIB // (len(value) + 1) - 100):
        body = b'{"SingleItem":{"method":"POST","operation":"/crypto/v1/sign","body":[%s]}}' % b",".join([value] * count)
        before = kms.cpu_seconds()
        answer = app.ask("POST", "/batch/v1", body)
        bound(kms.cpu_seconds() - before, 1, "CPU seconds of kmsd")
        assert answer.status == 200 if count == 40_000 else (answer.status, "too many values" in answer.text) == (400, True)


# Clients without a login, and what all of them together may cost.
STRANGERS, MOST_OF_STRANGERS = 1_500, 100 * MIB
PATHS_OF_STRANGERS = ["/crypto/v1/sign", "/sys/v1/session/auth", "/sys/v1/users/change_password"]


def send_all(connections, bodies: list[bytes]):
    """To all at the same time, as fast as the server takes it; those that it ends have sent enough. The bodies take turns."""
    turns = zip(connections, itertools.cycle(map(memoryview, bodies)), strict=False)
    rest = {connection.fileno(): (connection, body) for connection, body in turns}
    poll = select.poll()
    for number, (connection, _) in rest.items():
        connection.setblocking(False)
        poll.register(number, select.POLLOUT)
    while rest:
        ready = poll.poll(PATIENCE * 1_000)
        assert ready, f"{len(rest)} clients cannot send what they have"
        for number, _ in ready:
            connection, left = rest[number]
            try:
                left = left[connection.send(left[:65_536]) :]
            except ssl.SSLWantWriteError:
                continue
            except OSError:
                left = b""
            rest[number] = connection, left
            if not left:
                poll.unregister(number)
                del rest[number]


def test_bodies_of_strangers(new_kms, bound, size):
    """Nearly all of a long body on many connections, and the end never: refused, and nothing of it is kept."""
    kms = new_kms()
    # They send when all are connected, which takes a busy machine long.
    kms.environment["KMSD_LIMITS_HEAD_SECONDS"] = "600"
    kms.start()
    context = client_context(kms.ca_file)
    before = kms.resident_bytes()
    kms.forget_peak()
    connections = [connect(kms, context) for _ in range(size(short=150, whole=STRANGERS))]
    try:
        body, length = b"x" * (MIB - 1), f"Content-Length: {MIB}"
        send_all(connections, [request("POST", path, None, body, length) for path in PATHS_OF_STRANGERS])
        for connection in connections:
            connection.settimeout(PATIENCE)
            answer = read_all(connection)
            assert statuses(answer) in ([401], []) and b"x-request-id" in answer.lower(), answer
        bound(kms.peak_bytes() - before, MOST_OF_STRANGERS, GROWTH)
    finally:
        for connection in connections:
            connection.close()


def test_budget_for_bodies(new_kms):
    """Long bodies share a budget. Who finds none left is told so at once, and short requests need none."""
    kms = new_kms()
    kms.environment["KMSD_LIMITS_ALL_BODIES_BYTES"] = str(MIB + MIB // 2)
    kms.start()
    key = f"Basic {kms.make_app('app')}"
    whole = request("POST", "/crypto/v1/digest", key, b'{"alg":"SHA256","data":"' + b"A" * 900_000 + b'"}')
    app = kms.connect(key)

    def held() -> int:
        return kms.admin_session().metric("kmsd_request_body_bytes ")

    with connect(kms) as slow:
        slow.sendall(whole[:-100])
        wait_until(lambda: held() > 900_000, "the first body")
        with connect(kms) as other:
            other.sendall(whole)
            answer = read_all(other)
            assert statuses(answer) == [503] and b"try again soon" in answer and b"retry-after: 1" in answer.lower()
        app.expect(200, "POST", "/crypto/v1/digest", {"alg": "SHA256", "data": "AAAA"})
        slow.sendall(whole[-100:])
        assert statuses(slow.recv(65_536)) == [200]
    wait_until(lambda: held() == 0, "the end of the budget's use")
    assert app.ask("POST", "/crypto/v1/digest", {"alg": "SHA256", "data": "A" * 900_000}).status == 200
    app.close()


@pytest.mark.soak
def test_memory_is_given_back(full):
    """A busy moment needs much; some time after it the system has it back."""
    kms, app = full
    item = {"SingleItem": {"method": "GET", "operation": f"{KEYS}?limit=16"}}
    batch = {"Batch": {"batch_execution_type": "Unordered", "items": [item] * 20}}
    before = kms.resident_bytes()
    kms.forget_peak()
    connections = [kms.connect(app.authorization) for _ in range(20)]
    body = json.dumps(batch).encode()
    for rest in connections:
        rest.ask("GET", f"{KEYS}?limit=1")
        rest._connection.request("POST", "/batch/v1", body, {"Authorization": app.authorization})
    for rest in connections:
        assert rest._connection.getresponse().read()
        rest.close()
    assert kms.peak_bytes() - before > 64 * MIB
    wait_until(lambda: kms.resident_bytes() - before < 32 * MIB, "giving memory back")
