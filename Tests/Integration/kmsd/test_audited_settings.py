"""The audit log records what can shorten it: changed limits, and a start without its journal."""

import signal

import pytest

from processes import run, wait_until

pytestmark = pytest.mark.slow


def messages(kms, beginning: str) -> list[str]:
    """Oldest first, as the administrator sees them."""
    admin = kms.admin_session()
    hits = admin.expect(200, "GET", "/sys/v1/logs").json()["hits"]
    admin.close()
    return [text for hit in reversed(hits) if (text := hit["_source"]["message"]).startswith(beginning)]


def test_changed_limits(new_kms):
    kms = new_kms()
    configuration = kms.directory / "kmsd.conf"
    kms.arguments = ["--config", configuration]
    for text in ("", "audit.archive_days = 30\n", "audit.archive_days = 30\n"):
        kms.stop()
        configuration.write_text(text)
        kms.start()
    configuration.write_text("audit.archive_days = 1\naudit.keep_days = 7\n")
    kms.send_signal(signal.SIGHUP)
    wait_until(lambda: kms.sql("SELECT 1 FROM audit WHERE record LIKE '%from 30 to 1%'"), "the reload")
    kms.kill9()
    configuration.write_text("audit.keep_days = 7\n")
    kms.arguments += ["--set", "audit.archive_megabytes=100", "--set", "audit.database_megabytes=200"]
    kms.start()
    assert messages(kms, "The setting") == [
        "The setting audit.archive_days was changed from none to 30",
        "The setting audit.keep_days was changed from none to 7",
        "The setting audit.archive_days was changed from 30 to 1",
        "The setting audit.database_megabytes was changed from 1000 to 200",
        "The setting audit.archive_days was changed from 1 to none",
        "The setting audit.archive_megabytes was changed from 5000 to 100",
    ]
    assert kms.verify().endswith("all is well")


@pytest.mark.parametrize("pattern", ["audit.journal-*", "audit.journal-1"])
def test_a_start_without_the_journal(new_kms, tmp_path, pattern):
    """The first start after init or restore is not such a start."""
    original, kms = new_kms(), new_kms("restored", initialize=False)
    original.start()
    run(kms.program, "backup", "--data", original.data, tmp_path / "backup")
    key = original.master_key_file
    run(kms.program, "restore", "--data", kms.data, "--master-key-file", key, tmp_path / "backup")
    kms.start()
    assert messages(kms, "The audit log's journal") == []
    kms.stop()
    for file in kms.data.glob(pattern):
        file.unlink()
    for _ in range(2):
        kms.stop()
        kms.start()
    (message,) = messages(kms, "The audit log's journal")
    assert "was missing" in message and kms.log.read_text().count("journal was missing") == 1
