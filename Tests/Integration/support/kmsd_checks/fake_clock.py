"""The wall clock of another process, set with a preloaded library."""

import os
import shlex
import time
from contextlib import contextmanager
from pathlib import Path

from processes import run


class Clock:
    def __init__(self, file: Path):
        library, source = file.with_suffix(".so"), Path(__file__).with_suffix(".c")
        run(*shlex.split(os.environ.get("CC", "cc")), "-Wall", "-Werror", "-fPIC", "-shared", "-o", library, source)
        self.file = file
        self.environment = {"LD_PRELOAD": str(library), "FAKE_CLOCK": str(file)}
        self.set(time.time())

    def set(self, moment: float):
        self.offset = round(moment - time.time())
        new = self.file.with_suffix(".new")
        new.write_text(f"{self.offset:+d}\n")
        new.rename(self.file)

    def now(self) -> float:
        return time.time() + self.offset

    def advance(self, seconds: float):
        self.set(self.now() + seconds)


@contextmanager
def own_clock(kms, folder: Path):
    """Restarts a running kmsd with a clock that the test sets, and afterwards with the real one."""

    def restart(environment):
        kms.stop()
        kms.environment = environment
        kms.start()

    clock, original = Clock(folder / "clock"), kms.environment
    restart(original | clock.environment)
    try:
        yield clock
    finally:
        restart(original)
