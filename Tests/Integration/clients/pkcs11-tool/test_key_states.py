"""Keys that somebody has revoked or switched off at the KMS."""

import secrets
import time

import pytest

from clients import openssl_program as openssl
from processes import output_of, wait_until

pytestmark = pytest.mark.slow


@pytest.fixture
def sealed(own, kms):
    """A key of the token by its kid, and how to decrypt what somebody has encrypted to it."""
    name = f"state-{secrets.token_hex(4)}"
    pair = own.generate_pair("rsa:2048", name, "01")
    (key,) = [one for one in kms.json("key", "list") if one["name"] == name]
    ciphertext = own.file("sealed", openssl.encrypt_to(pair.public_key, b"kept", "rsa_padding_mode:pkcs1"))
    return key["kid"], ["--decrypt", "--mechanism", "RSA-PKCS", "--id", pair.id, "--input-file", ciphertext]


@pytest.mark.parametrize("code, state", [("CessationOfOperation", "Deactivated"), ("KeyCompromise", "Compromised")])
def test_a_revoked_key_decrypts_and_does_not_sign(own, kms, sealed, code, state):
    kid, decrypt = sealed
    kms.ask("POST", f"/crypto/v1/keys/{kid}/revoke", {"code": code, "message": "test"})
    # The revocation sets the deactivation date. Once that is in the past, it must not count as an expiry.
    revoked = int(time.time())
    assert own.output(*decrypt) == b"kept"
    wait_until(lambda: int(time.time()) > revoked, "the next second")
    data = own.file("data", b"abc")
    text = own.refused("--sign", "--mechanism", "SHA256-RSA-PKCS", "--id", "01", "--input-file", data)
    assert f"cannot be used: it is {state} at the KMS" in text and "expir" not in text


def test_a_disabled_key_does_nothing(own, kms, sealed):
    kid, decrypt = sealed
    kms.ask("PATCH", f"/crypto/v1/keys/{kid}", {"enabled": False})
    text = output_of(own.login(*decrypt, "--output-file", own.directory / "output", check=False))
    assert "CKR_KEY_FUNCTION_NOT_PERMITTED" in text and "it is disabled at the KMS" in text
    kms.ask("PATCH", f"/crypto/v1/keys/{kid}", {"enabled": True})
    assert own.output(*decrypt) == b"kept"
