"""Certificates of every kind that agents meet, made with the cryptography package."""

import datetime
from dataclasses import dataclass
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from cryptography.x509.oid import NameOID

NOW = datetime.datetime.now(datetime.timezone.utc).replace(microsecond=0)
DAY = datetime.timedelta(days=1)


def make_key(kind: str = "ec"):
    return rsa.generate_private_key(65_537, 2_048) if kind == "rsa" else ec.generate_private_key(ec.SECP256R1())


def key_der(key, encoding=serialization.Encoding.DER) -> bytes:
    return key.private_bytes(
        encoding, serialization.PrivateFormat.TraditionalOpenSSL, serialization.NoEncryption()
    )


def name(text: str) -> x509.Name:
    return x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, text)])


@dataclass
class CA:
    certificate: x509.Certificate
    key: object

    @property
    def pem(self) -> bytes:
        return self.certificate.public_bytes(serialization.Encoding.PEM)

    def issue(self, host: str, key, begin=NOW - DAY, end=NOW + 30 * DAY, san: bool = True, authority: bool = False,
              extensions=()):  # fmt: skip
        """A certificate over the key's public half. Spaces separate several hosts."""
        builder = (
            x509.CertificateBuilder().subject_name(name(host)).issuer_name(self.certificate.subject)
            .public_key(key.public_key()).serial_number(x509.random_serial_number())
            .not_valid_before(begin).not_valid_after(end)
            .add_extension(x509.BasicConstraints(ca=authority, path_length=None), critical=True)
        )  # fmt: skip
        if san:
            builder = builder.add_extension(x509.SubjectAlternativeName(map(x509.DNSName, host.split())), critical=False)
        for extension in extensions:
            builder = builder.add_extension(extension, critical=False)
        return builder.sign(self.key, hashes.SHA256())

    def intermediate(self, text: str) -> "CA":
        key = make_key()
        return CA(self.issue(text, key, san=False, authority=True), key)


def make_ca(text: str = "Agents' test CA", end=NOW + 60 * DAY) -> CA:
    key = make_key()
    certificate = (
        x509.CertificateBuilder().subject_name(name(text)).issuer_name(name(text)).public_key(key.public_key())
        .serial_number(x509.random_serial_number()).not_valid_before(NOW - 2 * DAY).not_valid_after(end)
        .add_extension(x509.BasicConstraints(ca=True, path_length=None), critical=True)
        .add_extension(x509.SubjectKeyIdentifier.from_public_key(key.public_key()), critical=False)
        .add_extension(x509.KeyUsage(False, False, False, False, False, True, True, False, False), critical=True)
        .sign(key, hashes.SHA256())
    )  # fmt: skip
    return CA(certificate, key)


def written(path: Path, content: bytes) -> Path:
    path.write_bytes(content)
    path.chmod(0o600)
    return path
