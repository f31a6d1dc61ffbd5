"""A pytest plugin for the quick tier: `--quick` runs what Tests/quick.toml lists, without the `slow` cases.
It also shortens long tables. `--short-tables` does only that.

`--quick` imports no other file, so those may need packages that `make test` lacks.
"""

import os
from collections import Counter
from pathlib import Path

import pytest

from expected_skips import NEEDS_ROOT
from quick_list import quick_list
from shards import TESTS, is_within, position
from short_tables import surplus


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--quick", action="store_true", help="run only the tier of `make test`")
    parser.addoption("--short-tables", action="store_true", help="keep each value of a table, not each combination")
    parser.addoption("--without-nginx-module", action="store_true", help="NGINX loads only the provider instead")


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line("markers", "slow: never runs in `make test`, even if Tests/quick.toml lists its file")
    config.addinivalue_line("markers", "root: `make test` leaves it out, and names it, unless root runs the tests")


def listed(config: pytest.Config) -> list[str]:
    return quick_list(config.rootpath)["integration"]


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    """A folder without a listed file is left out with its conftest.py."""
    if not config.getoption("quick"):
        return None
    path = os.path.relpath(collection_path, config.rootpath)
    return None if any(is_within(f"{TESTS}/{place}", path) for place in listed(config)) else True


@pytest.hookimpl(trylast=True)
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    """Runs after the selection by `-k` and `-m`."""
    left_out = set()
    if config.getoption("quick"):
        places = listed(config)
        items.sort(key=lambda item: position(item, places))
        left_out = {item for item in items if position(item, places) == len(places) or item.get_closest_marker("slow")}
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
    for name in sorted({report.nodeid.partition("[")[0] for report in skipped if NEEDS_ROOT in str(report.longrepr)}):
        terminalreporter.line(f"Left out without root: {name}")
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
