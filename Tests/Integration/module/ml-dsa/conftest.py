"""ML-DSA in the module, kmsd and kmsctl. Programs run with Debian 12's OpenSSL (`OLD`) or with 3.5 (`NEW`)."""

import secrets
import sys
from contextlib import ExitStack
from functools import cache
from pathlib import Path

import pytest

sys.path.insert(0, str(Path(__file__).parent))

from ml_dsa_slot import Slot, running_backend


@pytest.fixture(scope="module")
def backends(binaries, tmp_path_factory):
    """Starts each kind of KMS when a test of the file first needs it."""
    with ExitStack() as stack:
        yield cache(lambda kind: stack.enter_context(running_backend(kind, binaries, tmp_path_factory.mktemp(kind))))


@pytest.fixture
def connect(binaries, backends, tmp_path):
    """`connect(kind, openssl, **settings)` returns a `Slot`."""
    with ExitStack() as stack:
        yield lambda kind, openssl, **settings: Slot(
            binaries, backends(kind), tmp_path / secrets.token_hex(4), openssl, settings, stack
        )


@pytest.fixture
def name() -> str:
    """A key name that no other test uses."""
    return f"key-{secrets.token_hex(4)}"
