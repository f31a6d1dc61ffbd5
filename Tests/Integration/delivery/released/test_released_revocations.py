"""The key folder and the backup folder of a released kmsd, with its revocations and its soft-deleted key."""

import shutil

from recorded_kmsd import assert_is_whole, assert_kept, backup_folder, key_folder, restored_kmsd, serving

from processes import output_of, run
from releases import NEWEST, SAMPLES, each_release

pytestmark = each_release("earlier-backup.gz.base64", quick=[NEWEST])


def status_of(kms, use: list, api_key: str) -> int:
    path, body, _ = use
    return kms.send("POST", path, body, f"Basic {api_key}")[0]


def assert_revocations_hold(kms, facts):
    working = facts["uses"][0]
    assert status_of(kms, working, facts["new_api_key"]) == 200
    assert status_of(kms, facts["revoked_use"], facts["api_key"]) in (400, 403)
    assert kms.json("key", "show", "revoked")["state"] == "Compromised"
    assert [status_of(kms, working, api_key) for api_key in facts["revoked_api_keys"].values()] == [401, 401]


def test_the_start_keeps_master_key_and_revocations(upgraded, facts):
    assert_revocations_hold(upgraded, facts)
    assert (key_folder(upgraded) / "master.key").read_text() == facts["master_key"]


def test_a_soft_deleted_key_can_be_restored(upgraded, facts):
    """A start postpones a deletion that is due, so the sample's age does not matter."""
    (use,) = facts["deleted_uses"]
    assert {key["kid"] for key in upgraded.json("key", "list", "--deleted")} == {key["kid"] for key in facts["deleted"]}
    assert status_of(upgraded, use, facts["api_key"]) == 404
    upgraded.run_kmsctl("key", "restore", "soft-deleted")
    path, body, answer = use
    assert_kept(answer, upgraded.ask("POST", path, body, f"Basic {facts['api_key']}"), path)


def test_the_folders_alone_restore_the_newest_backup(old, facts):
    shutil.rmtree(old.data)
    run(old.program, "restore", "--data", old.data, "--master-key-file", key_folder(old) / "master.key")
    with serving(old):
        assert_is_whole(old, facts)
        assert_revocations_hold(old, facts)


def test_a_new_machine_repeats_the_revocations_beside_a_backup(old, facts, master_key, tmp_path):
    copy = backup_folder(old).rename(tmp_path / "copy")
    shutil.rmtree(old.data)
    shutil.rmtree(key_folder(old))
    run(old.program, "restore", "--data", old.data, "--master-key-file", master_key, copy / min(facts["backups"]))
    with serving(old):
        assert_revocations_hold(old, facts)


def test_the_format_mark_refuses_older_data(binaries, old, tmp_path):
    """Rows without MACs may have been edited. The older data's master key is put beside the recorded mark."""
    older = restored_kmsd(binaries, SAMPLES / "format-6-b82171b2", tmp_path / "older")
    key = (older.data / "master.key").replace(key_folder(old) / "master.key")
    result = run(binaries.kmsd, "rotate-tls-key", "--data", older.data, "--master-key-file", key, check=False)
    assert result.returncode == 65 and "earlier format" in output_of(result)
