"""A pytest plugin for the quick tier: `--quick` runs the tests without the mark `slow`, and shortens long tables.
`--short-tables` does only the latter.

`--quick` does not import a file that is marked as a whole, so such a file may need packages that `make test` lacks.
"""

import re
from pathlib import Path

import pytest

from short_tables import surplus

SLOW_FILE = re.compile(r"^pytestmark = .*\bpytest\.mark\.slow\b", re.MULTILINE)


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--quick", action="store_true", help="run only the tier of `make test`")
    parser.addoption("--short-tables", action="store_true", help="keep each value of a table, not each combination")


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line("markers", "slow: runs in `make test-all`, not in `make test`")


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    """A folder of slow files is left out with its conftest.py."""
    if not config.getoption("quick"):
        return None
    files = list(collection_path.rglob("test_*.py")) if collection_path.is_dir() else [collection_path]
    is_slow = files and all(file.match("test_*.py") and SLOW_FILE.search(file.read_text()) for file in files)
    return True if is_slow else None


@pytest.hookimpl(trylast=True)
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    """Runs after the selection by `-k` and `-m`."""
    is_quick = config.getoption("quick")
    if not is_quick and not config.getoption("short_tables"):
        return
    left_out = {item for item in items if is_quick and item.get_closest_marker("slow")}
    left_out |= surplus([item for item in items if item not in left_out])
    config.hook.pytest_deselected(items=[item for item in items if item in left_out])
    items[:] = [item for item in items if item not in left_out]


@pytest.fixture(scope="session")
def size(pytestconfig: pytest.Config):
    """`size(short=…, whole=…)` chooses a count or a stride for a table that a test walks through by itself."""
    is_short = pytestconfig.getoption("quick") or pytestconfig.getoption("short_tables")
    return lambda *, short, whole: short if is_short else whole
