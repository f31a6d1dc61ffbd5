"""Credential sources, token renewal, and where secrets are sent."""

import base64
import hashlib
import time

import pytest
from azure_slot import FLOWS, PASSWORD, assert_signs, client_key, refused
from cryptography import x509
from cryptography.hazmat.primitives.serialization import BestAvailableEncryption, Encoding, PrivateFormat, PublicFormat

from processes import run, wait_until
from services.azure_identity import TENANT, Principal, Response, login_error
from services.azure_key_vault import KeyVault, generate
from services.tls_front import ConnectProxy
from tls_material import key_der, make_ca, written

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("www")]


def logins(vault) -> int:
    return len(vault.authority.calls + vault.metadata.calls)


@pytest.mark.parametrize("flow", FLOWS)
def test_one_token_until_the_vault_rejects_it(vault, slot, www, flow):
    slot.use(flow)
    host = slot.host()
    key = host.key("www")
    host.tell(child=host.fork(), name="sign", key=key)
    assert logins(vault) == 1
    vault.tokens.clear()
    assert all(len(signature) == 128 for signature in host.sign_in_threads(key=key, count=4))
    assert_signs(host, www)
    assert logins(vault) == 2


@pytest.mark.parametrize("flow", ["secret", "vm", "app-service"])
def test_a_token_is_renewed_before_it_expires(vault, slot, flow):
    slot.use(flow)
    vault.token_lifetime, start = 4, time.monotonic()
    host = slot.host()
    key = host.key("www")
    wait_until(lambda: host.sign(key=key) and logins(vault) > 1, "a new token", interval=0.1)
    assert time.monotonic() - start > 1.5
    assert 401 not in [call.status for call in vault.api.calls]


@pytest.mark.parametrize("flow", ["secret", "pem", "workload"])
def test_a_file_is_reread_and_its_last_content_kept(vault, slot, www, flow):
    principal, host = slot.use(flow), slot.host()
    for change in (lambda: slot.write_credential(flow, principal), slot.credential_file.unlink):
        change()
        vault.revoke_tokens()
        assert_signs(host, www)


@pytest.mark.parametrize("flow", ["secret", "pem", "pfx", "workload"])
def test_only_a_short_lived_credential_can_be_world_readable(vault, slot, www, flow):
    slot.use(flow)
    slot.credential_file.chmod(0o644)
    if flow == "workload":
        assert_signs(slot.host(), www)
    else:
        assert "chmod" in slot.diagnosis() and logins(vault) == 0


@pytest.mark.parametrize("flow, setting", [("secret", "client_secret"), ("pfx", "client_certificate_password")])
def test_forms_of_a_secret(slot, tmp_path, flow, setting):
    principal = slot.use(flow)
    principal.secret += " and more"
    secret = slot.variables["SECRET"] = principal.secret if flow == "secret" else PASSWORD
    files = [written(tmp_path / name, f"{secret}\r\n".encode(name)) for name in ("utf-8", "utf-8-sig", "utf-16")]
    for slot.settings[setting] in (secret, "env:SECRET", *(f"file:{file}" for file in files)):
        slot.kmsctl("config check")
        slot.kmsctl("key show www")


def test_certificate_files(vault, slot):
    certificate = slot.use("pem").certificate.public_bytes(Encoding.PEM)
    key, ca = key_der(client_key(), Encoding.PEM), make_ca()
    encrypted = client_key().private_bytes(
        Encoding.PEM, PrivateFormat.PKCS8, BestAvailableEncryption(PASSWORD.encode())
    )
    other_key, with_ec = key_der(generate(2048), Encoding.PEM), ca.pem + key_der(ca.key, Encoding.PEM)
    for content, cause in (
        (key, "certificate"),
        (certificate, "key"),
        (certificate + other_key, "certificate"),
        (with_ec, "RSA"),
        (certificate + encrypted, "client_certificate_password"),
        (b"", str(slot.credential_file)),
    ):
        written(slot.credential_file, content)
        assert cause in slot.diagnosis()
    assert logins(vault) == 0
    for content in (ca.pem + certificate + key, (certificate + key).decode().encode("utf-16"), certificate + encrypted):
        written(slot.credential_file, content)
        slot.kmsctl("key show www", client_certificate_password=PASSWORD)


