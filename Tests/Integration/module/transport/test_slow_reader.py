"""A KMS that is there and reads slowly: its window is closed for longer than a dead host is waited for."""

import socket
import time

import pytest

from module_host import ModuleHost
from processes import NEVER, clean_environment
from services.tls_front import Relay

pytestmark = pytest.mark.slow

# The module gives up a host that acknowledges nothing after 3 seconds.
PAUSE = 5.0
SIZE = 8 << 20


class SlowReader(Relay):
    """Passes everything to the KMS, with a pause in the first long message. `pauses` counts those."""

    def __init__(self, kms_port: int):
        self.pauses = 0
        self._kms_port = kms_port
        self._passed = 0

    def serve(self, peer: socket.socket):
        self._peer = peer
        self.join(peer, socket.create_connection(("127.0.0.1", self._kms_port)))

    def passed(self, source: socket.socket, chunk: bytes):
        if source is not self._peer:
            return
        self._passed += len(chunk)
        if self._passed > 1 << 20 and not self.pauses:
            self.pauses += 1
            # Not a condition that is waited for, but the fault itself.
            time.sleep(PAUSE)


def test_a_closed_window_is_no_dead_host(binaries, kms, settings, tmp_path):
    with SlowReader(kms.port) as relay:
        path = settings(
            f"https://127.0.0.1:{relay.port}", ca_certs_file=str(kms.ca_file), retry_timeout_millis=NEVER * 1000
        )
        with ModuleHost(binaries.module, clean_environment(KMS_PKCS11_CONF=str(path)), tmp_path / "log") as host:
            host.login(pin=kms.api_key)
            key = host.generate(label="slow-reader")
            began = time.monotonic()
            try:
                assert host.encrypt(key=key, size=SIZE) >= SIZE
            finally:
                host.destroy(key=key)
            assert relay.pauses == 1 and time.monotonic() - began >= PAUSE
