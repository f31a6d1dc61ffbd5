"""The ports that the tests give to their servers."""

import itertools
import socket
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from types import SimpleNamespace

import pytest

import processes
from processes import clean_environment, free_port, is_listening, own_ports, run

pytestmark = pytest.mark.slow


def test_a_copy_of_the_probe_does_not_keep_the_port(monkeypatch):
    """A program that another thread starts has such a copy from its fork to its exec."""
    copies = []

    class Inherited(socket.socket):
        def close(self):
            copies.append(socket.fromfd(self.fileno(), self.family, self.type))
            super().close()

    with monkeypatch.context() as patch:
        patch.setattr(processes, "socket", SimpleNamespace(**vars(socket) | {"socket": Inherited}))
        port = free_port()
    try:
        assert copies[-1].getsockname() == ("127.0.0.1", port)
        with socket.create_server(("127.0.0.1", port)):
            assert is_listening(port)
    finally:
        for copy in copies:
            copy.close()


def test_a_port_is_taken_even_if_nobody_listens(monkeypatch):
    """A `FaultServer` that refuses connections holds its port in this way."""
    taken, free = free_port(), free_port()
    with socket.socket() as holder:
        holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        holder.bind(("127.0.0.1", taken))
        monkeypatch.setattr(processes, "_PORTS", itertools.cycle([taken, free]))
        assert free_port() == free


def test_another_process_gets_other_ports(root):
    """It need not belong to the same run of pytest."""
    ours = set(own_ports(max_blocks=2))
    environment = clean_environment(PYTHONPATH=str(root / "Tests/Integration/support"))
    printed = run(sys.executable, "-c", "from processes import own_ports; print(*own_ports(2))", env=environment)
    theirs = set(map(int, printed.stdout.split()))
    assert len(ours) == len(theirs) == 100 and not ours & theirs


def test_threads_take_ports_concurrently(monkeypatch):
    """A generator refuses a second thread while the first one claims a block."""
    ports = [free_port() for _ in range(8)]
    monkeypatch.setattr(processes, "_PORTS", (time.sleep(0.01) or port for port in ports))
    with ThreadPoolExecutor(8) as pool:
        assert sorted(pool.map(lambda _: free_port(), ports)) == sorted(ports)