@pytest.mark.parametrize("options", [(), ("-legacy",), ("-nomac",)])
@pytest.mark.parametrize("password", [PASSWORD, ""])
def test_pfx_files(slot, www, options, password):
    slot.use("pem")
    pfx = run("openssl", "pkcs12", "-export", "-in", slot.credential_file, "-passout", f"pass:{password}", *options)
    written(slot.credential_file, pfx.stdout)
    slot.settings |= {"client_certificate_password": password} if password else {}
    slot.kmsctl("key show www")
    assert_signs(slot.host(), www)


@pytest.mark.parametrize("password", ["two words", " spaces around ", '"quoted"', "pässwort = 1"])
def test_a_password_is_read_as_it_was_saved(slot, www, tmp_path, password):
    slot.use("pem")
    pfx = run("openssl", "pkcs12", "-export", "-in", slot.credential_file, "-passout", f"pass:{password}")
    written(slot.credential_file, pfx.stdout)
    slot.variables["SECRET"] = password
    file = written(tmp_path / "password", f"{password}\n".encode())
    for slot.settings["client_certificate_password"] in (password, "env:SECRET", f"file:{file}"):
        slot.kmsctl("key show www")
    file.write_text("other words")
    assert "has another password" in slot.diagnosis()


def test_an_access_token(vault, slot, www, tmp_path):
    file = written(tmp_path / "token", f"{vault.pin}\n".encode())
    host = slot.host(api_key=f"file:{file}")
    assert [call.route for call in vault.api.calls] == ["GET /keys/kms-pkcs11-login-check"]
    vault.tokens.clear()
    file.write_text(vault.issue(Principal(["*"]), vault.resource, 3600))
    assert_signs(host, www)
    host.logout()
    for pin in (vault.pin, vault.issue(Principal(["*"]), "https://management.azure.com", 3600), "a\r\nHost: b"):
        with refused("PIN_INCORRECT|PIN_INVALID"):
            host.login(pin=pin)
    host.login(pin=vault.issue(Principal([]), vault.resource, 3600))
    assert logins(vault) == 0


def test_a_credential_setting_hides_the_variables(vault, slot, www):
    slot.use("workload")
    slot.variables |= {"AZURE_CLIENT_SECRET": "other", "AZURE_CLIENT_ID": "other", "AZURE_TENANT_ID": "other"}
    assert_signs(slot.host(), www)


@pytest.mark.parametrize(
    "flow, change, words",
    [
        ("secret", {"client_secret": "wrong"}, ["AADSTS7000215", "expired"]),
        ("secret", {"client_id": TENANT}, ["AADSTS700016", "client_id"]),
        ("secret", {"tenant_id": "other"}, ["AADSTS90002", "tenant_id"]),
        ("secret", {"tenant_id": "a/../b?"}, ["tenant_id"]),
        ("secret", {"tenant_id": None}, ["tenant_id"]),
        ("secret", {"client_id": None}, ["client_id"]),
        ("secret", {"client_secret": "env:UNSET"}, ["UNSET"]),
        ("secret", {"api_endpoint": None}, ["api_endpoint"]),
        ("pfx", {"client_certificate_password": "wrong"}, ["client_certificate_password"]),
        ("workload", {"federated_token_file": "/nonexistent"}, ["/nonexistent"]),
        ("vm", {"client_id": TENANT}, ["Identity not found", "client_id"]),
        ("vm", {"managed_identity": False}, ["client_secret", "managed identity"]),
    ],
    ids=str,
)
def test_doctor_explains_a_wrong_setting(vault, slot, flow, change, words):
    slot.use(flow)
    slot.settings = {name: value for name, value in (slot.settings | change).items() if value is not None}
    text = slot.diagnosis()
    assert all(word in text for word in words), text
    assert bool(vault.metadata.calls) == ("Identity not found" in words)


