"""Google's SDK checks the mock, and the module's requests are compared with the SDK's.

The SDK is imported only after the metadata variables point at the mock.
"""

import hashlib
import hmac
import os
import socket

import pytest
from cryptography.hazmat.primitives import keywrap
from cryptography.hazmat.primitives.serialization import load_pem_public_key
from google_slot import FLOWS, HMAC, MESSAGE, OAEP, P256, PKCS1, PSS, RAW, cached_key, verify

import cryptoki as ck
from services.google_identity import KMS_SCOPE, Call, Principal, jwt_parts
from services.google_keys import RING, crc32c, padding_of, pkcs8, resource_name
from services.google_kms import SIGNER_VERIFIER

pytestmark = pytest.mark.slow

KEY, VERSION, WWW = resource_name("k"), resource_name("k/1"), resource_name("www/1")
SHA256 = hashlib.sha256(MESSAGE).digest()
DIGEST = {"digest": {"sha256": SHA256}, "digest_crc32c": crc32c(SHA256)}
DATA = {"data": MESSAGE, "data_crc32c": crc32c(MESSAGE)}
TEMPLATE = {"purpose": "ASYMMETRIC_SIGN", "version_template": {"algorithm": P256, "protection_level": "SOFTWARE"}}
NEW_KEY = {"parent": RING, "crypto_key_id": "k", "crypto_key": TEMPLATE}
JOB = {"import_method": "RSA_OAEP_3072_SHA256_AES_256", "protection_level": "SOFTWARE"}


@pytest.fixture
def connect(google, monkeypatch):
    """Creates SDK clients that can reach only the mock."""
    resolve, ports = socket.getaddrinfo, {google.port, google.oauth.port, google.metadata.port}

    def only_the_mock(host, port, *arguments):
        assert host in ("localhost", "127.0.0.1") and port in ports, f"the SDK tried to reach {host}:{port}"
        return resolve("127.0.0.1", port, *arguments)

    monkeypatch.setattr(socket, "getaddrinfo", only_the_mock)
    for name in [name for name in os.environ if name.startswith("GOOGLE_") or name.lower().endswith("_proxy")]:
        monkeypatch.delenv(name)
    for name, value in (google.environment | {"REQUESTS_CA_BUNDLE": str(google.ca_file)}).items():
        monkeypatch.setenv(name, value)
    # The SDK may have been imported with the address of an earlier test's mock.
    monkeypatch.setattr(
        "google.auth.compute_engine._metadata._GCE_METADATA_HOST", google.environment["GCE_METADATA_HOST"]
    )

    def client(credential: str | dict):
        options = {"api_endpoint": f"localhost:{google.port}"}
        return google.kms_v1.KeyManagementServiceClient(
            transport="rest", credentials=sdk_credential(credential), client_options=options
        )

    return client


@pytest.fixture
def sdk(google, connect):
    return connect(google.pin)


def sdk_import(sdk, key, job_id: str):
    sdk.create_crypto_key(NEW_KEY | {"skip_initial_version_creation": True})
    job = sdk.create_import_job(parent=RING, import_job_id=job_id, import_job=JOB)
    assert job.state.name == "PENDING_GENERATION" and not job.public_key.pem
    public_key, aes_key = load_pem_public_key(sdk.get_import_job(name=job.name).public_key.pem.encode()), os.urandom(32)
    wrapped = public_key.encrypt(aes_key, padding_of(OAEP)) + keywrap.aes_key_wrap_with_padding(aes_key, pkcs8(key))
    request = {"parent": KEY, "algorithm": P256, "import_job": job.name, "wrapped_key": wrapped}
    assert sdk.import_crypto_key_version(request).state.name == "PENDING_IMPORT"
    assert load_pem_public_key(sdk.get_public_key(name=VERSION).pem.encode()) == key.public_key()


# The SDK checks the mock


def test_mock_checksums():
    assert (crc32c(b"123456789"), crc32c(bytes(32))) == (3808858755, 2324772522)


@pytest.mark.parametrize("algorithm", [P256, PSS, PKCS1, "EC_SIGN_ED25519"])
def test_mock_signatures(google, sdk, algorithm):
    google.make_key("k", algorithm)
    public = sdk.get_public_key(name=VERSION)
    signed = sdk.asymmetric_sign({"name": VERSION} | (DIGEST if "SHA256" in algorithm else DATA))
    verify(load_pem_public_key(public.pem.encode()), algorithm, signed.signature)
    assert (public.name, public.algorithm.name, public.pem_crc32c) == (VERSION, algorithm, crc32c(public.pem.encode()))
    assert (signed.name, signed.signature_crc32c) == (VERSION, crc32c(signed.signature))
    assert signed.verified_digest_crc32c != signed.verified_data_crc32c


