"""What SwiftPM reports about this package and its dependencies."""

from __future__ import annotations

import json
import os
import subprocess
from dataclasses import dataclass
from functools import cache
from pathlib import Path
from typing import Any

ROOT: Path = Path(__file__).resolve().parents[2]


@dataclass(frozen=True)
class SwiftPackage:
    folder: Path
    url: str
    version: str


def ask(folder: Path, *command: str) -> Any:
    swift = [
        os.environ.get("SWIFT", "swift"),
        "package",
        "--package-path",
        str(folder),
        "--scratch-path",
        f"{ROOT}/.build",
    ]
    return json.loads(subprocess.run([*swift, *command], check=True, stdout=subprocess.PIPE).stdout)


@cache
def dependencies() -> dict[str, SwiftPackage]:
    """Package.swift names the indirect packages too, so the first level of the tree has all."""
    tree = ask(ROOT, "show-dependencies", "--format", "json")
    return {
        entry["identity"]: SwiftPackage(Path(entry["path"]), entry["url"].removesuffix(".git"), entry["version"])
        for entry in tree["dependencies"]
    }


@cache
def target_folders(folder: Path) -> dict[str, Path]:
    targets = ask(folder, "dump-package")["targets"]
    return {target["name"]: folder / target.get("path", f"Sources/{target['name']}") for target in targets}
