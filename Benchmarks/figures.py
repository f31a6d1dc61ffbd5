"""The rows without a baseline: rates for information, counts and memory. Each gets a fresh testbed."""

import json
import os
import random
import re
import time
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from operator import attrgetter
from pathlib import Path

import cold_start
import job_trips
import large_fleet
import listing
import many_sites
import overload
import pausing
import round_trips
from servers import run, sign_body
from signatures import MESSAGE, KmsdSigns, checked_key
from sites import P256, P384, RSA3072
from table import Target, at_least, at_most
from testbed import Subject, Testbed
from tls_servers import BlockingKMS, KeyInKMS, OtherServer, RemoteSoftHSM
from trip_jobs import CALLS

SIGNATURES = int(os.environ.get("BENCH_SIGNATURES", 200_000))

Measure = Callable[[Testbed], list[float]]


@dataclass(frozen=True)
class Figure:
    title: str
    measure: Measure
    target: Target | None = None
    # Such rows mostly wait, so they are measured together.
    is_quiet: bool = False
    # Whether BASELINE measures it in both builds.
    is_compared: bool = False


def rate(subject: Subject) -> Measure:
    return lambda bed: [bed.turn(subject)(0.6).rate for _ in range(5)]


def requests_per_handshake(bed: Testbed) -> list[float]:
    clients, kmsd = KeyInKMS(P256).start(bed), bed.kmsd.server
    requests, handshakes = kmsd.api_requests(), clients.operations
    clients(1)
    return [(kmsd.api_requests() - requests) / (clients.operations - handshakes)]


def module_mib(bed: Testbed) -> list[float]:
    """Pages of system libraries count unless another process maps them, so kmsd always runs meanwhile."""
    assert bed.kmsd.server.is_running()
    return [json.loads(run([bed.build.programs / "loading", bed.build.module]))["private_mib"] for _ in range(15)]


def kmsd_mib(bed: Testbed) -> list[float]:
    """The peak of resident memory after each fifth of the signatures, so the spread shows any growth."""
    clients, peaks = KmsdSigns(P256).start(bed), []
    # The set-up hashed the administrator's password, which needs more memory than all signatures.
    bed.kmsd.server.forget_peak()
    for part in range(1, 6):
        while clients.operations < SIGNATURES * part / 5:
            clients(0.2)
        peaks.append(bed.kmsd.server.peak_bytes() / 2**20)
    return peaks


def audit_bytes(bed: Testbed) -> list[float]:
    clients, kmsd = KmsdSigns(P256).start(bed), bed.kmsd.server
    while clients.operations < 50_000:
        clients(0.2)
    # A stop moves the journal and the write-ahead log into the database.
    kmsd.stop()
    return [kmsd.stored_bytes() / clients.operations]


def written_kb(bed: Testbed) -> list[float]:
    """What kmsd sends to the disk, while ten signatures a second arrive independently of each other."""
    kmsd, body, arrivals = bed.kmsd.server, sign_body(checked_key(bed, P256), MESSAGE), random.Random(0)

    def written() -> int:
        return int(re.findall(r"^write_bytes: (\d+)", Path(f"/proc/{kmsd.pid}/io").read_text(), re.MULTILINE)[0])

    # kmsd first writes its reserve, and then a checkpoint.
    time.sleep(15)
    before, count = written(), 10 * min(round_trips.QUIET_SECONDS, 120)
    for _ in range(count):
        time.sleep(arrivals.expovariate(10))
        kmsd.app.send("POST", "/crypto/v1/sign", body)
    # The last commit and its checkpoint.
    time.sleep(15)
    return [(written() - before) / count / 1000]


def fleet_figure(title: str, field: str, target: Target | None = None) -> Figure:
    return Figure(title, lambda bed: [getattr(large_fleet.after_restart(bed.build), field)], target)


def round_trip_figures(kms: str, restartable: str) -> list[Figure]:
    def row(title: str, measure: Callable[..., list[float]], limit: float, is_quiet: bool = False) -> Figure:
        return Figure(f"{title}: {kms}", partial(measure, choose=attrgetter(kms.lower())), at_most(limit), is_quiet)

    return [
        row("Round trips a second after a start or reload", round_trips.after_start_and_reloads, 1),
        row("Round trips for the first client of 1,000 sites", round_trips.of_many_sites, 1),
        row("Round trips after idle minutes", round_trips.after_idle_time, 1, is_quiet=True),
        row("99th percentile ÷ delayed key file", round_trips.percentile, 1.1, is_quiet=True),
        row("Requests of an idle worker in a minute", round_trips.idle_requests, 3, is_quiet=True),
        Figure(
            f"Round trips a minute after a restart: {kms}",
            partial(round_trips.after_restart, choose=attrgetter(restartable)),
            at_most(1),
            is_quiet=True,
        ),
    ]


