"""Fixtures that every area shares: the programs under test, a running KMS, and the module's environment."""

import fcntl
import os
import pickle
import resource
import secrets
import shutil
from pathlib import Path

import pytest
from certificates import Authority
from kms import KMS, Binaries, running_kms, write_configuration
from kmsd_checks.fake_clock import own_clock
from processes import clean_environment, output_of, run
from clients.sdkms_client import print_verdicts
from services.pebble import Pebble

ROOT = Path(__file__).resolve().parents[2]


@pytest.fixture(scope="session")
def root() -> Path:
    """The root of the repository."""
    return ROOT


@pytest.fixture(scope="session")
def binaries() -> Binaries:
    """What `make products` built. KMS_PKCS11_BUILD names another directory than .build/release."""
    build = ROOT / os.environ.get("KMS_PKCS11_BUILD", ".build/release")
    found = Binaries(
        module=ROOT / os.environ.get("KMS_PKCS11_MODULE", build / "libkms_pkcs11.so"),
        kmsd=ROOT / os.environ.get("KMS_PKCS11_KMSD", build / "kmsd"),
        kmsctl=ROOT / os.environ.get("KMS_PKCS11_KMSCTL", build / "kmsctl"),
    )
    for path in (found.module, found.kmsd, found.kmsctl):
        if not path.exists():
            pytest.exit(f"{path} is missing: run `make products` first.", returncode=1)
    return found


def nginx_version() -> str:
    return output_of(run("nginx", "-v")).partition("nginx/")[2].split()[0]


@pytest.fixture(scope="session")
def nginx_module(pytestconfig, binaries) -> Path:
    """The NGINX module that `make nginx-module` built for the installed NGINX."""
    if pytestconfig.getoption("without_nginx_module"):
        return binaries.module.with_name("libkms_openssl.so")
    path = ROOT / ".build/nginx" / nginx_version() / "ngx_kms_pause_module.so"
    assert path.exists(), f"{path} is missing: run `make nginx-module` first."
    return path


@pytest.fixture(scope="session")
def once_per_run(tmp_path_factory):
    """`once_per_run(name, create)` calls `create(directory)` once for all processes, and returns its result."""
    base = tmp_path_factory.getbasetemp()
    base = base.parent if base.name.startswith("popen-") else base

    def get(name: str, create):
        with open(base / f"{name}.pickle", "a+b") as file:
            fcntl.flock(file, fcntl.LOCK_EX)
            if file.seek(0, os.SEEK_END) == 0:
                pickle.dump(create(tmp_path_factory.mktemp(name) / name), file)
            file.seek(0)
            return pickle.load(file)

    return get


@pytest.fixture(scope="session")
def authority(once_per_run, tmp_path_factory) -> Authority:
    """Issues the certificates of the web server. All processes have the same CA, each with its own directory."""
    ca = once_per_run("ca", Authority)
    ca.directory = shutil.copytree(ca.directory, tmp_path_factory.mktemp("authority") / "ca")
    return ca


@pytest.fixture(scope="session")
def populated_kms(binaries, authority, once_per_run) -> KMS:
    """A stopped kmsd with group, app, keys and certificates, to be copied."""

    def populate(directory: Path) -> KMS:
        with running_kms(binaries, directory) as server:
            server.populate(authority)
        # Each copy gets its own proxy.
        server.proxy = None
        return server

    return once_per_run("populated", populate)


@pytest.fixture(scope="module")
def kms(populated_kms, tmp_path_factory):
    """A running kmsd for the tests of one file. What they leave in it meets no other file's tests, whatever the order.
    A test that stops it starts it again.
    """
    server = populated_kms.copy(tmp_path_factory.mktemp("kms") / "kms")
    server.start()
    yield server
    server.stop()


@pytest.fixture
def empty_kms(binaries, tmp_path):
    """A running kmsd for one test, with nothing in it."""
    with running_kms(binaries, tmp_path / "kms") as server:
        yield server


@pytest.fixture(scope="module")
def pebble(tmp_path_factory):
    with Pebble(tmp_path_factory.mktemp("acme") / "pebble") as ca:
        yield ca


@pytest.fixture
def kms_clock(kms, tmp_path):
    """The wall clock of `kms`. That restarts, so name this fixture before those that log in."""
    with own_clock(kms, tmp_path) as clock:
        yield clock


@pytest.fixture
def module_configuration(kms, tmp_path) -> Path:
    """A configuration file that trusts the KMS's certificate authority."""
    return write_configuration(tmp_path / "kms-pkcs11.conf", kms.ca_file)


@pytest.fixture
def module_env(kms, module_configuration) -> dict[str, str]:
    """The environment of a program that loads the module."""
    return clean_environment(FORTANIX_API_ENDPOINT=kms.url, KMS_PKCS11_CONF=str(module_configuration))


@pytest.fixture
def canary() -> str:
    """A value that occurs nowhere else, to be looked for where it must not be."""
    return f"canary-{secrets.token_hex(16)}"


def pytest_collection_modifyitems(config, items):
    """NGINX has QUIC from 1.25 on. With such a version, a lack of it fails the tests marked `http3`."""
    if [int(part) for part in nginx_version().split(".")] < [1, 25]:
        config.hook.pytest_deselected(items=[item for item in items if item.get_closest_marker("http3")])
        items[:] = [item for item in items if not item.get_closest_marker("http3")]


def pytest_terminal_summary(terminalreporter):
    print_verdicts(terminalreporter)


@pytest.fixture
def many_files():
    """The test holds up to three sockets for each handshake."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (max(soft, 4096), hard))
    yield
    resource.setrlimit(resource.RLIMIT_NOFILE, (soft, hard))
