# SPDX-License-Identifier: Apache-2.0
"""Routine records never displace management records."""

import json
import os
import random
import shutil
import signal
import sqlite3
from contextlib import closing

import pytest

from kms import running_kms, wrong_secret
from kmsd_checks.audit_archives import archive_log, archives, make_signer, sign
from kmsd_checks.fake_clock import Clock
from kmsd_checks.small_disk import FaultyDisk
from kmsd_process import KmsdProcess
from processes import clean_environment, output_of, run, wait_until

pytestmark = pytest.mark.slow

DAY = 86_400


@pytest.fixture
def kms(binaries, tmp_path):
    """A key was disabled, and an app was refused its export."""
    with running_kms(binaries, tmp_path / "kms") as kms:
        kms.run_kmsctl("group", "create", "web")
        kms.run_kmsctl("app", "create", "www", "--group", "web")
        kms.run_kmsctl("app", "show-key", "www", "--output", kms.api_key_file)
        kms.run_kmsctl("key", "generate", "evidence", "--type", "ec", "--group", "web")
        assert kms.send("POST", "/crypto/v1/keys/export", {"name": "evidence"}, f"Basic {kms.api_key}")[0] == 403
        kms.run_kmsctl("key", "disable", "evidence", "--yes")
        yield kms


def restart(kms, *settings):
    kms.stop()
    kms.arguments = [word for setting in settings for word in ("--set", setting)]
    kms.start()


def evidence(kms) -> list[dict]:
    entries = [
        json.loads(line) for line in kms.run_kmsctl("audit", "--object", "evidence", "--json").stdout.splitlines()
    ]
    # The names come from older records.
    return [{name: entry[name] for name in ("id", "time", "actor_id", "message", "client_ip")} for entry in entries]


def delete_archives(kms):
    for path in archives(kms.data):
        os.utime(path, (1, 1))
    restart(kms, "audit.archive_days=1")
    wait_until(lambda: not archives(kms.data), "the deletion of the archives")


@pytest.mark.parametrize("signatures", [200_000, pytest.param(1_000_000, marks=pytest.mark.soak)])
def test_a_flood_erases_no_management_record(kms, signatures):
    """A million signatures are ten times both size limits."""
    before = evidence(kms)
    assert [("refused" in entry["message"], "enabled from true" in entry["message"]) for entry in before[1:]] == [
        (True, False), (False, True)
    ]  # fmt: skip
    restart(kms, "audit.database_megabytes=64", "audit.archive_megabytes=1")
    app = kms.connect(f"Basic {kms.api_key}")
    kid = make_signer(app)
    for done in range(0, signatures, 1000):
        sign(app, kid, 1000)
        kms.send("POST", "/sys/v1/session/auth", None, f"Basic {wrong_secret(kms.api_key)}")
        if done % 10_000 == 0:
            assert evidence(kms) == before
    wait_until(lambda: kms.sql("SELECT deleted FROM audit_link")[0] > 1000, "the deletion of the first archive")
    assert evidence(kms) == before
    shown = kms.run_kmsctl("audit", "--no-routine", "--limit", "1000")
    assert b"evidence" in shown.stdout and b" logged in" in shown.stdout
    assert not any(word in shown.stdout for word in (b"signed with", b"Login failed", b"an archive"))
    assert b"management entries reach back to " in shown.stderr and b", and routine entries to " in shown.stderr
    assert kms.sql("SELECT count(*) FROM audit_management")[0] < 30
    assert kms.verify().endswith("all is well")


def test_they_outlast_their_archives_a_backup_and_a_new_master_key(kms, tmp_path):
    before = evidence(kms)
    archive_log(kms)
    delete_archives(kms)
    kms.stop()
    run(kms.program, "rotate-master-key", "--data", kms.data)
    run(kms.program, "backup", "--data", kms.data, tmp_path / "backup")
    kms.data.rename(tmp_path / "old")
    run(kms.program, "restore", "--data", kms.data, "--master-key-file", kms.master_key_file, tmp_path / "backup")
    restart(kms)
    assert evidence(kms) == before
    assert "the copies of their management records were verified" in kms.verify()
    kms.stop()
    with closing(sqlite3.connect(kms.data / "kmsd.sqlite")) as database, database:
        with pytest.raises(sqlite3.IntegrityError, match="append-only"):
            database.execute("DELETE FROM audit_management")
        (trigger,) = database.execute(
            "SELECT sql FROM sqlite_master WHERE name = 'audit_management_no_delete'"
        ).fetchone()
        database.execute("DROP TRIGGER audit_management_no_delete")
        database.execute("DELETE FROM audit_management WHERE sequence = ?", [before[1]["id"]])
        database.execute(trigger)
    result = run(kms.program, "verify", "--data", kms.data, check=False)
    assert result.returncode == 65 and "management records before it were removed" in output_of(result)