def test_mock_pages_and_import(google, sdk):
    sdk_import(sdk, cached_key(P256), "job")
    google.ring.page_sizes = [0, 1, 0]
    assert [len(page.crypto_keys) for page in sdk.list_crypto_keys(parent=RING).pages] == [0, 1, 0, 1]


def test_mock_errors(google, sdk, connect):
    from google.api_core import exceptions

    signer = connect(google.ready_token(Principal(SIGNER_VERIFIER, "www")))
    google.ring.pending_polls = 5
    sdk.create_crypto_key(NEW_KEY)
    for error, text, call in [
        (exceptions.BadRequest, "KEY_PENDING_GENERATION", lambda: sdk.get_public_key(name=VERSION)),
        (exceptions.BadRequest, "purpose", lambda: sdk.mac_sign({"name": WWW} | DATA)),
        (exceptions.Conflict, "already exists", lambda: sdk.create_crypto_key(NEW_KEY)),
        (exceptions.NotFound, "not found", lambda: signer.get_public_key(name=resource_name("www/2"))),
        (exceptions.Forbidden, "viewPublicKey", lambda: signer.get_public_key(name=resource_name("none/1"))),
        (exceptions.Forbidden, "cryptoKeyVersions.get", lambda: signer.get_crypto_key_version(name=WWW)),
    ]:
        with pytest.raises(error, match=text):
            call()
    for mistake in (DIGEST | {"digest_crc32c": 1}, DIGEST | {"digest": {"sha384": bytes(48)}}, DATA):
        with pytest.raises(exceptions.BadRequest):
            sdk.asymmetric_sign({"name": WWW} | mistake)
        assert google.problems.pop()
    google.throttle = lambda: True
    with pytest.raises(exceptions.TooManyRequests):
        sdk.get_public_key(name=WWW)


# The module sends what the SDK sends


def api_requests(google) -> list[tuple]:
    """Removes and returns the recorded requests, without the values that a client is free to choose."""
    calls, google.api.calls = google.api.calls, []
    for message in (call.message for call in calls):
        if hasattr(message, "page_size"):
            message.page_size = 0
        if hasattr(message, "wrapped_key"):
            message.wrapped_key = b""
    return [
        (call.operation, call.method, call.path, call.bearer, sorted(set(call.fields) - {"name"}), str(call.message))
        for call in calls
    ]


def assert_same(by_module: list[tuple], by_sdk: list[tuple]):
    """The module can send additional reads."""
    assert by_sdk and [request for request in by_sdk if request not in by_module] == [], by_module
    assert [request for request in by_module if request not in by_sdk and request[1] != "GET"] == []


@pytest.mark.parametrize(
    "algorithm, mechanism, fields",
    [
        (P256, ("ECDSA_SHA256",), DIGEST),
        (PSS, ("SHA256_RSA_PKCS_PSS", "SHA256", 32), DIGEST),
        (PKCS1, ("SHA256_RSA_PKCS",), DIGEST),
        (RAW, ("RSA_PKCS",), DATA),
        ("EC_SIGN_ED25519", ("EDDSA",), DATA),
    ],
)
def test_sign_requests(google, slot, sdk, algorithm, mechanism, fields):
    google.make_key("k", algorithm)
    host = slot.host()
    host.sign(mechanism, host.key("k"), MESSAGE)
    by_module = api_requests(google)
    sdk.get_public_key(name=VERSION)
    sdk.asymmetric_sign({"name": VERSION} | fields)
    assert_same(by_module, api_requests(google))


@pytest.mark.parametrize("suffix", ["", "_EXTERNAL_MU"])
def test_ml_dsa_requests(google, slot, sdk, suffix):
    key = google.make_key("k", f"PQ_SIGN_ML_DSA_65{suffix}").public_key()
    host = slot.host()
    host.sign(("ML_DSA",), host.key("k"), MESSAGE)
    by_module = api_requests(google)
    raw = sdk.get_public_key({"name": VERSION, "public_key_format": "NIST_PQC"}).public_key.data
    mu = hashlib.shake_256(hashlib.shake_256(raw).digest(64) + bytes(2) + MESSAGE).digest(64)
    fields = {"digest": {"external_mu": mu}, "digest_crc32c": crc32c(mu)} if suffix else DATA
    key.verify(sdk.asymmetric_sign({"name": VERSION} | fields).signature, MESSAGE)
    assert_same(by_module, api_requests(google))


