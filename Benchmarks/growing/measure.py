"""One line of the tables of `make growth`, and what it is measured with. Each other file of this folder has a list of
them, `MEASURES`, and is found by itself."""

import math
import os
import statistics
import subprocess
import sys
import time
from collections.abc import Callable
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path

from adopted_server import AdoptedServer
from filling import Log
from resource_usage import cpu_seconds
from servers import HTTPS, PASSWORD, Failure, Kmsd
from services.distant_kms import DistantKMS
from table import number

# The benchmarks' own module `backends` hides that folder's name.
sys.path.append(str(Path(__file__).resolve().parents[2] / "Tests" / "Integration" / "support" / "backends"))
from reported_fleet import ReportedFleet, Reporter  # noqa: E402


class Stage:
    """A KMS with many keys or records, kmsctl as its administrator, and the module."""

    def __init__(self, kms: Kmsd, kmsctl: Path, module: Path, nginx_modules: Path, directory: Path):
        self.kms, self.module, self.nginx_modules, self.directory = kms, module, nginx_modules, directory
        self._log: Log | None = None
        self.kmsctl_program = kmsctl
        self.servers = ExitStack()
        self.table_entries = 0
        self.reporters: list[Reporter] = []
        self._environment = os.environ | {
            "KMSCTL_ENDPOINT": f"https://127.0.0.1:{kms.port}",
            "KMSCTL_CA_FILE": str(kms.ca_file),
            "KMSCTL_SESSION": str(directory / "session.json"),
            "KMSCTL_PASSWORD": PASSWORD,
        }
        self.log_in()

    def log_in(self) -> None:
        self.admin: HTTPS = self.kms.administrator()
        self.kmsctl("login", "--user", "admin@localhost")

    @property
    def log(self) -> Log:
        if self._log is None:
            self._log = Log(self.kms, self.admin)
        return self._log

    def kmsctl(self, *arguments: object) -> str:
        command = [str(part) for part in (self.kmsctl_program, *arguments)]
        result = subprocess.run(command, env=self._environment, capture_output=True, text=True)
        if result.returncode != 0:
            raise Failure(f"{' '.join(command)} failed:\n{result.stderr}")
        return result.stdout

    def adopt_sites(self, count: int, name: str = "") -> None:
        """Replaces `web` with a web server of that size, which reaches the KMS through `relay`."""
        self.servers.close()
        name = name or f"web{count}"
        file = self.directory / f"{name}.kms"
        self.relay = self.servers.enter_context(DistantKMS(self.kms.port))
        self.kmsctl("server", "add", name, "--output", file, "--server-endpoint", self.relay.url)
        self.web = self.servers.enter_context(AdoptedServer(self.kmsctl_program, self.module, self.directory / name))
        self.web.adopt(count, file, self.nginx_modules)

    def report_sites(self, servers: int, sites: int) -> None:
        """Grows `fleet` to that size. Each server reports all sites, and one of them with a warning of its own."""
        if not self.reporters:
            self.fleet = ReportedFleet(self.kms)
            self._renewer = self.fleet.add_renewer()
        for index in range(len(self.fleet.sites), sites):
            self.fleet.add_site(f"site{index}.example.com", f"www.site{index}.example.com")
        self.reporters += [self.fleet.add_server(f"web{index}") for index in range(len(self.reporters), servers)]
        entries = [site.entry() for site in self.fleet.sites]
        self._renewer.report(entries)
        for index, server in enumerate(self.reporters):
            own = entries[index] | {"state": "unscheduled", "cause": server.name}
            server.report([*entries[:index], own, *entries[index + 1 :]])

    def server_cpu(self, work: Callable[[], object]) -> float:
        """Seconds of CPU time that kmsd takes for something. What it did before is over by then."""
        time.sleep(0.5)
        before = cpu_seconds(self.kms.pid)
        work()
        return cpu_seconds(self.kms.pid) - before

    def answer(self, path: str, user: HTTPS | None = None) -> float:
        """Milliseconds from a request to the last byte of its answer: the median of nine."""
        connection = user or self.admin
        connection.send("GET", path)
        return statistics.median(elapsed(lambda: connection.send("GET", path)) for _ in range(9)) * 1000


def elapsed(work: Callable[[], object]) -> float:
    begin = time.monotonic()
    work()
    return time.monotonic() - begin


@dataclass(frozen=True)
class Exponent:
    """A limit for the growth between the two largest sizes."""

    limit: float


@dataclass(frozen=True)
class Ratio:
    """A limit for a measure that is itself the ratio of two figures of this run, at the largest size."""

    limit: float


# A time can differ by half between two measurements, which changes the exponent by 0.2 if the size grows tenfold.
CONSTANT = Exponent(0.5)
LINEAR = Exponent(1.3)


@dataclass(frozen=True)
class Measure:
    what: str
    of: str
    """What grows: `keys`, `listed keys`, `exportable keys`, `records`, `sites`, `entries`, `reported sites` or
    `objects`."""
    work: Callable[[Stage], float]
    unit: str = " s"
    target: Exponent | Ratio | None = None
    """Never an absolute time, whose verdict would depend on the machine."""

    def cells(self, sizes: list[int], values: list[float]) -> list[str]:
        exponent = None
        digits = 2 if self.target and self.target.limit != round(self.target.limit, 1) else 1
        if len(values) > 1 and min(values[-2:]) > 0:
            # The verdict is for the printed figure. Adding zero turns -0.0 into 0.0.
            exponent = round(math.log(values[-1] / values[-2]) / math.log(sizes[-1] / sizes[-2]), digits) + 0.0
        target = verdict = ""
        if self.target:
            limit, is_ratio = self.target.limit, isinstance(self.target, Ratio)
            target = f"≤ {limit:g}×" if is_ratio else f"exponent ≤ {limit:g}"
            judged = values[-1] if is_ratio else exponent
            verdict = "" if judged is None else "met" if judged <= limit else "MISSED"
        shown = "" if exponent is None else f"{exponent:.{digits}f}"
        return [*(number(value) + self.unit for value in values), shown, target, verdict]
