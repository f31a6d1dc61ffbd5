"""Stock HAProxy and Traffic Server, told to pause handshakes: their one thread serves others while the KMS signs."""

import os
import socket
import ssl
import struct
from pathlib import Path

import pytest

from certificates import HOST, make_rsa_key, public_half
from clients.tls_client import Traffic, both_versions, handshakes
from kms import P256_KEY, RSA_KEY, write_configuration
from processes import NEVER, free_port, open_files, own_kib, wait_until
from services.distant_kms import DistantKMS
from services.overlap import assert_handshakes_overlap
from services.tls_services import HAProxy
from services.traffic_server import TrafficServer

pytestmark = pytest.mark.slow

# `make soak TEST=pauses` has 100,000.
HANDSHAKES = int(os.environ.get("PAUSED_HANDSHAKES", "1600"))


class PausingHAProxy(HAProxy):
    """One thread, which also serves a page whose key is in a file, on `other_port`."""

    def __init__(self, directory: Path, env: dict[str, str], certificate: Path, key: Path, authority):
        super().__init__(directory, env, certificate, key)
        self.other_port = free_port()
        private = make_rsa_key(directory / "other.key")
        self.write("other.pem", authority.issue(public_half(private), "other").read_text())
        private.rename(directory / "other.pem.key")

    def command(self):
        command = super().command()
        path = self.directory / "haproxy.cfg"
        text = path.read_text().replace("global\n", "global\n    nbthread 1\n    ssl-mode-async\n", 1)
        other = text[text.index("frontend page") :].replace("frontend page", "frontend other", 1)
        other = other.replace(f":{self.port} ", f":{self.other_port} ").replace("/site.pem", "/other.pem")
        path.write_text(text + other)
        return command

    def worker_pid(self) -> int:
        (pid,) = self.workers()
        return pid


class LoneHAProxy(PausingHAProxy):
    """One process: the thread sanitizer does not watch the child of a process that has threads."""

    def command(self):
        return ["-db" if word == "-W" else word for word in super().command()]

    def worker_pid(self) -> int:
        return self._service.process.pid


@pytest.fixture
def distant(kms, site):
    """The module waits for it without a timeout."""
    write_configuration(site.settings, site.ca_file, retry_timeout_millis=NEVER * 1000)
    with DistantKMS(kms.port) as relay:
        yield relay


def start_server(
    site, authority, distant, key: str = P256_KEY, kind=PausingHAProxy, **environment: str
) -> PausingHAProxy:
    directory = site.directory / "service"
    directory.mkdir()
    environment = site.provider | {"FORTANIX_API_ENDPOINT": distant.url} | environment
    service = kind(directory, environment, site.certificate(key), site.reference(key), authority)
    service.start()
    return service


def early_thread(site) -> Path:
    """An openssl.cnf for HAProxy, which lets no thread start later."""
    site.own_settings = "thread = early"
    return site.openssl_cnf("default", "cloudhsm")


@pytest.fixture
def server(site, authority, distant, request):
    key = getattr(request, "param", P256_KEY)
    service = start_server(site, authority, distant, key, OPENSSL_CONF=str(early_thread(site)))
    yield service
    distant.go_on()
    service.stop()


def make_many_handshakes_at_once(server, distant, authority, count: int = 32):
    """The KMS responds only when it has the requests of all of them."""
    assert_handshakes_overlap(distant, server.port, both_versions(authority.certificate), count)


@pytest.mark.parametrize("server", [RSA_KEY, P256_KEY], indirect=True)
def test_haproxy(server, distant, authority):
    make_many_handshakes_at_once(server, distant, authority)


def test_traffic_server(site, authority, distant):
    directory = site.directory / "service"
    directory.mkdir()
    site.give_to("trafficserver")
    environment = site.provider | {"FORTANIX_API_ENDPOINT": distant.url}
    server = TrafficServer(directory, environment, site.certificate(P256_KEY), site.reference(P256_KEY))
    server.start()
    try:
        make_many_handshakes_at_once(server, distant, authority)
    finally:
        server.stop()


