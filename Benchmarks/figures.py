"""The rows without a baseline: rates for information, counts and memory. Each gets a fresh testbed."""

import json
import os
from collections.abc import Callable
from dataclasses import dataclass

import many_sites
import pausing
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


FIGURES = [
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
