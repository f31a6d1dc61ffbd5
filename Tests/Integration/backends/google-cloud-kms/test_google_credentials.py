"""Credential sources, token renewal, and the causes and remedies that doctor reports."""

import re
import time
from contextlib import suppress

import pytest
from google_slot import FLOWS, refused

import cryptoki as ck
from clients.saved_forms import TEXT_FORMS
from processes import wait_until
from services.google_identity import IAM_SCOPE, APIError, Endpoint, Principal
from services.google_keys import RING
from services.google_kms import SIGNER_VERIFIER
from tls_material import written

pytestmark = pytest.mark.slow


def bearers(google) -> set[str]:
    return {call.bearer for call in google.api.calls}


def assert_mentions(text: str, *patterns: str):
    assert [pattern for pattern in patterns if not re.search(pattern, text)] == [], text


@pytest.mark.parametrize("flow", FLOWS)
def test_a_token_is_reused_until_it_is_rejected(google, slot, flow):
    """The new token comes from the credential that is in the file by then."""
    slot.use(flow, old := Principal())
    host = slot.host()
    assert host.ecdsa() and host.ecdsa() and len(bearers(google)) == 1
    old.is_revoked = True
    slot.use(flow)
    assert host.ecdsa() and len(bearers(google)) == 2


def test_a_ready_token(google, slot):
    slot.configure(api_key=None)
    with refused("PIN_INCORRECT"):
        slot.host("ya29.an-expired-access-token")
    google.api.calls.clear()
    slot.host(google.ready_token(Principal(set())))
    assert ["kms-pkcs11-login-check" in call.path for call in google.api.calls] == [True]
    slot.host(f"file:{written(slot.folder / 'token', google.pin.encode())}").ecdsa()


def test_only_401_gets_a_new_token_and_only_once(google, slot):
    slot.use("user")
    host = slot.host()
    key = host.key()
    for status, logins in (("PERMISSION_DENIED", 1), ("UNAUTHENTICATED", 2)):
        google.api.tamper = lambda *_: APIError(status, "No.").response
        with pytest.raises(ck.Refused):
            host.ecdsa(key)
        assert len(google.oauth.calls) == logins


@pytest.mark.parametrize("flow", ["user", "metadata", "file-impersonation"])
def test_a_token_is_renewed_by_its_lifetime(google, slot, flow):
    """The mock keeps accepting the first token, so no 401 causes the renewal. The file is no longer readable."""
    google.token_lifetime, start = 3, time.monotonic()
    slot.use(flow)
    host = slot.host()
    for token in google.tokens.values():
        token.expiry = float("inf")
    slot.credentials_file.unlink(missing_ok=True)
    wait_until(lambda: host.ecdsa() and len(bearers(google)) > 1, "the renewal", interval=0.1)
    assert time.monotonic() - start > 1


def test_the_order_of_sources(google, slot):
    """Each source is added to those that it overrides."""

    def assert_is_used(principal: Principal, pin: str = ""):
        slot.host(pin).ecdsa()
        assert google.tokens[google.api.calls[-1].bearer].principal is principal

    slot.use("metadata")
    assert_is_used(google.machine)
    for variable, value, file in [
        ("HOME", "", ".config/gcloud/application_default_credentials.json"),
        ("CLOUDSDK_CONFIG", "sdk", "sdk/application_default_credentials.json"),
        ("GOOGLE_APPLICATION_CREDENTIALS", "variable.json", "variable.json"),
    ]:
        slot.use("user", principal := Principal())
        (slot.folder / file).parent.mkdir(parents=True, exist_ok=True)
        slot.credentials_file.rename(slot.folder / file)
        slot.configure(credentials_file=None)
        slot.env[variable] = str(slot.folder / value)
        assert_is_used(principal)
    slot.use("user", principal := Principal())
    assert_is_used(principal)
    assert_is_used(google.tokens[google.pin].principal, google.pin)


