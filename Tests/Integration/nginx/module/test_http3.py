"""HTTP/3 handshakes pause. NGINX 1.26 has its own QUIC layer for OpenSSL, and 1.30 uses OpenSSL's interface."""

import shutil
import signal
from functools import partial
from pathlib import Path

import pytest

from certificates import HOST
from clients.quic_client import QuicClient, QuicClosed, fetch
from clients.tls_client import visit
from kms import P256_KEY
from processes import output_of, run, wait_until
from services.custom_nginx import PAGE
from services.overlap import one_by_one, overlapping, paused

pytestmark = [pytest.mark.slow, pytest.mark.http3]

# QUIC's error codes for two TLS alerts.
INTERNAL_ERROR, NO_APPLICATION_PROTOCOL = 0x100 + 80, 0x100 + 120


@pytest.fixture
def load(nginx, authority):
    return partial(fetch, nginx.port, authority.certificate)


@pytest.fixture
def client(nginx, authority):
    return partial(QuicClient, nginx.port, authority.certificate)


@pytest.fixture
def pause(nginx, distant, contexts, client):
    """Returns clients whose signatures the KMS holds."""

    def pause(count, **options):
        assert visit(nginx.port, contexts[0]).error is None
        distant.hang()
        return one_by_one([lambda: client(**options).send()] * count, distant)

    return pause


def error_of(action):
    with pytest.raises(QuicClosed) as closed:
        action()
    return closed.value.args[0]


@pytest.mark.parametrize(
    ("directives", "options"),
    [
        pytest.param("", {}, id="plain"),
        pytest.param("quic_retry on;", {}, id="Retry"),
        pytest.param("ssl_early_data on;", {}, id="early data"),
        pytest.param("", {"alpn_protocols": ["h3", *(letter * 250 for letter in "abcdefghij")]}, id="three datagrams"),
    ],
)
def test_handshakes_overlap(nginx, distant, load, directives, options):
    nginx.serve(nginx.quic_site(directives))
    assert [load(), *overlapping(distant, [partial(load, **options)] * 8)] == [PAGE] * 9


@pytest.mark.parametrize("group", ["secp384r1", "X25519MLKEM768"], ids=["HelloRetryRequest", "ML-KEM"])
def test_key_shares(nginx, distant, authority, group):
    nginx.serve(nginx.quic_site(f"ssl_ecdh_curve {group};"))
    command = ["openssl", "s_client", "-quic", "-alpn", "h3", "-groups", "X25519MLKEM768:secp384r1"]
    command += ["-connect", f"127.0.0.1:{nginx.port}", "-CAfile", authority.certificate, "-verify_hostname", HOST]
    connect = partial(run, *command, input=b"", check=False)
    for output in map(output_of, [connect(), *overlapping(distant, [connect] * 4)]):
        assert "Peer signing digest" in output and "Verification: OK" in output


def test_other_sites_and_resumption_work_while_the_kms_hangs(nginx, distant, contexts, authority, load, client):
    report = 'ssl_early_data on; location = /report { return 200 "$ssl_session_reused$ssl_early_data"; }'
    nginx.serve(nginx.quic_site(report), nginx.file_site(f"listen 127.0.0.1:{nginx.file_port} quic;"))
    with client() as first:
        first.run_until(lambda: first.tickets)
    ticket = first.tickets[0]
    # NGINX's own QUIC layer has no 0-RTT.
    has_early_data = "nginx/1.26" not in output_of(run("nginx", "-v"))
    with paused(distant, [load] * 4) as waiting, client(session_ticket=ticket) as second:
        assert second.get("/report", is_early=has_early_data) == ("r1" if has_early_data else "r")
        assert fetch(nginx.file_port, authority.certificate) == PAGE
        assert visit(nginx.file_port, contexts[1]).error is None
    assert [one.result() for one in waiting] == [PAGE] * 4


def test_failures_reach_the_client_and_the_log(nginx, kms, load):
    nginx.serve(nginx.quic_site())
    assert load() == PAGE
    assert error_of(partial(load, alpn_protocols=["other"])) == NO_APPLICATION_PROTOCOL
    kms.run_kmsctl("key", "disable", P256_KEY)
    try:
        assert error_of(load) == INTERNAL_ERROR
    finally:
        kms.run_kmsctl("key", "enable", P256_KEY)
    nginx.wait_for_log("signing is not permitted")
    assert load() == PAGE


