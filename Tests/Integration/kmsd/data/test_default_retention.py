"""Only `kmsd init` chooses retention limits. Upgrades and restores keep what a directory had."""

import tomllib

import pytest

from processes import output_of, run

pytestmark = pytest.mark.slow

DEFAULTS = {"database_megabytes": 1000, "archive_megabytes": 5000, "management_days": 3653}


def limits(kms, *options) -> dict:
    audit = tomllib.loads(output_of(run(kms.program, "serve", "--check", "--data", kms.data, *options)))["audit"]
    del audit["flush"]
    return audit


def test_a_new_directory_has_limits_and_says_so(new_kms):
    kms, expected = new_kms(initialize=False), "5000 MB of archives, then deletes the oldest routine records"
    assert expected in output_of(run(kms.program, "init", "--data", kms.data))
    assert limits(kms) == DEFAULTS
    configuration = kms.directory / "kmsd.conf"
    configuration.write_text("audit.archive_megabytes = 7\n")
    assert limits(kms, "--config", configuration) == DEFAULTS | {"archive_megabytes": 7}
    kms.start()
    assert "archive_megabytes=5000" in kms.log.read_text()
    for text in ("metrics.public = true", "audit.keep_days = 0", "audit.keep_days"):
        (kms.data / "retention.conf").write_text(text)
        result = run(kms.program, "serve", "--check", "--data", kms.data, check=False)
        assert result.returncode == 78 and "retention.conf:1" in output_of(result)


@pytest.mark.parametrize("expected", [{}, {"keep_days": 9}], ids=["older directory", "edited"])
def test_a_restore_and_a_start_add_no_limit(new_kms, tmp_path, expected):
    kms, restored, backup = new_kms(), new_kms("restored", initialize=False), tmp_path / "backup"
    (kms.data / "retention.conf").unlink()
    if expected:
        (kms.data / "retention.conf").write_text("audit.keep_days = 9\n")
    run(kms.program, "backup", "--data", kms.data, backup)
    run(kms.program, "restore", "--data", restored.data, "--master-key-file", kms.master_key_file, backup)
    restored.start()
    assert limits(restored) == expected
    assert ("the audit log has no limit" in restored.log.read_text()) == (not expected)


def test_a_restore_rejects_limits_with_which_kmsd_would_not_start(new_kms, tmp_path):
    kms, restored, backup = new_kms(), new_kms("restored", initialize=False), tmp_path / "backup"
    (kms.data / "retention.conf").write_text("audit.keep_days = 0\n")
    result = run(kms.program, "backup", "--data", kms.data, backup, check=False)
    assert result.returncode == 65 and "correct them: retention.conf:1" in output_of(result)
    restore = (kms.program, "restore", "--data", restored.data, "--master-key-file", kms.master_key_file, backup)
    result = run(*restore, check=False)
    assert result.returncode == 65 and "(retention.conf:1: audit.keep_days must be" in output_of(result)
    assert "Add --ignore-retention" in output_of(result) and not list(restored.directory.glob("data*"))
    run(*restore, "--ignore-retention")
    restored.start()
    assert limits(restored) == {}


def test_no_package_unit_or_image_sets_a_limit(root):
    """An upgrade replaces these files."""
    for name in ("packaging/etc/kmsd/kmsd.conf", "systemd/kmsd.service", "container/kmsd/Dockerfile"):
        lines = (root / "pkcs11-conf" / name).read_text().lower().splitlines()
        assert [line for line in lines if "audit" in line and not line.startswith("#")] == []
