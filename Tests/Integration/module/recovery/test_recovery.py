"""The KMS goes away under traffic and comes back: NGINX needs no touch."""

import time

import pytest
from processes import wait_until
from clients.tls_client import Traffic, both_versions
from services.web_server import ec_by_label, recipe, rsa_by_label

pytestmark = pytest.mark.slow

# The timeout of one call, in seconds.
DEADLINE = 2.0
THREADS = 2
# A handshake may wait in the queue of its worker behind others that each use up the timeout.
LONGEST = DEADLINE * THREADS + 2


@pytest.fixture(params=["rsa", "ec"])
def nginx(request, binaries, kms, tmp_path):
    server = recipe(binaries, kms, tmp_path, retry_timeout_millis=int(DEADLINE * 1000))
    server.configure(rsa=rsa_by_label(kms)) if request.param == "rsa" else server.configure(ec=ec_by_label(kms))
    server.start()
    yield server
    server.stop()


def wait_for(events, how_many: int, what: str):
    """Waits for `how_many` more of what `events()` lists than there are now."""
    enough = len(events()) + how_many
    wait_until(lambda: len(events()) >= enough, what)


def disturb(nginx, authority, leave, come_back):
    """Traffic before, while and after the KMS is away; the visits and the two moments, in monotonic seconds."""
    with Traffic(nginx.port, both_versions(authority.certificate), threads=THREADS) as traffic:
        wait_for(traffic.successes, 50, "traffic before")
        away = time.monotonic()
        leave()
        wait_for(traffic.failures, 4, f"failures while the KMS is away\n{nginx.error_log()}")
        come_back()
        back = time.monotonic()
        wait_for(traffic.successes, 100, f"traffic afterwards\n{nginx.error_log()}")
    return traffic, away, back


def assert_recovered(traffic, away, back, bound):
    # A busy machine may exceed the timeout with a healthy KMS. One that hung a moment ago gets only a quarter of it.
    for failure in (one for one in traffic.failures() if one.seconds < DEADLINE / 5):
        assert failure.ended > away, f"failed before the KMS went away: {failure}"
        assert failure.began < back, f"failed after the KMS was back: {failure}"
    outside = [one for one in traffic.failures() if one.ended <= away or one.began >= back]
    bound(len(outside), 0, "timeouts while the KMS was healthy")
    bound(max(one.seconds for one in traffic.visits), LONGEST, "seconds of the longest handshake")


def test_killed_and_restarted(nginx, kms, authority, bound):
    master = nginx.master()
    workers = nginx.workers()
    try:
        traffic, away, back = disturb(nginx, authority, kms.kill9, kms.start)
    except BaseException:
        kms.kill9()
        kms.start()
        raise
    assert_recovered(traffic, away, back, bound)
    assert (nginx.master(), nginx.workers()) == (master, workers)
    assert str(kms.port) in nginx.error_log() and "failed to connect" in nginx.error_log().lower(), nginx.error_log()


def test_silent_and_awake_again(nginx, kms, authority, bound):
    """A KMS that keeps its connections open and says nothing: only the deadline ends the wait."""
    try:
        traffic, away, back = disturb(nginx, authority, kms.suspend, kms.resume)
    finally:
        kms.resume()
    assert_recovered(traffic, away, back, bound)
    assert "time" in nginx.error_log().lower(), nginx.error_log()


def test_configuration_check_with_the_kms_away(nginx, kms, bound):
    """`nginx -t` fails in time, with words, and works once the KMS is back."""
    kms.stop()
    try:
        began = time.monotonic()
        result = nginx.command("-t", check=False)
        seconds = time.monotonic() - began
    finally:
        kms.start()
    assert result.returncode != 0
    bound(seconds, LONGEST, "seconds of nginx -t")
    assert "failed to connect" in result.stderr.decode().lower(), result.stderr.decode()
    nginx.test()