def test_a_hanging_kms_does_not_slow_other_certificates(server, distant, authority):
    contexts = both_versions(authority.certificate)
    assert [one.error for one in handshakes(4, server.port, contexts) if one.error] == []
    distant.hang()
    with Traffic(server.port, contexts, threads=8) as waiting:
        wait_until(lambda: distant.held, "the paused handshakes")
        others = handshakes(50, server.other_port, contexts, threads=1)
        assert waiting.visits == []
        distant.go_on()
        wait_until(lambda: len(waiting.visits) >= 50, "the KMS's return")
    assert [one.error for one in others + waiting.visits if one.error] == [], server.text()


def test_handshakes_end_at_the_deadline(site, authority, distant):
    write_configuration(site.settings, site.ca_file, retry_timeout_millis=1000)
    service = start_server(site, authority, distant, OPENSSL_CONF=str(early_thread(site)))
    try:
        contexts = both_versions(authority.certificate)

        def all_succeed() -> bool:
            """A busy machine may exceed this timeout with a healthy KMS."""
            return not any(one.error for one in handshakes(8, service.port, contexts))

        wait_until(all_succeed, "handshakes before the outage")
        distant.hang()
        visits = handshakes(8, service.port, contexts)
        assert all(one.error for one in visits) and max(one.seconds for one in visits) >= 0.9, visits
        distant.go_on()
        wait_until(all_succeed, "handshakes after the outage")
    finally:
        distant.go_on()
        service.stop()


def test_without_a_thread_the_server_waits(site, authority, distant):
    """It serves all the same, and the log names the remedy."""
    log = site.directory / "module.log"
    log.touch()
    log.chmod(0o666)
    site.settings.write_text(f'{site.settings.read_text()}[log]\nfile = "{log}"\n')
    service = start_server(site, authority, distant)
    try:
        visits = handshakes(20, service.port, both_versions(authority.certificate))
        assert [one.error for one in visits if one.error] == [], service.text()
        assert "needs `thread = early`" in log.read_text()
    finally:
        service.stop()


def test_reloads_and_restarts_of_the_kms(server, distant, authority, kms):
    """Nobody is turned away."""
    distant.latency = 0.01
    with Traffic(server.port, both_versions(authority.certificate), threads=8) as traffic:
        for event in (server.reload, kms.stop, server.reload):
            event()
            if event == kms.stop:
                kms.start()
                distant.kms_port = kms.port
            enough = len(traffic.successes()) + 50
            wait_until(lambda enough=enough: len(traffic.successes()) > enough, f"traffic\n{server.text()}")
    assert [one.error for one in traffic.failures()] == [], server.text()


def begin_handshake(port: int, context: ssl.SSLContext) -> socket.socket:
    """Sends the first message and does not wait for an answer."""
    outgoing = ssl.MemoryBIO()
    with pytest.raises(ssl.SSLWantReadError):
        context.wrap_bio(ssl.MemoryBIO(), outgoing, server_hostname=HOST).do_handshake()
    visitor = socket.create_connection(("127.0.0.1", port))
    visitor.sendall(outgoing.read())
    return visitor


@pytest.mark.parametrize("is_reset", [False, True], ids=["close", "reset"])
def test_visitors_who_leave_during_the_pause(server, distant, authority, is_reset):
    """Their descriptors go, and everybody else is served."""
    leave_during_pauses(server, distant, authority, is_reset)


def test_pauses_under_the_address_sanitizer(site, sanitized, distant, authority):
    """Job, connection and the module's thread each own a part, and end in any order."""
    server = start_server(site, authority, distant, OPENSSL_CONF=str(early_thread(site)), **sanitized)
    try:
        for is_reset in (False, True):
            leave_during_pauses(server, distant, authority, is_reset)
        assert "ERROR: AddressSanitizer" not in server.text() and "runtime error" not in server.text()
    finally:
        distant.go_on()
        server.stop()