def test_key_ring_and_quota_project_from_variables(google, slot):
    slot.use("user", quota_project_id="from-file")
    slot.configure(key_ring=None)
    slot.env |= {"KMS_PKCS11_KEY_RING": RING, "GOOGLE_CLOUD_QUOTA_PROJECT": "from-variable"}
    slot.host().ecdsa()
    assert {call.headers.get("x-goog-user-project") for call in google.api.calls} == {"from-variable"}


@pytest.mark.parametrize("flow", ["service-account", "file", "file-json"])
def test_files_as_editors_save_them(slot, flow):
    slot.use(flow)
    file = slot.credentials_file if flow == "service-account" else slot.subject_file
    text = file.read_text().strip() + "\n"
    for save in TEXT_FORMS.values():
        file.write_bytes(save(text))
        slot.show("www")


# Where secrets go


@pytest.fixture
def bystander(google):
    """A server with a trusted certificate, to which nothing must connect."""
    with Endpoint(google.api.context, lambda call: (404, {}), google.problems) as server:
        server.heal()
        yield server
        assert server.opened == 0


@pytest.mark.parametrize(
    "flow, name", [("user", "api"), ("user", "oauth"), ("metadata", "metadata"), ("url", "metadata")]
)
def test_redirects_are_not_followed(google, slot, bystander, flow, name):
    slot.use(flow)
    getattr(google, name).spoil(lambda exchange: exchange.send(307, {"Location": bystander.url}, b""))
    assert_mentions(slot.kmsctl("key", "show", "www", fails=True), "307|redirect")


def test_the_metadata_server_is_not_reached_through_a_proxy(slot, bystander):
    slot.use("metadata")
    proxy = f"http://127.0.0.1:{bystander.port}"
    slot.env |= {"http_proxy": proxy, "https_proxy": proxy, "no_proxy": "localhost"}
    slot.host().ecdsa()


@pytest.mark.parametrize(
    "flow, field", [("user", "token_uri"), ("file", "token_url"), ("file", "service_account_impersonation_url")]
)
def test_token_endpoints_need_verified_tls(google, slot, bystander, flow, field):
    slot.use(flow, **{field: f"http://127.0.0.1:{bystander.port}/unsafe"})
    assert_mentions(slot.kmsctl("key", "show", "www", fails=True), "https")
    # The mock's certificate names only localhost.
    slot.use(flow, **{field: f"https://127.0.0.1:{google.oauth.port}/unsafe"})
    assert_mentions(slot.kmsctl("key", "show", "www", fails=True), "certificate")


@pytest.mark.parametrize("flow", ["user", "service-account"])
def test_a_world_readable_secret_is_refused(google, slot, flow):
    slot.use(flow)
    slot.credentials_file.chmod(0o644)
    assert_mentions(slot.kmsctl("key", "show", "www", fails=True), "credentials.json", "chmod")
    assert google.oauth.calls == google.api.calls == []


def test_an_external_account_can_be_world_readable(slot):
    """Kubernetes mounts both files so."""
    slot.use("file")
    slot.credentials_file.chmod(0o644)
    slot.subject_file.chmod(0o644)
    slot.show("www")


@pytest.mark.parametrize(
    "flow, fields", [("user", "access_token expires_in"), ("file-impersonation", "accessToken expireTime")]
)
def test_malformed_tokens_do_not_crash(google, slot, flow, fields):
    slot.use(flow)
    host = slot.host(None)
    for field in fields.split():
        for value in (None, [], "", -1, 0, 2**63 - 1, 1e300, "9999-99-99T99:99:99Z", "a\r\nX-Injected: 1"):
            google.oauth.tamper = lambda _, response: (200, response | {field: value})
            with suppress(ck.Refused):
                host.login("")
                host.find()
            host.C_Logout()
    assert not any("x-injected" in call.headers for call in google.api.calls)


@pytest.mark.parametrize("flow, name", [("user", "oauth"), ("metadata", "metadata")])
def test_a_busy_token_endpoint_is_retried(google, slot, flow, name):
    slot.use(flow)
    statuses = [429, 503]
    getattr(google, name).tamper = lambda *_: statuses and (statuses.pop(), b"Busy")
    assert slot.host().ecdsa() and not statuses


