# SPDX-License-Identifier: Apache-2.0
"""What a client waits for: the time that the KMS adds to a handshake, in round trips of 50 ms."""

import os
import random
import re
import signal
import socket
import ssl
import statistics
import time
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import ExitStack, suppress
from dataclasses import replace
from pathlib import Path

import nginx
from backends import Kms
from processes import free_port, own_kib, wait_until
from sites import P256, with_private_key
from testbed import Testbed

ROUND_TRIP_SECONDS = 0.05
# A worker is idle for this long, and the percentile has five handshakes in each of these seconds.
QUIET_SECONDS = int(os.environ.get("BENCH_QUIET_SECONDS", 240))

CONFIGURATION = """
{main}
daemon off;
user root;
worker_processes {workers};
pid {directory}/nginx.pid;
error_log {directory}/error.log;
events {{ worker_connections 4096; }}
http {{
    access_log off;
    server_names_hash_max_size 65536;
    ssl_protocols TLSv1.3;
    server {{ listen 127.0.0.1:{port} ssl reuseport backlog=2048; {files} }}
{servers}
}}
"""
FILES = "ssl_certificate {site.certificate}; ssl_certificate_key {site.key};"

Choice = Callable[[Testbed], Kms]


class Web:
    """NGINX with a distant KMS. Its default server has a key file, for a handshake without the KMS."""

    def __init__(
        self, bed: Testbed, kms: Kms, sites: int = 1, workers: int = 1, is_distant: bool = True, libp11: bool = False
    ):
        self.directory = bed.new_directory()
        self.names = [f"site-{number}" for number in range(sites)]
        self.port = free_port()
        self.context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        self.context.check_hostname = False
        self.context.verify_mode = ssl.CERT_NONE
        self.worker_count = workers
        token = kms.at_distance(int(ROUND_TRIP_SECONDS * 1000) if is_distant else 0, bed)
        with open(token.environment["KMS_PKCS11_CONF"], "a") as settings:
            settings.write(f'[log]\ncounters_dir = "{self.directory}"\n')
        keys = [f"{self.directory.name}-{name}" for name in self.names]
        served = kms.sites(P256, keys)
        if libp11:
            served = [replace(site, key=Path(f"engine:pkcs11:label_{site.key.stem}")) for site in served]
        servers = "".join(
            f"server {{ listen 127.0.0.1:{self.port}; server_name {name}; {FILES.format(site=site)} }}\n"
            for name, site in zip(self.names, served, strict=True)
        )
        main, environment = nginx.kms_setup(token, self.directory, bed.build.nginx_module)
        if libp11:
            main = ""
        files = FILES.format(site=with_private_key(P256, "file", self.directory))
        configuration = self.directory / "nginx.conf"
        configuration.write_text(
            CONFIGURATION.format(
                main=main, workers=workers, directory=self.directory, port=self.port, files=files, servers=servers
            )
        )
        command: list[str | Path] = ["nginx", "-c", configuration, "-p", self.directory]
        bed.own(nginx.Server(command, self.directory, self.port, nginx.libp11(token) if libp11 else None, environment))
        self._await_workers(set())

    @property
    def master(self) -> int:
        return int((self.directory / "nginx.pid").read_text())

    def workers(self) -> set[int]:
        with suppress(FileNotFoundError, ValueError):
            return set(map(int, Path(f"/proc/{self.master}/task/{self.master}/children").read_text().split()))
        return set()

    def _await_workers(self, old: set[int]) -> None:
        wait_until(lambda: len(self.workers() - old) == len(self.workers()) == self.worker_count, "the workers")

    def reload(self) -> None:
        old = self.workers()
        os.kill(self.master, signal.SIGHUP)
        self._await_workers(old)

    def connect(self, name: str, port: int = 0) -> ssl.SSLSocket:
        plain = socket.create_connection(("127.0.0.1", port or self.port), timeout=60)
        return self.context.wrap_socket(plain, server_hostname=name, do_handshake_on_connect=False)

    def seconds(self, name: str, port: int = 0) -> float:
        with self.connect(name, port) as client:
            begin = time.monotonic()
            client.do_handshake()
            return time.monotonic() - begin

    def added(self, seconds: float) -> float:
        return (seconds - statistics.median(self.seconds("file") for _ in range(9))) / ROUND_TRIP_SECONDS

    def round_trips(self, name: str = "site-0") -> float:
        return round(self.added(self.seconds(name)))

    def requests(self) -> int:
        (worker,) = self.workers()
        with suppress(FileNotFoundError):
            text = (self.directory / f"kms-pkcs11-{worker}.prom").read_text()
            return sum(map(int, re.findall(r"^kms_pkcs11_requests_total\S*.* (\d+)$", text, re.MULTILINE)))
        return 0


