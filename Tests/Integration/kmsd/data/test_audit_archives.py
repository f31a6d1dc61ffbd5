"""Audit records that leave the database for archives: nothing is lost, and no part can be changed unnoticed."""

import gzip
import os
import random
import re
import shutil
import signal
import sqlite3
import time
from contextlib import closing, suppress

import pytest

from kmsd_checks.audit_archives import archive_log, archives, lines, make_signer, records, sign
from kmsd_checks.small_disk import FaultyDisk
from processes import clean_environment, output_of, run, wait_until

pytestmark = pytest.mark.slow

DATA = 65
DAY = 86_400


def verify(kms, *arguments, code: int = 0) -> list[str]:
    # A million archived records take some seconds.
    command = (kms.program, "verify", "--data", kms.data, *arguments)
    result = run(*command, env=clean_environment(), check=False, timeout=600)
    assert result.returncode == code, output_of(result)
    return output_of(result).splitlines()


def verified_records(kms) -> int:
    (line,) = verify(kms)
    return int(re.search(r"(\d+) audit records: all is well$", line)[1])


def stored_records(kms) -> int:
    return kms.sql("SELECT count(*) FROM audit")[0]


@pytest.fixture(scope="module")
def archived(new_module_kms):
    """Two archives and some records in the database, of a server that has ended."""
    kms = new_module_kms()
    kms.start()
    app = kms.connect(f"Basic {kms.make_app('app')}")
    kid = make_signer(app)
    sign(app, kid, 450)
    before = kms.sql("SELECT count FROM audit_head")[0]
    assert f"{before} audit records" in archive_log(kms)
    # The record of the archiving itself.
    assert stored_records(kms) == 1
    sign(app, kid, 350)
    kms.settle()
    archive_log(kms)
    sign(app, kid, 30)
    assert verified_records(kms) == kms.sql("SELECT count FROM audit_head")[0] > 830
    app.close()
    assert kms.stop() == 0
    return kms


@pytest.fixture
def copy(archived, new_kms):
    """The same data, to be spoilt."""
    kms = new_kms("copy", initialize=False)
    archived.copy_data_to(kms)
    return kms


def test_what_is_in_an_archive(archived):
    first, second = archives(archived.data)
    assert first.name == "audit-000000000001.jsonl.gz"
    assert first.stat().st_mode & 0o777 == 0o600 and first.parent.stat().st_mode & 0o777 == 0o700
    signatures = [record for record in records(first) + records(second) if " signed with " in record["message"]]
    assert len(signatures) == 800
    assert {record["severity"] for record in signatures} == {"INFO"}
    # Compressed, they take less than a tenth of their room in the database.
    assert first.stat().st_size + second.stat().st_size < 70 * len(signatures)


def test_the_log_goes_on(copy, rest_client):
    copy.start()
    admin = copy.admin_session()
    hits = admin.expect(200, "GET", "/sys/v1/logs").json()["hits"]
    numbers = [int(hit["_id"]) for hit in hits]
    recent = [number for number in numbers if number > 800]
    assert recent == list(range(recent[0], recent[-1] - 1, -1))
    # Of the archived records, only the management records of the setup are found.
    assert numbers[len(recent) :] == [6, 5, 4, 3, 2, 1]
    admin.close()
    assert copy.stop() == 0
    assert verified_records(copy) == copy.sql("SELECT count FROM audit_head")[0]


def rewrite(archive, change):
    """Changes the lines of an archive as somebody without the key can."""
    text = lines(archive)
    changed = change(text)
    assert changed != text
    archive.write_bytes(gzip.compress(b"\n".join(changed) + b"\n"))


def exchanged(text, first, second):
    text = list(text)
    text[first], text[second] = text[second], text[first]
    return text


def remove_first(first, second):
    first.unlink()


def remove_last(first, second):
    second.unlink()


def swap_files(first, second):
    other = first.with_name("other")
    first.rename(other)
    second.rename(first)
    other.rename(second)


