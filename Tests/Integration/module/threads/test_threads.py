"""Hosts of many threads."""

import platform

import pytest
from host_program import host, program_directory  # noqa: F401, fixtures

pytestmark = pytest.mark.slow

SCHEMES = {"RSA-PKCS", "SHA256-RSA-PKCS", "RSA-PKCS-PSS", "SHA256-RSA-PKCS-PSS", "ECDSA", "ECDSA-SHA256"}


def test_eight_threads_of_200_signatures(host):
    lines = host("threads", "--threads", 8, "--signatures", 200)
    assert any("1600 verified signatures by 8 threads" in line for line in lines)
    assert {line.split()[-1] for line in lines if line.startswith("note  scheme")} == SCHEMES


def test_the_same_as_tasks_of_one_thread(host):
    """What a server does that cannot wait itself: Include/kms_tasks.h."""
    lines = host("threads", "--tasks", "--threads", 16, "--signatures", 25)
    assert any("400 verified signatures by 16 threads" in line for line in lines)


@pytest.mark.timeout(1000)
def test_sessions_closed_and_logouts_from_another_thread(host):
    """Under qemu, a logout interrupts most signatures, so the threads need minutes."""
    deadline = 120 if platform.machine() == "x86_64" else 600
    host("threads", "--threads", 8, "--signatures", 200, "--disturb", "--deadline", deadline, timeout=deadline + 60)
