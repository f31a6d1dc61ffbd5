"""A site that was set up for the OpenSSL engine of a hardware module, with our file as its engine."""

import os
import pwd
import shutil
import tempfile
from dataclasses import dataclass
from pathlib import Path

import pytest

from clients.reference_pem import write_hardware_reference
from kms import KMS, write_configuration
from processes import clean_environment, run

OPENSSL4 = Path(__file__).resolve().parents[3] / ".build-conda/openssl"

OPENSSL_CNF = """openssl_conf = openssl_init
extensions = no_extensions
[no_extensions]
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


@dataclass(frozen=True)
class OpenSSL:
    """An installation of OpenSSL, and our provider for it. The system's has no prefix."""

    provider: Path
    prefix: Path | None = None

    def compile(self, source: Path, program: Path) -> Path:
        folders = [f"-I{self.prefix}/include", f"-L{self.prefix}/lib", f"-Wl,-rpath,{self.prefix}/lib"]
        run("cc", "-Wall", "-Wextra", "-Werror", *(folders if self.prefix else []), "-o", program, source, "-lcrypto")
        return program


def pytest_configure(config):
    config.addinivalue_line("markers", "every_openssl: runs once more with OpenSSL 4, in the slow tier")
    config.addinivalue_line(
        "markers", "system_openssl: an exception to every_openssl, for engines and Debian's programs"
    )


def pytest_generate_tests(metafunc):
    has = metafunc.definition.get_closest_marker
    is_repeated = has("every_openssl") and not has("system_openssl")
    fourth = [pytest.param("openssl4", "provider", marks=pytest.mark.slow)] if is_repeated else []
    if "way" in metafunc.fixturenames and has("every_openssl"):
        # OpenSSL 4 has no engines.
        metafunc.parametrize(("openssl", "way"), [("system", "engine"), ("system", "provider"), *fourth], indirect=True)
    elif is_repeated:
        metafunc.parametrize("openssl", ["system", pytest.param("openssl4", marks=pytest.mark.slow)], indirect=True)


@pytest.fixture(scope="session")
def openssl4(root, binaries, tmp_path_factory) -> OpenSSL:
    assert (OPENSSL4 / "bin/openssl").exists(), f"{OPENSSL4} is missing: run `make conda-programs` first."
    folder = tmp_path_factory.mktemp("openssl4")
    (folder / "kms_pkcs11.so").symlink_to(binaries.module)
    return OpenSSL(compile_provider(root, folder, prefix=OPENSSL4), OPENSSL4)


@pytest.fixture
def openssl(request, binaries, kms, monkeypatch) -> OpenSSL:
    """The OpenSSL of the test. Its `openssl` is the first in PATH."""
    if getattr(request, "param", "system") == "system":
        return OpenSSL(binaries.module.parent / "libkms_openssl.so")
    monkeypatch.setenv("PATH", f"{OPENSSL4}/bin", prepend=":")
    return request.getfixturevalue("openssl4")


class Site:
    """Files in a folder that every user enters. OpenSSL finds `cloudhsm.so` there, as engine and as provider."""

    # Further lines in our provider's section of openssl.cnf.
    own_settings = ""

    def __init__(self, directory: Path, kms: KMS, openssl: OpenSSL):
        self.directory, self.kms, self.openssl = directory, kms, openssl
        self.ca_file = shutil.copy(kms.ca_file, directory / "kms-ca.pem")
        self.settings = write_configuration(directory / "kms-pkcs11.conf", self.ca_file)
        self.library = openssl.provider
        self.api_key = kms.api_key
        (directory / "openssl").mkdir()
        self.use(self.library)

    def api_keys(self):
        """Yields twice, the second time with a new API key. The first one is then revoked."""
        app = f"recipe-{os.urandom(4).hex()}"
        self.kms.run_kmsctl("app", "create", app, "--group", f"{self.kms.group}=SIGN")
        for _ in range(2):
            self.api_key = self.kms.json("app", "reset-key", app)["api_key"]
            yield

    def use(self, library: Path):
        link = self.directory / "openssl/cloudhsm.so"
        link.unlink(missing_ok=True)
        link.symlink_to(library)

    @property
    def engine(self) -> dict[str, str]:
        """The environment of a program that is told to use the engine."""
        folder = str(self.directory / "openssl")
        return clean_environment(
            OPENSSL_ENGINES=folder, OPENSSL_MODULES=folder, CLOUDHSM_PIN=self.api_key,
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

    def new_key(self, kind: str) -> str:
        name = f"{self.directory.name}-{kind}"
        self.kms.run_kmsctl("key", "generate", name, "--type", kind, "--group", self.kms.group)
        return name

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
def site(kms, openssl):
    directory = Path(tempfile.mkdtemp(prefix="cloudhsm-", dir="/tmp"))
    directory.chmod(0o755)
    yield Site(directory, kms, openssl)
    shutil.rmtree(directory)


@pytest.fixture
def way(request, site) -> tuple[dict[str, str], list[str]]:
    """Environment and options of openssl(1), for a test with the mark every_openssl."""
    return (site.engine, ["-engine", "cloudhsm"]) if request.param == "engine" else (site.provider, [])


def compile_provider(root: Path, folder: Path, *sanitizer: str, prefix: Path | str = "") -> Path:
    """With the command of provider.md."""
    library = folder / "cloudhsm.so"
    flags = " ".join(["-Werror", *(["-g", "-O1", *sanitizer] if sanitizer else [])])
    run(
        "make",
        "-C",
        root,
        "provider",
        f"OPENSSL_PREFIX={prefix}",
        f"PROVIDER={library}",
        f"CFLAGS={flags}",
        timeout=200,
    )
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
    # Swift's runtime locks a new cache entry under the cache's lock, before any other thread can see that entry.
    suppressions = tmp_path / "suppressions"
    suppressions.write_text("deadlock:swift::VariadicMetadataCacheEntryBase\n")
    return {
        "LD_PRELOAD": f"{jumps} {runtime('libtsan.so')}",
        "KMS_PKCS11_MODULE": str(binaries.module),
        "TSAN_OPTIONS": f"suppressions={suppressions}",
    }
