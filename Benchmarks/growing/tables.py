"""An unchanged sync beside `nginx -t`, with a large `geo` or `map` block."""

import functools
import statistics
from pathlib import Path
from typing import NamedTuple

from growing.measure import Measure, Ratio, Stage
from processes import run


class Cost(NamedTuple):
    time: float
    memory: float


def cost(stage: Stage, *command: str | Path) -> Cost:
    """GNU time starts the command, because a child of this process would inherit its peak memory."""
    report = stage.web.folder / "cost"
    run("time", "--format=%U %S %M", f"--output={report}", *command, env=stage.web.environment)
    user, system, memory = map(float, report.read_text().split())
    return Cost(max(user + system, 0.01), memory)


@functools.cache
def ratios(stage: Stage, size: int, block: str, is_included: bool) -> Cost:
    configuration = stage.web.configuration
    original = configuration.read_text()
    entries = "".join(f"{10 + (n >> 16)}.{n >> 8 & 255}.{n & 255}.0/24 C{n % 7};\n" for n in range(size))
    if is_included:
        (stage.web.folder / "entries").write_text(entries)
        entries = "include entries;"
    table = f"map_hash_max_size {4 * size}; map_hash_bucket_size 512; {block} $remote_addr $country {{ {entries} }}"
    configuration.write_text(original.replace("http {", "http { " + table, 1))
    # The first sync notices the change.
    stage.web.kmsctl("sync")
    turns = []
    for _ in range(3):
        sync = cost(stage, stage.kmsctl_program, "nginx", "sync", "--nginx-conf", configuration)
        test = cost(stage, "nginx", "-t", "-c", configuration)
        turns.append(Cost(sync.time / test.time, sync.memory / test.memory))
    configuration.write_text(original)
    return Cost(*map(statistics.median, zip(*turns)))


def measure(block: str, is_included: bool, what: str) -> Measure:
    title = f"`nginx sync` ÷ `nginx -t`, {'included' if is_included else 'inline'} `{block}`: {what}"

    def work(stage: Stage) -> float:
        return float(getattr(ratios(stage, stage.table_entries, block, is_included), what))

    return Measure(title, "entries", work, unit="×", target=Ratio(2))


MEASURES = [measure(*table, what) for table in (("geo", True), ("geo", False), ("map", False)) for what in Cost._fields]
