# SPDX-License-Identifier: Apache-2.0
"""The module's CPU time for a listing of a large account, in milliseconds."""

import os

import filling
from backends import KmsdKms, OpenBaoKms
from servers import Failure, run
from sites import P256
from testbed import Testbed
from tokens import Token

KEYS = int(os.environ.get("BENCH_KEYS", 10_000))


def _milliseconds(bed: Testbed, token: Token) -> float:
    command = [bed.build.programs / "listing", token.module, token.label, token.pin]
    count, seconds = run(command, os.environ | token.environment).split()
    if int(count) != KEYS:
        raise Failure(f"the module lists {count} of {KEYS} keys.")
    return float(seconds) * 1000


def with_kmsd(bed: Testbed) -> list[float]:
    filling.make_keys(bed.kmsd.server, KEYS, lambda number: {"name": f"key-{number}", **KmsdKms.KINDS[P256]})
    return [_milliseconds(bed, bed.kmsd.token()) for _ in range(5)]


def with_openbao(bed: Testbed) -> list[float]:
    for number in range(KEYS):
        bed.openbao.server.make_key(f"key-{number}", OpenBaoKms.KINDS[P256])
    return [_milliseconds(bed, bed.openbao.token()) for _ in range(2)]
