"""What a copy of the data directory has, and what kmsd says of one that lacks something."""

import errno
import os
import shutil
import sqlite3
from contextlib import closing

import pytest

from kmsd_checks.small_disk import FaultyDisk
from processes import clean_environment, output_of, run, wait_until

pytestmark = pytest.mark.slow

KEYS = "/crypto/v1/keys"
DATA = 65


def kmsd(kms, command: str, *arguments, code: int = 0) -> str:
    result = run(kms.program, command, "--data", kms.data, *arguments, env=clean_environment(), check=False)
    assert result.returncode == code, output_of(result)
    return output_of(result).strip()


def import_secrets(kms, rest_client, authorization: str, count: int, first: int = 0):
    rest = rest_client(kms, authorization)
    for number in range(first, first + count):
        rest.expect(201, "PUT", KEYS, {"name": f"secret {number}", "obj_type": "SECRET", "value": "AAAA"})
    rest.close()


def test_the_database_alone_has_everything_after_a_stop(new_kms, rest_client):
    kms, other = new_kms(), new_kms("copy", initialize=False)
    kms.start()
    authorization = f"Basic {kms.make_app('app')}"
    import_secrets(kms, rest_client, authorization, 50)
    assert kms.stop() == 0
    other.data.mkdir(mode=0o700)
    shutil.copy2(kms.data / "kmsd.sqlite", other.data)
    shutil.copytree(kms.master_key_file.parent, other.master_key_file.parent)
    assert kmsd(other, "verify") == kmsd(kms, "verify")
    other.start()
    assert other.ca_file.read_bytes() == kms.ca_file.read_bytes()
    assert other.ca_file.stat().st_mode == kms.ca_file.stat().st_mode
    rest = rest_client(other, authorization)
    assert len(rest.expect(200, "GET", KEYS).json()) == 50
    rest.close()


def test_only_a_missing_ca_certificate_is_written(new_kms, tmp_path):
    kms = new_kms()
    certificate = kms.ca_file.read_bytes()

    def serve():
        kms.start()
        assert kms.stop() == 0

    kms.ca_file.write_bytes(b"# The operator's note\n" + certificate)
    serve()
    assert kms.ca_file.read_bytes().startswith(b"# The operator's note")
    assert "CA certificate" not in kms.log.read_text()
    # What cannot be written does not keep kmsd from serving.
    kms.ca_file.unlink()
    disk = FaultyDisk(tmp_path, kms.ca_file)
    disk.fail("write", errno.EIO)
    kms.environment = disk.environment
    serve()
    assert "cannot write the CA certificate" in kms.log.read_text() and list(kms.data.glob("ca.pem*")) == []
    disk.repair()
    serve()
    assert kms.ca_file.read_bytes() == certificate and list(kms.data.glob("ca.pem*")) == [kms.ca_file]


def test_a_wrong_ca_certificate_is_told(new_kms, authority):
    kms = new_kms()
    certificate = kms.ca_file.read_bytes()
    spoilers = [
        lambda: kms.ca_file.write_bytes(b""),
        lambda: kms.ca_file.write_bytes(certificate[:300]),
        lambda: shutil.copy(authority.certificate, kms.ca_file),
        lambda: kms.ca_file.symlink_to("nowhere"),
        lambda: os.mkfifo(kms.ca_file),
    ]
    for count, spoil in enumerate(spoilers, start=1):
        kms.ca_file.unlink()
        spoil()
        kms.start()
        assert kms.stop() == 0
        assert kms.log.read_text().count("remove the file, and the next start writes it again") == count


def test_the_database_alone_has_everything_when_idle(new_kms, rest_client):
    kms = new_kms()
    kms.start()
    import_secrets(kms, rest_client, f"Basic {kms.make_app('app')}", 5)
    log = kms.data / "kmsd.sqlite-wal"
    wait_until(lambda: log.stat().st_size == 0, "the emptying of the write-ahead log")
    copy = shutil.copy2(kms.data / "kmsd.sqlite", kms.directory / "copy")
    with closing(sqlite3.connect(copy)) as database:
        assert database.execute("SELECT count(*) FROM sobject").fetchone() == (5,)


def test_a_database_without_its_latest_changes(new_kms, rest_client):
    """It is an older copy, like one without the write-ahead log: nothing is served, and the message says what to do."""
    kms = new_kms()
    kms.start()
    authorization = f"Basic {kms.make_app('app')}"
    import_secrets(kms, rest_client, authorization, 3)
    assert kms.stop() == 0
    database = kms.data / "kmsd.sqlite"
    older = database.read_bytes()
    kms.start()
    import_secrets(kms, rest_client, authorization, 4, first=3)
    assert kms.stop() == 0
    newer = database.read_bytes()
    database.write_bytes(older)

    text = kmsd(kms, "serve", "--listen", "127.0.0.1:0", code=DATA)
    assert text.count("\n") == 0 and "kmsd.sqlite-wal" in text and "restore a backup" in text and "remove" in text
    assert "lacks the changes" in kmsd(kms, "rotate-master-key", code=DATA)
    assert "audit journal: the database lacks the changes" in kmsd(kms, "verify", code=DATA)
    assert database.read_bytes() == older

    # Each way back.
    database.write_bytes(newer)
    assert kmsd(kms, "verify").endswith("all is well")
    database.write_bytes(older)
    for path in kms.data.glob("audit.journal-*"):
        path.unlink()
    kms.start()
    rest = rest_client(kms, authorization)
    assert len(rest.expect(200, "GET", KEYS).json()) == 3
    rest.close()
    assert kms.stop() == 0
    assert kmsd(kms, "verify").endswith("all is well")


def test_a_journal_that_is_a_folder(new_kms):
    kms = new_kms()
    journal = kms.data / "audit.journal-0"
    journal.unlink()
    journal.mkdir()
    for command in (["serve", "--listen", "127.0.0.1:0"], ["verify"]):
        text = kmsd(kms, *command, code=DATA)
        assert str(journal) in text and "not a regular file" in text and "move it away" in text


@pytest.mark.parametrize("is_changed", [False, True])
def test_lost_lines_of_the_journal_are_in_the_log(new_kms, is_changed):
    kms = new_kms()
    kms.start()
    kms.admin_session().close()
    kms.kill9()
    if is_changed:
        with open(kms.data / "audit.journal-0", "ab") as journal:
            journal.write(b"7 1700000000 00 {}\n")
    kms.start()
    assert ("1 of its lines are lost" in kms.log.read_text()) == is_changed
