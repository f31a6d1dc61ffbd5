"""The NGINX module stays safe with a provider that does not announce cancellation."""

import signal

import pytest

from clients.quic_client import fetch
from clients.tls_client import connect, get, reset, visit
from processes import run
from services.custom_nginx import PAGE
from services.overlap import pause_handshakes

pytestmark = pytest.mark.slow

MESSAGE = "the OpenSSL provider cannot cancel signatures"


@pytest.fixture(scope="module")
def older_provider(root, tmp_path_factory):
    """It ignores the status of a job, as the released providers do with each status of this module."""
    library, sources = tmp_path_factory.mktemp("older") / "kms.so", root / "Sources/Provider/OpenSSLProvider"
    flags = ["-fPIC", "-shared", "-Wl,-z,nodelete,-Bsymbolic,--wrap=ASYNC_WAIT_CTX_get_status", f"-I{sources}/include"]
    no_status = b"int __wrap_ASYNC_WAIT_CTX_get_status(void *context) { return 0; }"
    run("cc", *flags, "-o", library, *sources.rglob("*.c"), "-x", "c", "-", "-lcrypto", input=no_status, timeout=300)
    return library.read_bytes()


@pytest.fixture(autouse=True)
def install(nginx, older_provider):
    nginx.provider.write_bytes(older_provider)


def test_tcp_handshakes_pause_and_close_after_the_signature(nginx, distant, contexts):
    nginx.serve(nginx.site(), nginx.file_site(), main="worker_shutdown_timeout 100ms;")
    (worker,) = nginx.workers()
    with connect(nginx.port, contexts[0]) as unused:
        staying, *leaving = pause_handshakes(distant, nginx.port, contexts, 8)
        eventfds = nginx.eventfds()
        for client in leaving:
            reset(client)
        assert visit(nginx.file_port, contexts[0]).error is None
        assert nginx.eventfds() == eventfds
        nginx.send_signal(signal.SIGQUIT)
        # NGINX closes a connection without a request only at the shutdown timeout.
        assert unused.recv(1) == b""
    assert nginx.error_log().count(MESSAGE) == 1
    distant.go_on()
    with staying:
        staying.do_handshake()
    nginx.wait_for_log(f"worker process {worker} exited with code 0")


def test_upstream_keys_work(nginx, contexts):
    proxy = f"location /proxy {{ proxy_pass https://127.0.0.1:{nginx.file_port}; {nginx.upstream_key()} }}"
    nginx.serve(nginx.site(proxy), nginx.upstream_site())
    with connect(nginx.port, contexts[0]) as client:
        assert get(client, "/proxy") == PAGE


@pytest.mark.http3
def test_http3_works(nginx, authority):
    nginx.serve(nginx.quic_site())
    assert fetch(nginx.port, authority.certificate) == PAGE
    assert MESSAGE in nginx.error_log()
