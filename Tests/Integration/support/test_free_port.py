"""The ports that the tests give to their servers."""

import itertools
import socket
from types import SimpleNamespace

import processes
from processes import free_port, is_listening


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
