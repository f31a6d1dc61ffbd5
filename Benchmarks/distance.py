#!/usr/bin/env python3
"""TLS handshakes while the KMS is far away: NGINX, which waits for it, and servers that need not. See README.md."""

import argparse
import json
import re
import statistics
import sys
import tempfile
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path

import nginx
import pausing
from measures import run
from servers import Failure, Kmsd, OpenBao, Program
from table import machine, number
from tokens import KEY, Stage, Token, kms_token

# Milliseconds that each request to the KMS is under way longer.
LATENCIES = [0, 10, 50]
CLIENTS = 256
# The targets: the least share of the handshakes without latency, and how many latencies a handshake may take longer.
SHARE, LONGER = 0.85, 1.5

Start = Callable[[Path, Token, Path, Path], nginx.Server]
PAUSING: dict[str, Start] = {"HAProxy": pausing.haproxy, "Traffic Server": pausing.traffic_server}


class Distance(Program):
    """The KMS, so many milliseconds away."""

    def __init__(self, program: Path, port: int, milliseconds: int, log: Path):
        super().__init__([program, port, milliseconds * 1000], log)
        self.port = int(self.wait_for(r"^distance: listening on 127\.0\.0\.1:(\d+)$")[1])


@dataclass(frozen=True)
class Site:
    """A key in a KMS, and its certificate."""

    name: str
    backend: str
    kms: Kmsd | OpenBao
    credential: str
    certificate: Path
    reference: Path


def make_sites(options: argparse.Namespace, directory: Path, running: ExitStack) -> list[Site]:
    kms = Kmsd(options.kmsd.resolve(), directory)
    running.callback(kms.stop)
    stage = Stage(options.programs, options.module.resolve(), kms, directory)
    bao = OpenBao(options.bao.absolute(), directory)
    running.callback(bao.stop)
    # Both keys have one name, so one file names them.
    key, public, certificate = f"{KEY}-ec", directory / "bao.pub", directory / "bao.crt"
    reference = stage.reference(key)
    bao.make_key(key, "ecdsa-p256")
    public.write_text(bao.public_key(key))
    request = ["-new", "-subj", "/CN=127.0.0.1", "-force_pubkey", public, "-key", stage.keys.ec]
    run(["openssl", "x509", *request, "-out", certificate])
    return [
        Site("kmsd", "fortanix", kms, kms.api_key, stage.keys.ec_certificate, reference),
        Site("OpenBao", "openbao", bao, "bench", certificate, reference),
    ]


class Trial:
    """A server of one kind for each latency."""

    def __init__(self, options: argparse.Namespace, site: Site, start: Start, running: ExitStack):
        self._options = options
        self._ports: dict[int, int] = {}
        for latency in LATENCIES:
            place = Path(running.enter_context(tempfile.TemporaryDirectory(prefix="distance-bench-")))
            away = Distance(options.programs / "distance", site.kms.port, latency, place / "distance.log")
            running.callback(away.stop)
            token = kms_token(
                options.programs, options.module.resolve(), away.port, site.kms.ca_file, site.credential,
                place / "module.conf", backend=site.backend,
            )  # fmt: skip
            server = start(place / "server", token, site.certificate, site.reference)
            running.callback(server.stop)
            self._ports[latency] = server.port

    def _round(self, figure: str, *load: object) -> dict[int, float]:
        program = self._options.programs / "handshakes"
        return {latency: json.loads(run([program, port, *load]))[figure] for latency, port in self._ports.items()}

    def _medians(self, figure: str, *load: object) -> dict[int, float]:
        rounds = [self._round(figure, *load) for _ in range(self._options.rounds)]
        return {latency: statistics.median(one[latency] for one in rounds) for latency in LATENCIES}

    def blocking_cells(self) -> Iterator[list[str]]:
        """More clients would only wait longer."""
        rates = self._round("per_second", 4, "--seconds", self._options.seconds)
        for latency, rate in rates.items():
            yield [*rate_cells(latency, rate, rates[0]), "", ""]

    def pausing_cells(self) -> Iterator[list[str]]:
        # The first signatures open the connections to the KMS.
        self._round("per_second", CLIENTS, "--count", 4 * CLIENTS)
        rates = self._medians("per_second", CLIENTS, "--seconds", self._options.seconds)
        half = rates[0] / 2
        times = self._medians("p99_us", CLIENTS, "--count", round(half * self._options.seconds), half)
        for latency, rate in rates.items():
            is_met = rate >= SHARE * rates[0] and times[latency] <= times[0] + LONGER * latency * 1000
            verdict = "" if latency == 0 else "met" if is_met else "MISSED"
            yield [*rate_cells(latency, rate, rates[0]), f"{times[latency] / 1000:.1f} ms", verdict]


