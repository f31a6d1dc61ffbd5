"""The limits of a slot: who comes later waits, and not longer than its call may take."""

import threading
import time

import pytest
from module_host import PRIVATE, despite_timeouts
from processes import NEVER, PATIENCE, wait_until

pytestmark = pytest.mark.slow

SIGN = "POST /crypto/v1/sign"
THREADS = 8


class Crowd:
    """A fault that lets requests take a moment, and counts how many are there at once."""

    def __init__(self):
        self.now = self.most = 0
        self._lock = threading.Lock()

    def __call__(self, exchange):
        with self._lock:
            self.now += 1
            self.most = max(self.most, self.now)
        time.sleep(0.2)
        answer = exchange.kms_answer()
        with self._lock:
            self.now -= 1
        exchange.send(answer.status, answer.headers, answer.body)


@pytest.mark.parametrize("limit", [1, 3])
def test_requests_at_once(host, server, site, limit):
    one = host(max_concurrent_requests_per_slot=limit, retry_timeout_millis=NEVER * 1000)
    (key,) = one.find(label=site.key, kind=PRIVATE)
    crowd = Crowd()
    server.spoil(crowd, SIGN)
    signatures = one.sign_in_threads(key=key, count=THREADS)
    assert all(len(one) == 128 for one in signatures), signatures
    assert crowd.most <= limit
    assert "already in progress" not in one.log()


def test_signatures_per_second(host, site):
    one = host(max_signatures_per_second=10, retry_timeout_millis=NEVER * 1000)
    (key,) = one.find(label=site.key, kind=PRIVATE)
    began = time.monotonic()
    assert {len(signature) for signature in one.sign_in_threads(key=key, count=11)} == {128}
    assert time.monotonic() - began >= 1


def test_a_signature_that_would_wait_too_long_is_refused(host, site):
    one = host(max_signatures_per_second=1, retry_timeout_millis=NEVER * 1000)
    (key,) = one.find(label=site.key, kind=PRIVATE)
    assert 0 < one.sign_in_threads(key=key, count=20).count("CKR_DEVICE_ERROR") <= 17
    assert "max_signatures_per_second = 1" in one.log()


def test_no_limit(host, server, site):
    """The KMS responds only when all requests are there."""
    one = host(retry_timeout_millis=NEVER * 1000)
    (key,) = one.find(label=site.key, kind=PRIVATE)
    together = threading.Barrier(THREADS, timeout=PATIENCE)

    def respond_to_all(exchange):
        together.wait()
        answer = exchange.kms_answer()
        exchange.send(answer.status, answer.headers, answer.body)

    server.spoil(respond_to_all, SIGN)
    assert {len(signature) for signature in one.sign_in_threads(key=key, count=THREADS)} == {128}


def test_a_kms_that_hangs_costs_everybody_the_deadline(host, server, site, bound):
    deadline = 1.0
    one = host(max_concurrent_requests_per_slot=1, retry_timeout_millis=int(deadline * 1000))
    (key,) = despite_timeouts(one.find, label=site.key, kind=PRIVATE)

    def threads_that_waited() -> int:
        despite_timeouts(one.sign, key=key)
        server.spoil(lambda exchange: exchange.wait(), SIGN)
        seen, began = len(one.log()), time.monotonic()
        assert set(one.sign_in_threads(key=key, count=THREADS)) == {"CKR_DEVICE_ERROR"}
        bound(time.monotonic() - began, 2 * deadline, "seconds of all threads")
        server.heal()
        return one.log()[seen:].count("max_concurrent_requests_per_slot allows")

    # Who waited gets a place when the first one gives up, at the end of its own time; or none. On a busy machine a thread
    # may begin after that.
    wait_until(lambda: threads_that_waited() == THREADS - 1, "a round in which all threads but one wait")
    despite_timeouts(one.sign, key=key)
