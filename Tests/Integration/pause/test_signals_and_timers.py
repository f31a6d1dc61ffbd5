"""NGINX reloads, upgrades, stops and times out while handshakes are paused."""

import os
import signal
import socket
from functools import partial

import pytest

from clients.tls_client import connect, get, visit
from processes import NEVER, PATIENCE, is_alive, wait_until
from services.custom_nginx import PAGE, server
from services.distant_kms import DistantKMS
from services.overlap import assert_handshakes_overlap, overlapping, pause_handshakes

pytestmark = pytest.mark.slow


@pytest.fixture
def pause(nginx, distant, contexts):
    """Starts NGINX, and returns its worker and four clients whose handshakes are paused.

    With `deferred`, the worker reads each ClientHello before a timer can expire. `file_port` has default timeouts.
    """

    def pause(more="", main=""):
        # With cached keys, a reload does not wait for the KMS.
        nginx.configure_kms(cache_ttl=NEVER)
        nginx.serve(nginx.site(more, listen="deferred"), server(nginx.file_port, *nginx.kms_key()), main=main)
        assert visit(nginx.file_port, contexts[0]).error is None
        return *nginx.workers(), pause_handshakes(distant, nginx.port, contexts, 4)

    return pause


def wait_for_exit(nginx, worker):
    nginx.wait_for_log(f"worker process {worker} exited with code 0")
    assert "[alert]" not in nginx.error_log()


def finish(distant, clients):
    distant.go_on()
    for client in clients:
        with client:
            assert get(client) == PAGE


def wait_for_timeouts(nginx):
    """The timer of a later handshake expires after those of the paused ones."""
    with socket.create_connection(("127.0.0.1", nginx.port), timeout=PATIENCE) as later:
        later.sendall(b"\x16")
        nginx.wait_for_log("client timed out")


def test_a_reload_finishes_paused_handshakes(pause, nginx, distant, contexts):
    worker, clients = pause()
    nginx.send_signal(signal.SIGHUP)
    nginx.wait_for_log("gracefully shutting down")
    finish(distant, clients)
    wait_for_exit(nginx, worker)
    assert_handshakes_overlap(distant, nginx.port, contexts)


def test_sigquit_finishes_paused_handshakes(pause, nginx, distant):
    worker, clients = pause()
    nginx.send_signal(signal.SIGQUIT)
    nginx.wait_for_log("gracefully shutting down")
    finish(distant, clients)
    wait_for_exit(nginx, worker)


def test_sigterm_drops_paused_handshakes(pause, nginx):
    """The signal goes to the worker: the master would kill it after 1.5 s, which a busy machine can exceed."""
    worker, clients = pause()
    os.kill(worker, signal.SIGTERM)
    wait_for_exit(nginx, worker)
    for client in clients:
        with pytest.raises(OSError):
            client.do_handshake()


def test_a_binary_upgrade_finishes_paused_handshakes(pause, nginx, distant, contexts, kms):
    """The new binary reaches the KMS by another relay, so it serves while the old worker still waits."""
    worker, clients = pause(main=nginx.keep_environment())
    old = nginx.master()
    with DistantKMS(kms.port) as other:
        nginx.configure_kms(endpoints=[other.url])
        nginx.send_signal(signal.SIGUSR2)
        wait_until(lambda: nginx.master() not in (None, old) and nginx.workers(), "the start of the new binary")
        os.kill(old, signal.SIGQUIT)
        nginx.wait_for_log("gracefully shutting down")
        assert_handshakes_overlap(other, nginx.port, contexts)
        finish(distant, clients)
        wait_for_exit(nginx, worker)
        wait_until(lambda: not is_alive(old), "the exit of the old master")
        nginx.stop()


def test_a_timeout_takes_effect_after_the_signature(pause, nginx, distant):
    _, clients = pause("client_header_timeout 500ms;")
    during = nginx.eventfds()
    wait_for_timeouts(nginx)
    assert nginx.eventfds() == during and nginx.error_log().count("client timed out") == 1
    distant.go_on()
    nginx.wait_for_log("client timed out", 1 + len(clients))
    wait_until(lambda: nginx.eventfds() == during - len(clients), "the release of the eventfds")


def test_a_worker_that_shuts_down_waits_for_handshakes_that_timed_out(pause, nginx, distant):
    worker, clients = pause("client_header_timeout 500ms;")
    wait_for_timeouts(nginx)
    nginx.send_signal(signal.SIGQUIT)
    nginx.wait_for_log("gracefully shutting down")
    distant.go_on()
    wait_for_exit(nginx, worker)
    assert nginx.error_log().count("client timed out") == 1 + len(clients)


def test_worker_shutdown_timeout_does_not_free_paused_connections(nginx, distant, contexts):
    nginx.serve(nginx.site(), main="worker_shutdown_timeout 100ms;")
    (worker,) = nginx.workers()
    # NGINX closes a connection without a request only at the shutdown timeout.
    with connect(nginx.port, contexts[0]) as unused:
        clients = pause_handshakes(distant, nginx.port, contexts, 4)
        nginx.send_signal(signal.SIGQUIT)
        assert unused.recv(1) == b""
    distant.go_on()
    for client in clients:
        with client:
            client.do_handshake()
    wait_for_exit(nginx, worker)


def test_several_workers(nginx, distant, contexts):
    nginx.serve(nginx.site("location = /pid { return 200 $pid; }", listen="reuseport"), workers=3)

    def client(context):
        with connect(nginx.port, context) as connection:
            return int(get(connection, "/pid"))

    logged_in = set()
    wait_until(lambda: logged_in.add(client(contexts[0])) or len(logged_in) == 3, "a handshake of each worker")
    assert set(overlapping(distant, [partial(client, context) for context in contexts * 24])) == set(nginx.workers())
