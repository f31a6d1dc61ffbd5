"""A pytest plugin for upper bounds on time and resident memory, which only hold on a machine with free cores.

The fixture `bound` checks them with `--bounds`, and in tests with the mark `soak`. `-m bounded` selects its users.
"""

from collections.abc import Callable

import pytest


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--bounds", action="store_true", help="check upper bounds on time and resident memory")


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line("markers", "bounded: given to each test that uses the fixture `bound`")


def pytest_itemcollected(item: pytest.Item) -> None:
    if "bound" in getattr(item, "fixturenames", ()):
        item.add_marker("bounded")


@pytest.fixture
def bound(request: pytest.FixtureRequest) -> Callable[[float, float, str], None]:
    """`bound(value, limit, what)` fails the test if bounds are checked and the value is over the limit."""
    is_checked = request.config.getoption("bounds") or request.node.get_closest_marker("soak")

    def check(value: float, limit: float, what: str) -> None:
        if is_checked and value > limit:
            pytest.fail(f"{what}: {value:,.2f} is over the bound of {limit:,.2f}")

    return check
