# SPDX-License-Identifier: Apache-2.0
"""The archives of a released version verify, and an upgrade keeps their management records beyond their deletion."""

import gzip
import json
import os
import random
import shutil
import signal
import sqlite3
from contextlib import closing

import pytest

from kmsd_checks.audit_archives import archive_log, archives
from kmsd_checks.small_disk import FaultyDisk
from processes import output_of, run, wait_until
from releases import NEWEST, each_release

FORMAT_4 = 3
USES = (" signed with ", " verified a ", " encrypted with ", " made a MAC ", " transient key ")
SAMPLE = pytest.mark.parametrize("release", ["format-4-67051451"], indirect=True)


@pytest.fixture
def archived(old, release):
    """The log is in an archive. Formats 2 to 4 have the same archives, so only the last has a sample of them."""
    if not (release / "archives.json").exists():
        old.start()
        old.stop()
        archive_log(old)
        return old
    sample = json.loads((release / "archives.json").read_text())
    (old.data / "audit-archive").mkdir(0o700)
    for name, text in sample["files"].items():
        (old.data / "audit-archive" / name).write_bytes(gzip.compress(text.encode()))
    with closing(sqlite3.connect(old.data / "kmsd.sqlite")) as database, database:
        for row in sample["rows"]:
            database.execute(row.replace("INSERT", "INSERT OR REPLACE", 1))
        database.execute("DELETE FROM audit WHERE sequence <= (SELECT removed FROM audit_link)")
    return old


def assert_management_records_are_kept(kms, facts):
    def is_management(hit) -> bool:
        message = hit["_source"]["message"]
        is_login_of_app = message.startswith("App ") and message.endswith(" logged in")
        return not is_login_of_app and not any(use in message for use in USES)

    expected = [hit for hit in facts["log"] if is_management(hit)]
    assert 15 < len(expected) < len(facts["log"])
    wait_until(lambda: kms.ask("GET", "/sys/v1/logs")["hits"][-len(expected) :] == expected, "the copies")
    assert kms.verify().endswith("all is well")


@each_release(quick=[FORMAT_4, NEWEST])
def test_management_records_outlast_the_archives(archived, facts, master_key, tmp_path):
    assert archived.verify().endswith("all is well")
    run(archived.program, "backup", "--data", archived.data, tmp_path / "backup")
    before = archived.data.rename(tmp_path / "before")
    key = ("--master-key-file", master_key, "--unauthenticated")
    assert "all is well" in output_of(
        run(archived.program, "restore", "--data", archived.data, *key, tmp_path / "backup")
    )
    shutil.copytree(before / "audit-archive", archived.data / "audit-archive")
    for path in archives(archived.data):
        os.utime(path, (1, 1))
    # The recorded log may be so old that kmsd does not trust its clock.
    archived.start()
    archived.stop()
    archived.arguments = ["--set", "audit.archive_days=1"]
    archived.start()
    try:
        wait_until(lambda: not archives(archived.data), "the deletion of the archive")
        assert_management_records_are_kept(archived, facts)
    finally:
        archived.stop()


@pytest.mark.slow
@SAMPLE
@pytest.mark.parametrize("returns", [True, False])
def test_a_missing_archive_can_return_or_is_recorded(archived, facts, tmp_path, returns):
    folder = archived.data / "audit-archive"
    elsewhere = folder.rename(tmp_path / "elsewhere")
    archived.start()
    try:
        wait_until(lambda: "or run kmsd archive-log to continue" in archived.log.read_text(), "the error")
        if returns:
            elsewhere.replace(folder)
            assert_management_records_are_kept(archived, facts)
        else:
            archive_log(archived)
            (hit,) = archived.ask("GET", "/sys/v1/logs?severity=ERROR")["hits"]
            assert "their archive is missing" in hit["_source"]["message"]
    finally:
        archived.stop()


@pytest.mark.slow
@SAMPLE
@pytest.mark.parametrize("stride", [13, pytest.param(1, marks=pytest.mark.soak)])
def test_the_upgrade_survives_a_kill_at_any_write(archived, facts, tmp_path, stride):
    kms, original = archived, shutil.copytree(archived.data, tmp_path / "original")
    disk, number = FaultyDisk(tmp_path, kms.data), 1 + random.randrange(stride)

    def is_copied() -> bool:
        with closing(sqlite3.connect(f"file:{kms.data}/kmsd.sqlite?mode=ro", uri=True)) as database:
            return any(database.execute("SELECT * FROM audit_link").fetchone()[8:9])

    was_killed = True
    while was_killed:
        shutil.rmtree(kms.data)
        shutil.copytree(original, kms.data)
        kms.environment = disk.environment | {"FAULTY_DISK_KILL": str(number)}
        kms.log.unlink(missing_ok=True)
        kms.launch()
        wait_until(lambda: not kms.is_running() or ("listening" in kms.log.read_text() and is_copied()), "the upgrade")
        was_killed = not kms.is_running()
        kms.stop(signal.SIGKILL)
        kms.environment = {}
        assert kms.verify().endswith("all is well")
        kms.start()
        try:
            assert_management_records_are_kept(kms, facts)
        finally:
            kms.stop()
        number += stride
    assert number > 4 * stride
