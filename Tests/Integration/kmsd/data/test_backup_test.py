"""`kmsd test-backup` proves the operator's copy of the master key, and leaves nothing behind."""

import shutil

import pytest

from kms import running_kms
from processes import clean_environment, output_of, run

pytestmark = pytest.mark.slow


@pytest.fixture
def kms(binaries, tmp_path):
    with running_kms(binaries, tmp_path / "kms") as kms:
        (tmp_path / "scratch").mkdir()
        save(kms, "old")
        yield kms
    assert list((tmp_path / "scratch").iterdir()) == []


def kmsd(kms, *arguments, code=0) -> str:
    env = clean_environment(KMSD_DATA=str(kms.data))
    result = run(kms.program, *arguments, env=env, cwd=kms.directory.parent, check=False)
    assert result.returncode == code, output_of(result)
    return output_of(result)


def save(kms, name: str):
    shutil.copy(kms.master_key_file, kms.directory.with_name(f"{name}.key"))
    kmsd(kms, "backup", name)


def prove(kms, backup, key, *options, code=0) -> str:
    return kmsd(kms, "test-backup", backup, "--master-key-file", key, "--scratch=scratch", *options, code=code)


def warns(kms) -> bool:
    return "no backup has been tested" in output_of(kms.run_kmsctl("status"))


def test_status_warns_until_the_current_copy_has_passed(kms):
    assert warns(kms)
    assert "is the current master key" in prove(kms, "old", "old.key") and not warns(kms)
    kms.stop()
    kmsd(kms, "rotate-master-key")
    kms.start()
    save(kms, "new")
    assert "master key" in prove(kms, "new", "old.key", code=78)
    assert "has another master key" in prove(kms, "old", "old.key")
    assert "specify your copy" in prove(kms, "new", kms.master_key_file, code=64)
    assert "not compared" in prove(kms, "new", "new.key", "--data=elsewhere")
    assert warns(kms)
    assert "is the current master key" in prove(kms, "new", "new.key") and not warns(kms)

    kms.stop()
    shutil.rmtree(kms.data)
    assert "test-backup with your copy of the master key" in kmsd(kms, "restore", "--master-key-file=old.key", "old")
    kms.start()
    assert warns(kms)
    # The restore has repeated the rotation.
    assert "is the current master key" in prove(kms, "new", "new.key") and not warns(kms)


def test_wrong_files(kms, tmp_path):
    content = (tmp_path / "old").read_bytes()
    (tmp_path / "edited").write_bytes(content[:-1] + bytes([content[-1] ^ 1]))
    assert "was edited" in prove(kms, "edited", "old.key", code=65)
    assert "not a backup" in prove(kms, "old.key", "old", code=65)
    assert "--master-key-file" in kmsd(kms, "test-backup", "old", "--scratch=scratch", code=66)
