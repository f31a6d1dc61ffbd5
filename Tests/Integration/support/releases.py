"""The samples that delivery/released/record.py has recorded, as cases of a test."""

from pathlib import Path

import pytest

SAMPLES = Path(__file__).resolve().parents[1] / "delivery/released"
# The commands, options, routes and settings of the last release.
INTERFACE = SAMPLES / "interface.txt"
RELEASES = [
    "format-1-b111c99",
    "format-2-c1a02a8",
    "format-3-035805e4",
    "format-4-67051451",
    "format-5-6632af3b",
    "format-6-e00f0182",
    "format-6-f4f639f6",
    "format-6-b82171b2",
    "format-7-8ca51352",
]
OLDEST = 0
NEWEST = -1


def releases_with(file: str) -> list[str]:
    """The folders that have this sample, oldest first."""
    return [name for name in RELEASES if (SAMPLES / name / file).exists()]


def each_release(file: str = "facts.json", *, quick: list[int]):
    """Runs a test for each release with this sample. `make test` runs only the releases at the places `quick`."""
    names = releases_with(file)
    chosen = {names[place] for place in quick}
    cases = [pytest.param(name, marks=() if name in chosen else pytest.mark.slow) for name in names]
    return pytest.mark.parametrize("release", cases, indirect=True)
