"""The module and kmsctl with one KMS and one version of OpenSSL."""

from contextlib import ExitStack, contextmanager
from pathlib import Path

import pytest
from any_backend import make_backend
from managed import Manager, full_access
from ml_dsa_host import Host

from cryptoki import Refused
from processes import PATIENCE, clean_environment, output_of, run
from tls_material import written

OLD, NEW = "system", "3.5"
PREFIX = Path(__file__).resolve().parents[4] / ".build-conda/openssl-3.5"
KINDS = ("kmsd", "dsm", "openbao", "aws", "google")


def libraries(version: str) -> dict[str, str]:
    """The variables with which a program loads this OpenSSL."""
    if version == OLD:
        return {}
    assert PREFIX.exists(), f"{PREFIX} is missing: run `make conda-programs` first."
    return {"LD_LIBRARY_PATH": str(PREFIX / "lib")}


def openssl35(*arguments, **options):
    return run(PREFIX / "bin/openssl", *arguments, env=clean_environment(**libraries(NEW)), **options)


def refused(code: str):
    return pytest.raises(Refused, match=f"CKR_{code}$")


@contextmanager
def running_backend(kind: str, binaries, directory: Path):
    """kmsd runs with OpenSSL 3.5. The kind `dsm` is kmsd behind the proxy that allows only Fortanix's API."""
    is_kmsd, violations = kind in ("kmsd", "dsm"), []
    backend = make_backend("fortanix" if is_kmsd else kind, binaries, directory / "kms")
    if is_kmsd:
        backend.server.environment = libraries(NEW)
    if kind == "dsm":
        # The roots of the newer Debians lack its package.
        from services.dsm_proxy import DSMProxy

        backend.server.proxy = DSMProxy(backend.server, violations)
    try:
        backend.start()
        yield backend
    finally:
        backend.stop()
    assert violations == []


class Slot(Manager):
    """Calling it runs kmsctl."""

    def __init__(self, binaries, backend, folder: Path, openssl: str, settings: dict, cleanup: ExitStack):
        # OpenBao generates an RSA key at its first import.
        patience = {"retry_timeout_millis": int(PATIENCE * 1000)}
        super().__init__(binaries, backend, folder, **full_access(backend) | patience | settings)
        self.env |= libraries(openssl)
        self.backend, self.server, self.module, self._cleanup = backend, backend.server, binaries.module, cleanup

    def host(self, interface: tuple[int, int] | None = (3, 2)) -> Host:
        """A program that has loaded the module and logged in."""
        host = self._cleanup.enter_context(Host(self.module, self.env, self.folder / "module.log"))
        host.start(interface)
        return host

    def make_key(self, name: str, size: int = 65):
        """Returns the public key."""
        self.generate(name, "--type", f"ml-dsa-{size}")
        return self.public_key(name)

    def import_key(self, name: str, content: bytes, *options, code: int = 0) -> str:
        return self("key", "import", name, "--file", written(self.folder / "key", content), *options, code=code)

    def doctor(self, *options, fails: bool = False, codes: tuple[int, ...] = (1, 5)) -> str:
        result = run(self.program, "doctor", *options, env=self.env, check=False)
        assert result.returncode in (codes if fails else (0,)), output_of(result)
        return output_of(result)
