"""The audit log, open for long while keys are used: neither the page nor kmsd needs more and more memory."""

import base64
import os
import threading
import time

import pytest
from playwright.sync_api import expect

from kms import P256_KEY
from processes import resident_kib, wait_until

pytestmark = pytest.mark.slow

SECONDS = float(os.environ.get("LIVE_LOG_SECONDS", "8"))
# Rows that the page keeps.
MOST = 300
# How far above the first look the others may be. kmsd fills caches that have a limit.
GROWTH = {"page": 512, "nodes": 500, "listeners": 50, "kmsd": 20 * 1024}


@pytest.fixture
def signatures(kms):
    """An app has signed often enough for a full page, and goes on some twenty times a second until the test ends."""
    body = {"key": {"name": P256_KEY}, "hash_alg": "SHA256", "data": base64.b64encode(b"handshake").decode()}
    is_over = threading.Event()
    failures: list[BaseException] = []

    def sign_at_once(count: int):
        answers = kms.ask("POST", "/crypto/v1/keys/batch/sign", [body] * count, f"Basic {kms.api_key}")
        assert {answer["status"] for answer in answers} == {200}

    def sign():
        try:
            while not is_over.wait(0.5):
                sign_at_once(10)
        except BaseException as error:
            failures.append(error)

    sign_at_once(MOST)
    thread = threading.Thread(target=sign)
    thread.start()
    yield
    is_over.set()
    thread.join()
    assert failures == []


class Memory:
    """What the page needs after its garbage is gone, and kmsd, in KiB."""

    def __init__(self, visitor):
        self.kms = visitor.kms
        self.browser = visitor.context.new_cdp_session(visitor.page)
        self.browser.send("Performance.enable")

    def look(self) -> dict[str, float]:
        """The least of three: rows that the page replaces right after a collection would still count."""
        glances = [self._glance() for _ in range(3)]
        return {name: min(one[name] for one in glances) for name in GROWTH}

    def _glance(self) -> dict[str, float]:
        self.browser.send("HeapProfiler.collectGarbage")
        found = {one["name"]: one["value"] for one in self.browser.send("Performance.getMetrics")["metrics"]}
        return {
            "page": found["JSHeapUsedSize"] / 1024, "nodes": found["Nodes"], "listeners": found["JSEventListeners"],
            "kmsd": resident_kib(self.kms.pid),
        }  # fmt: skip


@pytest.mark.timeout(SECONDS + 600)
def test_memory_stays_flat(visitor, signatures, bound):
    visitor.go("audit?fold=off", "Audit Log")
    page = visitor.page
    rows = page.locator(".log tbody tr:not(.day)")
    while rows.count() < MOST:
        before = rows.count()
        page.get_by_role("button", name="Show older records").click()
        expect(rows.nth(before)).to_be_attached()
    # Nobody reads, so new records join the others.
    page.mouse.move(1, 1)
    page.evaluate("scrollTo(0, 0)")
    expect(rows).to_have_count(MOST)
    end = time.monotonic() + SECONDS
    memory = Memory(visitor)
    seen = [memory.look()]
    while time.monotonic() < end:
        newest = rows.first.get_by_role("button").get_attribute("aria-label")
        # It goes on, as long as somebody is there.
        page.keyboard.press("Shift")
        expect(rows.first.get_by_role("button")).not_to_have_attribute("aria-label", newest)
        page.wait_for_timeout(min(SECONDS / 20, 30) * 1000)
        seen.append(memory.look())
    expect(rows).to_have_count(MOST)
    print(*seen, sep="\n")
    growth = {name: max(one[name] for one in seen) - seen[0][name] for name in GROWTH}
    # Rows that the page has just replaced count until the next collection; what leaks stays in all later samples.
    for name in ("nodes", "listeners"):
        assert min(one[name] for one in seen[len(seen) // 2 :]) - seen[0][name] <= GROWTH[name], name
    for name, most in GROWTH.items():
        bound(growth[name], most, f"growth of {name}")


def test_the_page_rests_between_new_records(visitor, signatures):
    """What moves all the time keeps a core of the reader's machine busy."""
    visitor.go("audit", "Audit Log")
    visitor.page.mouse.move(1, 1)
    moving = "document.getAnimations().some((one) => one.effect.getComputedTiming().activeDuration > 0)"
    wait_until(lambda: visitor.page.evaluate(f"!!document.querySelector('.log .new') && !{moving}"), "a rest")
