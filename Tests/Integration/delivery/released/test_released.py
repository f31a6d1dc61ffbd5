"""What the last release offered is still there, and what each release's kmsd stored opens whole.

record.py has made a folder for each release. Its keys and passwords protect nothing.
"""

import base64
import json
import os
import sqlite3
from contextlib import closing
from pathlib import Path

import pytest
from recorded_kmsd import assert_is_whole, restored_kmsd, unpacked

from interface import interface
from processes import clean_environment, output_of, run
from releases import INTERFACE, OLDEST, RELEASES, SAMPLES, each_release, releases_with


def test_commands_options_routes_and_settings(root, binaries):
    assert set(INTERFACE.read_text().splitlines()) - interface(root, binaries) == set()


def test_each_sample_is_tested():
    assert sorted(RELEASES) == sorted(path.parent.name for path in SAMPLES.glob("format-*/facts.json"))


@pytest.mark.parametrize("release", releases_with("backup.gz.base64"), indirect=True)
def test_a_released_backup_is_restored(old, release, facts, master_key, tmp_path):
    backup = tmp_path / "backup"
    backup.write_bytes(unpacked(release / "backup.gz.base64"))
    restore = (old.program, "restore", "--replace", "--data", old.data, "--master-key-file", master_key, backup)
    if "backup.mac" in facts.get("binary_files", {}):
        run(old.program, "test-backup", "--data", old.data, "--master-key-file", master_key, backup)
        run(*restore)
    else:
        assert "add --unauthenticated" in output_of(run(*restore, check=False))
        run(*restore, "--unauthenticated")
    old.start()
    try:
        assert_is_whole(old, facts)
    finally:
        old.stop()


@pytest.mark.parametrize("release", ["format-6-b82171b2", "format-7-8ca51352"], indirect=True)
def test_the_proof_of_a_backup_holds(upgraded):
    assert "untested_master_key" not in upgraded.ask("GET", "/sys/v1/backup")
    (upgraded.data / "backup.tested").unlink()
    assert upgraded.ask("GET", "/sys/v1/backup")["untested_master_key"]


def test_data(binaries, upgraded, facts):
    assert_is_whole(upgraded, facts)
    upgraded.run_kmsctl("login", "--user", "member@example.org", "--password-file", upgraded.password_file)
    upgraded.stop()
    run(binaries.kmsd, "rotate-master-key", "--data", upgraded.data)
    assert b"all is well" in run(binaries.kmsd, "verify", "--data", upgraded.data).stdout


def test_verify_and_backup_change_nothing(binaries, old, facts, master_key, tmp_path):
    def state():
        return {file.name: (file.stat().st_mtime_ns, file.read_bytes()) for file in old.data.iterdir()}

    before = state()
    summary = output_of(run(binaries.kmsd, "verify", "--data", old.data)).strip()
    objects = facts["lists"]["/crypto/v1/keys"] + facts.get("deleted", [])
    assert summary.startswith(f"verified {len(objects)} objects")
    assert summary.endswith("all is well")
    assert state() == before
    run(binaries.kmsd, "backup", "--data", old.data, tmp_path / "backup")
    # From format 4 on, a backup records its result for the metrics.
    if "backup.status" in before:
        before["backup.status"] = state()["backup.status"]
    assert state() == before
    key = ("--master-key-file", master_key, "--unauthenticated")
    assert summary in output_of(run(binaries.kmsd, "restore", "--data", tmp_path / "new", *key, tmp_path / "backup"))


@pytest.mark.parametrize(
    "change,finding",
    [
        ("UPDATE sobject SET sealed_value = zeroblob(99) WHERE name = 'aes'", "its value cannot be decrypted"),
        ("DROP TRIGGER audit_no_delete", "audit_no_delete"),
        ("UPDATE audit_head SET count = 1", "its head was changed"),
    ],
)
@each_release(quick=[OLDEST])
def test_verify_finds_damage(binaries, old, change, finding):
    with closing(sqlite3.connect(old.data / "kmsd.sqlite")) as database, database:
        database.execute(change)
    result = run(binaries.kmsd, "verify", "--data", old.data, check=False)
    assert result.returncode == 65 and finding in output_of(result)


@pytest.mark.slow
def test_commands_need_no_earlier_start(binaries, old, release, tmp_path):
    """Each released command gets the directory as its release left it."""
    offered = {line.split()[1] for line in INTERFACE.read_text().splitlines() if line[:5] == "kmsd "}
    tested_above = {"serve", "verify", "backup", "test-backup", "restore"}
    commands = {word for word in offered if word[0] != "-"} - tested_above - {"init", "help"}
    assert "rotate-master-key" in commands
    # These never migrate, and ask for one start of kmsd.
    commands -= {"allow-export", "archive-log"}
    environment = clean_environment(KMSD_NEW_PASSPHRASE="a rather long passphrase")
    member = ["--user", "member@example.org"]
    options = {
        "reset-password": [*member, "--password-file", old.password_file],
        "reset-totp": member,
    }
    for command in sorted(commands):
        data = restored_kmsd(binaries, release, tmp_path / command).data
        result = run(binaries.kmsd, command, "--data", data, *options.get(command, []), env=environment, check=False)
        # The recorded keys have no passphrase. That is noticed after the directory was opened.
        assert result.returncode == 0 or "has no passphrase" in output_of(result), output_of(result)
        run(binaries.kmsd, "verify", "--data", data)


@pytest.mark.parametrize("release", [Path(__file__).with_name("format-2-c1a02a8")], ids=["c1a02a8"])
def test_commands_beside_an_older_server_do_not_migrate(binaries, old, release):
    count = "SELECT count(*) FROM grdb_migrations"
    before = old.sql(count)
    for command in (("allow-export", "--key", "aes"), ("archive-log",)):
        result = run(binaries.kmsd, *command, "--data", old.data, check=False)
        assert "start this version of kmsd serve" in output_of(result)
    assert old.sql(count) == before
    assert "all is well" in old.verify()


@pytest.mark.parametrize("release", ["format-1-b111c99", "format-2-c1a02a8", "format-3-035805e4"], indirect=True)
def test_the_upgrade_erases_results_and_marks_passwords(old, facts):
    app = base64.b64decode(facts["api_key"]).decode().partition(":")[0]
    (account,), sealed = old.sql("SELECT acct_id FROM app"), os.urandom(200)
    record = {
        "id": "export", "acctID": account, "requester": {"app": app}, "method": "POST", "status": "APPROVED",
        "operation": "/crypto/v1/keys/export", "subjects": [], "groups": [], "approvers": [],
        "createdAt": "20260101T000000Z",
    }  # fmt: skip
    with closing(sqlite3.connect(old.data / "kmsd.sqlite")) as database, database:
        database.execute(
            "INSERT INTO approval_request (request_id, acct_id, requester, created_at, expiry, status, attributes,"
            " started_at, sealed_result) VALUES ('export', ?, ?, 1, 1 << 40, 'APPROVED', ?, 1, ?)",
            (account, app, json.dumps(record), sealed),
        )
    old.start()
    try:
        status, text = old.send("POST", "/sys/v1/approval_requests/export/result", None, f"Basic {facts['api_key']}")
        assert status == 403 and b"already delivered" in text
        marks = {
            user["user_email"]: user.get("password_set_by_administrator") for user in old.ask("GET", "/sys/v1/users")
        }
        assert marks == {old.admin: None, "member@example.org": True}
    finally:
        old.stop()
    assert all(sealed not in file.read_bytes() for file in old.data.glob("kmsd.sqlite*"))
