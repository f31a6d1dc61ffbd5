"""The rows without a baseline: rates for information, counts and memory. Each gets a fresh testbed."""

import json
import os
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from operator import attrgetter

import many_sites
import pausing
import round_trips
from servers import run
from signatures import KmsdSigns
from sites import P256, RSA
from table import Target, at_most
from testbed import Subject, Testbed
from tls_servers import KeyInKMS, OtherServer

SIGNATURES = int(os.environ.get("BENCH_SIGNATURES", 200_000))

Measure = Callable[[Testbed], list[float]]


@dataclass(frozen=True)
class Figure:
    title: str
    measure: Measure
    target: Target | None = None
    # Such rows mostly wait, so they are measured together.
    is_quiet: bool = False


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


def round_trip_figures(kms: str) -> list[Figure]:
    def row(title: str, measure: Callable[..., list[float]], limit: float, is_quiet: bool = False) -> Figure:
        return Figure(f"{title}: {kms}", partial(measure, choose=attrgetter(kms.lower())), at_most(limit), is_quiet)

    return [
        row("Round trips a second after a start or reload", round_trips.after_start_and_reloads, 1),
        row("Round trips for the first client of 1,000 sites", round_trips.of_many_sites, 1),
        row("Round trips after idle minutes", round_trips.after_idle_time, 1, is_quiet=True),
        row("Round trips at the 99th percentile", round_trips.percentile, 1.3, is_quiet=True),
        row("Requests of an idle worker in a minute", round_trips.idle_requests, 3, is_quiet=True),
    ]


FIGURES = [
    *round_trip_figures("kmsd"),
    Figure("Round trips a minute after a restart: kmsd", round_trips.after_restart_of_kmsd, at_most(1), is_quiet=True),
    *round_trip_figures("OpenBao"),
    Figure("Worker memory a minute after a burst ÷ before", round_trips.memory_after_burst, at_most(2), is_quiet=True),
    Figure("Handshakes/s, RSA-2048: blocking NGINX, kmsd", rate(KeyInKMS(RSA, blocks=True))),
    Figure("Handshakes/s, P-256: blocking NGINX, kmsd at 50 ms", rate(KeyInKMS(P256, 50, blocks=True))),
    Figure("Handshakes/s, P-256: HAProxy, kmsd at 50 ms", rate(OtherServer(P256, 50, program=pausing.haproxy))),
    Figure(
        "Handshakes/s, P-256: Traffic Server, kmsd at 50 ms",
        rate(OtherServer(P256, 50, program=pausing.traffic_server)),
    ),
    Figure("Extra seconds of nginx -t: 1,000 sites, kmsd at 50 ms", many_sites.extra_seconds),
    Figure("KMS requests for each handshake", requests_per_handshake, at_most(0.2)),
    Figure("Memory for loading the module, MiB", module_mib, at_most(8)),
    Figure(f"Memory of kmsd during {SIGNATURES:,} signatures, MiB", kmsd_mib, at_most(70)),
    Figure("Audit log for each signature, bytes", audit_bytes),
]
