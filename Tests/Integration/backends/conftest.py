"""One suite for every kind of KMS. A kind is a file `backend_NAME.py` in support/backends with a class `Backend`:

Backend(binaries, directory)   a server of its own on 127.0.0.1, not started
start(), stop()                with all keys kept
settings                       the slot in the module's configuration file, without label
environment                    variables that the module needs
pin                            what C_Login gets
make_key(kind, name)           a key, `rsa`, `p256` or `ed25519`; the file of its public key in PEM
certificate_for(name, file)    whether the KMS now keeps this certificate with the key
signatures()                   how many signatures the server has made
searches()                     how many requests to list or read keys
cannot                         mechanism -> why the KMS has it not; all others of `fortanix` are there
"""

import sys
from pathlib import Path

import pytest

from clients.pkcs11_tool import PKCS11Tool
from module_host import ModuleHost

sys.path.insert(0, str(Path(__file__).parent))

from any_backend import backend, environment  # noqa: F401


@pytest.fixture(scope="module")
def public_keys(backend) -> dict[str, Path]:
    """Keys with their kind as name; no Ed25519: with such a key on the token, libp11 0.4.12 finds none at all."""
    return {kind: backend.make_key(kind, kind) for kind in ("rsa", "p256")}


@pytest.fixture
def env(backend, public_keys, tmp_path) -> dict[str, str]:
    """The environment of a program that loads the module."""
    return environment(backend, tmp_path)


@pytest.fixture
def tool(binaries, env) -> PKCS11Tool:
    return PKCS11Tool(binaries.module, env)


@pytest.fixture
def host(binaries, backend, env, tmp_path):
    """A program with the module, logged in."""
    with ModuleHost(binaries.module, env, tmp_path / "host.log") as running:
        running.login(pin=backend.pin)
        yield running
