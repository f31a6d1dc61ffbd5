"""The backend `azure`. Each test has its own mock, and fails if that mock received a malformed request."""

import sys
from contextlib import ExitStack
from pathlib import Path

import pytest

from services.azure_identity import Endpoint, Response
from services.azure_key_vault import KeyVault, generate

sys.path.insert(0, str(Path(__file__).parent))

from azure_slot import Slot


@pytest.fixture
def vault(tmp_path):
    with KeyVault(tmp_path / "azure") as running:
        yield running


@pytest.fixture
def www(vault):
    return vault.make_key("www")


@pytest.fixture(scope="session")
def rsa_key():
    return generate(2048)


@pytest.fixture
def slot(binaries, vault, tmp_path):
    with ExitStack() as cleanup:
        slot = Slot(binaries, vault, tmp_path, cleanup)
        yield slot
    assert slot.leaked_secrets() == []


@pytest.fixture
def bystander(vault):
    """A server with a trusted certificate, to which no client may connect."""
    with Endpoint(vault.tls, lambda call: Response(500), vault.problems) as server:
        yield server
        assert server.opened == 0