def test_clients_that_close_cost_no_signature(nginx, distant, kms, pause, client):
    nginx.configure_kms(max_concurrent_requests_per_slot=1)
    nginx.serve(nginx.quic_site())
    (first,) = pause(1)
    before, eventfds = kms.signatures(), nginx.eventfds()
    leaving = [client().send() for _ in range(8)]
    wait_until(lambda: nginx.eventfds() == eventfds + 8, "8 queued signatures")
    for one in leaving:
        one.close()
    # After this response, the worker has read all earlier datagrams.
    assert error_of(client(alpn_protocols=["other"]).handshake) == NO_APPLICATION_PROTOCOL
    assert nginx.eventfds() == eventfds
    distant.go_on()
    with first, client() as last:
        assert [first.get(), last.get()] == [PAGE] * 2
    assert kms.signatures() - before == 2


@pytest.mark.parametrize(
    ("directives", "options"), [("client_header_timeout 2s;", {}), ("", {"idle_timeout": 2})], ids=["handshake", "idle"]
)
def test_a_timeout_cancels_the_signature(nginx, pause, directives, options):
    nginx.serve(nginx.quic_site(directives))
    pause(4, **options)
    eventfds = nginx.eventfds()
    wait_until(lambda: nginx.eventfds() == eventfds - 4, "the cancellations, while the KMS hangs")


def test_handshake_data_cannot_pile_up_in_a_pause(nginx, distant, pause):
    nginx.serve(nginx.quic_site())
    flooding, other = pause(2)
    flooding.send_out_of_turn(200_000)
    assert error_of(flooding.handshake) != 0
    distant.go_on()
    with other:
        assert other.get() == PAGE


def test_paused_handshakes_leave_connections_for_other_sites(nginx, distant, contexts, client):
    nginx.serve(nginx.quic_site(), nginx.file_site(), events="worker_connections 32;")
    assert visit(nginx.port, contexts[0]).error is None
    distant.hang()
    clients = [client().send() for _ in range(40)]
    # A new connection may be for another site, so the newest paused handshake makes room for it.
    assert error_of(clients[-2].handshake) == INTERNAL_ERROR
    assert "refusing handshakes" in nginx.error_log()
    assert visit(nginx.file_port, contexts[0]).error is None
    assert "[alert]" not in nginx.error_log()


def test_a_reload_closes_paused_handshakes_immediately(nginx, distant, pause, load):
    """NGINX does this with every unfinished QUIC handshake, because the new worker receives its datagrams."""
    nginx.serve(nginx.quic_site())
    (worker,) = nginx.workers()
    clients = pause(4)
    distant.pass_new()
    nginx.send_signal(signal.SIGHUP)
    nginx.wait_for_log(f"worker process {worker} exited with code 0")
    # NGINX 1.26 sends the code NO_ERROR, and 1.30 INTERNAL_ERROR. Neither is a TLS alert.
    assert {error_of(one.handshake) for one in clients} <= {0, 1}
    distant.go_on()
    assert load() == PAGE


def test_a_certificate_script_that_yields(nginx, load, root, tmp_path):
    """A mock stands for OpenResty, whose patches Debian's NGINX lacks. The module's build script compiles it."""
    sources = tmp_path / "sources"
    sources.mkdir()
    for name in ("build", "config", "hardening.flags"):
        shutil.copy(root / "Sources/NginxModule" / name, sources)
    shutil.copy(Path(__file__).with_name("yielding_script.c"), sources)
    (sources / "script.h").touch()
    config = (sources / "config").read_text()
    (sources / "config").write_text(config.replace("name=$ngx_addon_name", "name=ngx_yielding_script_module"))
    build = (sources / "build").read_text()
    (sources / "build").write_text(build.replace("ngx_kms_pause_module", "ngx_yielding_script_module"))
    (tmp_path / "nginx-dev").symlink_to(root / ".build/nginx/nginx-dev")
    script = shutil.copy(run(sources / "build", tmp_path, timeout=300).stdout.decode().strip(), nginx.directory)
    nginx.serve(nginx.quic_site(), main=f"load_module {script};")
    assert load() == PAGE
