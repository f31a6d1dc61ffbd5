"""The module, as pkcs11-tool loads it, with a configuration of the test's choice and fronts for the KMS."""

import subprocess
from pathlib import Path

import pytest
from certificates import make_rsa_key, public_half
from kms import toml
from clients.pkcs11_tool import PKCS11Tool
from platforms.libraries import OLD_LIBCURLS, with_libcurl
from processes import clean_environment, output_of, run
from services.tls_front import TLSFront


@pytest.fixture(scope="session")
def stand_in(tmp_path_factory):
    """`stand_in("name")`: the library made of `name.c`, which takes the place of functions in a host's process."""
    directory = tmp_path_factory.mktemp("stand-ins")

    def build(name: str) -> Path:
        library = directory / f"{name}.so"
        if not library.exists():
            source = Path(__file__).with_name(f"{name}.c")
            run("cc", "-shared", "-fPIC", "-O1", "-Wall", "-Wextra", "-Werror", "-o", library, source, "-ldl")
        return library

    return build


@pytest.fixture
def old_libcurl() -> dict[str, str]:
    """The environment of a host whose libcurl is the oldest that the module works with."""
    return with_libcurl(OLD_LIBCURLS[0])


class Identity:
    """A key and certificates over it."""

    def __init__(self, authority, directory: Path, name: str, host: str):
        self.key = make_rsa_key(directory / f"{name}.key")
        self.certificate = authority.issue(public_half(self.key), name, host, usage="serverAuth,clientAuth")


@pytest.fixture
def identity(authority, tmp_path):
    def issue(name: str, host: str = "localhost") -> Identity:
        return Identity(authority, tmp_path, f"{tmp_path.name}-{name}", host)

    return issue


@pytest.fixture
def front(identity, kms):
    """`with front(...) as server`: a TLS server in front of the KMS whose certificate is for localhost."""

    def make(host: str = "localhost", **options) -> TLSFront:
        own = identity("front", host)
        return TLSFront(own.certificate, own.key, kms.port, **options)

    return make


class Attempt:
    """One try to log in and list the private keys."""

    def __init__(self, result: subprocess.CompletedProcess):
        self.output = output_of(result)
        self.works = result.returncode == 0 and "Private Key Object" in self.output

    def __bool__(self):
        return self.works

    def failed(self, *words: str) -> bool:
        """Whether it did not work, and the module's line says why."""
        line = next((line for line in self.output.splitlines() if "error: C_Login" in line), "")
        assert not self.works, self.output
        assert "CKR_DEVICE_ERROR" in self.output
        for word in words:
            assert word in line, self.output
        return True


@pytest.fixture
def settings(tmp_path):
    """`settings(endpoint, **keys)`: a configuration file with these keys."""

    def write(endpoint: str | list[str], **keys) -> Path:
        path = tmp_path / "kms-pkcs11.conf"
        name = "api_endpoint" if isinstance(endpoint, str) else "endpoints"
        path.write_text(toml({"retry_timeout_millis": 20000, name: endpoint} | keys))
        path.chmod(0o600)
        return path

    return write


@pytest.fixture
def attempt(binaries, kms, settings):
    """`attempt(endpoint, **keys)`: whether the module works with these keys of its configuration."""

    def log_in(endpoint: str | list[str], environment: dict[str, str] | None = None, **keys) -> Attempt:
        env = clean_environment(KMS_PKCS11_CONF=str(settings(endpoint, **keys)), **(environment or {}))
        tool = PKCS11Tool(binaries.module, env)
        return Attempt(tool("-O", "--type", "privkey", "--login", "--pin", kms.api_key, check=False))

    return log_in
