"""An OCSP responder for one certificate."""

import socket
from datetime import UTC, datetime, timedelta
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.x509 import ocsp

from certificates import Authority
from services.tls_front import Relay


class OCSPResponder(Relay):
    """Sends the certificate's status in response to every GET request; usable with `with`."""

    def __init__(self, authority: Authority, certificate: Path):
        self.is_revoked = False
        self._certificate = x509.load_pem_x509_certificate(certificate.read_bytes())
        self._issuer = x509.load_pem_x509_certificate(authority.certificate.read_bytes())
        self._key = serialization.load_pem_private_key((authority.directory / "ca.key").read_bytes(), None)

    @property
    def url(self) -> str:
        return f"http://127.0.0.1:{self.port}/"

    def serve(self, peer: socket.socket):
        with peer.makefile("rb") as request:
            while request.readline().strip():
                pass
        peer.sendall(b"HTTP/1.0 200 OK\r\nContent-Type: application/ocsp-response\r\n\r\n" + self._response())

    def _response(self) -> bytes:
        now = datetime.now(UTC)
        builder = ocsp.OCSPResponseBuilder().add_response(
            cert=self._certificate,
            issuer=self._issuer,
            algorithm=hashes.SHA1(),
            cert_status=ocsp.OCSPCertStatus.REVOKED if self.is_revoked else ocsp.OCSPCertStatus.GOOD,
            this_update=now,
            next_update=now + timedelta(days=1),
            revocation_time=now if self.is_revoked else None,
            revocation_reason=None,
        )
        builder = builder.responder_id(ocsp.OCSPResponderEncoding.HASH, self._issuer).certificates([self._issuer])
        return builder.sign(self._key, hashes.SHA256()).public_bytes(serialization.Encoding.DER)
