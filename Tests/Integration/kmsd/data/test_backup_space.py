"""Backups leave kmsd the space to sign, keep the last good file, and report their outcome."""

from contextlib import closing

import pytest

from kmsd_api import Server, sum_metric
from kmsd_checks.small_disk import SmallDisk
from processes import output_of, run

pytestmark = pytest.mark.slow

DAYS = [f"kmsd-{day}" for day in ("Mon", "Tue", "Wed", "Thu", "Fri", "Sat", "Sun")]
HEADROOM = 24_000_000


@pytest.fixture
def disk(tmp_path):
    with SmallDisk(tmp_path / "disk", 64) as mounted:
        yield mounted


@pytest.fixture
def kms(binaries, disk):
    server = Server(binaries.kmsd, disk.directory / "server")
    server.initialize()
    server.start()
    yield server
    server.stop()


def backup(kms, file, *options, status: int = 0) -> str:
    result = run(kms.program, "backup", "--data", kms.data, "--force", *options, file, check=False)
    assert result.returncode == status, output_of(result)
    return output_of(result)


def metrics(kms) -> tuple[int, int]:
    with closing(kms.admin_session()) as admin:
        page = admin.expect(200, "GET", "/metrics").text
    return sum_metric(page, "kmsd_backup_last_success_timestamp_seconds "), sum_metric(page, "kmsd_backup_failed ")


def nightly(disk) -> set[str]:
    return {file.name for file in disk.directory.glob("kmsd-*")}


def fill_week(kms, disk, days: int) -> int:
    """Takes some nightly backups, and stops the server. Returns the size of one."""
    for name in DAYS[:days]:
        kms.make_app(name)
        backup(kms, disk.directory / name)
    kms.stop()
    return (disk.directory / DAYS[0]).stat().st_size


def test_two_weeks_of_backups_leave_room_to_sign(kms, disk):
    app = kms.connect(f"Basic {kms.make_app('web')}")
    app.expect(201, "POST", "/crypto/v1/keys", {"name": "site", "obj_type": "EC", "elliptic_curve": "NistP256"})

    def sign_10_000():
        batch = [{"key": {"name": "site"}, "hash_alg": "SHA256", "data": "AAAA"}] * 500
        for _ in range(20):
            results = app.expect(200, "POST", "/crypto/v1/keys/batch/sign", batch).json()
            assert {result["status"] for result in results} == {200}
        kms.settle()

    sign_10_000()
    for name in DAYS * 2:
        backup(kms, disk.directory / name, "--prune")
        assert name in nightly(disk) and disk.free_bytes() > HEADROOM - 1_000_000
    assert 2 <= len(nightly(disk)) < 7
    sign_10_000()
    app.close()
    assert "storage failure" not in kms.log.read_text()


def test_a_refused_backup_keeps_the_last_one_and_is_a_metric(kms, disk, tmp_path):
    assert metrics(kms) == (0, 0)
    file = disk.directory / DAYS[0]
    backup(kms, file)
    content, (time, failed) = file.read_bytes(), metrics(kms)
    assert time == pytest.approx(file.stat().st_mtime, abs=60) and not failed
    disk.leave(HEADROOM - 100_000)
    for name in DAYS[:2]:
        assert "must stay free for signing" in backup(kms, disk.directory / name, "--prune", status=74)
    assert nightly(disk) == {file.name} and file.read_bytes() == content
    kms.stop()
    kms.start()
    assert metrics(kms) == (time, 1)
    disk.fill()
    backup(kms, tmp_path / "elsewhere")
    disk.free()
    assert metrics(kms)[1] == 0


def test_only_old_nightly_backups_are_pruned(kms, disk):
    size = fill_week(kms, disk, 5)
    manual = (disk.directory / "kmsd-Mon").rename(disk.directory / "kmsd-manual")
    (disk.directory / "kmsd-Mon").write_bytes(b"notes" * size)
    (disk.directory / "kmsd-Sat").symlink_to(manual)
    before = nightly(disk)
    disk.leave(HEADROOM + size // 2)
    backup(kms, disk.directory / "kmsd-Sun", status=74)
    assert nightly(disk) == before
    assert "kmsd-Tue, to free up space" in backup(kms, disk.directory / "kmsd-Sun", "--prune")
    assert nightly(disk) ^ before == {"kmsd-Tue", "kmsd-Sun"}


def test_a_damaged_backup_does_not_count_as_the_last_good_one(kms, disk):
    size = fill_week(kms, disk, 2)
    page, length = kms.sql("SELECT rootpage, page_size FROM sqlite_master, pragma_page_size WHERE name = 'audit'")
    with open(disk.directory / "kmsd-Tue", "r+b") as file:
        file.seek((page - 1) * length)
        file.write(bytes(length))
    disk.leave(HEADROOM + size // 2)
    backup(kms, disk.directory / "kmsd-Wed", "--prune", status=74)
    assert nightly(disk) == set(DAYS[:2])


def test_an_unreadable_status_file_claims_nothing_until_the_next_backup(kms, tmp_path):
    for content in (b"", b"notes\n", b"\xff" * 32, b"9" * 32):
        (kms.data / "backup.status").write_bytes(content)
        assert metrics(kms) == (0, 0)
        backup(kms, tmp_path / "backup")
        time, failed = metrics(kms)
        assert time > 0 and not failed
