"""A vault's certificate has no issuers, so code-signing.md adds them with `certificates`."""

import zipfile

import pytest
from cryptography.hazmat.primitives.serialization import pkcs7

from clients.client_token import ClientToken
from clients.java_token import JavaToken
from tls_material import make_ca, written

pytestmark = pytest.mark.slow


def test_a_jar_gets_the_intermediate(slot, vault, rsa_key, tmp_path):
    issuer = make_ca().intermediate("intermediate")
    leaf = vault.add("release", rsa_key).certificate = issuer.issue("release", rsa_key)
    env = slot.environment(certificates=str(written(tmp_path / "issuer.pem", issuer.pem)))
    java = JavaToken(ClientToken(slot.binaries.module, "configured", env), tmp_path)
    java.jarsigner(jar := java.jar(b"content"), "release")
    with zipfile.ZipFile(jar) as archive:
        assert set(pkcs7.load_der_pkcs7_certificates(archive.read("META-INF/RELEASE.RSA"))) == {
            leaf,
            issuer.certificate,
        }