def test_decrypt_and_mac_requests(google, slot, sdk):
    ciphertext = google.make_key("k", OAEP).public_key().encrypt(MESSAGE, padding_of(OAEP))
    mac, host = hmac.digest(google.make_key("mac", HMAC), MESSAGE, "sha256"), slot.host()
    host.decrypt(("RSA_PKCS_OAEP", "SHA256"), host.key("k"), ciphertext)
    key = host.key("mac", ck.CKO_SECRET_KEY)
    host.verify(("SHA256_HMAC",), key, host.sign(("SHA256_HMAC",), key, MESSAGE), MESSAGE)
    by_module = api_requests(google)
    request = {"name": VERSION, "ciphertext": ciphertext, "ciphertext_crc32c": crc32c(ciphertext)}
    assert sdk.asymmetric_decrypt(request).plaintext == MESSAGE
    request = {"name": resource_name("mac/1")} | DATA
    assert sdk.mac_sign(request).mac == mac
    assert sdk.mac_verify(request | {"mac": mac, "mac_crc32c": crc32c(mac)}).success
    assert_same(by_module, api_requests(google))


def test_management_requests(google, slot, sdk):
    google.ring.collections.clear()
    google.ring.page_sizes = [0]
    generate = "generate k --type ec --curve P-256"
    for command in (generate, "list", "rotate k", "disable k/1", "enable k/1", "delete k/1 --yes"):
        slot.kmsctl("key", *command.split())
    by_module = api_requests(google)
    google.ring.collections.clear()
    sdk.create_crypto_key(NEW_KEY)
    assert sdk.get_crypto_key_version(name=VERSION).state.name == "ENABLED"
    assert [key.name for key in sdk.list_crypto_keys(parent=RING)] == [KEY]
    assert [version.name for version in sdk.list_crypto_key_versions(parent=KEY)] == [VERSION]
    sdk.create_crypto_key_version(parent=KEY, crypto_key_version={})
    for state in ("DISABLED", "ENABLED"):
        update = {"crypto_key_version": {"name": VERSION, "state": state}, "update_mask": {"paths": ["state"]}}
        assert sdk.update_crypto_key_version(update).state.name == state
    assert sdk.destroy_crypto_key_version(name=VERSION).state.name == "DESTROY_SCHEDULED"
    assert_same(by_module, api_requests(google))


def test_import_requests(google, slot, sdk):
    slot.import_key("k", cached_key(P256))
    by_module, (job_id,) = api_requests(google), google.ring.collections[f"{RING}/importJobs"]
    google.ring.collections.clear()
    sdk_import(sdk, cached_key(P256), job_id)
    assert_same(by_module, api_requests(google))


def sdk_credential(content: str | dict):
    """The SDK's credential for an access token, or for the result of `Slot.use`."""
    from google.auth import compute_engine, identity_pool
    from google.oauth2 import credentials, service_account

    if isinstance(content, str):
        return credentials.Credentials(content)
    match content.get("type"):
        case "service_account":
            return service_account.Credentials.from_service_account_info(content)
        case "authorized_user":
            # The SDK ignores the file's token_uri.
            return credentials.Credentials.from_authorized_user_info(content).with_token_uri(content["token_uri"])
        case "external_account":
            return identity_pool.Credentials.from_info(content, scopes=[KMS_SCOPE])
    return compute_engine.Credentials(universe_domain="googleapis.com")


def login_requests(google) -> list:
    """Removes and returns the recorded token requests, and describes the credential of the last API request."""

    def describe(call: Call):
        fields = {name: value for name, value in call.fields.items() if value is not None}
        query = {name: value for name, value in call.query.items() if name != "scopes"}
        return call.method, call.path, query, call.content_type, bool(call.bearer), fields

    # Only the SDK asks for the service account's address.
    described = [describe(call) for call in google.metadata.calls + google.oauth.calls if "recursive" not in call.query]
    google.metadata.calls, google.oauth.calls, last = [], [], google.api.calls[-1]
    if last.bearer not in google.tokens:
        header, claims, _ = jwt_parts(last.bearer)
        described += [header, claims.pop("exp") - claims.pop("iat"), claims]
    return [*described, last.headers.get("x-goog-user-project")]


@pytest.mark.parametrize("flow", FLOWS)
def test_login_requests(google, slot, connect, flow):
    content = slot.use(flow, **{"quota_project_id": "billing"} if flow in ("user", "file") else {})
    connect(content).asymmetric_sign({"name": WWW} | DIGEST)
    by_sdk = login_requests(google)
    slot.host().ecdsa()
    assert login_requests(google) == by_sdk