def job_figures() -> list[Figure]:
    softhsm, many = "SoftHSM by p11-kit", f"kmsd with {job_trips.MANY_KEYS:,} keys"
    setups = {
        "kmsd": job_trips.kmsd,
        many: job_trips.full_kmsd,
        "OpenBao": job_trips.openbao,
        softhsm: job_trips.softhsm,
    }
    rows = []
    for program in job_trips.PROGRAMS:
        for name, setup in setups.items():
            if (program, name) == ("our provider", softhsm):
                continue
            # libp11 lists all keys.
            has_target = name == "kmsd" or (name == many and program != "libp11")
            measure = partial(job_trips.of_program, program, setup)
            rows.append(Figure(f"Job trips, {program} signs: {name}", measure, at_most(5) if has_target else None))
    for job, (_, goal) in CALLS.items():
        rows.append(Figure(f"Job trips, {job}: kmsd", partial(job_trips.of_calls, job, job_trips.kmsd), at_most(goal)))
        # SoftHSM behind p11-kit 0.24 refuses the ciphers, so only these jobs are compared.
        if job in ("four key generations", "a key pair created and deleted"):
            rows.append(Figure(f"Job trips, {job}: {softhsm}", partial(job_trips.of_calls, job, job_trips.softhsm)))
    return rows


FIGURES = [
    *job_figures(),
    *round_trip_figures("kmsd", restartable="kmsd"),
    *round_trip_figures("OpenBao", restartable="stored_openbao"),
    Figure("Worker memory a minute after a burst ÷ before", round_trips.memory_after_burst, at_most(2), is_quiet=True),
    Figure("Round trips after idle minutes: libp11", round_trips.of_idle_libp11, at_most(1), is_quiet=True),
    Figure("Handshakes/s, P-384: libp11, kmsd", rate(BlockingKMS(P384))),
    Figure("Handshakes/s, P-384: libp11, SoftHSM by p11-kit", rate(RemoteSoftHSM(P384))),
    Figure("Handshakes/s, P-384: libp11, kmsd at 50 ms", rate(BlockingKMS(P384, 50))),
    Figure("Handshakes/s, P-384: libp11, SoftHSM by p11-kit at 50 ms", rate(RemoteSoftHSM(P384, 50))),
    Figure("Handshakes/s, RSA-3072: libp11, kmsd", rate(BlockingKMS(RSA3072))),
    Figure(
        "Handshakes/s, P-384: Traffic Server, kmsd at 50 ms",
        rate(OtherServer(P384, 50, program=pausing.traffic_server)),
    ),
    Figure("Extra seconds of nginx -t: 1,000 sites, kmsd at 50 ms", many_sites.extra_seconds),
    Figure(
        "Cold start, instructions: the system's CAs ÷ one CA", cold_start.instructions_with_system_cas, at_most(1.25)
    ),
    Figure(f"Module CPU to list {listing.KEYS:,} keys, ms: kmsd", listing.with_kmsd, is_compared=True),
    Figure(f"Module CPU to list {listing.KEYS:,} keys, ms: OpenBao", listing.with_openbao, is_compared=True),
    Figure("Overload: a health check ÷ a signature's wait", overload.health_check, at_most(0.1)),
    Figure("Overload: mean wait without a failed handshake, s", overload.endured_wait, at_least(4)),
    Figure("KMS requests for each handshake", requests_per_handshake, at_most(0.2)),
    Figure("Memory for loading the module, MiB", module_mib, at_most(8)),
    Figure(f"Memory of kmsd during {SIGNATURES:,} signatures, MiB", kmsd_mib, at_most(70)),
    Figure("Audit log for each signature, bytes", audit_bytes),
    Figure(
        "Disk writes for each of ten signatures a second, kB", written_kb, at_most(6.3), is_quiet=True, is_compared=True
    ),
    fleet_figure("Fleet: logins of each worker after a restart", "logins_per_worker", at_most(1)),
    fleet_figure("Fleet: memory of kmsd, MiB", "peak_mib", at_most(250)),
    fleet_figure("Fleet: memory of kmsd for each connection, KiB", "kib_per_connection"),
]
