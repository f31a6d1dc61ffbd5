"""Fixtures of the tests with files as people save them."""

import sys
from pathlib import Path

import pytest

from certificates import make_rsa_key, public_half
from kms import KMS
from services.tls_front import TLSFront

sys.path.insert(0, str(Path(__file__).parent))
pytest.register_assert_rewrite("file_places")

from file_places import World  # noqa: E402


@pytest.fixture(scope="session")
def pair(authority, tmp_path_factory) -> tuple[Path, Path]:
    """An RSA key and its certificate, for TLS clients and servers."""
    key = make_rsa_key(tmp_path_factory.mktemp("pair") / "own.key")
    return key, authority.issue(public_half(key), "files", "localhost", usage="serverAuth,clientAuth")


@pytest.fixture(scope="module")
def world(binaries, kms, authority, pair, tmp_path_factory):
    folder = tmp_path_factory.mktemp("world")
    key, certificate = pair
    served = KMS(binaries, folder / "served")
    served.initialize()
    (folder / "kmsd.conf").touch()
    served.arguments = ["--config", folder / "kmsd.conf"]
    served.start()
    try:
        with TLSFront(certificate, key, kms.port, client_ca=authority.certificate) as front:
            yield World(kms, front, served, key, certificate, authority.certificate, folder)
    finally:
        served.stop()
