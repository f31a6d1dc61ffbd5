# SPDX-License-Identifier: Apache-2.0
"""While either KMS can sign in time, no handshake fails. kmsd and OpenBao are real, and fronts cause the failures."""

import random
import tempfile
import threading
import time
from pathlib import Path

import pytest
from managed import pem
from two_slots import PAGES, running, two  # noqa: F401

from clients.tls_client import Traffic, begin_handshake, get, handshakes
from processes import NEVER, open_files, output_of, run, wait_until
from services.custom_nginx import PAGE
from tls_material import DAY, NOW, make_key, written

pytestmark = pytest.mark.slow

FAILURES = ["killed", "hanging", *PAGES, "stalled", "expired", "without DNS"]
WORKERS = 3


class Side:
    """One KMS, with its front and its host name."""

    def __init__(self, two, front, name, down):
        self.two, self.front, self.flag = two, front, down / name
        self.settings = {"api_endpoint": f"https://{name}:{front.port}", "tls_server_name": "localhost"}

    def fail(self, failure):
        if failure == "stalled":
            known = len(self.front.peers)
            self.front.hangs = lambda handler: handler.number <= known
        elif failure == "expired":
            key = make_key()
            files = self.two.pair("expired", key=key)
            written(files[1], pem(self.two.ca.issue("localhost", key, begin=NOW - 2 * DAY, end=NOW - DAY)))
            self.front.present(*files)
        elif failure == "without DNS":
            self.flag.touch()
            self.front.drop_connections()
        else:
            self.front.become(failure)

    def heal(self):
        self.flag.unlink(missing_ok=True)
        self.front.hangs = lambda handler: False
        self.front.tls.load_cert_chain(*reversed(self.two.pair("localhost")))
        self.front.become("well")


@pytest.fixture
def sides(two):
    with tempfile.TemporaryDirectory(prefix="names-", dir="/tmp") as folder:
        down, library = Path(folder), Path(folder) / "resolver.so"
        down.chmod(0o755)
        run("cc", "-shared", "-fPIC", f'-DDOWN="{down}"', "-o", library, Path(__file__).with_name("resolver.c"))
        two.env["LD_PRELOAD"] = str(library)
        first = Side(two, two.front, "first.test", down)
        fallback = Side(two, two.put_front_before_fallback(), "fallback.test", down)
        two.add_key()
        two.fallback_settings |= fallback.settings
        two.configure(**first.settings)
        yield {"first": first, "fallback": fallback}


def errors(visits) -> list:
    return [visit.error for visit in visits if visit.error]


def serve(traffic, count=40):
    enough = len(traffic.visits) + count
    wait_until(lambda: len(traffic.visits) > enough, "more handshakes")


@pytest.mark.parametrize("side", ["first", "fallback"])
@pytest.mark.parametrize("failure", FAILURES)
def test_start_traffic_reload_and_upgrade(two, sides, side, failure):
    before = two.second.signatures()
    sides[side].fail(failure)
    two.start(workers=WORKERS)
    assert errors(handshakes(24, two.port, two.clients)) == []
    sides[side].heal()
    two.nginx.reload()
    with Traffic(two.port, two.clients, pause=0.02) as traffic:
        serve(traffic)
        sides[side].fail(failure)
        for step in (lambda: None, two.nginx.reload, two.nginx.replace_binary):
            step()
            serve(traffic)
    assert errors(traffic.visits) == []
    # A hedge on a new connection is usually enough after a stall.
    if (side, failure) != ("first", "stalled"):
        assert (two.second.signatures() > before) == (side == "first")


def test_a_dns_outage_for_both(two, sides):
    two.start(workers=WORKERS)
    for side in sides.values():
        side.fail("without DNS")
    two.nginx.reload()
    before = two.second.signatures()
    assert errors(handshakes(24, two.port, two.clients)) == [] and two.second.signatures() == before
    two.front.become("killed")
    assert errors(handshakes(24, two.port, two.clients)) == []


def test_a_hanging_fallback_and_a_restart_of_the_first_kms(two, sides):
    two.start(workers=WORKERS)
    sides["fallback"].fail("hanging")
    two.front.become("unavailable")
    threading.Timer(0.7, two.front.become, ["well"]).start()
    assert errors(handshakes(10, two.port, two.clients, threads=10)) == []


def test_a_wrong_ca_fails_the_test_but_no_handshake(two, sides):
    two.start()
    two.front.present(*two.pair("other.test"))
    assert two.works() and "not trusted" in output_of(two.nginx.command("-t", check=False))


def test_a_full_queue_overflows_to_the_fallback(two):
    two.add_key()
    two.configure(max_concurrent_requests_per_slot=2, batch_signatures=False)
    two.start()
    two.front.rewrite = lambda body, status, content: threading.Event().wait(1.2) or (status, content)
    assert errors(handshakes(40, two.port, two.clients, threads=20)) == []


