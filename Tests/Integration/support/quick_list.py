"""Reads Tests/quick.toml. As a program, it prints the slow unit tests as a pattern for Swift Testing."""

import tomllib
from functools import cache
from pathlib import Path


@cache
def quick_list(clone: Path) -> dict[str, list[str]]:
    return tomllib.loads((clone / "Tests/quick.toml").read_text())


if __name__ == "__main__":
    print(f"[.]({'|'.join(quick_list(Path.cwd())['slow_unit'])})[/(]")
