"""Subjects that only sign: a KMS, the module, and their baselines."""

import os
import re
import signal
import subprocess
from dataclasses import dataclass
from functools import cache
from itertools import islice
from pathlib import Path

from backends import KmsdKms, OpenBaoKms
from remote_token import behind_p11_kit
from servers import Failure, Kmsd, OpenBao
from sites import RSA, with_private_key
from testbed import Testbed
from tokens import KEY, Token, softhsm_token
from turns import LoadGenerator, Sample, Turn

CONNECTIONS = 8
MESSAGE = b"what is signed"


def load_command(bed: Testbed, program: str, server: Kmsd | OpenBao, request: bytes, concurrency: int) -> list[object]:
    """The command of a load generator that repeats one request."""
    file = bed.new_directory() / "request"
    file.write_bytes(request)
    return [bed.build.programs / program, server.port, server.ca_file, file, concurrency]


@cache
def checked_key(bed: Testbed, kind: str) -> str:
    """The ID of a key in kmsd that is named after its kind. openssl has verified one of its signatures."""
    kid = bed.kmsd.server.make_key(kind, **KmsdKms.KINDS[kind])
    bed.kmsd.server.check_signature(kid, MESSAGE, bed.new_directory())
    return kid


@dataclass(frozen=True)
class KmsdSigns:
    kind: str
    as_service: bool = False
    # Several commits of the audit log fall into one turn.
    seconds = 0.3

    def start(self, bed: Testbed) -> LoadGenerator:
        kmsd = bed.kmsd.server
        kid = checked_key(bed, self.kind)
        request = kmsd.sign_request(kid, MESSAGE, kmsd.service([self.kind]) if self.as_service else None)
        return LoadGenerator(load_command(bed, "load", kmsd, request, CONNECTIONS), bed, kmsd.pid)


@dataclass(frozen=True)
class OpenBaoSigns:
    kind: str
    seconds = 0.3

    def start(self, bed: Testbed) -> LoadGenerator:
        bao = bed.openbao.server
        bao.make_key(self.kind, OpenBaoKms.KINDS[self.kind])
        return LoadGenerator(
            load_command(bed, "load", bao, bao.sign_request(self.kind, MESSAGE), CONNECTIONS), bed, bao.pid
        )


def speed_turn(openssl: Path | str, algorithm: str, report: str = r"R\d+") -> Turn:
    """Each process reports count, key and seconds of its signatures. Its verifications are not needed."""

    def turn(seconds: float) -> Sample:
        command = [str(openssl), "speed", "-mr", "-multi", "2", "-seconds", str(round(seconds)), algorithm]
        with subprocess.Popen(
            command, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True, start_new_session=True
        ) as process:
            reports = (re.match(rf"\+{report}:(\d+):[^:]+:([\d.]+)", line) for line in process.stderr or ())
            rates = [int(one[1]) / float(one[2]) for one in islice(filter(None, reports), 2)]
            os.killpg(process.pid, signal.SIGKILL)
        if len(rates) != 2:
            raise Failure(f"`{' '.join(command)}` reported no rate. Run it to see why.")
        return Sample(sum(rates), 2e6 / sum(rates))

    return turn


@dataclass(frozen=True)
class OpenSSLSpeed:
    algorithm: str
    # openssl accepts only whole seconds.
    seconds = 1.0

    def start(self, bed: Testbed) -> Turn:
        return speed_turn("openssl", self.algorithm)


def _token_signs(bed: Testbed, token: Token, label: str, threads: int) -> LoadGenerator:
    command = [bed.build.programs / "sign", token.module, token.label, token.pin, label, threads]
    return LoadGenerator(command, bed, environment=token.environment)


@dataclass(frozen=True)
class ModuleSigns:
    """C_Sign with an RSA-2048 key in kmsd. The module does not verify, because libcurl does not either."""

    threads: int
    seconds = 0.025

    def start(self, bed: Testbed) -> LoadGenerator:
        checked_key(bed, RSA)
        return _token_signs(bed, bed.kmsd.token(verify_signatures="off"), RSA, self.threads)


@dataclass(frozen=True)
class DefaultSigns:
    """C_Sign with a key in kmsd, and the module's default settings."""

    kind: str
    threads: int
    seconds = 0.025

    def start(self, bed: Testbed) -> LoadGenerator:
        checked_key(bed, self.kind)
        return _token_signs(bed, bed.kmsd.token(), self.kind, self.threads)


@dataclass(frozen=True)
class RemoteSoftHSMSigns:
    kind: str
    threads: int
    seconds = 0.025

    def start(self, bed: Testbed) -> LoadGenerator:
        directory = bed.new_directory()
        local = softhsm_token(with_private_key(self.kind, "site", directory).key, directory)
        return _token_signs(bed, behind_p11_kit(local, None, bed, directory), KEY, self.threads)


@dataclass(frozen=True)
class LibcurlSigns:
    """The module's request, sent by libcurl alone."""

    threads: int
    seconds = 0.025

    def start(self, bed: Testbed) -> LoadGenerator:
        kmsd = bed.kmsd.server
        request = kmsd.module_request(checked_key(bed, RSA))
        return LoadGenerator(load_command(bed, "request", kmsd, request, self.threads), bed)
