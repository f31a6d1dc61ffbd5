"""Backups on real mounts: another disk, a full one, and one that hangs. The Swift tests have the rules."""

import shutil
from contextlib import closing

import pytest
from recorded_kmsd import assert_is_whole, facts_of, restored_kmsd, serving

from kms import KMS
from kmsd_api import sum_metric
from kmsd_checks.small_disk import HungFolder, LoopDisk
from processes import output_of, run, wait_until
from releases import NEWEST, RELEASES, SAMPLES

pytestmark = pytest.mark.slow

SIGN = ("POST", "/crypto/v1/sign", {"key": {"name": "www"}, "hash_alg": "SHA256", "data": "AAAA"})


def generate(kms, name: str):
    kms.run_kmsctl("key", "generate", name, "--type=ec", "--group=web")


def new_app(kms, name: str) -> str:
    kms.run_kmsctl("app", "create", name, "--group=web=SIGN")
    return "Basic " + kms.run_kmsctl("app", "show-key", name).stdout.decode().strip()


def kmsd(kms, *arguments, code: int = 0) -> str:
    result = run(kms.program, *arguments, "--data", kms.data, check=False)
    assert result.returncode == code, output_of(result)
    return output_of(result)


def metric(kms, name: str) -> int:
    return sum_metric(kms.read("GET", "/metrics").decode(), f"{name} ")


def wait_for_recovery(kms):
    """After a failed backup, the server waits a minute."""
    wait_until(lambda: "backup-failed" not in kms.backup_findings(), "the recovery", timeout=180, interval=0.5)


def new_machine(kms, key, backups) -> KMS:
    """A kmsd that was restored without any option. Not started."""
    other = KMS(kms.binaries, kms.directory.with_name("new-machine"))
    other.directory.mkdir()
    shutil.copy(kms.password_file, other.password_file)
    assert "warning" not in kmsd(other, "restore", "--master-key-file", key, backups)
    return other


def test_the_copy_on_another_disk_has_what_status_says(kms, tmp_path):
    kept, revoked = new_app(kms, "kept"), new_app(kms, "revoked")
    assert "would be lost with kmsd's data" in kmsd(kms, "backup", "--copy-to", tmp_path, code=73)
    assert "backup-failed" in kms.backup_findings() and list(tmp_path.glob("kmsd-*")) == []
    with LoopDisk(tmp_path / "backup", 32) as disk, LoopDisk(tmp_path / "safe", 16) as safe:
        copy = ("backup", "--copy-to", disk.directory)
        key = shutil.copy(kms.master_key_file, safe.directory)
        assert f"tested copy:    {disk.directory}/kmsd-" in kmsd(kms, *copy)
        assert kms.backup_findings() == {"master-key-untested"}
        kmsd(kms, "test-backup", "--master-key-file", key)
        assert kms.backup_findings() == {"ok"} and metric(kms, "kmsd_backup_last_copy_timestamp_seconds") > 0

        for change in (("key", "generate", "later", "--type=ec", "--group=web"), ("app", "delete", "revoked", "--yes")):
            kms.run_kmsctl(*change)
            assert kms.backup_findings() == {"backup-pending"}
            kmsd(kms, *copy)
            assert kms.backup_findings() == {"ok"}
        other = new_machine(kms, key, disk.directory)
    with serving(other):
        assert {key["name"] for key in other.json("key", "list")} == {"www", "later"}
        assert [other.send(*SIGN, app)[0] for app in (kept, revoked)] == [200, 401]


