"""The certificate and the key file of a TLS site."""

from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from cryptography.hazmat.primitives.asymmetric.types import PublicKeyTypes
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat

RSA, RSA3072, RSA4096, P256, P384 = "RSA-2048", "RSA-3072", "RSA-4096", "P-256", "P-384"
RSA_BITS = {RSA: 2048, RSA3072: 3072, RSA4096: 4096}
CURVES = {P256: ec.SECP256R1(), P384: ec.SECP384R1()}
# The clients verify nothing, so the issuer needs no certificate.
ISSUER_KEY = ec.generate_private_key(ec.SECP256R1())


@dataclass(frozen=True)
class Site:
    certificate: Path
    # A private key or a key reference.
    key: Path

    @classmethod
    def named(cls, name: str, directory: Path) -> "Site":
        return cls(directory / f"{name}.crt", directory / f"{name}.key")


def write_certificate(path: Path, public_key: PublicKeyTypes) -> None:
    assert isinstance(public_key, rsa.RSAPublicKey | ec.EllipticCurvePublicKey)
    name, now = x509.Name.from_rfc4514_string(f"CN={path.stem}"), datetime.now(UTC)
    builder = x509.CertificateBuilder(name, name, public_key, x509.random_serial_number(), now, now + timedelta(days=1))
    path.write_bytes(builder.sign(ISSUER_KEY, SHA256()).public_bytes(Encoding.PEM))


def with_private_key(kind: str, name: str, directory: Path) -> Site:
    """A site that needs no KMS."""
    key = ec.generate_private_key(CURVES[kind]) if kind in CURVES else rsa.generate_private_key(65537, RSA_BITS[kind])
    site = Site.named(name, directory)
    site.key.write_bytes(key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()))
    write_certificate(site.certificate, key.public_key())
    return site
