"""The CPU time of other processes."""

import time
from contextlib import suppress
from pathlib import Path


def family(pid: int) -> list[int]:
    """The process and its children, theirs included."""
    members = [pid]
    for member in members:
        for task in Path(f"/proc/{member}/task").iterdir():
            # A thread may have ended meanwhile.
            with suppress(FileNotFoundError, ProcessLookupError):
                members += [int(child) for child in (task / "children").read_text().split()]
    return members


def cpu_seconds(pid: int) -> float:
    """User and system time of a process and its children, since they started."""
    # This is the clock that clock_getcpuclockid(3) returns. /proc counts only in steps of 10 ms.
    return sum(time.clock_gettime(~member << 3 | 2) for member in family(pid))