def test_a_disk_that_was_full_needs_no_option_on_a_new_machine(kms):
    apps = [new_app(kms, f"web{number}") for number in range(2)]
    kms.stop()
    with LoopDisk(kms.backups, 16) as disk, serving(kms):
        kmsd(kms, "backup")
        first = min(kms.backups.glob("kmsd-*Z"))
        disk.fill()
        # The file's last block has room for some lines, and then cuts one off.
        for _ in range(12):
            apps[0] = "Basic " + kms.run_kmsctl("app", "reset-key", "web0").stdout.decode().strip()
        kms.run_kmsctl("app", "delete", "web1", "--yes")
        assert "cannot copy the revocations" in kms.log.read_text()
        assert "backup-failed" in kms.backup_findings() and metric(kms, "kmsd_backup_failed") == 1
        assert "is full" in kmsd(kms, "backup", code=74) and first.exists()
        assert kms.send(*SIGN, apps[0])[0] == 200
        earlier = first.read_bytes()

        disk.free()
        wait_for_recovery(kms)
        # With the earlier backup, the revocations can only come from their file.
        copy = kms.directory.with_name("copy")
        shutil.copytree(kms.backups, copy, ignore=shutil.ignore_patterns("kmsd-*"))
        (copy / first.name).write_bytes(earlier)
    other = new_machine(kms, kms.master_key_file, copy)
    with serving(other):
        assert [other.send(*SIGN, app)[0] for app in apps] == [200, 401]


def assert_only_status_fails(kms, use: tuple, app: str):
    def status():
        result = kms.run_kmsctl("status", check=False)
        return "backup folder does not respond" in output_of(result) and result

    assert wait_until(status, "the failure of status", interval=0.5).returncode == 2
    kms.run_kmsctl("login", "--user", kms.admin, "--password-file", kms.password_file)
    assert kms.send(*use, app)[0] == 200
    wait_until(lambda: metric(kms, "kmsd_backup_failed") == 1, "the metric", interval=0.5)


@pytest.fixture
def hung(kms):
    """The stopped kmsd runs its next server in the folder's namespace."""
    kms.stop()
    with closing(HungFolder(kms.backups, kms.program)) as folder:
        kms.program = folder.program
        yield folder
        kms.stop()


def test_a_folder_that_hangs_while_kmsd_serves(kms, hung):
    kms.start()
    kept, revoked = new_app(kms, "kept"), new_app(kms, "revoked")
    with hung:
        generate(kms, "later")
        kms.run_kmsctl("app", "delete", "revoked", "--yes")
        assert kms.send(*SIGN, revoked)[0] == 401
        assert_only_status_fails(kms, SIGN, kept)
        assert kms.stop() == 0


def test_rolled_back_data_gets_its_revocations_once_the_folder_responds(kms, hung, tmp_path):
    with serving(kms):
        kept, revoked = new_app(kms, "kept"), new_app(kms, "revoked")
    earlier = shutil.copytree(kms.data, tmp_path / "earlier")
    with serving(kms):
        kms.run_kmsctl("app", "delete", "revoked", "--yes")
    shutil.rmtree(kms.data)
    earlier.rename(kms.data)
    with hung:
        kms.start()
        assert_only_status_fails(kms, SIGN, kept)
        # Only the folder knows of the revocation.
        assert kms.send(*SIGN, revoked)[0] == 200
    wait_until(lambda: kms.send(*SIGN, revoked)[0] == 401, "the repeated revocation", interval=0.5)
    wait_for_recovery(kms)
    assert kms.send(*SIGN, kept)[0] == 200 and kms.verify().endswith("all is well")


def test_a_folder_that_hangs_at_an_upgrade(binaries, tmp_path):
    sample = SAMPLES / RELEASES[NEWEST]
    kms, facts = restored_kmsd(binaries, sample, tmp_path), facts_of(sample)
    with closing(HungFolder(kms.backups, kms.program)) as hung:
        kms.program = hung.program
        try:
            with hung:
                kms.start()
                assert_is_whole(kms, facts)
                assert_only_status_fails(kms, ("POST", *facts["uses"][0][:2]), f"Basic {facts['api_key']}")
            wait_for_recovery(kms)
        finally:
            kms.stop()
        assert kms.verify().endswith("all is well")
