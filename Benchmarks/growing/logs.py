"""Queries of the audit log: the first page of each filter, also where what is looked for is old, rare or not there."""

from collections.abc import Callable

from filling import Log
from growing.measure import CONSTANT, Measure, Stage


def query(text: Callable[[Log], str]) -> Callable[[Stage], float]:
    return lambda stage: stage.answer(f"/sys/v1/logs?{text(stage.log)}")


def group(stage: Stage) -> float:
    """As an app that sees the records of one group, in which little happened."""
    return stage.answer("/sys/v1/logs", stage.log.quiet.log_in())


def newest(stage: Stage) -> float:
    """What `kmsctl audit --follow` asks each second."""
    return stage.answer(f"/sys/v1/logs?severity=ERROR&newer_than_id={stage.log.count}")


FILTERS: list[tuple[str, Callable[[Log], str]]] = [
    ("no filter", lambda log: ""),
    ("`actor_id`, few records", lambda log: f"actor_id={log.quiet.id}"),
    ("`object_id`, few records", lambda log: f"object_id={log.quiet.key}"),
    ("`action_type`, few records", lambda log: "action_type=ADMINISTRATIVE"),
    ("`action_type`, none", lambda log: "action_type=CUSTOM"),
    ("`severity`, few records", lambda log: "severity=WARNING"),
    ("`severity`, none", lambda log: "severity=CRITICAL"),
    ("`actor_type`, few records", lambda log: "actor_type=User"),
    ("`range_to`, an old time", lambda log: f"range_to={log.beginning}"),
    ("`actor_id` and `severity`", lambda log: f"actor_id={log.quiet.id}&severity=WARNING"),
    ("`from`, near the end", lambda log: f"from={log.count - 500}"),
]

MEASURES = [
    *(Measure(f"Log: {what}", "records", query(text), " ms", CONSTANT) for what, text in FILTERS),
    Measure("Log: an app of a quiet group", "records", group, " ms", CONSTANT),
    Measure("Log: nothing new", "records", newest, " ms", CONSTANT),
]
