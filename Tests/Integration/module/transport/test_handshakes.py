"""A KMS that starts or stops ends connections during the handshake: that costs a retry, and no signature."""

import socket
import struct

import pytest

from kms import P256_KEY
from module_host import PRIVATE, ModuleHost
from processes import clean_environment
from services.tls_front import Relay

pytestmark = pytest.mark.slow


class Restarting(Relay):
    """Passes everything to the KMS, but for the next `left` connections, which it ends in its own way."""

    def __init__(self, kms_port: int, end):
        self.left = 0
        self._kms = ("127.0.0.1", kms_port)
        self._end = end

    def serve(self, peer: socket.socket):
        if self.left > 0:
            self.left -= 1
            self._end(peer, self._kms)
        else:
            self.join(peer, socket.create_connection(self._kms))

    def cut(self):
        """Ends what is open."""
        for one in self._open:
            try:
                one.shutdown(socket.SHUT_RDWR)
            except OSError:
                pass


def at_once(peer, kms):
    """The ClientHello is never read, so the other side gets a reset."""
    peer.recv(1)


def after_the_first_message(peer, kms):
    peer.recv(65536)


def by_reset(peer, kms):
    peer.recv(65536)
    peer.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))


def within_the_servers_answer(peer, kms):
    with socket.create_connection(kms) as server:
        server.sendall(peer.recv(65536))
        peer.sendall(server.recv(65536)[:200])


@pytest.mark.parametrize("end", [at_once, after_the_first_message, by_reset, within_the_servers_answer])
def test_lost_handshakes_cost_no_signature(binaries, kms, settings, tmp_path, end):
    with Restarting(kms.port, end) as relay:
        path = settings(f"https://127.0.0.1:{relay.port}", ca_certs_file=str(kms.ca_file))
        env = clean_environment(KMS_PKCS11_CONF=str(path))
        with ModuleHost(binaries.module, env, tmp_path / "log") as host:
            relay.left = 1
            host.login(pin=kms.api_key)
            (key,) = host.find(label=P256_KEY, kind=PRIVATE)
            for _ in range(10):
                relay.left = 2
                relay.cut()
                host.sign(key=key)
                assert relay.left == 0
