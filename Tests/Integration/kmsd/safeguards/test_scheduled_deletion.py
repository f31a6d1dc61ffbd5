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


def seconds_until(date: str) -> float:
    return datetime.fromisoformat(date).timestamp() - time.time()


def history(kms, kid) -> list[str]:
    hits = kms.ask("GET", f"/sys/v1/logs?object_id={kid}&action_type=ADMINISTRATIVE")["hits"]
    return [hit["_source"]["message"].partition(":")[0] for hit in reversed(hits)]


def test_schedule_restore_and_delete(kms, kid):
    assert sign(kms, kid) == 200
    date = schedule(kms, P256_KEY, "7d")
    assert seconds_until(date) == pytest.approx(WEEK, abs=60)
    assert sign(kms, kid) == 403
    assert b"restore it first" in kms.run_kmsctl("key", "enable", P256_KEY, check=False).stderr
    assert b"pending-deletion" in kms.run_kmsctl("key", "list").stdout
    kms.stop(signal.SIGKILL)
    kms.start()
    assert kms.json("key", "show", P256_KEY)["deletion_date"] == date
    assert "deletion_date" not in kms.json("key", "restore", P256_KEY)
    assert sign(kms, kid) == 200
    schedule(kms, RSA_KEY, "1h")
    schedule(kms, P256_KEY, "1s")
    wait_until(lambda: sign(kms, kid) == 404, "the deletion")
    assert history(kms, kid)[-4:] == [
        *(
            f'User "{kms.admin}" {verb} the deletion of "{P256_KEY}"'
            for verb in ("scheduled", "cancelled", "scheduled")
        ),
        f'The waiting period ended, and "{P256_KEY}" was deleted',
    ]
    # Without --after, kmsctl does not wait.
    assert kms.json("key", "delete", RSA_KEY, "--yes")["deleted"]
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
        assert seconds_until(kms.json("key", "show", P256_KEY)["deletion_date"]) > 86_400
        for name in (RSA_KEY, P256_KEY):
            assert seconds_until(twin.json("key", "show", name)["deletion_date"]) == pytest.approx(WEEK, abs=120)
        assert "was postponed" in history(twin, kid)[-1]
        assert twin.json("key", "restore", P256_KEY)["enabled"]
    finally:
        twin.stop()


@pytest.mark.parametrize("order", [1, -1], ids=["before", "meanwhile"])
def test_a_disabled_key_stays_disabled(kms, order):
    for arguments in [("disable",), ("delete", "--after", "1d", "--yes")][::order]:
        kms.run_kmsctl("key", *arguments, P256_KEY)
    assert b"still disabled" in kms.run_kmsctl("key", "restore", P256_KEY).stdout


def test_bad_input_and_related_objects(kms, kid):
    path = f"/crypto/v1/keys/{kid}/scheduled_deletion"
    for delay in (0, -1, 365 * 86_400 + 1, 2**63 - 1, 2**64, 1.5, "7d"):
        assert kms.send("POST", path, {"delay_seconds": delay})[0] == 400
    for arguments, code in ((["0s"], 64), (["366d"], 64), (["7"], 64), (["7d", "missing"], 5)):
        assert kms.run_kmsctl("key", "delete", P256_KEY, "--yes", "--after", *arguments, check=False).returncode == code
    assert sign(kms, kid) == 200
    kms.ask("POST", "/crypto/v1/keys/copy", {"key": {"kid": kid}, "name": "copy"})
    assert seconds_until(kms.ask("POST", path)["scheduled_deletion"]["date"]) == pytest.approx(WEEK, abs=60)
    assert kms.send("POST", path, {"delay_seconds": 1})[0] == 409
    for fields in ({"name": "second"}, {"transient": True}):
        assert kms.send("POST", "/crypto/v1/keys/copy", {"key": {"kid": kid}, **fields})[0] == 409
    replacement = {"replaced": {"name": "copy"}, "replaced_new_name": "old", "replacement": {"kid": kid}}
    assert kms.send("POST", "/crypto/v1/keys/replace", replacement)[0] == 409
    for arguments in (["rotate"], ["delete", "--after", "1d", "copy"]):
        assert b"scheduled for deletion" in kms.run_kmsctl("key", *arguments, P256_KEY, "--yes", check=False).stderr
    assert [key["kid"] for key in kms.json("key", "list") if "deletion_date" in key] == [kid]


def test_the_name_of_a_pending_key(kms):
    date = schedule(kms, P256_KEY, "7d")
    generate = ("key", "generate", "--type", "ec", "--group", kms.group)
    pending, taken = (kms.run_kmsctl(*generate, name, check=False) for name in (P256_KEY, RSA_KEY))
    assert pending.returncode == taken.returncode != 0
    assert date.encode() in pending.stderr and b"cannot see" not in pending.stderr
    status, text = kms.send("PATCH", f"/crypto/v1/keys/{kms.json('key', 'show', RSA_KEY)['kid']}", {"name": P256_KEY})
    assert status == 409 and date.encode() in text
    body, outsider = {"name": P256_KEY, "obj_type": "AES", "key_size": 256}, f"Basic {kms.make_app('other')}"
    assert kms.send("POST", "/crypto/v1/keys", body, outsider) == (409, b"sobject already exists")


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
