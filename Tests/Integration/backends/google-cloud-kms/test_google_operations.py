"""Signatures, decryption and MACs with each algorithm, and with a service that fails."""

import hashlib
import hmac
from contextlib import suppress

import pytest
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric.utils import encode_dss_signature
from google_slot import HMAC, MESSAGE, OAEP, P256, PKCS1, PSS, RAW, cached_key, refused, verify

import cryptoki as ck
from services.google_identity import APIError
from services.google_keys import padding_of, resource_name

slow = pytest.mark.slow
SHA256 = hashlib.sha256(MESSAGE).digest()
DIGEST_INFO = bytes.fromhex("3031300d060960864801650304020105000420") + SHA256
ECDSA = [((f"ECDSA_{name}",), MESSAGE, name) for name in ("SHA1", "SHA256", "SHA384", "SHA512")]
# Algorithm: mechanisms, with their input and hash.
SIGNATURES = {
    P256: [*ECDSA, (("ECDSA",), SHA256, "SHA256")],
    "EC_SIGN_P384_SHA384": ECDSA,
    "EC_SIGN_SECP256K1_SHA256": ECDSA,
    "EC_SIGN_ED25519": [(("EDDSA",), MESSAGE, None)],
    PSS: [(("RSA_PKCS_PSS", "SHA256", 32), SHA256, None), (("SHA256_RSA_PKCS_PSS", "SHA256", 32), MESSAGE, None)],
    PKCS1: [(("RSA_PKCS",), DIGEST_INFO, None), (("SHA256_RSA_PKCS",), MESSAGE, None)],
    RAW: [(("RSA_PKCS",), DIGEST_INFO, "SHA256")]
    + [((f"{name}_RSA_PKCS",), MESSAGE, name) for name in ("SHA1", "SHA256", "SHA384", "SHA3_256")],
    "RSA_SIGN_PSS_4096_SHA512": [(("SHA512_RSA_PKCS_PSS", "SHA512", 64), MESSAGE, None)],
    "RSA_SIGN_PKCS1_4096_SHA512": [(("SHA512_RSA_PKCS",), MESSAGE, None)],
}


@pytest.mark.parametrize(
    "algorithm", [pytest.param(one, marks=() if one in (P256, PSS, PKCS1) else slow) for one in SIGNATURES]
)
def test_each_signature_is_one_request(google, slot, algorithm):
    public_key, host = google.make_key("k", algorithm, cached_key(algorithm)).public_key(), slot.host()
    key = host.key("k")
    for mechanism, data, digest in SIGNATURES[algorithm]:
        google.operations.clear()
        signature = host.sign(mechanism, key, data)
        assert google.operations == {"AsymmetricSign": 1}
        assert host.verify(mechanism, host.key("k", ck.CKO_PUBLIC_KEY), signature, data) == ck.CKR_OK
        if "ECDSA" in mechanism[0]:
            size = public_key.key_size // 8
            signature = encode_dss_signature(int.from_bytes(signature[:size]), int.from_bytes(signature[size:]))
        verify(public_key, algorithm, signature, digest and getattr(hashes, digest)())


