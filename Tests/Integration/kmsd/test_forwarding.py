"""`audit.forward` with a real server: rotation, a crash, a restore, and targets that accept nothing."""

import json
import os
import signal

import pytest

from kmsd_checks.audit_archives import make_signer, sign
from processes import run, wait_until

pytestmark = pytest.mark.slow


def start(kms, target):
    """Returns an app's connection and its key."""
    configuration = kms.directory / "kmsd.conf"
    configuration.write_text(f'audit.forward = "{target}"\n')
    kms.arguments = ["--config", configuration]
    kms.start()
    app = kms.connect(f"Basic {kms.make_app('web')}")
    return app, make_signer(app)


def parse(text: bytes) -> list[dict]:
    return [json.loads(line) for line in text.splitlines()]


def sequences(lines: list[dict]) -> list[int]:
    return [line["sequence"] for line in lines if "notice" not in line]


def all_records(kms) -> list[int]:
    return list(range(1, kms.sql("SELECT count FROM audit_head")[0] + 1))


def test_a_file_has_every_record_over_rotation_and_a_crash(new_kms):
    kms = new_kms()
    file, rotated = kms.directory / "audit.jsonl", kms.directory / "audit.jsonl.1"
    app, kid = start(kms, file.name)
    assert kms.connect("Basic bm9ib2R5Ondyb25n").ask("POST", "/sys/v1/session/auth").status == 401
    wait_until(lambda: b"Login failed" in file.read_bytes(), "the failed login")
    file.rename(rotated)
    sign(app, kid, 10)
    kms.kill9()
    kms.start()
    assert kms.stop() == 0
    before, after = parse(rotated.read_bytes()), parse(file.read_bytes())
    assert sorted(set(sequences(before + after))) == all_records(kms)
    signatures = {line["sequence"]: line for line in after if "signed with" in line["message"]}
    fields = [(line["actor_name"], line["object_type"], line["object_name"]) for line in signatures.values()]
    assert fields == [("web", "SecurityObject", "signer")] * 10


def test_a_restore_continues_where_its_backup_was(new_kms, tmp_path):
    kms, restored, file = new_kms(), new_kms("restored", initialize=False), tmp_path / "audit.jsonl"
    start(kms, file)
    kms.stop()
    saved = all_records(kms)
    run(kms.program, "backup", "--data", kms.data, tmp_path / "backup")
    run(
        kms.program,
        "restore",
        "--data",
        restored.data,
        "--master-key-file",
        kms.master_key_file,
        tmp_path / "backup",
    )
    file.unlink()
    restored.arguments = kms.arguments
    restored.start()
    restored.stop()
    notice, *records = parse(file.read_bytes())
    assert (notice["notice"], notice["first_sequence"]) == ("start", len(saved) + 1)
    assert saved + sequences(records) == all_records(restored)
    assert any(record["message"].startswith("Restored from a backup") for record in records)


def test_a_blocked_pipe_is_reported_and_stops_no_signature(new_kms, tmp_path):
    kms, pipe = new_kms(), tmp_path / "pipe"
    os.mkfifo(pipe)
    with open(os.open(pipe, os.O_RDONLY | os.O_NONBLOCK), "rb", buffering=0) as reader:
        app, kid = start(kms, pipe)
        admin = kms.admin_session()
        sign(app, kid, 500)
        wait_until(lambda: "its reader accepts no more" in kms.log.read_text(), "the error", timeout=60)
        sign(app, kid, 500)
        assert (
            admin.metric("kmsd_audit_forward_stalled") == 1 and admin.metric("kmsd_audit_forward_pending_records") > 500
        )
        assert "audit-not-forwarded" in admin.expect(200, "GET", "/sys/v1/backup").text
        received = bytearray()

        def has_all() -> bool:
            received.extend(reader.read() or b"")
            return received.count(b"signed with") == 1000 and "forwarding the audit log again" in kms.log.read_text()

        wait_until(has_all, "the waiting records")
        assert sequences(parse(received)) == all_records(kms)
        assert admin.metric("kmsd_audit_forward_stalled") == 0
    sign(app, kid, 1)
    assert kms.stop(signal.SIGTERM) == 0 and "the next start forwards the rest" in kms.log.read_text()


@pytest.mark.parametrize("target", ["missing/audit.jsonl", "/dev/full"])
def test_an_unusable_target_loses_nothing(new_kms, target):
    kms = new_kms()
    sign(*start(kms, target), 3)
    assert kms.stop() == 0
    kms.arguments += ["--set", f"audit.forward={kms.directory}/audit.jsonl"]
    kms.start()
    kms.stop()
    assert sequences(parse((kms.directory / "audit.jsonl").read_bytes())) == all_records(kms)
