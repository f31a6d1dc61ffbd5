"""Who serves what: the reports of simulated web servers, and the lists that follow from them."""

import json
import statistics
import threading
import time
from collections.abc import Callable

from growing.measure import CONSTANT, LINEAR, Exponent, Measure, Stage, elapsed

OF = "reported sites"
TABLE, SERVINGS, REPORT = "/sys/v1/fleet", "/sys/v1/fleet/servings", "/sys/v1/fleet/report"


def repeat_reports(stage: Stage) -> None:
    stage.report_sites(len(stage.reporters), len(stage.fleet.sites))


def written_bytes(stage: Stage) -> int:
    """What kmsd has written to files."""
    with open(f"/proc/{stage.kms.pid}/io") as counters:
        return next(int(line.split()[1]) for line in counters if line.startswith("write_bytes"))


def report(stage: Stage) -> float:
    server = stage.reporters[0]
    body = json.dumps(server.body()).encode()
    return statistics.median(elapsed(lambda: server.ask("PUT", REPORT, body)) for _ in range(9)) * 1000


def disk_traffic(stage: Stage) -> float:
    # kmsd saves each second, and merges its write-ahead log after five idle ones.
    repeat_reports(stage)
    time.sleep(8)
    before = written_bytes(stage)
    repeat_reports(stage)
    time.sleep(8)
    return (written_bytes(stage) - before) / 1000


def first_table(stage: Stage) -> float:
    stage.kms.stop()
    stage.kms.start()
    stage.log_in()
    return elapsed(lambda: stage.admin.send("GET", TABLE))


def slowest_signature(stage: Stage) -> float:
    request = {"key": {"name": stage.fleet.sites[0].key}, "hash_alg": "SHA256", "data": "AAAA"}
    signer = stage.kms.administrator()
    reader = threading.Thread(target=lambda: stage.answer(TABLE))
    reader.start()
    times: list[float] = []
    while not times or reader.is_alive():
        times.append(elapsed(lambda: signer.send("POST", "/crypto/v1/sign", request)))
    return max(times) * 1000


def command(*arguments: str) -> Measure:
    def work(stage: Stage) -> float:
        return statistics.median(elapsed(lambda: stage.kmsctl(*arguments)) for _ in range(3))

    return Measure(f"Fleet: `kmsctl {' '.join(arguments)}`", OF, work, target=LINEAR)


def route(what: str, path: Callable[[Stage], str], target: Exponent = LINEAR) -> Measure:
    return Measure(f"Fleet: {what}", OF, lambda stage: stage.answer(path(stage)), " ms", target)


MEASURES = [
    route("the table", lambda stage: TABLE),
    route("the servers of a site", lambda stage: f"{SERVINGS}?key={stage.fleet.sites[0].key}"),
    route("the sites of a server", lambda stage: f"{SERVINGS}?app_id={stage.reporters[0].app_id}"),
    route("`/metrics`", lambda stage: "/metrics", CONSTANT),
    command("site", "list"),
    command("server", "list"),
    command("status"),
    Measure("Fleet: slowest signature while tables are built", OF, slowest_signature, " ms"),
    Measure("Fleet: one report", OF, report, " ms"),
    Measure("Fleet: disk writes for an unchanged report from each server", OF, disk_traffic, " kB"),
    Measure("Fleet: kmsd's memory", OF, lambda stage: stage.kms.resident_bytes() / 1e6, " MB"),
    Measure("Fleet: the first table after a restart", OF, first_table),
]
