"""The queue for slow signatures, on the fast path and in the router."""

import json
from contextlib import ExitStack

import pytest

from kms import sum_metric
from kmsd_checks.wire import client_context, connect, request
from processes import wait_until

BATCH = "/crypto/v1/keys/batch/sign"
ITEMS = 50
# The least room that the queue has.
ROOM = 1_000


class App:
    def __init__(self, kms, name: str):
        self.kms, self.context = kms, client_context(kms.ca_file)
        login = kms.connect(f"Basic {kms.make_app(name)}")
        self.token = "Bearer " + login.expect(200, "POST", "/sys/v1/session/auth").json()["access_token"]
        self.rest = kms.connect(self.token)
        key = self.rest.expect(201, "POST", "/crypto/v1/keys", {"name": name, "obj_type": "RSA", "key_size": 4096})
        self.item = {"key": {"kid": key.json()["kid"]}, "hash_alg": "SHA256", "hash": "A" * 43 + "="}
        self.sign()

    def sign(self):
        self.rest.expect(200, "POST", "/crypto/v1/sign", self.item)

    def send_batches(self, count: int, stack: ExitStack, *headers: str):
        connections = [stack.enter_context(connect(self.kms, self.context)) for _ in range(count)]
        for connection in connections:
            connection.sendall(request("POST", BATCH, self.token, json.dumps([self.item] * ITEMS).encode(), *headers))


def metric(admin, name: str) -> int:
    return sum_metric(admin.expect(200, "GET", "/metrics").text, f"kmsd_{name}")


@pytest.fixture
def kms(new_kms):
    kms = new_kms()
    kms.environment["KMSD_LIMITS_REQUESTS"] = str(ROOM)
    kms.start()
    return kms


# A Connection header keeps a request off the fast path.
@pytest.mark.parametrize("headers", [(), ("Connection: keep-alive",)], ids=["fast path", "router"])
def test_a_flood_is_bounded_lets_others_pass_and_ends_with_its_connections(kms, headers):
    flood, other, admin = App(kms, "flood"), App(kms, "other"), kms.admin_session()
    with ExitStack() as stack:
        flood.send_batches(4 * ROOM // ITEMS, stack, *headers)
        wait_until(lambda: metric(admin, "requests_refused_total") > 0, "a refusal")
        other.sign()
        assert ROOM / 4 < metric(admin, "waiting_operations") <= ROOM
    waiting, signed = metric(admin, "waiting_operations"), metric(admin, "crypto_operations_total")
    wait_until(lambda: metric(admin, "requests_in_flight") == 1, "the end of the flood")
    assert metric(admin, "crypto_operations_total") - signed < max(waiting / 2, ITEMS)
    flood.sign()
