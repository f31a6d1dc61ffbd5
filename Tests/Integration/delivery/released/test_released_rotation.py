"""A KMS whose master key a released kmsd has rotated opens whole, and so do its backups from before and after that."""

import base64
import re
import shutil
import sqlite3
from contextlib import closing, suppress

import pytest
from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers.aead import AESGCM
from recorded_kmsd import assert_is_whole, assert_kept, backup_folder, key_folder, private_file, serving

from kmsd_checks.authentic_rows import derive
from processes import output_of, run, wait_until
from releases import NEWEST, each_release

pytestmark = each_release("rotated", quick=[NEWEST])


@pytest.fixture
def sample_folder(release):
    return release / "rotated"


@pytest.fixture
def copy(old, tmp_path):
    """The backup folder, after the loss of the machine."""
    shutil.rmtree(old.data)
    shutil.rmtree(key_folder(old))
    return backup_folder(old).rename(tmp_path / "copy")


def test_data(old, facts):
    with serving(old):
        assert_is_whole(old, facts)
    assert old.verify().endswith("all is well")
    run(old.program, "rotate-master-key", "--data", old.data)
    with serving(old):
        assert_is_whole(old, facts)


def test_the_newest_backup_is_restored(old, copy, facts, master_key):
    run(old.program, "restore", "--data", old.data, "--master-key-file", master_key, copy)
    with serving(old):
        assert_is_whole(old, facts)


@pytest.mark.parametrize("fact", ["master_key", "old_master_key"])
def test_either_key_restores_the_backup_from_before(old, copy, facts, tmp_path, fact):
    key = private_file(tmp_path / "safe/master.key", facts[fact])
    run(old.program, "restore", "--data", old.data, "--master-key-file", key, copy / min(facts["backups"]))
    with serving(old):
        assert [key["name"] for key in old.json("key", "list")] == ["before"]
        path, body, answer = facts["uses"][0]
        assert_kept(answer, old.ask("POST", path, body, f"Basic {facts['api_key']}"), path)


def files_with_api_key(kms, facts, fact: str) -> set[str]:
    """The kinds of files in which that master key decrypts the API key, even in a database's free pages."""
    app = base64.b64decode(facts["api_key"]).partition(b":")[0]
    cipher, found = AESGCM(derive(bytes.fromhex(facts[fact]), "seal")), set()
    for file in [*kms.data.iterdir(), *kms.backups.iterdir()]:
        content = file.read_bytes()
        texts = re.findall(rb'"sealedSecret":"([\w+/\\=]+)"', content)
        boxes = [base64.b64decode(text.replace(b"\\", b"")) for text in texts]
        if content.startswith(b"SQLite format 3"):
            with closing(sqlite3.connect(f"file:{file}?immutable=1", uri=True)) as database:
                boxes += database.execute("SELECT sealed_secret FROM app").fetchone()
        for box in boxes:
            with suppress(InvalidTag):
                cipher.decrypt(box[1:13], box[13:], b"app/" + app)
                found.add(file.name.partition("-")[0])
    return found


def test_after_the_upgrade_the_old_key_opens_nothing(old, facts, master_key, tmp_path):
    everywhere = {"kmsd.sqlite", "kmsd", "revocations"}
    assert files_with_api_key(old, facts, "old_master_key") == everywhere
    with serving(old):
        wait_until(lambda: "kmsd: backed up folder=" in old.log.read_text(), "the automatic backup")
        wait_until(lambda: "backup-kept" not in old.backup_findings(), "the end of the warning", interval=0.5)
    old_key = private_file(tmp_path / "safe/old.key", facts["old_master_key"])
    for backup in old.backups.glob("kmsd-*Z"):
        restore = (old.program, "restore", "--data", tmp_path / backup.name, backup, "--master-key-file")
        assert "does not belong" in output_of(run(*restore, old_key, check=False))
        run(*restore, master_key)
    assert files_with_api_key(old, facts, "master_key") == everywhere
    assert files_with_api_key(old, facts, "old_master_key") == set()
