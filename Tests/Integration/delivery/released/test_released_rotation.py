"""A KMS whose master key a released kmsd has rotated opens whole, and so do its backups from before and after that."""

import shutil

import pytest
from recorded_kmsd import assert_is_whole, assert_kept, backup_folder, key_folder, private_file, serving

from processes import run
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
