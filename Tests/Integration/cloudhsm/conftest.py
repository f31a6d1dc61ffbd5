"""A site that was set up for the OpenSSL engine of a hardware module, with our file as its engine."""

import os
import pwd
import shutil
import tempfile
from pathlib import Path

import pytest

from kms import KMS, write_configuration
from processes import clean_environment, run
from reference_pem import write_hardware_reference

OPENSSL_CNF = """openssl_conf = openssl_init
[openssl_init]
providers = providers
[providers]
{lines}
[active]
activate = 1
[own]
activate = 1
{own}
"""


class Site:
    """Files in a folder that every user enters. OpenSSL finds `cloudhsm.so` there, as engine and as provider."""

    # Further lines in our provider's section of openssl.cnf.
    own_settings = ""

    def __init__(self, directory: Path, binaries, kms: KMS):
        self.directory, self.kms = directory, kms
        self.ca_file = shutil.copy(kms.ca_file, directory / "kms-ca.pem")
        self.settings = write_configuration(directory / "kms-pkcs11.conf", self.ca_file)
        self.library = binaries.module.parent / "libkms_openssl.so"
        (directory / "openssl").mkdir()
        self.use(self.library)

    def use(self, library: Path):
        link = self.directory / "openssl/cloudhsm.so"
        link.unlink(missing_ok=True)
        link.symlink_to(library)

    @property
    def engine(self) -> dict[str, str]:
        """The environment of a program that is told to use the engine."""
        folder = str(self.directory / "openssl")
        return clean_environment(
            OPENSSL_ENGINES=folder, OPENSSL_MODULES=folder, CLOUDHSM_PIN=self.kms.api_key,
            FORTANIX_API_ENDPOINT=self.kms.url, KMS_PKCS11_CONF=str(self.settings),
        )  # fmt: skip

    @property
    def provider(self) -> dict[str, str]:
        """The environment of a program that does not know of engines."""
        return self.engine | {"OPENSSL_CONF": str(self.openssl_cnf("default", "cloudhsm"))}

    def openssl_cnf(self, *providers: str) -> Path:
        path = self.directory / f"{'-'.join(providers)}.cnf"
        lines = "\n".join(f"{name} = {'own' if name == 'cloudhsm' else 'active'}" for name in providers)
        path.write_text(OPENSSL_CNF.format(lines=lines, own=self.own_settings))
        return path

    def reference(self, key: str) -> Path:
        path = self.directory / f"{key}.pem"
        path.write_bytes(self.kms.run_kmsctl("key", "reference", key).stdout)
        return path

    def hardware_reference(self, key: str) -> Path:
        """In the form of a hardware module's."""
        return write_hardware_reference(self.kms.public_key_pem(key), self.directory / f"{key}-hardware.pem")

    def certificate(self, key: str) -> Path:
        return Path(shutil.copy(self.kms.certificates[key], self.directory / f"{key}.crt"))

    def give_to(self, user: str):
        """Who can then read what is secret, and nobody else."""
        account = pwd.getpwnam(user)
        os.chown(self.settings, account.pw_uid, account.pw_gid)


@pytest.fixture
def site(binaries, kms):
    directory = Path(tempfile.mkdtemp(prefix="cloudhsm-", dir="/tmp"))
    directory.chmod(0o755)
    yield Site(directory, binaries, kms)
    shutil.rmtree(directory)


def compile_provider(root: Path, folder: Path, *sanitizer: str) -> Path:
    """Without Swift's build."""
    sources = root / "Sources/OpenSSLProvider"
    library = folder / "cloudhsm.so"
    flags = ["-std=gnu17", "-Wall", "-Wextra", "-Werror", "-g", "-O1", "-fPIC", "-shared", f"-I{sources}/include"]
    run("cc", *flags, *sanitizer, "-Wl,-z,nodelete", "-o", library, *sources.glob("*.c"), "-lcrypto", timeout=200)
    return library


def runtime(name: str) -> str:
    return run("cc", f"-print-file-name={name}").stdout.decode().strip()


@pytest.fixture(scope="session")
def sanitized_library(root, tmp_path_factory) -> Path:
    folder = tmp_path_factory.mktemp("sanitized")
    return compile_provider(root, folder, "-fsanitize=address,undefined", "-fno-sanitize-recover=undefined")


@pytest.fixture
def sanitized(binaries, site, sanitized_library) -> dict[str, str]:
    """Gives the site a provider with sanitizers; answers what programs need for it."""
    site.use(sanitized_library)
    return {
        "LD_PRELOAD": runtime("libasan.so"),
        # What the program itself and the module leave at the end says nothing about this file.
        "ASAN_OPTIONS": "detect_leaks=0",
        "KMS_PKCS11_MODULE": str(binaries.module),
    }


@pytest.fixture
def thread_sanitized(root, binaries, site, tmp_path) -> dict[str, str]:
    """The same with the thread sanitizer. That keeps no callers, because jobs change stacks without telling it."""
    site.use(compile_provider(root, tmp_path, "-fsanitize=thread", "--param=tsan-instrument-func-entry-exit=0"))
    jumps = tmp_path / "jumps.so"
    run("cc", "-Wall", "-Wextra", "-Werror", "-fPIC", "-shared", "-o", jumps, Path(__file__).with_name("job_jumps.c"))
    return {"LD_PRELOAD": f"{jumps} {runtime('libtsan.so')}", "KMS_PKCS11_MODULE": str(binaries.module)}
