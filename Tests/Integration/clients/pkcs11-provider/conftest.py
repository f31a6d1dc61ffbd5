"""Programs that use keys of the KMS by OpenSSL's provider pkcs11: they need Debian 13 (`make debian13`)."""

import os
import pwd
import shutil
import sys
import tempfile
from pathlib import Path

import pytest

sys.path.insert(0, str(Path(__file__).parent))

from kms import write_configuration
from processes import clean_environment
from samples import render_provider_cnf


class ProviderFiles:
    """What a program needs to use the provider: module, configuration, API key; in a folder that every user enters."""

    def __init__(self, directory: Path, binaries, kms):
        self.directory, self.kms = directory, kms
        self.module = shutil.copy(binaries.module, directory / "kms_pkcs11.so")
        self.ca_file = shutil.copy(kms.ca_file, directory / "ca.pem")
        self.api_key = directory / "api-key"
        self.api_key.write_text(kms.api_key + "\n")
        self.settings = write_configuration(directory / "kms-pkcs11.conf", self.ca_file)
        self.openssl_cnf = directory / "openssl.cnf"
        self.use_pin(f"file:{self._pin_file()}")

    def _pin_file(self) -> Path:
        """The provider reads 31 characters of it, so it has the path of the API key."""
        path = self.directory / "pin"
        path.write_text(f"file:{self.api_key}\n")
        assert path.stat().st_size <= 32, "a longer path is cut"
        return path

    def use_pin(self, pin: str | None):
        render_provider_cnf(self.openssl_cnf, self.module, pin)

    def environment(self, user: str = "root") -> dict[str, str]:
        """Of a program that `user` starts; nobody else can read what is secret."""
        account = pwd.getpwnam(user)
        for path in (self.openssl_cnf, self.settings, self.api_key, self.directory / "pin"):
            os.chown(path, account.pw_uid, account.pw_gid)
            path.chmod(0o600)
        return clean_environment(
            OPENSSL_CONF=str(self.openssl_cnf), FORTANIX_API_ENDPOINT=self.kms.url, KMS_PKCS11_CONF=str(self.settings)
        )

    def reference(self, key: str) -> Path:
        """The key file that only names a key."""
        path = self.directory / f"{key}.pem"
        path.write_bytes(self.kms.run_kmsctl("key", "reference", key).stdout)
        return path

    def certificate(self, key: str) -> Path:
        return Path(shutil.copy(self.kms.certificates[key], self.directory / f"{key}.crt"))


@pytest.fixture
def files(binaries, kms):
    # A short path, for the PIN.
    directory = Path(tempfile.mkdtemp(prefix="p", dir="/tmp"))
    directory.chmod(0o755)
    yield ProviderFiles(directory, binaries, kms)
    shutil.rmtree(directory)