def cut_bytes(first, second):
    os.truncate(first, first.stat().st_size // 2)


def cut_lines(first, second):
    rewrite(first, lambda text: text[:150])


LOCATED = r"audit records 101 to 200 in .*audit-000000000001.jsonl.gz: one was changed, removed, inserted or moved"


@pytest.mark.parametrize(
    "change, finding",
    [
        (remove_first, r"audit records 1 to \d+: the archives are not in .*--archives"),
        (remove_last, r"audit records \d+ to \d+: the archives are not in .*--archives"),
        (swap_files, r"audit-000000000001.jsonl.gz was changed or renamed: it does not begin where it should"),
        (cut_bytes, r"the archive .*audit-000000000001.jsonl.gz is damaged"),
        (cut_lines, r"audit records 1\d\d to \d+: the archives are not in|audit records 101 to \d+ in"),
        (lambda first, _: rewrite(first, lambda text: [line.replace(b"signed", b"looked") if n == 150 else line
                                                       for n, line in enumerate(text)]), LOCATED),
        (lambda first, _: rewrite(first, lambda text: text[:150] + text[151:]), LOCATED),
        (lambda first, _: rewrite(first, lambda text: text[:150] + text[149:]), LOCATED),
        (lambda first, _: rewrite(first, lambda text: exchanged(text, 150, 160)), LOCATED),
        (lambda first, _: rewrite(first, lambda text: [b"nonsense" if n == 150 else line
                                                       for n, line in enumerate(text)]), LOCATED),
        (lambda first, _: rewrite(first, lambda text: [b'{"mark":7}', *text[1:]]), "is damaged"),
        (lambda first, _: rewrite(first, lambda text: text[1:]), "does not begin where it should"),
    ],
    ids=["first removed", "last removed", "swapped", "bytes cut off", "lines cut off", "record changed",
         "record removed", "record repeated", "records exchanged", "no record", "no mark", "no beginning"],
)  # fmt: skip
def test_changed_archives_are_found(copy, change, finding):
    change(*archives(copy.data))
    found = verify(copy, code=DATA)
    assert any(re.search(finding, line) for line in found[:-1]), found
    # Without a flood of others.
    assert len(found) <= 4, found


@pytest.mark.parametrize(
    "statement, finding",
    [
        ("DELETE FROM audit_link", r"audit records 1 to \d+: removed"),
        (
            "UPDATE audit_link SET removed = removed + 5, archived = archived + 5",
            "its link to the archives was changed",
        ),
        (
            "UPDATE audit_link SET deleted = archived, deleted_chain = archived_chain",
            "its link to the archives was changed",
        ),
    ],
)
def test_a_changed_link_is_found(copy, statement, finding):
    with closing(sqlite3.connect(copy.data / "kmsd.sqlite")) as database, database:
        database.execute(statement)
    found = verify(copy, code=DATA)
    assert any(re.search(finding, line) for line in found), found


def test_the_table_refuses_what_is_not_archived(copy):
    with closing(sqlite3.connect(copy.data / "kmsd.sqlite")) as database:
        with pytest.raises(sqlite3.IntegrityError, match="append-only"):
            database.execute("DELETE FROM audit")


def test_moved_archives(copy, tmp_path):
    """An operator may keep them elsewhere, and then says so."""
    elsewhere = tmp_path / "elsewhere"
    elsewhere.mkdir()
    first, _ = archives(copy.data)
    shutil.move(first, elsewhere)
    assert "--archives" in verify(copy, code=DATA)[0]
    assert "cannot find the directory" in verify(copy, "--archives", tmp_path / "mistyped", code=DATA)[0]
    (line,) = verify(copy, "--archives", elsewhere)
    assert line.endswith("all is well")
    note, line = verify(copy, "--allow-missing-archives")
    assert re.match(r"audit records 1 to \d+: the archives are not in .*, and were not verified$", note)
    assert line.endswith("all is well")


def test_interrupted_archiving(archived, new_kms, tmp_path):
    """Killed after an archive was written, kmsd finds it and goes on. That of another log gets another name."""
    kms = new_kms("interrupted")
    kms.start()
    app = kms.connect(f"Basic {kms.make_app('app')}")
    sign(app, make_signer(app), 1500)
    app.close()
    assert kms.stop() == 0
    database = (kms.data / "kmsd.sqlite").read_bytes()
    journal = [(path, path.read_bytes()) for path in kms.data.glob("audit.journal-*")]
    archive_log(kms)
    written = [path.read_bytes() for path in archives(kms.data)]
    (kms.data / "kmsd.sqlite").write_bytes(database)
    for path, content in journal:
        path.write_bytes(content)
    assert verify(kms)[-1].endswith("all is well")
    archive_log(kms)
    assert [path.read_bytes() for path in archives(kms.data)] == written
    assert verify(kms)[-1].endswith("all is well") and stored_records(kms) == 1

    other = new_kms("other")
    shutil.copytree(archived.data / "audit-archive", other.data / "audit-archive")
    foreign = archives(other.data)[0].read_bytes()
    archive_log(other)
    (kept,) = other.data.glob("audit-archive/audit-000000000001.jsonl.gz.other-*")
    assert kept.read_bytes() == foreign
    assert verify(other)[-1].endswith("all is well")


@pytest.mark.parametrize("stride", [7, pytest.param(1, marks=pytest.mark.soak)])
def test_archiving_killed_at_its_calls(copy, tmp_path, stride):
    """Killed at any call that writes, it leaves a log that is whole, and the next run goes on."""
    disk = FaultyDisk(tmp_path, copy.data)
    original = tmp_path / "original"
    shutil.copytree(copy.data, original)
    wanted = copy.sql("SELECT count FROM audit_head")[0]
    states, number = set(), 1 + random.randrange(stride)
    while True:
        shutil.rmtree(copy.data)
        shutil.copytree(original, copy.data)
        environment = clean_environment(**disk.environment, FAULTY_DISK_KILL=str(number))
        result = run(copy.program, "archive-log", "--data", copy.data, env=environment, check=False)
        if result.returncode != -signal.SIGKILL:
            assert result.returncode == 0, output_of(result)
            break
        assert wanted <= verified_records(copy) <= wanted + 1
        states.add((len(archives(copy.data)), stored_records(copy)))
        archive_log(copy)
        assert wanted + 1 <= verified_records(copy) <= wanted + 2
        assert not list(copy.data.glob("audit-archive/*.unfinished"))
        number += stride
    # Before and after the archive was there, and after the database had let go of the records.
    assert len(states) >= 3 and number > 3 * stride, states


def test_archives_that_are_too_old(copy, rest_client):
    """They leave with a record, and what is left still verifies. A new limit needs no restart."""
    first, second = archives(copy.data)
    old = time.time() - 3 * DAY
    os.utime(first, (old, old))
    configuration = copy.directory / "kmsd.conf"
    configuration.write_text("[audit]\narchive_days = 4\n")
    copy.arguments = ["--config", configuration]
    copy.start()
    assert first.exists()
    configuration.write_text("[audit]\narchive_days = 2\n")
    copy.send_signal(signal.SIGHUP)
    wait_until(lambda: not first.exists(), "the deletion")
    (line,) = re.findall(r".*the audit log has new limits.*", copy.log.read_text())
    assert "archive_days=2" in line and "keep_days=none" in line
    admin = copy.admin_session()
    hits = admin.expect(200, "GET", "/sys/v1/logs").json()["hits"]
    assert any(re.match(r"The archive of the audit records 1 to \d+ was deleted, because of audit.archive_days",
                        hit["_source"]["message"]) for hit in hits)  # fmt: skip
    admin.close()
    copy.stop()
    (line,) = re.findall(r".*deleted an archive of the audit log.*", copy.log.read_text())
    assert str(first) in line and "setting=audit.archive_days" in line
    begin = int(re.search(r"\d+", second.name)[0])
    note, line = verify(copy)
    assert note.startswith(f"audit records 1 to {begin - 1}: not verified, because kmsd deleted their archives")
    assert line.endswith("all is well")
    second.unlink()
    assert "the archives are not in" in verify(copy, code=DATA)[1]


@pytest.mark.parametrize("has_archives", [True, False])
def test_restore_says_where_the_archives_belong(copy, new_kms, tmp_path, has_archives):
    kms = copy if has_archives else new_kms("plain")
    backup, restored = tmp_path / "backup", tmp_path / "restored"
    run(kms.program, "backup", "--data", kms.data, backup)
    key = ("--master-key-file", kms.master_key_file)
    lines = output_of(run(kms.program, "restore", "--data", restored, *key, backup)).splitlines()
    reminder = f"not restored:   archives of the audit log; copy them to {restored}/audit-archive"
    assert (reminder in lines) == has_archives and lines[-1].endswith("all is well")


def test_archives_from_after_the_backup_are_kept_apart(copy, new_kms):
    """Also when they do not follow the backup's last archive, and when a limit would delete them."""
    restored = new_kms("restored", initialize=False)
    copy.copy_data_to(restored)
    for _ in range(3):
        archive_log(copy)
    later = archives(copy.data)[3:]
    assert len(later) == 2
    for path in later:
        shutil.copy(path, restored.data / "audit-archive")
    own = archives(restored.data)[:2]
    for path in archives(restored.data):
        os.utime(path, (1, 1))
    restored.arguments = ["--set", "audit.archive_days=1"]
    restored.start()
    wait_until(lambda: not any(path.exists() for path in own), "the deletion")
    assert restored.stop() == 0
    archive_log(restored)
    kept = sorted(restored.data.glob("audit-archive/*.other-*"))
    assert [path.read_bytes() for path in kept] == [path.read_bytes() for path in later]
    assert verify(restored)[-1].endswith("all is well")


def size(files) -> int:
    """Of files that may be deleted meanwhile."""
    total = 0
    for path in files:
        with suppress(FileNotFoundError):
            total += path.stat().st_size
    return total


def test_the_database_keeps_to_its_limit(new_kms):
    """The limit holds at each moment under load, also for what SQLite writes beside the database.

    `make soak TEST=log-limit` does it with two million signatures.
    """
    count = int(os.environ.get("LOG_LIMIT_SIGNATURES", "90000"))
    limit, archive_limit = 64_000_000, 12_000_000
    kms = new_kms()
    kms.arguments = ["--set", "audit.database_megabytes=64", "--set", "audit.archive_megabytes=12"]
    kms.start()
    app = kms.connect(f"Basic {kms.make_app('app')}")
    kid = make_signer(app)
    most = most_archived = 0
    for _ in range(0, count, 1000):
        sign(app, kid, 1000)
        most = max(most, size(kms.data.glob("kmsd.sqlite*")))
        most_archived = max(most_archived, size(kms.data.glob("audit-archive/*")))
    kms.settle()
    # All are there: in the database, in archives, or deleted as the settings say.
    assert kms.sql("SELECT count FROM audit_head")[0] >= count
    assert archives(kms.data)
    app.close()
    print(f"database: at most {most // 1000} kB; archives: at most {most_archived // 1000} kB")
    assert most <= limit
    # One archive more than the limit, before the oldest leaves.
    assert most_archived <= archive_limit + 2_000_000
    assert kms.stop() == 0
    assert verify(kms)[-1].endswith("all is well")
