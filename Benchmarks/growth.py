#!/usr/bin/env python3
"""Measures how commands and queries scale with the number of keys and audit records. See README.md."""

import argparse
import importlib.util
import math
import sys
import tempfile
from contextlib import ExitStack
from datetime import UTC, datetime
from pathlib import Path

from filling import make_apps, make_exportable_keys, make_keys
from growing.measure import Measure, Stage
from servers import Failure, Kmsd
from table import machine

KEYS = [1_000, 10_000, 100_000]
EXPORTABLE_KEYS = [250, 1_000]
SITES = [100, 1_000]
# The last list has 9.6 MB.
TABLE_ENTRIES = [50_000, 500_000]
# Servers × sites: 100 × 500, and 200 × 1,000.
REPORTED_SITES = [50_000, 200_000]
RECORDS = [100_000, 1_000_000]
# For the console, which shows all at once: an app and a group for every ten objects, and a hundred records for each.
OBJECTS = [1_000, 10_000]


def arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--kmsd", type=Path, required=True)
    parser.add_argument("--kmsctl", type=Path, required=True)
    parser.add_argument("--module", type=Path, required=True)
    parser.add_argument("--keys", type=int, default=KEYS[-1], help="maximum keys (%(default)s)")
    parser.add_argument("--records", type=int, default=RECORDS[-1], help="maximum audit records (%(default)s)")
    parser.add_argument("--only", help="measure only rows whose title contains this text")
    parser.add_argument("--results", type=Path, help="file to write the tables to")
    return parser.parse_args()


def say(text: str) -> None:
    print(f"== {text}", file=sys.stderr, flush=True)


def measures(only: str | None) -> list[Measure]:
    """Those of all files in growing/, in the order of their names."""
    found: list[Measure] = []
    for file in sorted((Path(__file__).parent / "growing").glob("*.py")):
        spec = importlib.util.spec_from_file_location(file.stem, file)
        if spec is None or spec.loader is None:
            raise Failure(f"{file} cannot be read")
        module = importlib.util.module_from_spec(spec)
        spec.loader.exec_module(module)
        found += getattr(module, "MEASURES", [])
    return [one for one in found if only is None or only in one.what]


def fill(stage: Stage, of: str, size: int) -> None:
    if of == "keys":
        make_keys(stage.kms, size)
    elif of == "exportable keys":
        make_exportable_keys(stage.kms, size)
    elif of == "sites":
        stage.adopt_sites(size)
    elif of == "entries":
        stage.adopt_sites(1, name=f"table{size}")
        stage.table_entries = size
    elif of == "reported sites":
        servers = max(1, math.isqrt(size // 5))
        stage.report_sites(servers, size // servers)
    elif of == "records":
        stage.log.fill(size)
    else:
        make_keys(stage.kms, size)
        make_apps(stage.kms, stage.admin, size // 10)
        stage.log.fill(size * 100)


def grow(
    options: argparse.Namespace, of: str, sizes: list[int], wanted: list[Measure], directory: Path
) -> dict[str, list[float]]:
    """What each measure says at each size, on a KMS of its own."""
    values: dict[str, list[float]] = {one.what: [] for one in wanted}
    if not wanted:
        return values
    directory.mkdir()
    kms = Kmsd(options.kmsd.resolve(), directory)
    with ExitStack() as stack:
        stack.callback(kms.stop)
        stage = Stage(kms, options.kmsctl.resolve(), options.module.resolve(), directory)
        stack.enter_context(stage.servers)
        for size in sizes:
            say(f"Filling the KMS to {size:,} {of}")
            fill(stage, of, size)
            for one in wanted:
                say(f"{one.what}, {size:,} {of}")
                values[one.what].append(one.work(stage))
    return values


def main() -> int:
    options = arguments()
    wanted = measures(options.only)
    parts: list[str] = []
    with tempfile.TemporaryDirectory(prefix="kmsd-growth-") as directory:
        for of, all_sizes, most in [
            ("keys", KEYS, options.keys),
            ("exportable keys", EXPORTABLE_KEYS, min(options.keys, EXPORTABLE_KEYS[-1])),
            ("sites", SITES, min(options.keys, SITES[-1])),
            ("entries", TABLE_ENTRIES, min(5 * options.keys, TABLE_ENTRIES[-1])),
            ("reported sites", REPORTED_SITES, min(2 * options.keys, REPORTED_SITES[-1])),
            ("records", RECORDS, options.records),
            ("objects", OBJECTS, min(options.keys, options.records // 100)),
        ]:
            sizes = [size for size in all_sizes if size < most] + [most]
            rows = [one for one in wanted if one.of == of]
            try:
                values = grow(options, of, sizes, rows, Path(directory) / of)
            except Failure as failure:
                print(f"growth: {failure}", file=sys.stderr)
                return 1
            if rows:
                parts.append(table(of, sizes, rows, values))
                print(parts[-1], flush=True)
    about = f"{machine(options.kmsd)}\n- Measured: {datetime.now(UTC):%Y-%m-%d}"
    print(about)
    if options.results:
        head = "# Growth\n\n`make growth` writes this page. See [the method](README.md#how-growth-is-measured)."
        options.results.write_text("\n\n".join([head, *parts, about]) + "\n")
    return 0


def table(of: str, sizes: list[int], rows: list[Measure], values: dict[str, list[float]]) -> str:
    head = ["", *(f"{size:,} {of}" for size in sizes), "exponent", "target", ""]
    cells = [head] + [[one.what, *one.cells(sizes, values[one.what])] for one in rows]
    widths = [max(len(line[column]) for line in cells) for column in range(len(head))]
    lines = ["| " + " | ".join(cell.ljust(width) for cell, width in zip(line, widths)) + " |" for line in cells]
    lines.insert(1, "|" + "|".join("-" * (width + 2) for width in widths) + "|")
    return "\n".join(lines)


if __name__ == "__main__":
    sys.exit(main())
