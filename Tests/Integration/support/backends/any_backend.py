"""What tests need to work with any kind of KMS. backends/conftest.py describes the files `backend_NAME.py`."""

import importlib
from pathlib import Path

import pytest

from kms import toml
from processes import clean_environment

NAMES = sorted(file.stem.removeprefix("backend_") for file in Path(__file__).parent.glob("backend_*.py"))
# For `params=` and `parametrize`. `make test` lacks Vault, and tests each cloud only in that cloud's own files.
PARAMS = [pytest.param(name, marks=[] if name in ("fortanix", "openbao") else [pytest.mark.slow]) for name in NAMES]
TRANSIT_PARAMS = [param for param in PARAMS if param.values[0] in ("openbao", "vault")]


def make_backend(name: str, binaries, directory: Path):
    return importlib.import_module(f"backend_{name}").Backend(binaries, directory)


@pytest.fixture(scope="module", params=PARAMS)
def backend(request, binaries, tmp_path_factory):
    server = make_backend(request.param, binaries, tmp_path_factory.mktemp(request.param) / "kms")
    server.start()
    yield server
    server.stop()


def environment(backend, directory: Path, **settings) -> dict[str, str]:
    configuration = directory / "kms-pkcs11.conf"
    configuration.write_text(toml({"label": "Backend"} | backend.settings | settings))
    configuration.chmod(0o600)
    return clean_environment(KMS_PKCS11_CONF=str(configuration), **backend.environment)
