"""Reads Tests/quick.toml."""

import tomllib
from functools import cache
from pathlib import Path


@cache
def quick_list(clone: Path) -> dict[str, list[str]]:
    return tomllib.loads((clone / "Tests/quick.toml").read_text())
