"""What the audit log costs a signature at kmsd: a limit for its size, and the tally of uses."""

import sqlite3
import statistics
import time
from collections.abc import Callable
from contextlib import closing
from pathlib import Path

from measures import Load, signing_load
from servers import Failure, Kmsd
from table import Row, median
from turns import in_turns

# Megabytes of the database. It is the least that kmsd takes, so that the log is soon full.
LIMIT = 64
# That each server signs in one round. kmsd archives 10,000 records at a time, and a round should have several archives.
SECONDS = 10
KINDS: dict[str, dict[str, object]] = {
    "RSA-2048": {"obj_type": "RSA", "key_size": 2048},
    "P-256": {"obj_type": "EC", "elliptic_curve": "NistP256"},
}
ARCHIVED = "kmsd_audit_archived_records"
COUNTERS = {
    "archived": ARCHIVED,
    "tally_seconds": "kmsd_usage_tally_cpu_seconds_total",
    "records": "kmsd_audit_batch_records_sum",
    "commits": "kmsd_audit_batch_records_count",
}

# What was measured, by the name of the server.
Round = dict[str, dict[str, float]]


def add_audit_rows(
    rows: list[Row], program: Path, load: Path, rounds: int, directory: Path, say: Callable[[str], None]
) -> None:
    """Signatures at two servers, of which one has a limit for its log and moves the oldest records to archives."""
    servers: dict[str, Kmsd] = {}
    try:
        for name, options in {"endless": [], "limited": ["--set", f"audit.database_megabytes={LIMIT}"]}.items():
            (directory / name).mkdir()
            servers[name] = Kmsd(program, directory / name, *options)
        loads = {
            kind: {kms.pid: signing_load(load, kms, directory / name, kind, **key) for name, kms in servers.items()}
            for kind, key in KINDS.items()
        }
        say("Filling two audit logs")
        fill(servers["limited"], list(loads["P-256"].values()))
        commit = commit_seconds(servers["limited"], directory / "copy.sqlite")
        results: dict[str, list[Round]] = {kind: [] for kind in KINDS}
        for kind in KINDS:
            for number in range(rounds):
                say(f"Audit log, {kind}, round {number + 1} of {rounds}")
                results[kind].append(measured(servers, loads[kind]))
        rows.extend(limit_rows(results) + tally_rows(results["P-256"], commit))
    finally:
        for kms in servers.values():
            kms.stop()


def fill(limited: Kmsd, loads: list[Load]) -> None:
    """Until it archives. All servers sign as much."""
    for _ in range(20):
        if limited.metric(ARCHIVED) > 0:
            return
        for load in loads:
            load.count(10_000)
    raise Failure(f"kmsd archives nothing, although its database may have {LIMIT} MB:\n{limited.log.read_text()}")


def measured(servers: dict[str, Kmsd], loads: dict[int, Load]) -> Round:
    before = {(kms.pid, name): kms.metric(metric) for kms in servers.values() for name, metric in COUNTERS.items()}
    results = in_turns(loads, SECONDS)
    for kms in servers.values():
        results[kms.pid] |= {name: kms.metric(metric) - before[kms.pid, name] for name, metric in COUNTERS.items()}
    return {name: results[kms.pid] for name, kms in servers.items()}


def limit_rows(rounds: dict[str, list[Round]]) -> list[Row]:
    def ratio(kind: str, field: str) -> float:
        # A median would leave out the rounds with most archives.
        return statistics.mean(m["limited"][field] / m["endless"][field] for m in rounds[kind])

    def total(field: str) -> float:
        return sum(m["limited"][field] for kind in KINDS for m in rounds[kind])

    return [
        *(
            Row(f"{kind} signatures/s, audit log with a limit ÷ without", ratio(kind, "per_second"), target=0.97)
            for kind in KINDS
        ),
        Row("The same, P-256, server CPU per signature", ratio("P-256", "server_cpu_us")),
        Row("Records archived meanwhile per signature", total("archived") / total("requests")),
    ]


def tally_rows(rounds: list[Round], commit: float) -> list[Row]:
    kind = "endless"

    def cost_us(m: Round) -> float:
        return (m[kind]["tally_seconds"] + commit * m[kind]["commits"]) * 1e6 / m[kind]["records"]

    share = median(rounds, lambda m: cost_us(m) / m[kind]["server_cpu_us"])
    return [
        Row("P-256 signatures per CPU second, with tally ÷ without", 1 - share, target=0.99),
        Row("Tally of uses: server CPU per signature", median(rounds, cost_us), " µs", 1, at_most=True),
    ]


def commit_seconds(kms: Kmsd, file: Path) -> float:
    """CPU time that the tally's rows add to a commit. kmsd's own figure ends before the commit, so a copy of its
    database tells."""
    with closing(sqlite3.connect(file, isolation_level=None)) as copy:
        with closing(sqlite3.connect(f"file:{kms.data / 'kmsd.sqlite'}?mode=ro", uri=True)) as original:
            original.backup(copy)
        copy.execute("PRAGMA journal_mode = WAL")
        copy.execute("PRAGMA synchronous = NORMAL")
        tally = [
            name
            for (name,) in copy.execute("SELECT name FROM sqlite_schema WHERE type = 'table' AND name GLOB 'usage*'")
        ]

        def commit(tables: list[str]) -> float:
            copy.execute("BEGIN IMMEDIATE")
            for table in tables:
                copy.execute(f"UPDATE {table} SET count = count + 1")
            begin = time.thread_time()
            copy.execute("COMMIT")
            return time.thread_time() - begin

        times = 500
        return sum(commit(["audit_head", *tally]) - commit(["audit_head"]) for _ in range(times)) / times
