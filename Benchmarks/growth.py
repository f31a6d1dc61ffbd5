#!/usr/bin/env python3
"""Measures how commands and queries scale with the number of keys and audit records. See README.md."""

import argparse
import functools
import importlib.util
import math
import statistics
import sys
import tempfile
from collections.abc import Callable
from contextlib import ExitStack
from datetime import UTC, datetime
from pathlib import Path

from adopted_server import AdoptedServer
from filling import make_apps, make_certified_keys, make_exportable_keys, make_keys
from growing.measure import Measure, Stage, elapsed
from servers import Failure, Kmsd, run
from table import Result, machine, margin, markdown, number

KEYS = [1_000, 10_000, 100_000]
# A tenth of them have a certificate.
LISTED_KEYS = [1_000, 10_000]
EXPORTABLE_KEYS = [250, 1_000]
SITES = [100, 1_000]
# The last list has 9.6 MB.
TABLE_ENTRIES = [50_000, 500_000]
# Servers × sites: 100 × 500, and 200 × 1,000.
REPORTED_SITES = [50_000, 200_000]
RECORDS = [100_000, 1_000_000]
# For the console, which shows all at once: an app and a group for every ten objects, and a hundred records for each.
OBJECTS = [1_000, 10_000]
# The commands that --baseline compares, and how often each build runs them.
COMPARED: dict[str, Callable[[AdoptedServer], object]] = {
    "`kmsctl status`": AdoptedServer.status,
    "`nginx status`": lambda web: web.kmsctl("status"),
}
TURNS = 9


def build_folder(text: str) -> Path:
    folder = Path(text).resolve()
    for part in ("release/kmsd", "release/kmsctl", "release/libkms_pkcs11.so", "nginx"):
        if not (folder / part).exists():
            raise argparse.ArgumentTypeError(
                f"{folder / part} is missing. Name a .build folder in which `make products` has run."
            )
    return folder


def arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build", type=build_folder, required=True, help="the .build folder to measure")
    parser.add_argument(
        "--baseline", type=build_folder, help="only compare the status commands with this .build folder"
    )
    parser.add_argument("--keys", type=int, default=KEYS[-1], help="maximum keys (%(default)s)")
    parser.add_argument("--records", type=int, default=RECORDS[-1], help="maximum audit records (%(default)s)")
    parser.add_argument("--only", help="measure only rows whose title contains this text")
    parser.add_argument("--results", type=Path, help="the page to write, unless --baseline is given")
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
    elif of == "listed keys":
        make_certified_keys(stage.kms, size)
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


def start(build: Path, directory: Path, running: ExitStack) -> Stage:
    """A new, empty KMS with the programs of a .build folder."""
    directory.mkdir()
    products = build / "release"
    kms = Kmsd(products / "kmsd", directory)
    running.callback(kms.stop)
    stage = Stage(kms, products / "kmsctl", products / "libkms_pkcs11.so", build / "nginx", directory)
    running.enter_context(stage.servers)
    return stage


def compare(builds: list[Path], sites: int, directory: Path) -> list[Result]:
    """The first build's times ÷ the second's. Each has its own KMS and NGINX, and they take turns."""
    with ExitStack() as running:
        stages = [start(build, directory / name, running) for build, name in zip(builds, ("own", "baseline"))]
        for build, stage in zip(builds, stages):
            say(f"Adopting {sites:,} sites with {build}")
            stage.adopt_sites(sites)
        results = []
        for title, command in COMPARED.items():
            say(title)
            times: list[list[float]] = [[], []]
            sides = list(zip(stages, times))
            # The timer's sync leaves the result of `nginx -t`.
            for stage in stages:
                stage.web.kmsctl("sync")
            for turn in range(TURNS):
                # The order reverses each time, which cancels a drift.
                for stage, own in reversed(sides) if turn % 2 else sides:
                    own.append(elapsed(functools.partial(command, stage.web)))
            above, below = map(statistics.fmean, times)
            mean = above / below
            error = margin([(a - mean * b) / below for a, b in zip(*times)])
            absolute = f"{number(above)} ÷ {number(below)} s"
            results.append(
                Result(f"{title}, {sites:,} sites ÷ baseline", mean, (mean - error, mean + error), None, absolute)
            )
        return results


def grow(
    options: argparse.Namespace, of: str, sizes: list[int], wanted: list[Measure], directory: Path
) -> dict[str, list[float]]:
    """What each measure says at each size, on a KMS of its own."""
    values: dict[str, list[float]] = {one.what: [] for one in wanted}
    if not wanted:
        return values
    with ExitStack() as running:
        stage = start(options.build, directory, running)
        for size in sizes:
            say(f"Filling the KMS to {size:,} {of}")
            fill(stage, of, size)
            for one in wanted:
                say(f"{one.what}, {size:,} {of}")
                values[one.what].append(one.work(stage))
    return values


def print_comparison(options: argparse.Namespace) -> None:
    with tempfile.TemporaryDirectory(prefix="kmsd-growth-") as directory:
        print(markdown(compare([options.build, options.baseline], min(options.keys, SITES[-1]), Path(directory))))
    print(f"\n{machine(options.build / 'release/kmsd')}")
    print(f"- Baseline: {run([options.baseline / 'release/kmsctl', '--version']).strip()}")


def print_growth(options: argparse.Namespace) -> None:
    wanted = measures(options.only)
    parts: list[str] = []
    with tempfile.TemporaryDirectory(prefix="kmsd-growth-") as directory:
        for of, all_sizes, most in [
            ("keys", KEYS, options.keys),
            ("listed keys", LISTED_KEYS, min(options.keys, LISTED_KEYS[-1])),
            ("exportable keys", EXPORTABLE_KEYS, min(options.keys, EXPORTABLE_KEYS[-1])),
            ("sites", SITES, min(options.keys, SITES[-1])),
            ("entries", TABLE_ENTRIES, min(5 * options.keys, TABLE_ENTRIES[-1])),
            ("reported sites", REPORTED_SITES, min(2 * options.keys, REPORTED_SITES[-1])),
            ("records", RECORDS, options.records),
            ("objects", OBJECTS, min(options.keys, options.records // 100)),
        ]:
            sizes = [size for size in all_sizes if size < most] + [most]
            rows = [one for one in wanted if one.of == of]
            values = grow(options, of, sizes, rows, Path(directory) / of)
            if rows:
                parts.append(table(of, sizes, rows, values))
                print(parts[-1], flush=True)
    about = f"{machine(options.build / 'release/kmsd')}\n- Measured: {datetime.now(UTC):%Y-%m-%d}"
    print(about)
    if options.results:
        head = "# Growth\n\n`make growth` writes this page. See [the method](README.md#how-growth-is-measured)."
        options.results.write_text("\n\n".join([head, *parts, about]) + "\n")


def table(of: str, sizes: list[int], rows: list[Measure], values: dict[str, list[float]]) -> str:
    head = ["", *(f"{size:,} {of}" for size in sizes), "exponent", "target", ""]
    cells = [head] + [[one.what, *one.cells(sizes, values[one.what])] for one in rows]
    widths = [max(len(line[column]) for line in cells) for column in range(len(head))]
    lines = ["| " + " | ".join(cell.ljust(width) for cell, width in zip(line, widths)) + " |" for line in cells]
    lines.insert(1, "|" + "|".join("-" * (width + 2) for width in widths) + "|")
    return "\n".join(lines)


def main() -> int:
    options = arguments()
    try:
        if options.baseline:
            print_comparison(options)
        else:
            print_growth(options)
    except Failure as failure:
        print(f"growth: {failure}", file=sys.stderr)
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
