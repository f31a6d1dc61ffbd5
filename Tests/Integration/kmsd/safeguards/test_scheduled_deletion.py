"""Scheduled deletions, and kmsctl's questions before a key stops working."""

import signal
import time
from datetime import datetime

import pytest

from kms import P256_KEY, RSA_KEY
from processes import wait_until

pytestmark = pytest.mark.slow

WEEK = 7 * 86_400


@pytest.fixture
def kid(kms):
    return kms.json("key", "show", P256_KEY)["kid"]


def sign(kms, kid) -> int:
    body = {"key": {"kid": kid}, "hash_alg": "SHA256", "data": "AAAA"}
    return kms.send("POST", "/crypto/v1/sign", body, f"Basic {kms.api_key}")[0]


def schedule(kms, name, after) -> str:
    return kms.json("key", "delete", name, "--after", after, "--yes")["deletion_date"]


def erasure_date(kms, name) -> str:
    (date,) = [key["deletion_date"] for key in kms.json("key", "list", "--deleted") if key["name"] == name]
    return date


def seconds_until(date: str) -> float:
    return datetime.fromisoformat(date).timestamp() - time.time()


def history(kms, kid) -> list[str]:
    hits = kms.ask("GET", f"/sys/v1/logs?object_id={kid}&action_type=ADMINISTRATIVE")["hits"]
    return [hit["_source"]["message"].partition(":")[0] for hit in reversed(hits)]


def test_schedule_restore_and_delete(kms, kid):
    assert sign(kms, kid) == 200
    date = schedule(kms, P256_KEY, "7d")
    assert seconds_until(date) == pytest.approx(WEEK, abs=60)
    assert sign(kms, kid) == 404
    assert kid.encode() not in kms.run_kmsctl("key", "list", "--all").stdout
    assert kid.encode() in kms.run_kmsctl("key", "list", "--deleted").stdout
    kms.stop(signal.SIGKILL)
    kms.start()
    assert erasure_date(kms, P256_KEY) == date
    assert "deletion_date" not in kms.json("key", "restore", P256_KEY)
    assert sign(kms, kid) == 200
    schedule(kms, RSA_KEY, "1h")
    schedule(kms, P256_KEY, "1s")
    wait_until(lambda: len(kms.json("key", "list", "--deleted")) == 1, "the erasure")
    assert history(kms, kid)[-4:] == [
        *(
            f'User "{kms.admin}" {verb} the deletion of "{P256_KEY}"'
            for verb in ("scheduled", "cancelled", "scheduled")
        ),
        f'The waiting period ended, and "{P256_KEY}" was deleted',
    ]
    assert kms.json("key", "delete", RSA_KEY, "--yes", "--now")["deleted"]
    assert kms.run_kmsctl("key", "restore", RSA_KEY, check=False).returncode == 5
    assert "all is well" in kms.verify()


def test_a_restore_and_a_start_spare_overdue_keys(kms, kid, tmp_path):
    schedule(kms, RSA_KEY, "2d")
    soon = schedule(kms, P256_KEY, "4s")
    kms.stop(signal.SIGKILL)
    wait_until(lambda: seconds_until(soon) < 0, "the end of the waiting period")
    twin = kms.twin(tmp_path / "twin")
    twin.start()
    try:
        kms.start()
        assert seconds_until(erasure_date(kms, P256_KEY)) > 86_400
        for name in (RSA_KEY, P256_KEY):
            assert seconds_until(erasure_date(twin, name)) == pytest.approx(WEEK, abs=120)
        assert "was postponed" in history(twin, kid)[-1]
        assert twin.json("key", "restore", P256_KEY)["enabled"]
    finally:
        twin.stop()


def test_a_disabled_key_stays_disabled(kms):
    for verb in ("disable", "delete"):
        kms.run_kmsctl("key", verb, P256_KEY, "--yes")
    assert b"still disabled" in kms.run_kmsctl("key", "restore", P256_KEY).stdout


def test_bad_input_and_related_objects(kms, kid):
    path = f"/crypto/v1/keys/{kid}/scheduled_deletion"
    for delay in (0, -1, 365 * 86_400 + 1, 2**63 - 1, 2**64, 1.5, "7d"):
        assert kms.send("POST", path, {"delay_seconds": delay})[0] == 400
    for arguments, code in ((["0s"], 64), (["366d"], 64), (["7"], 64), (["7d", "--now"], 64), (["7d", "missing"], 5)):
        assert kms.run_kmsctl("key", "delete", P256_KEY, "--yes", "--after", *arguments, check=False).returncode == code
    assert sign(kms, kid) == 200
    kms.ask("POST", "/crypto/v1/keys/copy", {"key": {"kid": kid}, "name": "copy"})
    assert seconds_until(kms.ask("POST", path)["scheduled_deletion"]["date"]) == pytest.approx(WEEK, abs=60)
    assert kms.send("POST", path, {"delay_seconds": 1})[0] == 404
    for fields in ({"name": "second"}, {"transient": True}):
        assert kms.send("POST", "/crypto/v1/keys/copy", {"key": {"kid": kid}, **fields})[0] == 404
    replacement = {"replaced": {"name": "copy"}, "replaced_new_name": "old", "replacement": {"kid": kid}}
    assert kms.send("POST", "/crypto/v1/keys/replace", replacement)[0] == 404
    assert [key["kid"] for key in kms.json("key", "list", "--deleted")] == [kid]


def test_a_name_that_is_taken_again(kms, kid):
    for _ in range(2):
        assert seconds_until(kms.json("key", "delete", P256_KEY, "--yes")["deletion_date"]) > WEEK - 60
        kms.run_kmsctl("key", "generate", P256_KEY, "--type", "ec", "--group", kms.group)
    assert kid.encode() in kms.run_kmsctl("key", "restore", P256_KEY, check=False).stderr
    assert b"--as NAME" in kms.run_kmsctl("key", "restore", kid, check=False).stderr
    assert kms.json("key", "restore", kid, "--as", "a&b c")["name"] == "a&b c"
    assert sign(kms, kid) == 200


def test_all_versions_come_back(kms, kid):
    for _ in range(3):
        kms.run_kmsctl("key", "rotate", P256_KEY, "--yes")
    before = kms.json("key", "list")
    kms.run_kmsctl("key", "delete", P256_KEY, "--all-versions", "--yes")
    assert len(kms.json("key", "list", "--deleted")) == 4
    kms.run_kmsctl("key", "restore", P256_KEY, "--all-versions")
    assert kms.json("key", "list") == before


def test_kmsctl_asks_on_a_terminal(kms, kid, terminal):
    for arguments in (["disable"], ["rotate"], ["delete", "--after", "7d"]):
        assert sign(kms, kid) == 200
        session = terminal("key", *arguments, P256_KEY)
        assert f's ago: App "{kms.app}" signed' in session.until("[y/N] ")
        session.type("n")
        assert "nothing was" in session.finish(1)
    session = terminal("key", "disable", P256_KEY)
    session.until("[y/N] ")
    session.type("y")
    session.finish()
    assert sign(kms, kid) == 403
    assert P256_KEY in terminal("key", "rotate", P256_KEY, "--yes").finish()
