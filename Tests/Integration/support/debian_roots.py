"""The file systems of newer Debian releases (Tests/Integration/roots), for tests and benchmarks on this machine."""

import os
from functools import cache
from pathlib import Path

from processes import run

SCRIPTS = Path(__file__).resolve().parents[1] / "roots"


@cache
def root_folder(name: str) -> Path:
    """`name` is debian13 or debian-testing. The first call on a machine takes some minutes."""
    return Path(run(SCRIPTS / "make-root", name, env=dict(os.environ), timeout=900).stdout.decode().strip())


def in_root(name: str) -> list[str]:
    """The prefix of a command that runs in a root. The command shares the network and its working directory."""
    return [str(SCRIPTS / "in-root"), str(root_folder(name))]
