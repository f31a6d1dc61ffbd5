"""Shortens long tables of tests: each value of an argument stays, but not each combination.

The choice depends on the names of the tests alone, so it is the same in each run and in each process of a run.
"""

import hashlib
from collections.abc import Hashable, Iterator

import pytest

# A test with no more cases than these keeps them all.
SHORT = 8


def surplus(items: list[pytest.Item]) -> set[pytest.Item]:
    """The cases that long tables can do without."""
    tables: dict[str, list[pytest.Function]] = {}
    for item in items:
        if isinstance(item, pytest.Function) and hasattr(item, "callspec"):
            tables.setdefault(item.nodeid.partition("[")[0], []).append(item)
    return {item for table in tables.values() if len(table) > SHORT for item in _repetitions(table)}


def _repetitions(table: list[pytest.Function]) -> Iterator[pytest.Function]:
    """The cases all of whose arguments have their values in other cases, too."""
    seen: set[Hashable] = set()
    for item in sorted(table, key=lambda item: hashlib.sha256(item.nodeid.encode()).digest()):
        values = {(name, _identity(value)) for name, value in item.callspec.params.items()}
        if values <= seen:
            yield item
        seen |= values


def _identity(value: object) -> Hashable:
    """Equal for equal values, and for a value that cannot be compared quickly only for itself."""
    try:
        hash(value)
    except TypeError:
        return id(value)
    return type(value), value
