"""Fixtures for tests that change who can log in, or that restart kmsd."""

import pytest

from clients.terminal import Terminal
from processes import clean_environment


@pytest.fixture
def kms(populated_kms, tmp_path):
    server = populated_kms.copy(tmp_path / "kms")
    server.log_level = "trace"
    server.start()
    yield server
    server.stop()


@pytest.fixture
def terminal(kms):
    """Starts kmsctl on a terminal, with the administrator's session file."""
    environment = clean_environment(KMSCTL_SESSION=str(kms.directory / "session.json"), KMSCTL_PASSWORD=kms.password)
    return lambda *arguments: Terminal([kms.binaries.kmsctl, *arguments], environment)
