"""The versions of lego: Debian's 4.9, the newest one of Debian, and a mock of lego 5."""

import shutil
import sys
from pathlib import Path

from debian_roots import root_folder

MOCK = Path(__file__).parents[2] / "sites/lego5.py"


def newest(program: str) -> Path:
    return root_folder("debian-testing") / "usr/bin" / program


def lego_command(version: str) -> str:
    """`version` is "debian", "newest", or the one that the mock reports."""
    if version == "newest":
        return str(newest("lego"))
    real = shutil.which("lego")
    return real if version == "debian" else f"{sys.executable} {MOCK} {real} {version}"


def install_lego(folder: Path, environment: dict, command: str):
    """Puts a `lego` first in the PATH, which passes its arguments to this shell command."""
    folder = folder / "bin"
    folder.mkdir()
    (folder / "lego").write_text(f'#!/bin/sh\n{command} "$@"\n')
    (folder / "lego").chmod(0o755)
    environment["PATH"] = f"{folder}:{environment['PATH']}"
