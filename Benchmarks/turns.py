"""Servers that get the machine in short turns. Its speed changes within seconds, and so all of them see the same."""

import os
import signal
import time
from collections.abc import Callable, Mapping
from concurrent.futures import ThreadPoolExecutor, wait

from measures import Load

# In seconds. No timer of kmsd is a multiple of it.
TURN = 0.21


def in_turns(loads: dict[int, Load], seconds: float) -> dict[int, dict[str, float]]:
    """The results of loads, by their servers' process ids. Each server runs for about `seconds`.

    A server is stopped outside its turns, so its work in the background counts for itself alone.
    """
    running = dict.fromkeys(loads, 0.0)
    with ThreadPoolExecutor(len(loads)) as pool:
        try:
            for pid in loads:
                os.kill(pid, signal.SIGSTOP)
            runs = {pid: pool.submit(load.seconds, seconds * len(loads)) for pid, load in loads.items()}
            while unfinished := [pid for pid, run in runs.items() if not run.done()]:
                for pid in unfinished:
                    begin = time.monotonic()
                    os.kill(pid, signal.SIGCONT)
                    wait([runs[pid]], TURN)
                    os.kill(pid, signal.SIGSTOP)
                    running[pid] += time.monotonic() - begin
        finally:
            for pid in loads:
                os.kill(pid, signal.SIGCONT)
    return {pid: run.result() | {"per_second": run.result()["requests"] / running[pid]} for pid, run in runs.items()}


def alternating(turns: Mapping[str, Callable[[], float]], rounds: int) -> list[dict[str, float]]:
    """The result of each turn, for each round. Every second round runs in reverse order, which cancels a drift.

    No server is stopped here: one that waits for a distant KMS would get that wait for free while it is stopped.
    """
    orders = [list(turns), list(turns)[::-1]]
    return [{name: turns[name]() for name in orders[number % 2]} for number in range(rounds)]