def test_pauses_under_the_thread_sanitizer(site, thread_sanitized, distant, authority):
    """The server's thread and the module's hand requests, results and descriptors to each other."""
    environment = thread_sanitized | {"OPENSSL_CONF": str(early_thread(site))}
    server = start_server(site, authority, distant, kind=LoneHAProxy, **environment)
    try:
        for is_reset in (False, True):
            leave_during_pauses(server, distant, authority, is_reset)
        assert "ThreadSanitizer" not in server.text(), server.text()[:5000]
    finally:
        distant.go_on()
        server.stop()


def leave_during_pauses(server, distant, authority, is_reset: bool):
    contexts = both_versions(authority.certificate)
    # Each connection of libcurl 8.14 keeps a descriptor of the same kind, so all 16 must be there before the count.
    make_many_handshakes_at_once(server, distant, authority, 16)
    worker = server.worker_pid()

    def pauses() -> int:
        return open_files(worker).count("anon_inode")

    before = pauses()
    for _ in range(3):
        distant.hang()
        visitors = [begin_handshake(server.port, contexts[number % 2]) for number in range(16)]
        wait_until(lambda: pauses() >= before + 16, "the pauses")
        for visitor in visitors:
            if is_reset:
                visitor.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            visitor.close()
        distant.go_on()
        wait_until(lambda: pauses() == before, f"the end of the pauses\n{server.text()}")
        assert [one.error for one in handshakes(8, server.port, contexts) if one.error] == [], server.text()
    assert server.worker_pid() == worker


@pytest.fixture
def second_node(kms, tmp_path):
    node = kms.twin(tmp_path / "twin")
    node.start()
    yield node
    node.stop()


@pytest.fixture
def server_of_two_nodes(site, authority, distant, second_node):
    write_configuration(site.settings, site.ca_file, endpoints=[distant.url, second_node.url])
    # The variable would name one endpoint.
    service = start_server(site, authority, distant, OPENSSL_CONF=str(early_thread(site)), FORTANIX_API_ENDPOINT="")
    yield service
    distant.go_on()
    service.stop()


@pytest.mark.timeout(600 + HANDSHAKES / 20)
def test_many_handshakes_while_everything_happens(server_of_two_nodes, distant, second_node, authority, kms, bound):
    """Reloads come first, so that one process then lives through all rounds."""
    server, contexts, visitors = server_of_two_nodes, both_versions(authority.certificate), 16
    rounds = max(2, HANDSHAKES // 10_000)
    distant.latency = 0.01

    def go_on(count: int = HANDSHAKES // rounds // 4):
        enough = len(traffic.visits) + count
        wait_until(lambda: len(traffic.visits) >= enough, f"traffic\n{server.text()}", timeout=300)

    def disturb():
        for node in (kms, second_node):
            node.stop()
            node.start()
            go_on()
        distant.hang()
        go_on()
        distant.go_on()
        for leaving in [begin_handshake(server.port, contexts[number % 2]) for number in range(visitors)]:
            leaving.close()
        go_on()

    def look() -> tuple[int, int, int]:
        with traffic.held():
            worker = server.worker_pid()
            return worker, own_kib(worker), len(open_files(worker))

    with Traffic(server.port, contexts, threads=visitors) as traffic:
        for _ in range(rounds):
            go_on(100)
            server.reload()
        looks = []
        for _ in range(rounds):
            disturb()
            looks.append(look())
    workers, memory, descriptors = zip(*looks, strict=True)
    print(f"{len(traffic.visits):,} handshakes; KiB {memory}; descriptors {descriptors}")
    assert [one.error for one in traffic.failures()] == [], server.text()
    assert len(set(workers)) == 1
    # Each visitor, and each one who leaves, may have caused a connection to each node: three descriptors, 100 KiB.
    connections = 4 * visitors
    assert max(descriptors) <= descriptors[0] + 3 * connections
    bound(max(memory) - memory[0], 100 * connections, "growth of the worker in KiB")
