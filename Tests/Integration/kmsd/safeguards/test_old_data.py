"""No way of starting old data deletes a key without a warning and a day to cancel."""

import shutil
import time
from contextlib import closing
from datetime import datetime

import pytest

from kmsd_checks.fake_clock import Clock
from processes import clean_environment, output_of, run, wait_until

pytestmark = pytest.mark.slow

KEYS = "/crypto/v1/keys"
DAY = 86_400
WEEK = 7 * DAY
POSTPONED, DELETED = "postponed a deletion", "deleted an object"


@pytest.fixture
def clock(tmp_path):
    return Clock(tmp_path / "clock")


@pytest.fixture
def kms(new_kms, clock):
    """A server whose key "site" is deleted in a day."""
    server = new_kms()
    server.environment = clock.environment
    server.start()
    server.authorization = f"Basic {server.make_app('web')}"
    server.kid = schedule(server, "site", DAY)
    return server


def ask(kms, method: str, path: str, body=None, status: int = 200) -> dict:
    with closing(kms.connect(kms.authorization)) as rest:
        return rest.expect(status, method, KEYS + path, body).json()


def schedule(kms, name: str, delay: int, **fields) -> str:
    kid = ask(kms, "POST", "", {"name": name, "obj_type": "AES", "key_size": 256, **fields}, 201)["kid"]
    ask(kms, "POST", f"/{kid}/scheduled_deletion", {"delay_seconds": delay})
    return kid


def date(kms, name: str = "site") -> float:
    (key,) = ask(kms, "GET", f"?show_deleted=true&name={name}")
    return datetime.fromisoformat(key["scheduled_deletion"]["date"]).timestamp()


def lines(kms, text: str) -> list[str]:
    return [line for line in kms.log.read_text().splitlines() if text in line and kms.kid in line]


def assert_postponed(kms, clock, times: int):
    wait_until(lambda: len(lines(kms, POSTPONED)) >= times or lines(kms, DELETED), "the warning")
    assert DAY < date(kms) - clock.now() < 2 * DAY
    assert "warning" in lines(kms, POSTPONED)[-1]
    assert kms.sql("SELECT 1 FROM audit WHERE record LIKE '%was postponed%' AND record LIKE '%WARNING%'")


def restart(kms, clock, moment: float):
    kms.stop()
    clock.set(moment)
    kms.start()


@pytest.mark.parametrize("late", [-DAY + 60, -5, 5, 300 * DAY])
def test_a_start_near_or_after_the_date(kms, clock, late):
    restart(kms, clock, date(kms) + late)
    assert_postponed(kms, clock, 1)
    assert ask(kms, "DELETE", f"/{kms.kid}/scheduled_deletion")["enabled"]
    assert kms.verify().endswith("all is well")


def test_an_early_start_warns_and_keeps_the_date(kms, clock):
    kms.kid = schedule(kms, "later", WEEK)
    end = date(kms, "later")
    restart(kms, clock, clock.now() + 300)
    assert date(kms, "later") == end and lines(kms, "a deletion is scheduled")


def test_a_key_that_is_deleted_under_a_slow_clock_keeps_its_week(kms, clock):
    restart(kms, clock, time.time() - 30 * DAY)
    schedule(kms, "later", WEEK)
    kms.kill9()
    restart(kms, clock, time.time())
    assert date(kms, "later") - clock.now() == pytest.approx(WEEK, abs=120)


@pytest.mark.parametrize("way", ["directory", "database file", "crash", "long stop"])
def test_old_data_from_a_grace_period(kms, clock, tmp_path, way):
    restart(kms, clock, date(kms))
    end = date(kms)
    while end - clock.now() > DAY:
        restart(kms, clock, clock.now() + 500)
    assert date(kms) == end
    if way == "crash":
        kms.kill9()
    kms.stop()
    copy = shutil.copytree(kms.data, tmp_path / "copy")
    if way == "directory":
        shutil.copytree(kms.master_key_file.parent, tmp_path / "copy-key")
        kms.data = copy
    elif way == "database file":
        kms.start()
        ask(kms, "DELETE", f"/{kms.kid}/scheduled_deletion")
        kms.stop()
        for name in ("kmsd.sqlite", "audit.journal-0", "audit.journal-1"):
            shutil.copy2(copy / name, kms.data)
        # With its revocations, kmsd would repeat the cancellation.
        shutil.rmtree(kms.backups)
    elif way == "long stop":
        clock.set(end - 5)
    kms.start()
    assert_postponed(kms, clock, 2)


@pytest.mark.parametrize("paused", [False, True], ids=["running", "resumed"])
def test_a_clock_that_jumps_again_and_again(kms, clock, paused):
    for times, late in enumerate([-3, 60, -3, 100 * DAY], 1):
        moment = date(kms) + late
        if paused:
            kms.suspend()
        clock.set(moment)
        kms.resume()
        assert_postponed(kms, clock, times)


def test_a_wrong_clock_does_not_deactivate_a_postponed_key(kms, clock):
    expiry = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime(time.time() + 30 * DAY))
    kid = schedule(kms, "expiring", DAY, deactivation_date=expiry)
    clock.set(time.time() + 100 * DAY)
    assert_postponed(kms, clock, 1)
    clock.set(time.time())
    assert ask(kms, "DELETE", f"/{kid}/scheduled_deletion")["state"] == "Active"


def test_every_deletion_of_many_is_postponed(kms, clock):
    for number in range(205):
        schedule(kms, f"key-{number}", DAY)
    restart(kms, clock, date(kms))
    assert kms.log.read_text().count(POSTPONED) == kms.sql("SELECT count(*) FROM sobject")[0] == 206


@pytest.mark.soak
def test_a_server_that_restarts_all_day_deletes_in_the_end(kms, clock):
    restart(kms, clock, date(kms))
    end = date(kms)
    while end - clock.now() > 60:
        assert date(kms) == end
        restart(kms, clock, min(clock.now() + 540, end - 3))
    clock.set(end)
    wait_until(lambda: lines(kms, DELETED), "the deletion")
    assert len(lines(kms, POSTPONED)) == 1 and kms.sql("SELECT count(*) FROM sobject") == (0,)


def test_a_restore_restarts_and_lists_every_waiting_period(kms, clock, tmp_path):
    schedule(kms, "short", 3600)
    schedule(kms, "long", 30 * DAY)
    end, backup, key = date(kms), tmp_path / "backup", kms.master_key_file
    run(kms.program, "backup", "--data", kms.data, backup)
    kms.stop()
    clock.set(end - 7)
    kms.data = tmp_path / "restored"
    environment = clean_environment(**clock.environment)
    text = output_of(run(kms.program, "restore", "--data", kms.data, "--master-key-file", key, backup, env=environment))
    kms.start()
    for name, period in {"short": WEEK, "site": WEEK, "long": 30 * DAY}.items():
        assert f'the deletion of "{name}"' in text
        assert date(kms, name) - clock.now() == pytest.approx(period, abs=120)
