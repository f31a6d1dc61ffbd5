"""What the shipped alarm commands send for each verdict. A script takes the place of sendmail and curl."""

import os
import subprocess

import pytest

from pages import ROOT

ALARMS = ROOT / "pkcs11-conf/alarms"
RECORDER = '#!/bin/sh\necho "$*"\ncat\nexit "$STATUS"\n'
FINDINGS = "Sites are down: büro\rBcc: x\nthe findings"


@pytest.fixture
def alarm(tmp_path):
    for program in ("sendmail", "curl"):
        (tmp_path / program).write_text(RECORDER)
        (tmp_path / program).chmod(0o755)

    def send(name: str, *arguments: str, status: int = 0) -> str:
        env = {"PATH": f"{tmp_path}:{os.defpath}", "STATUS": str(status)}
        result = subprocess.run(
            [ALARMS / name, *arguments], input=FINDINGS, env=env, capture_output=True, text=True, check=False
        )
        assert result.returncode == status, result.stderr
        return result.stdout

    return send


def test_mail_is_sent_when_a_failure_begins_or_ends(alarm):
    for verdict, subject in [
        ("failure", "action needed: Sites are down: b??ro?Bcc: x"),
        ("recovered", "recovered"),
        ("test", "test alarm"),
    ]:
        mail = alarm("mail", "a@example.com", verdict)
        assert (
            "To: a@example.com\n" in mail
            and f": {subject}\n" in mail
            and mail.endswith("\n\n" + FINDINGS.replace("\r", "\n"))
        )
    for verdict in ("ok", "still-failing"):
        assert alarm("mail", "a@example.com", verdict) == ""
    alarm("mail", "a@example.com", "failure", status=1)


def test_the_heartbeat_stops_during_a_failure(alarm):
    for verdict, urls in [
        ("ok", ["WELL"]),
        ("recovered", ["WELL"]),
        ("failure", ["FAILING"]),
        ("still-failing", ["FAILING"]),
        ("test", ["FAILING", "WELL"]),
    ]:
        words = alarm("heartbeat", "WELL", "FAILING", verdict).split()
        assert [word for word in words if word in ("WELL", "FAILING")] == urls and "--fail" in words
    alarm("heartbeat", "WELL", "ok", status=1)