@pytest.mark.parametrize("two", ["openbao-fortanix"], indirect=True)
def test_a_retired_version_is_a_refusal(two):
    two.add_key()
    two.add_key(name="other.test")
    two.start()
    two.first.server.ask("POST", f"transit/keys/{two.key}/rotate")
    versions = {"min_decryption_version": 2}
    two.first.server.ask("POST", f"transit/keys/{two.key}/config", versions)
    before = two.second.signatures()
    with pytest.raises(OSError):
        two.served()
    assert two.uses_kms("other.test") and two.second.signatures() == before


@pytest.mark.parametrize("status", [500, 503])
def test_an_error_of_one_key_moves_no_other_key(two, status):
    names = ("broken.test", "disabled.test", "well.test")
    for name in names:
        two.add_key(name=name)
    two.start()
    broken = two.admins[0].json("key", "show", f"{two.key}broken-test")["kid"].encode()
    two.front.rewrite = lambda body, *response: (status, b"unheard of") if broken in body else response
    assert two.served("broken.test")
    two.admins[0]("key", "disable", f"{two.key}disabled-test", "--yes")
    assert two.served("broken.test")
    before = two.second.signatures()
    with pytest.raises(OSError):
        two.served("disabled.test")
    assert two.served("well.test") and two.second.signatures() == before and not two.lines("switches to its")


@pytest.mark.parametrize("count", [200, pytest.param(4000, marks=pytest.mark.soak)])
def test_one_endpoint_at_which_requests_hang(two, count):
    """Without batches, each handshake has its own chance."""
    two.add_key()
    two.configure(batch_signatures=False, failover_timeout_millis=300)
    two.settings.write_text(two.settings.read_text().replace('fallback = "Second"', ""))
    two.start(workers=2)
    chance = random.Random(75)
    two.front.hangs = lambda handler: chance.random() < 0.05
    assert len(errors(handshakes(count, two.port, two.clients))) <= count // 1000
    assert two.front.count("/sign") > count


def test_a_hanging_kms_does_not_take_the_capacity_of_another_slot(two, many_files):
    two.add_key()
    key, certificate = two.pair("second.test")
    two.admins[1]("key", "import", f"{two.key}-own", "--file", key)
    two.kmsctl("key", "reference", f"{two.key}-own", "--slot=Second", "--output", key.with_suffix(".ref"))
    two.add_site("second.test", (key.with_suffix(".ref"), certificate))
    two.configure(retry_timeout_millis=NEVER * 1000, failover_timeout_millis=600_000)
    two.settings.write_text(two.settings.read_text().replace('fallback = "Second"', ""))
    two.start(events="worker_connections 2048;")
    two.front.become("hanging")
    clients = [begin_handshake(two.port, two.clients[0]) for _ in range(400)]
    (worker,) = two.nginx.workers()
    wait_until(lambda: len(open_files(worker)) > 2 * len(clients), "the paused handshakes")
    assert two.served("second.test")
    two.front.become("well")
    assert {get(client) for client in clients} == {PAGE}


@pytest.mark.parametrize("failure", [name for name in FAILURES if name not in ("throttling", "without DNS")])
def test_a_short_outage_without_a_fallback(two, sides, failure):
    """Clients that give up take no other handshake with them."""
    two.configure(**sides["first"].settings, fallback=None)
    two.start()
    assert two.works()
    sides["first"].fail(failure)
    before = len(two.front.requests)
    for client in [begin_handshake(two.port, two.clients[1]) for _ in range(3)]:
        threading.Timer(1, client.close).start()
    threading.Timer(3, sides["first"].heal).start()
    assert errors(handshakes(30, two.port, two.clients, threads=30)) == []
    # Each has its first attempt, a hedge and its last attempt. All share ten probes a second.
    # After a 404, a health check shows whether the KMS itself has responded.
    requests = two.front.requests[before:]
    health_checks = sum("health" in request for request in requests)
    assert health_checks <= len(requests) - health_checks < 33 * 3 + 50


def test_ten_restarts_of_five_seconds(two):
    kmsd = two.first.server
    two.add_key()
    two.configure(**two.first.settings, fallback=None)
    two.start(workers=2)
    with Traffic(two.port, two.clients, threads=20, pause=0.2) as traffic:
        for number in range(10):
            serve(traffic)
            kmsd.kill9() if number % 2 else kmsd.stop()
            # New workers have neither a session nor the key.
            reload = threading.Thread(target=two.nginx.command, args=("-s", "reload") if number == 4 else ("-v",))
            reload.start()
            time.sleep(5)
            kmsd.start()
            reload.join()
        serve(traffic)
    assert errors(traffic.visits) == []


def test_memory_during_a_long_outage(two):
    two.add_key()
    two.configure(fallback=None)
    two.start()
    (worker,) = two.nginx.workers()
    two.front.become("killed")
    pages = []
    with Traffic(two.port, two.clients, threads=100) as traffic:
        # Each round lasts for the deadline of ten seconds.
        for number in range(1, 7):
            wait_until(lambda number=number: len(traffic.visits) >= 100 * number, "the next round")
            pages.append(int(Path(f"/proc/{worker}/statm").read_text().split()[1]))
        two.front.become("well")
    assert pages[-1] - pages[2] < 512 and two.works(), pages
    assert min(visit.seconds for visit in traffic.failures()) > 9
