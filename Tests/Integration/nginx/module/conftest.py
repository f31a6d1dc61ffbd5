"""Fixtures for the tests of the NGINX module."""

import tempfile
from pathlib import Path

import pytest

from clients.tls_client import both_versions
from samples import engines_directory
from services.distant_kms import DistantKMS
from services.pausing_nginx import PausingNginx


@pytest.fixture
def distant(kms):
    with DistantKMS(kms.port) as relay:
        yield relay
        relay.go_on()


@pytest.fixture
def contexts(authority):
    return both_versions(authority.certificate)


@pytest.fixture
def nginx(binaries, nginx_module, kms, distant, authority):
    """Not started. Its folder is readable for the workers. Pytest shows its log if the test fails."""
    with tempfile.TemporaryDirectory(prefix="pause-", dir="/tmp") as folder:
        Path(folder).chmod(0o755)
        server = PausingNginx(Path(folder) / "nginx", binaries, nginx_module, kms, distant.url, authority)
        yield server
        distant.go_on()
        try:
            server.stop()
        finally:
            print(server.error_log()[-5000:])
        assert server.crashes() == []


@pytest.fixture
def libp11(nginx):
    """NGINX finds libp11's engine."""
    (nginx.directory / "pkcs11.so").symlink_to(f"{engines_directory()}/pkcs11.so")
