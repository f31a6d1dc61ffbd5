# SPDX-License-Identifier: Apache-2.0
"""Subjects that start a program for one operation. Their samples have the duration in place of the CPU time."""

import os
import time
from dataclasses import dataclass
from pathlib import Path

from servers import run
from sites import P256, with_private_key
from testbed import Testbed
from tokens import Token, softhsm_token
from turns import Sample, Turn


def _timed(command: list[str | Path], environment: dict[str, str]) -> Turn:
    def turn(_: float) -> Sample:
        begin = time.monotonic()
        run(command, os.environ | environment)
        seconds = time.monotonic() - begin
        return Sample(1 / seconds, seconds * 1e6)

    return turn


def _signature(token: Token, directory: Path) -> Turn:
    (directory / "digest").write_bytes(os.urandom(32))
    options = f"--login --pin env:PIN --sign --id 01 -m ECDSA -i {directory}/digest -o {directory}/signature"
    return _timed(["pkcs11-tool", "--module", token.module, *options.split()], token.environment | {"PIN": token.pin})


@dataclass(frozen=True)
class ColdSoftHSM:
    seconds: float = 0.05

    def start(self, bed: Testbed) -> Turn:
        directory = bed.new_directory()
        return _signature(softhsm_token(with_private_key(P256, "site", directory).key, directory), directory)


@dataclass(frozen=True)
class ColdKMS:
    system_cas: bool = False
    seconds: float = 0.05

    def start(self, bed: Testbed) -> Turn:
        directory = bed.new_directory()
        fields = {"obj_type": "EC", "elliptic_curve": "NistP256", "custom_metadata": {"pkcs11-id": "%01"}}
        bed.kmsd.server.make_key(directory.name, **fields)
        return _signature(bed.kmsd.token(ca_certs_system=self.system_cas), directory)


@dataclass(frozen=True)
class ColdCurl:
    """What any program pays to load libcurl, and to send one HTTPS request."""

    seconds: float = 0.05

    def start(self, bed: Testbed) -> Turn:
        kmsd = bed.kmsd.server
        return _timed(["curl", "--fail", "--cacert", kmsd.ca_file, f"https://127.0.0.1:{kmsd.port}/sys/v1/version"], {})
