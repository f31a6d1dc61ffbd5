"""A flood or a KMS that hangs harms neither other sites nor other clients. All addresses are on the loopback device."""

import threading
import time
from collections import deque
from contextlib import contextmanager

import pytest

from clients.reference_pem import write_reference
from clients.tls_client import REQUEST, begin_handshake, client_hello, connect, get, handshakes, reset, send_to, visit
from kms import RSA_KEY, toml
from processes import NEVER, PATIENCE, wait_until
from services.custom_nginx import PAGE, server
from services.overlap import pause_handshakes

pytestmark = pytest.mark.usefixtures("many_files")

DEBIAN = "worker_connections 768;"
REFUSAL = "kms_pause: refusing handshakes"


@contextmanager
def flood(port, rate, source=lambda number: "127.0.0.2"):
    """`rate` clients per second send a ClientHello and wait. Yields a function that counts them."""
    hello, clients, over, count = client_hello(), deque(), threading.Event(), 0

    def send():
        nonlocal count
        began = time.monotonic()
        while count < 2 * rate * PATIENCE and not over.wait(began + count / rate - time.monotonic()):
            clients.append(send_to(port, hello, source(count)))
            count += 1
            if len(clients) > 1500:
                reset(clients.popleft())

    sender = threading.Thread(target=send)
    sender.start()
    try:
        yield lambda: count if sender.is_alive() else pytest.fail("the flood has ended")
    finally:
        over.set()
        sender.join()
        for client in clients:
            reset(client)


@pytest.mark.slow
@pytest.mark.parametrize("addresses", [1, 250])
def test_a_key_file_serves_every_client_while_the_kms_hangs(nginx, distant, contexts, addresses):
    nginx.configure_kms(retry_timeout_millis=NEVER * 1000)
    nginx.serve(nginx.site(), nginx.file_site(), events=DEBIAN)
    assert visit(nginx.port, contexts[0]).error is None
    idle = connect(nginx.file_port, contexts[0])
    assert get(idle) == PAGE
    distant.hang()
    with idle, flood(nginx.port, 300, lambda number: f"127.0.1.{1 + number % addresses}") as count:
        while count() < 1500:
            assert visit(nginx.file_port, contexts[1]).error is None
            time.sleep(0.02)
        # The other site also gets more than the reserve.
        crowd = [connect(nginx.file_port, contexts[0]) for _ in range(200)]
        assert {get(client) for client in [idle, *crowd]} == {PAGE}
    assert REFUSAL in nginx.error_log() and "are not enough" not in nginx.error_log()


@pytest.mark.slow
def test_a_burst_is_not_refused(nginx, kms, contexts):
    nginx.configure_kms(endpoints=[kms.url])
    nginx.serve(nginx.site(listen="backlog=1024"), events=DEBIAN)
    with nginx.suspended():
        clients = [begin_handshake(nginx.port, context) for context in contexts * 300]
    assert [get(client) for client in clients] == [PAGE] * 600


@pytest.mark.slow
def test_idle_connections_make_room_for_a_burst(nginx, contexts):
    nginx.serve(nginx.site(listen="deferred"), events="worker_connections 32;")
    idle = [connect(nginx.port, contexts[0]) for _ in range(20)]
    assert [get(connection) for connection in idle] == [PAGE] * 20
    with nginx.suspended():
        clients = [begin_handshake(nginx.port, context) for context in contexts * 8]
    assert idle[0].recv(1) == b""
    assert [get(client) for client in clients] == [PAGE] * 16


def proxied(family, address):
    return {"preamble": f"PROXY {family} {address} {address} 50000 443\r\n".encode()}


@pytest.mark.parametrize(
    ("greedy", "modest"),
    [
        pytest.param(lambda _: {"source": "127.0.0.2"}, {}, id="direct"),
        pytest.param(lambda _: proxied("TCP4", "192.0.2.1"), proxied("TCP4", "192.0.2.2"), id="PROXY protocol"),
        pytest.param(lambda n: proxied("TCP6", f"2001:db8::{n}"), proxied("TCP6", "2001:db8:0:1::1"), id="one /64"),
    ],
)
def test_the_address_with_the_most_handshakes_is_refused(nginx, distant, contexts, greedy, modest):
    nginx.serve(nginx.site(listen="deferred" + " proxy_protocol" * bool(modest)), events="worker_connections 64;")

    def begin(options):
        return begin_handshake(nginx.port, contexts[0], **options)

    with begin(modest) as first:
        assert get(first) == PAGE
    distant.hang()
    many = [begin(greedy(number)) for number in range(70)]
    few = [begin(modest) for _ in range(8)]
    # After this response, the worker has accepted all earlier clients.
    with send_to(nginx.port, modest.get("preamble", b"") + REQUEST) as plain:
        assert plain.recv(100).startswith(b"HTTP/1.1 400")
    with pytest.raises(OSError, match="alert internal error"):
        many[-1].do_handshake()
    distant.go_on()
    assert [get(client) for client in [many[0], *few]] == [PAGE] * 9


@pytest.mark.slow
def test_a_flood_stays_within_the_limit_and_other_clients_are_served(nginx, kms, contexts):
    nginx.configure_kms(endpoints=[kms.url], max_signatures_per_second=50)
    nginx.serve(nginx.site(), events=DEBIAN)
    began, before = time.monotonic(), kms.signatures()
    with flood(nginx.port, 150):
        nginx.wait_for_log("max_signatures_per_second = 50")
        visits = handshakes(60, nginx.port, contexts, threads=2)
        nginx.wait_for_log("max_signatures_per_second = 50", 5)
        rate = (kms.signatures() - before) / (time.monotonic() - began)
    print(f"{rate:.1f} signatures per second; the slowest other client took {max(v.seconds for v in visits):.3f} s")
    assert [one.error for one in visits] == [None] * 60
    assert rate <= 50


@pytest.mark.slow
def test_a_slot_at_its_limit_does_not_delay_another(nginx, distant, kms, contexts):
    """More signatures wait for the first slot than a worker runs concurrently, and none of them is refused."""
    slots = {
        "Hanging": {"endpoints": [distant.url], "max_concurrent_requests_per_slot": 2},
        "Healthy": {"endpoints": [kms.url]},
    }
    configuration = nginx.directory / "kms-pkcs11.conf"
    common = configuration.read_text()
    credential = {"api_key": f"file:{nginx.directory}/api-key"}
    sections = (f"\n[[slot]]\n{toml({'label': label} | values | credential)}" for label, values in slots.items())
    lines = (line for line in common.splitlines(keepends=True) if not line.startswith(("api_key", "endpoints")))
    configuration.write_text("".join([*lines, *sections]))
    sites = []
    for port, label in zip((nginx.port, nginx.file_port), slots, strict=True):
        key = write_reference(f"pkcs11:token={label};object={RSA_KEY};type=private", nginx.directory / f"{label}.key")
        sites.append(server(port, key, kms.certificates[RSA_KEY]))
    nginx.serve(*sites, events=DEBIAN)
    assert visit(nginx.port, contexts[0]).error is None
    clients = pause_handshakes(distant, nginx.port, contexts, 2)
    clients += [begin_handshake(nginx.port, contexts[0]) for _ in range(598)]
    wait_until(lambda: nginx.eventfds() >= 600, "600 paused handshakes")
    assert visit(nginx.file_port, contexts[0]).error is None
    distant.go_on()
    assert {get(client) for client in clients} == {PAGE}