@pytest.mark.parametrize("variable, name", [("IMDS_ENDPOINT", "Arc"), ("IDENTITY_SERVER_THUMBPRINT", "Service Fabric")])
def test_unsupported_managed_identities(vault, slot, variable, name):
    slot.use("app-service")
    slot.variables[variable] = vault.metadata.url
    if name == "Arc":
        del slot.variables["IDENTITY_HEADER"]
    assert name in slot.diagnosis() and logins(vault) == 0


@pytest.mark.parametrize(
    "flow, status", [("secret", 429), ("pem", 503), *(("vm", one) for one in (404, 410, 429, 500))]
)
def test_a_token_request_is_retried(vault, slot, www, flow, status):
    slot.use(flow)
    for service in (vault.authority, vault.metadata):
        service.fail(Response(status), times=1)
    assert_signs(slot.host(), www)
    assert logins(vault) == 2


def test_a_challenge_is_not_followed(vault, slot, bystander):
    slot.use("secret")
    host = slot.host()
    key = host.key("www")
    challenge = f'Bearer authorization="{bystander.url}/{TENANT}", resource="{bystander.url}"'
    vault.api.fail(Response(401, headers={"WWW-Authenticate": challenge}))
    with refused(""):
        host.sign(key=key)
    assert logins(vault) == len(vault.api.matching("/sign")) == 2


@pytest.mark.parametrize("flow, service", [("secret", "api"), ("secret", "authority"), ("app-service", "metadata")])
def test_a_redirect_is_not_followed(vault, slot, bystander, flow, service):
    slot.use(flow)
    for status in (302, 307):
        getattr(vault, service).fail(Response(status, headers={"Location": f"{bystander.url}/"}))
        assert str(status) in slot.kmsctl("key show www", fails=True)


def test_a_secret_needs_verified_tls(vault, slot, tmp_path):
    slot.use("secret")
    assert "https" in slot.diagnosis(authority_host=vault.metadata.url)
    identity = written(tmp_path / "untrusted.pem", (ca := make_ca()).pem + key_der(ca.key, Encoding.PEM))
    vault.authority.present(vault.authority.certified(identity, identity))
    assert "certificate" in slot.diagnosis()
    assert logins(vault) == 0


def test_forms_of_the_authority(vault, slot):
    """AKS sets it with a trailing slash, and the SDK's constants have no scheme."""
    slot.use("workload")
    for authority in (f"{vault.authority.url}/", vault.authority.url.removeprefix("https://")):
        slot.kmsctl("key show www", authority_host=authority, api_endpoint=f"{vault.url}/")


def test_an_echoed_secret_is_not_printed(vault, slot):
    principal = slot.use("secret")
    vault.authority.fail(login_error(401, "invalid_client", 7000215, f"'{principal.secret}' is invalid."))
    assert "401" in slot.diagnosis()
    assert slot.leaked_secrets() == []


@pytest.mark.parametrize("flow", ["secret", "vm", "app-service"])
def test_only_managed_identity_bypasses_the_proxy(vault, slot, flow):
    slot.use(flow)
    with ConnectProxy() as proxy:
        slot.variables["http_proxy"] = proxy.url
        slot.kmsctl("key show www", proxy=proxy.url)
    proxied = [vault.api, vault.authority] if flow == "secret" else [vault.api]
    assert set(proxy.targets) == {f"127.0.0.1:{one.port}" for one in proxied}


def test_pins_apply_only_to_the_vault(vault, slot, tmp_path):
    slot.use("secret")
    key = x509.load_pem_x509_certificate((vault.directory / "server.pem").read_bytes()).public_key()
    digest = hashlib.sha256(key.public_bytes(Encoding.DER, PublicFormat.SubjectPublicKeyInfo)).digest()
    slot.settings["pinned_public_keys"] = [f"sha256//{base64.b64encode(digest).decode()}"]
    with KeyVault(tmp_path / "other") as other:
        slot.settings["ca_certs"] = other.ca_file.read_text()
        vault.authority.present(other.tls)
        slot.kmsctl("key show www")
        vault.api.present(other.tls)
        assert "pin" in slot.diagnosis()
