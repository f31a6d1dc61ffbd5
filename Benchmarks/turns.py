"""Measurements in short alternating turns. A machine's speed changes within seconds, and both sides get the same."""

import os
import statistics
import subprocess
from collections.abc import Callable, Mapping, Sequence
from contextlib import ExitStack
from dataclasses import dataclass

from resource_usage import cpu_seconds
from servers import Failure


@dataclass(frozen=True)
class Sample:
    # Operations per second.
    rate: float
    # CPU time of the program under test for one operation, in microseconds.
    cpu: float


# Runs a load for the given number of seconds.
Turn = Callable[[float], Sample]


class LoadGenerator:
    """A running program of load/. The CPU time is that of the process `server`, or of the program itself."""

    def __init__(
        self,
        command: Sequence[object],
        running: ExitStack,
        server: int | None = None,
        environment: Mapping[str, str] | None = None,
    ):
        self._name = command[0]
        self._process = subprocess.Popen(
            [str(word) for word in command],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            bufsize=0,
            env={**os.environ, **(environment or {})},
        )
        running.enter_context(self._process)
        running.callback(self._process.kill)
        self.measured_pid = server or self._process.pid
        self.operations = 0
        # The first turn opens connections and fills caches.
        self(0.3)

    def __call__(self, seconds: float) -> Sample:
        assert self._process.stdin and self._process.stdout
        before = cpu_seconds(self.measured_pid)
        try:
            self._process.stdin.write(f"{seconds}\n".encode())
            count, elapsed = map(float, self._process.stdout.readline().split())
        except (BrokenPipeError, ValueError):
            raise Failure(f"{self._name} failed; its message is above.") from None
        self.operations += int(count)
        return Sample(count / elapsed, (cpu_seconds(self.measured_pid) - before) * 1e6 / count)


def alternate(turns: Sequence[Turn], seconds: float, round_number: int) -> list[Sample]:
    """One round: the mean of each side over about 0.4 s, or over one longer turn.

    The order reverses each time, which cancels a drift.
    """
    samples: list[list[Sample]] = [[] for _ in turns]
    sides = list(zip(turns, samples))
    for number in range(max(1, round(0.4 / seconds))):
        for turn, own in reversed(sides) if (round_number + number) % 2 else sides:
            own.append(turn(seconds))
    return [Sample(statistics.mean(s.rate for s in own), statistics.mean(s.cpu for s in own)) for own in samples]
