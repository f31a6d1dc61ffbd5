"""A restore accepts exactly the bytes that the backup wrote. delivery/released has the backups without a MAC."""

import shutil
import sqlite3
from contextlib import closing

import pytest

from kms import running_kms
from processes import output_of, run

pytestmark = pytest.mark.slow

MAC_BYTES = 48
EXPORT = "UPDATE sobject SET attributes = json_insert(attributes, '$.key_ops[#]', 'EXPORT')"
AS_RELEASED = """DELETE FROM setting WHERE name = 'backup-key-id';
    DELETE FROM grdb_migrations WHERE identifier LIKE '20:%'"""


@pytest.fixture(scope="module")
def kms(binaries, tmp_path_factory):
    with running_kms(binaries, tmp_path_factory.mktemp("backups") / "kms") as kms:
        kms.run_kmsctl("group", "create", "web")
        kms.run_kmsctl("key", "generate", "www", "--type", "ec", "--group", "web")
        yield kms


@pytest.fixture
def backup(kms, tmp_path):
    run(kms.program, "backup", "--data", kms.data, tmp_path / "backup")
    return tmp_path / "backup"


def restore(kms, backup):
    options = ("--data", backup.with_name("data"), "--master-key-file", kms.master_key_file)
    return run(kms.program, "restore", *options, backup, check=False)


@pytest.mark.parametrize("keeps_mac", [True, False])
@pytest.mark.parametrize("script", [EXPORT, f"{EXPORT}; {AS_RELEASED}"], ids=["edit", "edit as released"])
def test_an_edit(kms, backup, script, keeps_mac):
    content = backup.read_bytes()
    backup.write_bytes(content[:-MAC_BYTES])
    with closing(sqlite3.connect(backup)) as database:
        database.executescript(script)
    backup.write_bytes(backup.read_bytes() + content[-MAC_BYTES:] * keeps_mac)
    result = restore(kms, backup)
    assert result.returncode == 65 and "was edited" in output_of(result)
    assert list(backup.parent.iterdir()) == [backup]


def test_an_edit_in_a_log_beside_the_backup(kms, backup):
    other = shutil.copy(backup, backup.with_name("other"))
    with closing(sqlite3.connect(other)) as database:
        database.executescript(f"PRAGMA journal_mode = WAL; {EXPORT}")
        shutil.copy(f"{other}-wal", f"{backup}-wal")
    assert restore(kms, backup).returncode == 0
    with closing(sqlite3.connect(backup.with_name("data") / "kmsd.sqlite")) as database:
        assert "EXPORT" not in database.execute("SELECT attributes FROM sobject").fetchone()[0]


@pytest.mark.parametrize("content", [None, b"", bytes(32)])
def test_a_damaged_key_fails_the_backup_and_not_the_restore(kms, backup, content):
    key, command = kms.data / "backup.mac", (kms.program, "backup", "--data", kms.data, "--force", backup)
    key.unlink() if content is None else key.write_bytes(content)
    assert "restart kmsd" in output_of(run(*command, check=False))
    kms.stop()
    kms.start()
    run(*command)
    result = restore(kms, backup)
    assert result.returncode == 0 and "warning" not in output_of(result)


def test_a_master_key_from_systemd(kms, tmp_path):
    """On Debian 13, LoadCredential gives the group root access."""
    key = shutil.copy(kms.master_key_file, tmp_path / "key")
    for mode, code in ((0o440, 0), (0o444, 77)):
        key.chmod(mode)
        assert run(kms.program, "verify", "--data", kms.data, "--master-key-file", key, check=False).returncode == code
