"""The key exchange of the connection to kmsd, as the network shows it."""

import socket

import pytest
from ml_dsa_slot import NEW, OLD

from services.tls_front import Relay

pytestmark = pytest.mark.slow

X25519_MLKEM768 = 0x11EC
KEY_SHARE = 51


class Onlooker(Relay):
    """Keeps what the server sends on each connection."""

    def __init__(self, port: int):
        self._port = port
        self.responses: dict[socket.socket, bytes] = {}

    def serve(self, peer: socket.socket):
        server = socket.create_connection(("127.0.0.1", self._port))
        self.responses[server] = b""
        self.join(peer, server)

    def passed(self, source: socket.socket, chunk: bytes):
        if source in self.responses:
            self.responses[source] += chunk


def chosen_group(server_hello: bytes) -> int:
    """See RFC 8446, section 4.1.3. The session ID begins after both headers, the version and the random bytes."""
    extensions = server_hello[44 + server_hello[43] + 5 :]
    while int.from_bytes(extensions[:2]) != KEY_SHARE:
        assert extensions, "the server sent no key share"
        extensions = extensions[4 + int.from_bytes(extensions[2:4]) :]
    return int.from_bytes(extensions[4:6])


@pytest.mark.parametrize("openssl", [NEW, OLD])
def test_the_module_and_kmsd_agree_on_ml_kem_with_openssl_3_5(connect, backends, openssl):
    with Onlooker(backends("kmsd").server.port) as network:
        connect("kmsd", openssl, api_endpoint=f"https://127.0.0.1:{network.port}").host()
    assert {chosen_group(response) == X25519_MLKEM768 for response in network.responses.values()} == {openssl == NEW}