@slow
def test_another_padding_or_hash_is_refused_locally(google, slot):
    for algorithm in (PSS, PKCS1, RAW, OAEP, HMAC):
        google.make_key(algorithm.lower(), algorithm, cached_key(algorithm))
    host = slot.host()
    for algorithm, mechanism, advice in [
        (PSS, ("SHA256_RSA_PKCS",), "rsa_pss_rsae_sha256"),
        (PSS, ("RSA_PKCS",), "rsa_pss_rsae_sha256"),
        (PSS, ("RSA_PKCS_PSS", "SHA512", 64), "rsa_pss_rsae_sha256"),
        (PKCS1, ("RSA_PKCS_PSS", "SHA256", 32), "RSA+SHA256"),
        (PKCS1, ("SHA384_RSA_PKCS",), "ssl_protocols TLSv1.2;"),
        (RAW, ("RSA_PKCS_PSS", "SHA256", 32), "ssl_protocols TLSv1.2;"),
        (OAEP, ("RSA_PKCS_OAEP", "SHA1"), ""),
        (HMAC, ("SHA512_HMAC",), ""),
    ]:
        key = host.key(algorithm.lower(), ck.CKO_SECRET_KEY if algorithm == HMAC else ck.CKO_PRIVATE_KEY)
        start, initialize = len(host.log()), host.C_DecryptInit if algorithm == OAEP else host.C_SignInit
        assert initialize(mechanism, key) == ck.CKR_MECHANISM_INVALID, (algorithm, mechanism)
        assert algorithm in host.log()[start:] and advice in host.log()[start:]
    for algorithm, mechanism, data in [
        (PSS, ("RSA_PKCS_PSS", "SHA256", 20), SHA256),
        (PKCS1, ("RSA_PKCS",), SHA256),
        (RAW, ("RSA_PKCS",), bytes(246)),
    ]:
        with refused("MECHANISM_.*|DATA_.*"):
            host.sign(mechanism, host.key(algorithm.lower()), data)
    assert {call.method for call in google.api.calls} == {"GET"}
    # With a list of PSS mechanisms, pkcs11-provider would change the key's type.
    assert host.query(host.key(PSS.lower()), ck.CKA_ALLOWED_MECHANISMS)[1] in ([0], [ck.UNAVAILABLE])


