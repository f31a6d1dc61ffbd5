"""CAA records with `accounturi`. Let's Encrypt and its staging CA are mocks: Pebble, behind a checking proxy."""

import re
import socket

import pytest
from legos import install_lego, lego_command

from pages import inline_code
from services.pebble import Pebble, PebbleFront
from services.tls_front import Relay

pytestmark = pytest.mark.slow

WWW = "www.example.com"


class LetsEncrypt(Relay):
    """A proxy that leads the two host names to two local CAs."""

    def __init__(self, production: PebbleFront, staging: PebbleFront):
        self.fronts = {"acme-v02": production, "acme-staging-v02": staging}
        self.records = None
        for front in self.fronts.values():
            front.rewrite = lambda *response, front=front: self.check(front.account, *response)

    def serve(self, peer: socket.socket):
        front = self.fronts[re.match(r"CONNECT (.*).api.letsencrypt.org:443", peer.recv(4096).decode())[1]]
        peer.sendall(b"HTTP/1.1 200 Connection established\r\n\r\n")
        self.join(peer, socket.create_connection(front.server_address))

    def check(self, account, path, status, headers, body):
        if path == "/directory":
            body["meta"]["caaIdentities"] = ["letsencrypt.org"]
        if "/finalize" in path and self.records is not None:
            if f'{WWW}. IN CAA 0 issue "letsencrypt.org; accounturi={account}"' not in self.records:
                detail = f'Rechecking CAA for "{WWW}" failed'
                return 403, headers, {"type": "urn:ietf:params:acme:error:caa", "detail": detail, "status": 403}
        return status, headers, body


@pytest.mark.parametrize("lego", ["debian", "newest", "5.3.1"])
def test_the_printed_records_permit_orders_and_tests(host, pebble, tmp_path, lego):
    with (
        Pebble(tmp_path / "staging", pebble.challenge_port) as second,
        PebbleFront(pebble) as production,
        PebbleFront(second) as staging,
        LetsEncrypt(production, staging) as ca,
    ):
        both = tmp_path / "cas.pem"
        both.write_bytes(pebble.ca_file.read_bytes() + second.ca_file.read_bytes())
        proxy = f"https_proxy=http://127.0.0.1:{ca.port}\nno_proxy=127.0.0.1,localhost\n"
        host.options_file.write_text(f"{proxy}LEGO_CA_CERTIFICATES={both}\nLEGO_CA_SERVER_NAME=127.0.0.1\n")
        host.directory = "https://acme-v02.api.letsencrypt.org/directory"
        install_lego(tmp_path, host.env, lego_command(lego))
        host.setup()
        host.adopt(WWW)
        issued = pebble.issued()
        real, test = host.site(*inline_code("security.md", "kmsctl site caa").split()[2:]).splitlines()
        assert (pebble.issued(), second.issued()) == (issued, 0) and test.endswith("; test orders")

        ca.records = real
        host.site("renew", WWW)
        output = host.site("renew", WWW, "--dry-run", code=6)
        assert f"caa for {WWW}" in output and re.search('accounturi=(.*)"', test)[1] in output.splitlines()[-1]
        assert "permit both" in host("status", "--state", host.state, code=2)
        ca.records += test
        assert "would not store" not in host.site("renew", WWW, "--dry-run")
        host("status", "--state", host.state)
