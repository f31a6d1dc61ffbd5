"""A pytest plugin for the quick tier: `--quick` runs the tests without the mark `slow`, and shortens long tables.

It does not import a file that is marked as a whole, so such a file may need Python packages that `make test` lacks.
"""

import re
from pathlib import Path

import pytest

from short_tables import surplus

SLOW_FILE = re.compile(r"^pytestmark = .*\bpytest\.mark\.slow\b", re.MULTILINE)


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--quick", action="store_true", help="run only the tier of `make test`")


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
    if not config.getoption("quick"):
        return
    left_out = {item for item in items if item.get_closest_marker("slow")}
    left_out |= surplus([item for item in items if item not in left_out])
    config.hook.pytest_deselected(items=[item for item in items if item in left_out])
    items[:] = [item for item in items if item not in left_out]
