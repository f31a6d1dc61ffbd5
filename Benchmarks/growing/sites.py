"""kmsctl on a web server with many adopted sites."""

import statistics
from collections.abc import Callable

from growing.measure import LINEAR, Measure, Stage, elapsed
from kmsd_api import sum_metric


def duration(verb: str) -> Callable[[Stage], float]:
    return lambda stage: statistics.median(elapsed(lambda: stage.web.kmsctl(verb)) for _ in range(3))


def status_duration(stage: Stage) -> float:
    # The timer's sync leaves the result of `nginx -t`.
    stage.web.kmsctl("sync")
    return statistics.median(elapsed(stage.web.status) for _ in range(3))


def distant_handshakes(stage: Stage) -> float:
    """A larger server than 100 sites gets only a sample."""
    stage.relay.latency = 0.02
    is_incomplete = "no handshake was made" in stage.web.status("--json")
    stage.relay.latency = 0
    return int(is_incomplete)


def sync_requests(stage: Stage) -> float:
    """They include the routine checks of 16 sites, and the signatures of their handshakes."""

    def total() -> int:
        return sum_metric(stage.admin.send("GET", "/metrics").decode(), "kmsd_requests_total{")

    before = total()
    stage.web.kmsctl("sync")
    # The first reading is a request too.
    return total() - before - 1


MEASURES = [
    Measure("`nginx sync`, unchanged: requests to the KMS", "sites", sync_requests, unit=""),
    Measure("`nginx sync`, unchanged", "sites", duration("sync")),
    Measure("`nginx status`", "sites", duration("status"), target=LINEAR),
    Measure("`kmsctl status`", "sites", status_duration, target=LINEAR),
    Measure("`kmsctl status` at 20 ms: 1 if a site got no handshake", "sites", distant_handshakes, unit=""),
]
