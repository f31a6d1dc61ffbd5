"""The samples that delivery/released/record.py has recorded, as cases of a test."""

from pathlib import Path

import pytest

SAMPLES = Path(__file__).resolve().parents[1] / "delivery/released"
OLDEST = 0
NEWEST = -1


def releases_with(file: str) -> list[str]:
    """The folders that have this sample, oldest first."""
    return sorted(path.parent.name for path in SAMPLES.glob(f"format-*/{file}"))


def each_release(file: str = "facts.json", *, quick: list[int]):
    """Runs a test for each release with this sample. `make test` runs only the releases at the places `quick`."""
    names = releases_with(file)
    chosen = {names[place] for place in quick}
    cases = [pytest.param(name, marks=() if name in chosen else pytest.mark.slow) for name in names]
    return pytest.mark.parametrize("release", cases, indirect=True)
