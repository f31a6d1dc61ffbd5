"""NGINX reloads, upgrades, stops and times out while handshakes are paused."""

import os
import signal
from functools import partial

import pytest

from clients.tls_client import connect, get, visit
from processes import is_alive, wait_until
from services.custom_nginx import PAGE, server
from services.distant_kms import DistantKMS
from services.overlap import assert_handshakes_overlap, overlapping, pause_handshakes


@pytest.fixture
def pause(nginx, distant, contexts):
    """Starts NGINX, and returns its worker and four clients whose handshakes are paused.

    With `deferred`, the worker reads each ClientHello before a timer can expire. `file_port` has default timeouts.
    """

    def pause(more="", main=""):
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


def test_a_reload_finishes_paused_handshakes(pause, nginx, distant, contexts):
    worker, clients = pause()
    distant.pass_new()
    nginx.send_signal(signal.SIGHUP)
    nginx.wait_for_log("gracefully shutting down")
    finish(distant, clients)
    wait_for_exit(nginx, worker)
    assert_handshakes_overlap(distant, nginx.port, contexts)


@pytest.mark.slow
def test_sigquit_finishes_paused_handshakes(pause, nginx, distant):
    worker, clients = pause()
    nginx.send_signal(signal.SIGQUIT)
    nginx.wait_for_log("gracefully shutting down")
    finish(distant, clients)
    wait_for_exit(nginx, worker)


@pytest.mark.slow
def test_sigterm_drops_paused_handshakes(pause, nginx):
    """The signal goes to the worker: the master would kill it after 1.5 s, which a busy machine can exceed."""
    worker, clients = pause()
    os.kill(worker, signal.SIGTERM)
    wait_for_exit(nginx, worker)
    for client in clients:
        with pytest.raises(OSError):
            client.do_handshake()


@pytest.mark.slow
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


def assert_refused(clients):
    for client in clients:
        with pytest.raises(OSError, match="alert internal error"):
            client.do_handshake()


@pytest.mark.slow
def test_a_timeout_cancels_the_signature(pause, nginx):
    _, clients = pause("client_header_timeout 2s;")
    nginx.wait_for_log("client timed out", len(clients))
    assert_refused(clients)


@pytest.mark.slow
@pytest.mark.parametrize("timeout", [{"more": "client_header_timeout 2s;"}, {"main": "worker_shutdown_timeout 100ms;"}])
def test_a_worker_exits_at_a_timeout_while_the_kms_hangs(pause, nginx, timeout):
    worker, clients = pause(**timeout)
    nginx.send_signal(signal.SIGQUIT)
    assert_refused(clients)
    wait_for_exit(nginx, worker)


@pytest.mark.slow
def test_several_workers(nginx, distant, contexts):
    nginx.serve(nginx.site("location = /pid { return 200 $pid; }", listen="reuseport"), workers=3)

    def client(context):
        with connect(nginx.port, context) as connection:
            return int(get(connection, "/pid"))

    logged_in = set()
    wait_until(lambda: logged_in.add(client(contexts[0])) or len(logged_in) == 3, "a handshake of each worker")
    assert set(overlapping(distant, [partial(client, context) for context in contexts * 24])) == set(nginx.workers())
