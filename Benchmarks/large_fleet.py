# SPDX-License-Identifier: Apache-2.0
"""1,600 NGINX workers with one API key, and a restart of their kmsd."""

import os
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from functools import cache

from backends import Build
from round_trips import Web
from servers import HTTPS, Failure
from testbed import Testbed

WORKERS = int(os.environ.get("BENCH_WORKERS", 1600))
# One master can have 1,024 workers.
MASTERS = 4


@dataclass(frozen=True)
class Outcome:
    logins_per_worker: float
    peak_mib: float
    kib_per_connection: float


def metric(app: HTTPS, name: str) -> int:
    lines = app.send("GET", "/metrics").decode().splitlines()
    return sum(int(line.split()[-1]) for line in lines if line.startswith(f"{name} "))


def make_handshakes(webs: list[Web], count: int) -> None:
    """Any failure ends the benchmark."""
    with ThreadPoolExecutor(64) as pool:
        list(pool.map(lambda number: webs[number % MASTERS].seconds("site-0"), range(count)))


@cache
def after_restart(build: Build) -> Outcome:
    with Testbed(build) as bed:
        kmsd = bed.kmsd.server
        webs = [Web(bed, bed.kmsd, workers=WORKERS // MASTERS, is_distant=False) for _ in range(MASTERS)]
        make_handshakes(webs, WORKERS)
        kmsd.arguments = ["--set", "metrics.public=true"]
        bed.kmsd.restart()
        idle_bytes = kmsd.resident_bytes()
        make_handshakes(webs, 3 * WORKERS)
        # A worker without a client logs in at its next readiness check.
        deadline = time.monotonic() + 120
        while metric(kmsd.connect(""), "kmsd_sessions") < WORKERS:
            if time.monotonic() > deadline:
                raise Failure("some workers have no session two minutes after the restart.")
            time.sleep(1)
        make_handshakes(webs, 3 * WORKERS)
        reader = kmsd.connect("")
        logins = metric(reader, 'kmsd_logins_total{outcome="accepted"}')
        per_connection = (kmsd.resident_bytes() - idle_bytes) / metric(reader, "kmsd_connections")
        return Outcome(logins / WORKERS, kmsd.peak_bytes() / 2**20, per_connection / 2**10)
