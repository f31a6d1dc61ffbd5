"""Deleted versions, further credential files, and refusals that have nothing to do with the key."""

import json

import pytest
from google_slot import RAW, refused

from services.google_identity import APIError, Principal
from services.google_kms import SIGNER_VERIFIER
from tls_material import written

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("kept", [[3], [5, 6], [1, 3], [1, 2, 3, 5], [10, 20, 21], [12]], ids=str)
def test_deleted_versions(slot, google, kept):
    for number in range(1, kept[-1]):
        google.rotate("www")
        if number not in kept:
            google.delete_version("www", number)
    slot.restrict(SIGNER_VERIFIER, "www", keys=["www"])
    if kept[0] <= 10:
        assert slot.show("www")["kid"] == f"www/{kept[-1]}"
    else:
        assert "cloudkms.cryptoKeyVersions.list" in slot.diagnosis()


@pytest.mark.parametrize("source", ["authorized_user", "service_account", "workforce_user"])
def test_impersonation(slot, google, source):
    content = google.impersonated(getattr(google, source)(Principal()))
    slot.configure(api_key=None, credentials_file=str(written(slot.credentials_file, json.dumps(content).encode())))
    assert slot.host().ecdsa() and google.oauth.calls[-1].path.endswith(":generateAccessToken")


def test_a_broken_shared_credential_fails_only_its_own_login(slot, google):
    slot.env["GOOGLE_APPLICATION_CREDENTIALS"] = str(written(slot.credentials_file, b'{"type": "future"}'))
    slot.configure(api_key=None)
    assert slot.host(google.pin).ecdsa()
    with refused("PIN_INCORRECT"):
        slot.host("configured")
    assert 'unsupported type "future"' in slot.log.read_text()


@pytest.mark.parametrize(
    ("error", "remedy"),
    [
        (APIError("PERMISSION_DENIED", "Prohibited.", violation="VPC_SERVICE_CONTROLS"), "perimeter"),
        (APIError("FAILED_PRECONDITION", "Billing is disabled for project 1."), "gcloud billing"),
    ],
)
def test_remedies(slot, google, error, remedy):
    google.api.tamper = lambda call, _: call.operation == "AsymmetricSign" and error.response
    assert remedy in slot.diagnosis()


def test_keys_with_special_needs(slot):
    slot.kmsctl("key", "generate", "ssh", "--type=rsa", "--size=2048", "--padding=raw-pkcs1")
    assert slot.show("ssh")["algorithm"] == RAW
    assert "protection_level" in slot.kmsctl("key", "generate", "k1", "--type=ec", "--curve=secp256k1", fails=True)