def after_start_and_reloads(bed: Testbed, choose: Choice) -> list[float]:
    web, values = Web(bed, choose(bed)), []
    for _ in range(4):
        time.sleep(1)
        values.append(web.round_trips())
        web.reload()
    return values


def of_many_sites(bed: Testbed, choose: Choice) -> list[float]:
    web = Web(bed, choose(bed), sites=1000)
    time.sleep(1)
    return [web.round_trips(name) for name in web.names[10::50]]


def after_idle_time(bed: Testbed, choose: Choice) -> list[float]:
    web = Web(bed, choose(bed))
    time.sleep(QUIET_SECONDS)
    return [web.round_trips()]


def of_idle_libp11(bed: Testbed) -> list[float]:
    web = Web(bed, bed.kmsd, libp11=True)
    web.round_trips()
    time.sleep(QUIET_SECONDS)
    return [web.round_trips()]


def after_restart(bed: Testbed, choose: Choice) -> list[float]:
    kms = choose(bed)
    web, values = Web(bed, kms), []
    for _ in range(max(1, QUIET_SECONDS // 120)):
        web.round_trips()
        kms.restart()
        time.sleep(60)
        values.append(web.round_trips())
    return values


def idle_requests(bed: Testbed, choose: Choice) -> list[float]:
    web = Web(bed, choose(bed))
    time.sleep(5)
    before = web.requests()
    time.sleep(QUIET_SECONDS)
    return [(web.requests() - before) * 60 / QUIET_SECONDS]


def percentile(bed: Testbed, choose: Choice) -> list[float]:
    """Clients arrive independently of each other. Half of them get the key file through a relay."""
    web, arrivals = Web(bed, choose(bed), workers=8), random.Random(0)
    # The relay delays a connection's first bytes twice.
    relay = bed.build.relay(web.port, int(ROUND_TRIP_SECONDS * 1000) // 2, web.directory, bed)
    series: dict[tuple[str, int], list[Future[float]]] = {("site-0", web.port): [], ("file", relay): []}
    # The other quiet rows start their servers meanwhile.
    time.sleep(15)
    with ThreadPoolExecutor(16) as pool:
        for _ in range(10 * QUIET_SECONDS):
            time.sleep(arrivals.expovariate(10))
            target = arrivals.choice(list(series))
            series[target].append(pool.submit(web.seconds, *target))
    own, control = (statistics.quantiles((one.result() for one in times), n=100)[-1] for times in series.values())
    return [own / control]


def memory_after_burst(bed: Testbed) -> list[float]:
    """The worker's private memory a minute after 1,000 paused handshakes, divided by that before."""
    web = Web(bed, bed.kmsd)
    (worker,) = web.workers()
    for _ in range(10):
        web.seconds("site-0")
    before = own_kib(worker)
    bed.kmsd.server.suspend()
    with ExitStack() as clients:
        for _ in range(1000):
            client = clients.enter_context(web.connect("site-0"))
            client.setblocking(False)
            with suppress(ssl.SSLWantReadError):
                client.do_handshake()
        time.sleep(1)
        bed.kmsd.server.resume()
        time.sleep(2)
    time.sleep(60)
    return [own_kib(worker) / before]
