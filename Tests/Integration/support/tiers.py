"""A pytest plugin for the quick tier: `--quick` runs every test without the mark `slow`.
It also shortens long tables. `--short-tables` does only that.

`--quick` does not import a file that is slow as a whole, so such a file may need packages that `make test` lacks.
"""

import ast
import os
from collections import Counter
from functools import cache
from pathlib import Path

import pytest

from expected_skips import MACHINE_LIMITS, NEEDS_ROOT
from short_tables import surplus

TESTS = Path("Tests/Integration")
TEST_FILES = "test_*.py"


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--quick", action="store_true", help="run only the tier of `make test`")
    parser.addoption("--short-tables", action="store_true", help="keep each value of a table, not each combination")
    parser.addoption("--without-nginx-module", action="store_true", help="NGINX loads only the provider instead")


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line("markers", "slow: runs in its shard, but not in `make test`")
    config.addinivalue_line("markers", "root: `make test` leaves it out, and names it, unless root runs the tests")


@cache
def is_declared_slow(file: Path) -> bool:
    """Whether the file's last `pytestmark` has the mark without a condition. This does not import the file."""
    marks = []
    for node in ast.parse(file.read_text(), file).body:
        match node:
            case ast.Assign([ast.Name("pytestmark")], value) | ast.AnnAssign(ast.Name("pytestmark"), _, value):
                marks = value.elts if isinstance(value, ast.List | ast.Tuple) else [value]
    return any(ast.unparse(mark) in ("pytest.mark.slow", "mark.slow") for mark in marks)


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    """A folder that has only slow files is left out with its conftest.py."""
    if not config.getoption("quick") or not collection_path.is_relative_to(config.rootpath / TESTS):
        return None
    if collection_path.is_dir():
        files = collection_path.rglob(TEST_FILES)
    elif collection_path.match(TEST_FILES):
        files = [collection_path]
    else:
        return None
    return True if all(is_declared_slow(file) for file in files) else None


@pytest.hookimpl(trylast=True)
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    """Runs after the selection by `-k` and `-m`."""
    left_out = set()
    if config.getoption("quick"):
        left_out = {item for item in items if item.get_closest_marker("slow")}
    elif not config.getoption("short_tables"):
        return
    left_out |= surplus([item for item in items if item not in left_out])
    config.hook.pytest_deselected(items=[item for item in items if item in left_out])
    items[:] = [item for item in items if item not in left_out]


def pytest_runtest_setup(item: pytest.Item) -> None:
    if item.get_closest_marker("root") and os.geteuid() != 0:
        pytest.skip(NEEDS_ROOT)


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter, config: pytest.Config) -> None:
    skipped = terminalreporter.stats.get("skipped", [])
    for limit in MACHINE_LIMITS:
        for name in sorted({report.nodeid.partition("[")[0] for report in skipped if limit in str(report.longrepr)}):
            terminalreporter.line(f"{limit}: {name}")
    if not config.getoption("quick"):
        return
    seconds = Counter()
    for reports in terminalreporter.stats.values():
        for report in reports:
            if isinstance(report, pytest.TestReport):
                seconds[report.fspath] += report.duration
    terminalreporter.section("slowest files")
    for file, duration in seconds.most_common(10):
        terminalreporter.line(f"{duration:4.0f} s  {file}")


@pytest.fixture(scope="session")
def size(pytestconfig: pytest.Config):
    """`size(short=…, whole=…)` chooses a count or a stride for a table that a test walks through by itself."""
    is_short = pytestconfig.getoption("quick") or pytestconfig.getoption("short_tables")
    return lambda *, short, whole: short if is_short else whole
