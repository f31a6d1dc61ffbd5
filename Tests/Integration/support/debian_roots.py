"""The file systems of newer Debian releases (see `roots`), for tests and benchmarks on this machine."""

import os
from functools import cache
from pathlib import Path

from processes import run

SCRIPTS = Path(__file__).resolve().parent / "roots"


@cache
def root_folder(name: str) -> Path:
    """`name` is debian13 or debian-testing. The first call on a machine takes some minutes."""
    return Path(run(SCRIPTS / "make-root", name, env=dict(os.environ), timeout=900).stdout.decode().strip())


def in_root(name: str) -> list[str]:
    """The prefix of a command that runs in a root. The command shares the network and its working directory."""
    return [str(SCRIPTS / "in-root"), str(root_folder(name))]


def program_of(name: str, path: str) -> list[str]:
    """The command for a root's program with that root's libraries, but with this machine's files and processes."""
    root = root_folder(name)
    (loader,) = root.glob("usr/lib/*-linux-gnu/ld-linux*")
    return [str(loader), "--library-path", str(loader.parent), f"{root}{path}"]


@cache
def nginx_module_for(name: str) -> Path:
    """Builds the NGINX module of this clone for a root's NGINX."""
    built = run(*in_root(name), "Sources/NginxModule/build", ".build/nginx", cwd=SCRIPTS.parents[3], timeout=300)
    return Path(built.stdout.decode().strip())
