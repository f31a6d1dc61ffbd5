"""The wall clock of another process, set with a preloaded library."""

import os
import shlex
import time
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
