"""kmsctl and lists of keys."""

from growing.measure import CONSTANT, LINEAR, Measure, Stage, elapsed


def key_list(stage: Stage) -> float:
    return stage.server_cpu(lambda: stage.kmsctl("key", "list"))


def audit(stage: Stage) -> float:
    return elapsed(lambda: stage.kmsctl("audit", "--limit", 10))


def audit_of_a_key(stage: Stage) -> float:
    return elapsed(lambda: stage.kmsctl("audit", "--limit", 10, "--object", "key 000500"))


def show(stage: Stage) -> float:
    return elapsed(lambda: stage.kmsctl("key", "show", "key 000500"))


def last_page(stage: Stage) -> float:
    return stage.answer("/crypto/v1/keys?sort=name&limit=10&start=key%20zzz")


MEASURES = [
    Measure("`kmsctl key list`: CPU of the server", "keys", key_list, target=LINEAR),
    Measure("`kmsctl audit --limit 10`", "keys", audit, target=CONSTANT),
    Measure("`kmsctl audit --limit 10 --object KEY`", "keys", audit_of_a_key),
    Measure("`kmsctl key show`", "keys", show),
    Measure("The last page of the keys by `start`", "keys", last_page, " ms"),
]