# Doctor


def respond_with(error: APIError):
    return lambda slot: setattr(slot.google.api, "tamper", lambda call, _: call.bearer and error.response)


def replace_file(content: bytes):
    return lambda slot: (slot.use("service-account"), slot.credentials_file.write_bytes(content))


REVOKED = Principal(is_revoked=True)
SIGN = "cloudkms.cryptoKeyVersions.useToSign"
API_DISABLED = APIError("PERMISSION_DENIED", "Cloud KMS API has not been used in project 123.", "SERVICE_DISABLED")
# A mistake, and patterns for its cause and remedy.
MISTAKES = {
    "no-credential": (lambda slot: slot.configure(api_key=None), "credentials_file", "metadata_server"),
    "no-vm-account": (lambda slot: slot.configure(api_key=None, metadata_server=True), "404", "service account"),
    "expired-token": (lambda slot: slot.google.tokens.clear(), "invalid authentication", "expire"),
    "revoked-user": (lambda slot: slot.use("user", REVOKED), "invalid_grant", "gcloud auth application-default login"),
    "revoked-subject": (lambda slot: slot.use("file", REVOKED), "invalid_grant"),
    "revoked-key": (lambda slot: slot.use("service-account", REVOKED), "invalid authentication", "service account"),
    "bad-key": (lambda slot: slot.use("service-account", private_key="x"), "credentials.json", "private key"),
    "no-email": (lambda slot: slot.use("service-account", client_email=None), "client_email"),
    "other-type": (lambda slot: slot.use("user", type="gdch_service_account"), "gdch_service_account"),
    "executable": (lambda slot: slot.use("file", credential_source={"executable": {"command": "true"}}), "executable"),
    "aws": (lambda slot: slot.use("file", credential_source={"environment_id": "aws1"}), "AWS"),
    "not-json": (replace_file(b'{"type": "serv'), "credentials.json", "JSON"),
    "no-file": (lambda slot: (slot.use("user"), slot.credentials_file.unlink()), "credentials.json"),
    "no-subject-file": (lambda slot: (slot.use("file"), slot.subject_file.unlink()), "/subject"),
    "no-key-ring": (lambda slot: slot.configure(key_ring=None), "key_ring", "keyRings/"),
    "short-key-ring": (lambda slot: slot.configure(key_ring="web"), "key_ring", "keyRings/"),
    "protection-level": (lambda slot: slot.configure(protection_level="tpm"), "protection_level", "hsm"),
    "scope": (
        lambda slot: slot.configure(api_key=slot.google.ready_token(Principal(), scopes={IAM_SCOPE})),
        "insufficient authentication scopes",
        "cloud-platform",
    ),
    "api-disabled": (respond_with(API_DISABLED), "project 123", "gcloud services enable"),
    "quota": (respond_with(APIError("RESOURCE_EXHAUSTED", "Too many.")), "Too many", "quota"),
    "cannot-list": (
        lambda slot: slot.restrict(SIGNER_VERIFIER, keys=None),
        "cryptoKeys.list",
        r"keys = \[|keys setting",
    ),
    "cannot-sign": (lambda slot: slot.restrict(SIGNER_VERIFIER - {SIGN}), SIGN, "signerVerifier"),
    "cannot-read": (lambda slot: slot.restrict({SIGN}), "viewPublicKey", "signerVerifier"),
    "missing-key": (lambda slot: slot.configure(keys=["mistyped"]), "mistyped"),
    "disabled": (lambda slot: slot.google.disable("www"), "(?i)disabled", "enable or restore"),
}


@pytest.mark.parametrize("name", MISTAKES)
def test_doctor_explains(google, slot, name):
    make_mistake, *patterns = MISTAKES[name]
    slot.configure(keys=["www"], retry_timeout_millis=2000)
    make_mistake(slot)
    assert_mentions(slot.diagnosis(), *patterns)
    assert bool(google.metadata.calls) == (name == "no-vm-account")
