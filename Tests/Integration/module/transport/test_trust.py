"""Whom the built module trusts. ServerVerificationTests.swift has the other TLS settings."""

import subprocess

import pytest
from certificates import Authority

pytestmark = pytest.mark.slow

# openssl's words for a certificate that leads to no trusted authority.
UNTRUSTED = "certificate"


@pytest.fixture
def other_ca(tmp_path) -> Authority:
    return Authority(tmp_path / "other-authority")


def test_authorities_in_the_configuration(attempt, front, authority, other_ca):
    with front() as server:
        url = f"https://localhost:{server.port}"
        assert attempt(url, ca_certs=authority.certificate.read_text())
        assert attempt(url, ca_certs=other_ca.certificate.read_text()).failed(UNTRUSTED)


def test_the_systems_authorities(attempt, front, authority, other_ca):
    right, wrong = str(authority.certificate), str(other_ca.certificate)
    with front() as server:
        url = f"https://localhost:{server.port}"
        assert attempt(url, {"SSL_CERT_FILE": right})
        assert attempt(url, {"SSL_CERT_FILE": wrong}).failed(UNTRUSTED)
        # A file of one's own is instead of the system's, unless both are wanted.
        assert attempt(url, {"SSL_CERT_FILE": right}, ca_certs_file=wrong).failed(UNTRUSTED)
        assert attempt(url, {"SSL_CERT_FILE": right}, ca_certs_file=wrong, ca_certs_system=True)
        assert attempt(url, {"SSL_CERT_FILE": wrong}, ca_certs_file=right, ca_certs_system=True)


def test_tls_1_1_is_not_spoken(attempt, identity, authority):
    own = identity("old")
    server = subprocess.Popen(
        ["openssl", "s_server", "-accept", "127.0.0.1:0", "-tls1_1", "-cipher", "ALL:@SECLEVEL=0", "-www",
         "-cert", own.certificate, "-key", own.key],
        stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
    )  # fmt: skip
    try:
        port = next(line for line in server.stdout if line.startswith("ACCEPT")).strip().rpartition(":")[2]
        assert attempt(f"https://localhost:{port}", ca_certs_file=str(authority.certificate)).failed("TLS 1.2")
    finally:
        server.kill()
        server.wait()
        server.stdout.close()


def test_another_name_than_the_endpoints(attempt, front, authority):
    """A private network: the KMS is reached by an address that its certificate does not know."""
    trusted = {"ca_certs_file": str(authority.certificate)}
    with front(host="kms.private.example") as server:
        assert attempt(server.url, **trusted).failed("subject name", "tls_server_name")
        server.names.clear()
        assert attempt(server.url, tls_server_name="kms.private.example", **trusted)
        assert set(server.names) == {"kms.private.example"}
        assert attempt(server.url, tls_server_name="other.example", **trusted).failed("subject name")