@slow
@pytest.mark.parametrize("size, digest", [(2048, "SHA1"), (2048, "SHA256"), pytest.param(4096, "SHA512", marks=slow)])
def test_decryption(google, slot, size, digest):
    """For an empty plaintext, the response has no `plaintext` field."""
    algorithm, mechanism = f"RSA_DECRYPT_OAEP_{size}_{digest}", ("RSA_PKCS_OAEP", digest)
    public_key, host = google.make_key("k", algorithm).public_key(), slot.host()
    for plaintext in (MESSAGE, b""):
        assert host.decrypt(mechanism, host.key("k"), public_key.encrypt(plaintext, padding_of(algorithm))) == plaintext
    with refused("ENCRYPTED_DATA_INVALID"):
        host.decrypt(mechanism, host.key("k"), b"\1" * (size // 8))
    with refused("KEY_FUNCTION_NOT_PERMITTED"):
        host.sign(("SHA256_RSA_PKCS",), host.key("k"), MESSAGE)


@slow
def test_hmac(google, slot):
    host = slot.host()
    for digest in ("SHA1", "SHA224", "SHA256", "SHA384", "SHA512"):
        mac = hmac.digest(google.make_key(digest, f"HMAC_{digest}"), MESSAGE, digest)
        key, mechanism = host.key(digest, ck.CKO_SECRET_KEY), (digest.replace("SHA1", "SHA_1") + "_HMAC",)
        assert host.sign(mechanism, key, MESSAGE[:5], MESSAGE[5:]) == mac
        assert host.verify(mechanism, key, mac, MESSAGE) == ck.CKR_OK
        assert host.verify(mechanism, key, mac, b"another message") == ck.CKR_SIGNATURE_INVALID
    assert (google.operations["MacSign"], google.operations["MacVerify"]) == (5, 10)
    with refused("DATA_LEN_RANGE"):
        host.sign(mechanism, key, bytes(65537))


def tamper(google, operation: str, change, times: int = 10**6) -> list:
    """Replaces the next responses to an operation with `change(value)`; returns a growing list of those calls."""
    changed = []

    def replace(call, value):
        if call.operation == operation and len(changed) < times:
            changed.append(call)
            return change(value)

    google.api.tamper = replace
    return changed


@pytest.fixture
def actions(google, slot):
    """For each operation, a function that makes the module send it."""
    ciphertext = google.make_key("oaep", OAEP, cached_key(OAEP)).public_key().encrypt(MESSAGE, padding_of(OAEP))
    mac = hmac.digest(google.make_key("mac", HMAC), MESSAGE, "sha256")
    slot.configure(cache_ttl=0)
    host = slot.host()
    signer, decrypter, secret = host.key(), host.key("oaep"), host.key("mac", ck.CKO_SECRET_KEY)

    def find_a_new_key():
        google.make_key(name := f"key-{len(google.api.calls)}")
        host.find({ck.CKA_LABEL: name})

    return {
        "AsymmetricSign": lambda: host.ecdsa(signer),
        "AsymmetricDecrypt": lambda: host.decrypt(("RSA_PKCS_OAEP", "SHA256"), decrypter, ciphertext),
        "MacSign": lambda: host.sign(("SHA256_HMAC",), secret, MESSAGE),
        "MacVerify": lambda: ck.check(host.verify(("SHA256_HMAC",), secret, mac, MESSAGE), "C_Verify"),
        "GetPublicKey": find_a_new_key,
        "ListCryptoKeyVersions": find_a_new_key,
        "ListCryptoKeys": host.find,
    }


INTEGRITY_FIELDS = {
    "AsymmetricSign": ["signatureCrc32c", "verifiedDigestCrc32c", "name"],
    "AsymmetricDecrypt": ["plaintextCrc32c", "verifiedCiphertextCrc32c"],
    "MacSign": ["macCrc32c", "verifiedDataCrc32c", "name"],
    "MacVerify": ["verifiedDataCrc32c", "verifiedMacCrc32c", "verifiedSuccessIntegrity", "success", "name"],
    "GetPublicKey": ["pemCrc32c", "name"],
}


@slow
@pytest.mark.parametrize(
    "operation", ["AsymmetricSign", *(pytest.param(one, marks=slow) for one in list(INTEGRITY_FIELDS)[1:])]
)
def test_a_corrupt_response_gets_three_attempts(google, actions, operation):
    for field in INTEGRITY_FIELDS[operation]:

        def remove(value):
            return 200, {name: value[name] for name in value if name != field}

        def alter(value):
            return 200, value | {field: False if value[field] is True else value[field] + "1"}

        for change in (remove, alter):
            tamper(google, operation, change, times=2)
            actions[operation]()
            attempts = tamper(google, operation, change)
            with refused("DEVICE_ERROR"):
                actions[operation]()
            assert len(attempts) == 3, field


def mutations(value):
    """Copies of a JSON value in which one part is replaced."""
    yield from (None, [], {}, "", "/", -1, 1e99, "9" * 30, resource_name("www/" + "9" * 30), resource_name("www/-1"))
    if isinstance(value, dict):
        yield from (value | {name: changed} for name in value for changed in mutations(value[name]))
    elif isinstance(value, list):
        yield from ([changed] for changed in mutations(value[0]))
        yield value * 2


@slow
@pytest.mark.parametrize("operation", [*INTEGRITY_FIELDS, "ListCryptoKeyVersions", "ListCryptoKeys"])
def test_malformed_responses_do_not_crash(google, actions, operation):
    samples, error = [], APIError("FAILED_PRECONDITION", "No.", violation="KEY_DISABLED").response[1]
    tamper(google, operation, samples.append)
    actions[operation]()
    changes = [lambda value, n=n: (200, list(mutations(value))[n]) for n, _ in enumerate(mutations(samples[0]))]
    fixed = [(200, b""), (200, b"<html>\xff"), (200, b"[" * 100_000), *((400, body) for body in mutations(error))]
    for change in changes + [lambda _, response=response: response for response in fixed]:
        changed = tamper(google, operation, change, times=1)
        with suppress(ck.Refused):
            actions[operation]()
        assert changed
    actions["AsymmetricSign"]()


@slow
def test_transient_errors_are_retried_and_others_are_not(google, slot):
    host = slot.host()
    for status in ("RESOURCE_EXHAUSTED", "UNAVAILABLE", "DEADLINE_EXCEEDED"):
        failures = tamper(google, "AsymmetricSign", lambda _: APIError(status, "Try later.").response, times=1)
        assert host.ecdsa() and failures
    for error, value in [
        (APIError("PERMISSION_DENIED", "Signing is denied."), "KEY_FUNCTION_NOT_PERMITTED"),
        (APIError("FAILED_PRECONDITION", "It is disabled.", violation="KEY_DISABLED"), "KEY_FUNCTION_NOT_PERMITTED"),
        (APIError("NOT_FOUND", "It is gone."), "KEY_HANDLE_INVALID"),
    ]:
        failures = tamper(google, "AsymmetricSign", lambda _: error.response)
        with refused(value):
            host.ecdsa()
        assert len(failures) == 1 and error.response[1]["error"]["message"][:-1] in host.log()
