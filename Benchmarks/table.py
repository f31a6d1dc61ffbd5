"""The table of results: means, their spread, verdicts, and the machine."""

import math
import os
import platform
import re
import statistics
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from pathlib import Path

from servers import run


@dataclass(frozen=True)
class Target:
    limit: float
    is_maximum: bool = False

    def is_met(self, value: float) -> bool:
        return value <= self.limit if self.is_maximum else value >= self.limit

    def __str__(self) -> str:
        return f"{'≤' if self.is_maximum else '≥'} {self.limit:g}"


def at_least(limit: float) -> Target:
    return Target(limit)


def at_most(limit: float) -> Target:
    return Target(limit, is_maximum=True)


def margin(values: Sequence[float]) -> float:
    """Two standard errors of the mean: half the width of a confidence interval of about 95 %."""
    return 2 * statistics.stdev(values) / math.sqrt(len(values))


@dataclass(frozen=True)
class Result:
    title: str
    mean: float
    spread: tuple[float, float]
    target: Target | None = None
    # The two sides of a ratio, with their unit.
    absolute: str = ""

    @property
    def verdict(self) -> str:
        if not self.target:
            return ""
        ends = {self.target.is_met(end) for end in self.spread}
        return "within spread" if len(ends) == 2 else "met" if True in ends else "MISSED"

    def cells(self) -> list[str]:
        low, high = map(number, self.spread)
        spread = "" if low == high else f"{low} to {high}"
        return [self.title, number(self.mean), spread, str(self.target or ""), self.verdict, self.absolute]


def number(value: float) -> str:
    if value == int(value) or abs(value) >= 100:
        return f"{value:,.0f}"
    return f"{value:.2f}" if abs(value) < 10 else f"{value:.1f}"


def markdown(results: Iterable[Result]) -> str:
    lines = [["", "mean", "spread", "target", "verdict", "absolute"], *(result.cells() for result in results)]
    widths = [max(map(len, column)) for column in zip(*lines)]
    lines.insert(1, ["-" * width for width in widths])
    return "\n".join("| " + " | ".join(map(str.ljust, line, widths)) + " |" for line in lines)


def machine(kmsd: Path) -> str:
    cpu = re.search(r"^model name\s*: (.*)$", Path("/proc/cpuinfo").read_text(), re.MULTILINE)
    return (
        f"- Machine: {os.cpu_count()} cores of {cpu[1] if cpu else platform.machine()}\n"
        f"- System: {platform.freedesktop_os_release()['PRETTY_NAME']}, Linux {platform.release().split('-')[0]}\n"
        f"- kmsd {run([kmsd, '--version']).strip()}; OpenSSL {run(['openssl', 'version']).split()[1]}"
    )
