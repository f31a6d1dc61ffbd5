# SPDX-License-Identifier: Apache-2.0
"""Subjects that start a program for one operation. Their samples have the duration in place of the CPU time."""

import os
import re
import time
from dataclasses import dataclass
from pathlib import Path

from backends import KmsdKms
from servers import run
from sites import P256, with_private_key
from testbed import Testbed
from tokens import Token, softhsm_token
from turns import Sample, Turn

SYSTEM_CAS = Path("/etc/ssl/certs/ca-certificates.crt")

# The words, and further variables.
Command = tuple[list[str | Path], dict[str, str]]


def _timed(words: list[str | Path], environment: dict[str, str]) -> Turn:
    def turn(_: float) -> Sample:
        begin = time.monotonic()
        run(words, os.environ | environment)
        seconds = time.monotonic() - begin
        return Sample(1 / seconds, seconds * 1e6)

    return turn


def _signature(token: Token, directory: Path) -> Command:
    (directory / "digest").write_bytes(os.urandom(32))
    options = f"--login --pin env:PIN --sign --id 01 -m ECDSA -i {directory}/digest -o {directory}/signature"
    return ["pkcs11-tool", "--module", token.module, *options.split()], token.environment | {"PIN": token.pin}


def _kms_signature(bed: Testbed, system_cas: bool) -> Command:
    directory = bed.new_directory()
    kmsd = bed.kmsd.server
    if not kmsd.app.json("GET", "/crypto/v1/keys?name=cold"):
        kmsd.make_key("cold", **KmsdKms.KINDS[P256], custom_metadata={"pkcs11-id": "%01"})
    return _signature(bed.kmsd.token(ca_certs_system=system_cas), directory)


def _instructions(command: Command, directory: Path) -> int:
    words, environment = command
    profile = directory / "callgrind.out"
    run(["valgrind", "--tool=callgrind", f"--callgrind-out-file={profile}", *words], os.environ | environment)
    return int(re.findall(r"^summary: (\d+)", profile.read_text(), re.MULTILINE)[0])


def instructions_with_system_cas(bed: Testbed) -> list[float]:
    """Relative to one CA. kmsd's CA is the last of the system's, so the module must find it among them."""
    directory = bed.new_directory()
    ca_file = bed.kmsd.server.ca_file
    bundle = directory / "bundle.pem"
    bundle.write_bytes(SYSTEM_CAS.read_bytes() + ca_file.read_bytes())
    single = _kms_signature(bed, system_cas=False)
    token = bed.kmsd.token(ca_certs_file=None)
    words, environment = _signature(token, directory)
    among_all = words, environment | {"SSL_CERT_FILE": str(bundle)}
    return [_instructions(among_all, directory) / _instructions(single, directory)]


@dataclass(frozen=True)
class ColdSoftHSM:
    seconds: float = 0.05

    def start(self, bed: Testbed) -> Turn:
        directory = bed.new_directory()
        return _timed(*_signature(softhsm_token(with_private_key(P256, "site", directory).key, directory), directory))


@dataclass(frozen=True)
class ColdKMS:
    system_cas: bool = False
    seconds: float = 0.05

    def start(self, bed: Testbed) -> Turn:
        return _timed(*_kms_signature(bed, self.system_cas))


@dataclass(frozen=True)
class ColdCurl:
    """What any program pays to load libcurl, and to send one HTTPS request."""

    seconds: float = 0.05

    def start(self, bed: Testbed) -> Turn:
        kmsd = bed.kmsd.server
        return _timed(["curl", "--fail", "--cacert", kmsd.ca_file, f"https://127.0.0.1:{kmsd.port}/sys/v1/version"], {})
