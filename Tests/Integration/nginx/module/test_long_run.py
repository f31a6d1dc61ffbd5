"""Continuous handshakes while NGINX reloads, two KMS nodes restart and hang, and other clients leave.

They use TCP, upstream keys, and HTTP/3 if this NGINX has it.
"""

import os
import re
import signal
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

import pytest

from clients.quic_client import QuicClient, fetch
from clients.tls_client import REQUEST, Traffic, begin_handshake, reset, send_to, visit
from kms import RSA_KEY
from processes import free_port, open_files, output_of, run, wait_until
from services.custom_nginx import PAGE
from services.distant_kms import DistantKMS
from services.overlap import one_by_one

pytestmark = pytest.mark.slow

# `make soak TEST=nginx-pauses` has 100,000.
HANDSHAKES = int(os.environ.get("PAUSED_HANDSHAKES", "1200"))
# The longest failover timeout that the module accepts, in seconds.
NO_FAILOVER = 600


class LongRun:
    """Each step lasts for `step` handshakes of the clients that stay. `failover` is in seconds."""

    def __init__(self, nginx, relays, contexts, clients, step, failover=2):
        self.nginx, self.relays, self.contexts = nginx, relays, contexts
        self.clients, self.step, self.failover = clients, step, failover
        self.traffic = Traffic(nginx.port, contexts, threads=clients)
        self.has_quic = "http_v3_module" in output_of(run("nginx", "-V"))
        self.proxy_port = free_port()
        self.other_requests = self.cancellations = 0

    def __enter__(self):
        nginx = self.nginx
        endpoints = [relay.url for relay in self.relays.values()]
        nginx.configure_kms(endpoints=endpoints, failover_timeout_millis=self.failover * 1000, keep_ready_interval=35)
        rsa_key, rsa_certificate = nginx.kms_key(RSA_KEY)
        site = nginx.quic_site if self.has_quic else nginx.site
        proxy = f"location / {{ proxy_pass https://127.0.0.1:{nginx.file_port}; {nginx.upstream_key()} }}"
        nginx.serve(
            site(f"ssl_certificate {rsa_certificate}; ssl_certificate_key {rsa_key};"),
            f"server {{ listen 127.0.0.1:{self.proxy_port}; {proxy} }}",
            nginx.upstream_site(),
        )
        # The TLS 1.2 client uses the RSA key, and the TLS 1.3 client the P-256 key.
        self.contexts[0].set_ciphers("ECDHE+aRSA")
        # Under valgrind, the first connection to the KMS can exceed the connect timeout.
        wait_until(lambda: not any(visit(nginx.port, context).error for context in self.contexts), "a handshake")
        self.traffic.__enter__()
        return self

    def __exit__(self, *_):
        for relay in self.relays.values():
            relay.go_on()
        self.traffic.__exit__()

    def proceed(self, unless=lambda: False):
        enough = len(self.traffic.visits) + self.step
        wait_until(lambda: len(self.traffic.visits) >= enough or unless(), "more handshakes", timeout=300, interval=0.1)

    def other_request(self, number):
        """HTTP/3 and an upstream key, in turn. Another client leaves meanwhile."""
        if self.has_quic and number % 2:
            self.quic_client().close()
            return fetch(self.nginx.port, self.nginx.authority.certificate)
        reset(begin_handshake(self.nginx.port, self.contexts[0]))
        with send_to(self.proxy_port, REQUEST) as client, client.makefile() as response:
            return response.read()

    def quic_client(self):
        return QuicClient(self.nginx.port, self.nginx.authority.certificate).send()

    def add_other_requests(self):
        """They run between reloads, because a reload closes HTTP/3 connections."""
        count = max(4, self.step // 4)
        with ThreadPoolExecutor(self.clients // 2) as pool:
            assert all(PAGE in response for response in pool.map(self.other_request, range(count)))
        self.other_requests += count
        self.cancellations += count

    def reload(self):
        self.nginx.reload(by_signal=True)
        self.proceed()

    def disturb_nodes(self):
        """The restart of one node moves all requests to the other one, which then hangs."""
        for node, other in zip(self.relays, reversed(self.relays.values()), strict=True):
            node.stop()
            self.add_other_requests()
            self.proceed()
            node.start()
            self.hang(other, healthy=self.relays[node])

    def hang(self, hanging, healthy):
        def failures_of_healthy():
            return self.nginx.error_log().count(f"endpoint marked unavailable: {healthy.url}")

        known = failures_of_healthy()
        hanging.hang()
        healthy.hang()
        self.reset_paused_handshakes()
        healthy.go_on()
        if self.failover != NO_FAILOVER:
            # If a busy machine makes the healthy node exceed the timeout, the requests wait for the hanging one.
            self.proceed(unless=lambda: failures_of_healthy() > known)
        hanging.go_on()

    def reset_paused_handshakes(self):
        """No node responds. A worker that blocks has at most one request at each."""
        count = self.clients // 2
        starts = [partial(begin_handshake, self.nginx.port, self.contexts[number % 2]) for number in range(count)]
        over_tcp = one_by_one(starts + [partial(send_to, self.proxy_port, REQUEST)] * count, *self.relays.values())
        over_quic = one_by_one([self.quic_client] * count * self.has_quic, *self.relays.values())
        leaving = len(over_tcp) + len(over_quic)
        for client in over_quic[::2]:
            client.send_out_of_turn(500)
        for client in over_quic:
            client.close()
        for client in over_tcp:
            reset(client)
        self.cancellations += leaving

    def usage(self, pid):
        """Live heap in KiB and descriptors, while no client is connected. Resident memory also counts free pages."""

        def reports():
            return re.findall(rf"live heap of {pid}: (\d+)\n", self.nginx.error_log())

        with self.traffic.held():
            known = len(reports())
            os.kill(pid, signal.SIGURG)
            wait_until(lambda: len(reports()) > known, "the report")
            return int(reports()[-1]) // 1024, len(open_files(pid))

    def failures(self):
        return [one.error for one in self.traffic.failures()]


@pytest.fixture
def relays(kms, distant, tmp_path):
    """Two nodes, each with its relay."""
    twin = kms.twin(tmp_path / "twin")
    twin.start()
    with DistantKMS(twin.port) as other:
        yield {kms: distant, twin: other}
    twin.stop()
    if not kms.is_running():
        kms.start()


@pytest.mark.timeout(600 + HANDSHAKES / 20)
def test_no_handshake_fails_and_nothing_grows(nginx, relays, contexts, bound):
    """The reloads come first, so that one worker lives through all other rounds."""
    rounds, clients = max(2, HANDSHAKES // 10_000), 16
    for relay in relays.values():
        relay.latency = 0.01
    reporter = nginx.directory / "live_heap.so"
    run("cc", "-shared", "-fPIC", "-o", reporter, Path(__file__).with_name("live_heap.c"))
    nginx.environment["LD_PRELOAD"] = str(reporter)
    of_master, of_worker = [], []
    with LongRun(nginx, relays, contexts, clients, step=HANDSHAKES // rounds // 5) as long_run:
        for _ in range(rounds):
            long_run.reload()
            of_master.append(long_run.usage(nginx.master()))
        (worker,) = nginx.workers()
        for _ in range(rounds):
            long_run.disturb_nodes()
            of_worker.append(long_run.usage(worker))
    print(f"{len(long_run.traffic.visits):,} handshakes; KiB and descriptors: master {of_master}, worker {of_worker}")
    print(f"{long_run.other_requests:,} with HTTP/3 or an upstream key; {long_run.cancellations:,} clients left")
    assert long_run.failures() == []
    assert nginx.workers() == [worker]
    # Each client that stays or leaves can cause a connection to each node: one descriptor and 100 KiB. The master can
    # connect to each node, too. It does not pause, so libcurl takes up to three descriptors for that.
    for usage, spare in ((of_master, 6), (of_worker, 5 * clients)):
        memory, descriptors = zip(*usage, strict=True)
        assert max(descriptors) <= descriptors[0] + spare
        for heap, files in usage:
            bound(heap - memory[0], 1024 + 100 * max(0, files - descriptors[0]), "growth of the live heap in KiB")


def run_briefly(nginx, relays, contexts, **options):
    with LongRun(nginx, relays, contexts, clients=4, step=12, **options) as long_run:
        long_run.reload()
        long_run.disturb_nodes()
    nginx.stop()
    assert long_run.failures() == []


def test_address_sanitizer(nginx, relays, contexts, root, tmp_path):
    """Module and provider are instrumented. The sanitizer also sees when NGINX frees the pool of a connection."""
    flags = ["-g", "-fsanitize=address,undefined", "-fno-sanitize-recover=undefined"]
    sources = root / "Sources/Provider/OpenSSLProvider"
    library = ["-std=gnu17", "-fPIC", "-shared", "-Wl,-Bsymbolic,-z,nodelete", f"-I{sources}/include"]
    run("cc", *flags, *library, "-o", nginx.provider, *sources.rglob("*.c"), "-lcrypto", timeout=300)
    # The script then finds the headers that `make nginx-module` has unpacked.
    (tmp_path / "nginx-dev").symlink_to(root / ".build/nginx/nginx-dev")
    build = run("env", f"CFLAGS={' '.join(flags)}", root / "Sources/NginxModule/build", tmp_path, timeout=300)
    nginx.module = build.stdout.decode().strip()
    assert b"__asan_report" in run("nm", "--dynamic", nginx.module).stdout
    runtimes = [run("cc", f"-print-file-name=lib{name}.so").stdout.decode().strip() for name in ("asan", "ubsan")]
    # NGINX does not free its memory at exit.
    nginx.environment |= {"LD_PRELOAD": " ".join(runtimes), "ASAN_OPTIONS": "detect_leaks=0"}
    run_briefly(nginx, relays, contexts)
    assert not re.search("ERROR: AddressSanitizer|runtime error", nginx.error_log())


def test_valgrind(nginx, relays, contexts):
    """Under valgrind a healthy node can exceed any failover timeout, so there is none."""
    files = ["valgrind.supp"]
    # Older versions lack the check of sizes, and refuse its suppression.
    if int(run("valgrind", "--version").stdout.split(b".")[1]) >= 22:
        files.append("valgrind-3.22.supp")
    nginx.wrap(
        "valgrind", "--trace-children=yes", "--vgdb=no", "--show-error-list=yes",
        f"--log-file={nginx.directory}/valgrind.%p",
        "--leak-check=full", "--show-leak-kinds=definite", "--errors-for-leak-kinds=definite", "--num-callers=100",
        *(f"--suppressions={Path(__file__).with_name(name)}" for name in files),
        # A larger jump of the stack pointer is a switch to another stack. A job's stack has 32 KiB, and can lie
        # directly above the module's stack.
        "--max-stackframe=28000",
    )  # fmt: skip
    # A process under valgrind cannot change its title.
    nginx.workers = lambda: list(nginx._children())
    run_briefly(nginx, relays, contexts, failover=NO_FAILOVER)
    logs = list(nginx.directory.glob("valgrind.*"))
    assert len(logs) == 4, "the command, the master and two workers"
    for log in logs:
        wait_until(lambda log=log: "ERROR SUMMARY" in log.read_text(), f"the summary in {log.name}")
        assert "ERROR SUMMARY: 0 errors" in log.read_text(), log.read_text()