def test_they_expire_by_their_own_limit_but_nothing_does_after_a_skip_of_the_clock(kms, tmp_path):
    archive_log(kms)
    (first,), count = archives(kms.data), "SELECT count(*) FROM audit_management"
    copies = kms.sql(count)[0]
    kms.stop()
    clock, configuration = Clock(tmp_path / "clock"), tmp_path / "kmsd.conf"
    clock.advance(3_660 * DAY)
    kms.environment, kms.arguments = clock.environment, ["--config", configuration]

    def reload(keep_days: int):
        configuration.write_text(f"audit.archive_days = 365\naudit.keep_days = {keep_days}\n")
        kms.send_signal(signal.SIGHUP)

    configuration.write_text("audit.archive_days = 365\n")
    KmsdProcess.start(kms)
    reload(keep_days=1)
    wait_until(lambda: len(archives(kms.data)) > 1, "the archiver's run after the reload")
    assert kms.stop() == 0
    assert first.exists() and kms.sql(count)[0] >= copies > 5
    # The log now has records of this time.
    KmsdProcess.start(kms)
    wait_until(lambda: not first.exists(), "the deletion of the archive")
    reload(keep_days=2)
    wait_until(lambda: "deleted old management records" in kms.log.read_text(), "their expiry")
    assert kms.sql(count)[0] == 0
    assert kms.sql("SELECT 1 FROM audit WHERE record LIKE '%were deleted, because of audit.management_days%'")
    assert kms.verify().endswith("all is well")


@pytest.mark.parametrize("stride", [9, pytest.param(1, marks=pytest.mark.soak)])
def test_a_kill_at_any_write_loses_and_repeats_no_copy(kms, tmp_path, stride):
    kms.stop()
    disk, original = FaultyDisk(tmp_path, kms.data), shutil.copytree(kms.data, tmp_path / "original")
    copies = "SELECT group_concat(sequence) FROM audit_management"
    archive_log(kms)
    expected, number = kms.sql(copies), 1 + random.randrange(stride)
    while True:
        shutil.rmtree(kms.data)
        shutil.copytree(original, kms.data)
        environment = clean_environment(**disk.environment, FAULTY_DISK_KILL=str(number))
        if run(kms.program, "archive-log", "--data", kms.data, env=environment, check=False).returncode == 0:
            break
        assert kms.verify().endswith("all is well")
        archive_log(kms)
        assert kms.sql(copies) == expected
        number += stride
    assert number > 3 * stride


def test_a_server_can_repeat_nothing_that_is_kept(kms):
    signer = kms.json("key", "generate", "signer", "--type", "ec", "--group", "web")["kid"]
    cipher = kms.json("key", "generate", "cipher", "--type", "aes", "--group", "web")["kid"]
    archive_log(kms)
    before = kms.sql("SELECT count(*) FROM audit_management")

    def use(path: str, body: dict) -> dict:
        return kms.ask("POST", f"/crypto/v1/{path}", body, f"Basic {kms.api_key}")

    for _ in range(3):
        use(f"keys/{signer}/csr", {"dns_names": ["www.example.com"]})
        use("keys/key_attestation", {"key": {"kid": signer}})
        for direction in ("encrypt", "decrypt"):
            start = use(f"keys/{cipher}/{direction}/init", {"alg": "AES", "mode": "CTR", "iv": "A" * 22 + "=="})
            use(f"keys/{cipher}/{direction}/final", {"state": start["state"]})
    archive_log(kms)
    assert kms.sql("SELECT count(*) FROM audit_management") == before and kms.verify().endswith("all is well")
