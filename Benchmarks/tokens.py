"""The PKCS#11 modules under test."""

import json
import os
import shutil
from dataclasses import dataclass
from pathlib import Path

from servers import Failure, run

KEY = "bench"
PIN = "only for the benchmark"


@dataclass(frozen=True)
class Token:
    """A module, the token that has the key, and what the environment must say."""

    module: Path
    label: str
    pin: str
    environment: dict[str, str]


def kms_token(module: Path, port: int, ca_file: Path, api_key: str, file: Path, **settings) -> Token:
    """This project's module with the KMS at `port`; `settings` go into its configuration `file`, unless they are None."""
    values = {"api_endpoint": f"https://127.0.0.1:{port}", "ca_certs_file": str(ca_file)} | settings
    file.write_text("".join(f"{key} = {json.dumps(value)}\n" for key, value in values.items() if value is not None))
    file.chmod(0o600)
    return Token(module, "Fortanix Token", api_key, {"KMS_PKCS11_CONF": str(file)})


def softhsm_token(key: Path, directory: Path) -> Token:
    """SoftHSM in the host's process. Debian's package is what the comparison is about."""
    library = Path("/usr/lib/softhsm/libsofthsm2.so")
    if not library.exists() or not shutil.which("softhsm2-util"):
        raise Failure("SoftHSM is missing: run `make bench-packages`, which installs Debian's softhsm2.")
    tokens = directory / "softhsm"
    tokens.mkdir()
    configuration = directory / "softhsm.conf"
    configuration.write_text(f"directories.tokendir = {tokens}\nobjectstore.backend = file\nlog.level = ERROR\n")
    environment = {"SOFTHSM2_CONF": str(configuration)}
    pin = ["--pin", PIN]
    tool = ["softhsm2-util", "--token", "bench"]
    run(["softhsm2-util", "--init-token", "--free", "--label", "bench", "--so-pin", PIN, *pin], os.environ | environment)
    run([*tool, "--import", key, "--label", KEY, "--id", "01", *pin], os.environ | environment)
    return Token(library, "bench", PIN, environment)