def rate_cells(latency: int, rate: float, nearest: float) -> list[str]:
    return [f"{latency} ms", number(round(rate)), f"{100 * rate / nearest:.0f} %"]


def one_worker(directory: Path, token: Token, certificate: Path, reference: Path) -> nginx.Server:
    return nginx.by_key_file(directory, 1, token, certificate, reference)


def measure(options: argparse.Namespace, directory: Path, say: Callable[[str], None]) -> list[list[str]]:
    """The lines of the table."""
    with ExitStack() as kmss:
        sites = make_sites(options, directory, kmss)
        with ExitStack() as servers:
            say(f"NGINX, {sites[0].name}")
            trial = Trial(options, sites[0], one_worker, servers)
            lines = [["NGINX", sites[0].name, *cells] for cells in trial.blocking_cells()]
        for name, start in PAUSING.items():
            for site in sites:
                with ExitStack() as servers:
                    say(f"{name}, {site.name}")
                    trial = Trial(options, site, start, servers)
                    lines += [[name, site.name, *cells] for cells in trial.pausing_cells()]
    return lines


HEAD = ["server", "KMS", "further away by", "handshakes/s", "of 0 ms", "99 % at half load", "targets"]


def table(lines: list[list[str]]) -> str:
    rows = [HEAD, ["---"] * len(HEAD), *lines]
    return "".join(f"| {' | '.join(row)} |\n" for row in rows)


SECTION = """## Figures

Full TLS 1.3 handshakes with P-256: one worker of NGINX, and one thread of the other servers with 256 clients. Clients,
server and KMS share the machine. `make bench-distance` measures them and writes this section.

The targets are 85 % of the handshakes without latency, and that at half load the time of 99 % of the handshakes grows
by at most 1.5 times the latency.

{table}
{about}

"""


def write(page: Path, text: str, about: str) -> None:
    """Replaces the section of the page, or puts it before the one about limits."""
    section = SECTION.format(table=text, about=about)
    old = re.sub(r"(?ms)^## Figures\n.*?(?=^## )", "", page.read_text())
    before, limits, after = old.partition("## Limits\n")
    if not limits:
        raise Failure(f"{page} has no section “Limits”, before which the figures belong")
    page.write_text(before + section + limits + after)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--kmsd", type=Path, required=True, help="the KMS")
    parser.add_argument("--module", type=Path, required=True, help="the module, with the provider beside it")
    parser.add_argument("--programs", type=Path, required=True, help="folder with the programs of load/")
    parser.add_argument("--bao", type=Path, required=True, help="OpenBao's program")
    parser.add_argument("--rounds", type=int, default=3, help="how often each figure is taken (%(default)s)")
    parser.add_argument("--seconds", type=float, default=3, help="length of each measurement (%(default)s)")
    parser.add_argument("--page", type=Path, help="the page whose table is replaced")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="distance-bench-") as directory:
        try:
            lines = measure(options, Path(directory), lambda text: print(f"== {text}", file=sys.stderr, flush=True))
            about = machine(options.kmsd, with_openbao=True)
            print(f"{table(lines)}\n{about}")
            if options.page:
                write(options.page, table(lines), about)
        except Failure as failure:
            print(f"distance: {failure}", file=sys.stderr)
            return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
