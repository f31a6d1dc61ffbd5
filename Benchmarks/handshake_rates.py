"""Full TLS handshakes per second of one worker, by the latency of the KMS."""

import json
import tempfile
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from functools import partial
from pathlib import Path

import nginx
import pausing
from backends import Build, Kms
from measures import run
from sites import P256, RSA, Site, with_private_key
from table import median, number, verdict
from turns import alternating

CLIENTS = 256
# In milliseconds.
NEAR, FAR = 10, 50
# The targets: the least share of the rate at 0 ms, and of the rate without the NGINX module.
DISTANT_SHARE, MODULE_SHARE = 0.9, 0.95

HEAD = ["server", "key", "KMS", "latency", "handshakes/s", "ratio", "target"]
WITH, WITHOUT = "NGINX with the module", "NGINX without it"

# Starts a server in a directory that does not exist yet.
Start = Callable[[Path], nginx.Server]
# The rate of each server, for each round.
Rounds = list[dict[str, float]]


def cells(rounds: Rounds, name: str, baseline: str = "", target: float | None = None) -> list[str]:
    """The rate of a server, its ratio to the baseline of the same round, and the verdict."""
    rate = number(round(median(rounds, lambda rates: rates[name])))
    if not baseline:
        return [rate, "", ""]
    ratio = median(rounds, lambda rates: rates[name] / rates[baseline])
    return [rate, f"{ratio:.3f} of {baseline}", "" if target is None else f"≥ {target:.2f}: {verdict(ratio >= target)}"]


class HandshakeRates:
    """Each public method yields rows for HEAD."""

    def __init__(self, build: Build, directory: Path, rounds: int, seconds: float):
        self._build, self._directory, self._rounds, self._seconds = build, directory, rounds, seconds

    def key_in_kms(self, kms: Kms, kind: str) -> Iterator[list[str]]:
        (site,) = kms.sites(kind, [f"pausing-{kind}"])
        with ExitStack() as running:
            starts = {"no module": self._nginx(kms, site, 0, None, running)}
            for latency in (0, NEAR, FAR):
                starts[f"{latency} ms"] = self._nginx(kms, site, latency, self._build.nginx_module, running)
            rounds = self._compare(starts, running)
        yield [WITH, kind, kms.name, "0 ms", *cells(rounds, "0 ms", "no module", MODULE_SHARE)]
        for name in (f"{NEAR} ms", f"{FAR} ms"):
            yield [WITH, kind, kms.name, name, *cells(rounds, name, "0 ms", DISTANT_SHARE)]

    def key_in_file(self) -> Iterator[list[str]]:
        for kind in (RSA, P256):
            site = with_private_key(kind, f"pausing-{kind}", self._directory)
            start = partial(nginx.Nginx, workers=1, key=site.key, certificate=site.certificate)
            with ExitStack() as running:
                starts: dict[str, Start] = {
                    "no module": start,
                    "module": partial(start, module=self._build.nginx_module),
                }
                rounds = self._compare(starts, running)
            yield [WITH, kind, "none: key file", "", *cells(rounds, "module", "no module", MODULE_SHARE)]

    def without_module(self, kms: Kms) -> Iterator[list[str]]:
        """One turn is enough, because the latency alone sets this rate."""
        (site,) = kms.sites(P256, ["blocking"])
        with ExitStack() as running:
            server = self._start(self._nginx(kms, site, FAR, None, running), running)
            rate = self._rate(server, "--count", CLIENTS)
        yield [WITHOUT, P256, kms.name, f"{FAR} ms", number(round(rate)), "", ""]

    def other_servers(self, kms: Kms) -> Iterator[list[str]]:
        (site,) = kms.sites(P256, ["other-servers"])
        for name, start in {"HAProxy": pausing.haproxy, "Traffic Server": pausing.traffic_server}.items():
            with ExitStack() as running:
                with_site = partial(start, certificate=site.certificate, reference=site.key)
                starts: dict[str, Start] = {
                    f"{latency} ms": partial(with_site, token=kms.at_distance(latency, running)) for latency in (0, FAR)
                }
                # These rows have no target, so they get fewer rounds.
                rounds = self._compare(starts, running, min(self._rounds, 3))
            yield [name, P256, kms.name, f"{FAR} ms", *cells(rounds, f"{FAR} ms", "0 ms")]

    @staticmethod
    def _nginx(kms: Kms, site: Site, latency: int, module: Path | None, running: ExitStack) -> Start:
        openssl, environment = nginx.provider(kms.at_distance(latency, running))
        return lambda directory: nginx.Nginx(directory, 1, site.key, site.certificate, openssl, environment, module)

    def _start(self, start: Start, running: ExitStack) -> nginx.Server:
        server = start(Path(tempfile.mkdtemp(dir=self._directory)) / "server")
        running.callback(server.stop)
        return server

    def _compare(self, starts: dict[str, Start], running: ExitStack, rounds: int | None = None) -> Rounds:
        servers = {name: self._start(start, running) for name, start in starts.items()}
        for server in servers.values():
            # The first signatures open the connections to the KMS.
            self._rate(server, "--count", 4 * CLIENTS)
        turns = {name: partial(self._rate, server, "--seconds", self._seconds) for name, server in servers.items()}
        return alternating(turns, rounds or self._rounds)

    def _rate(self, server: nginx.Server, *limit: object) -> float:
        return float(json.loads(run([self._build.programs / "handshakes", server.port, CLIENTS, *limit]))["per_second"])
