"""Microsoft's SDK checks the mock, and the module's requests are compared with the SDK's."""

import hashlib
import json
import os
import socket
from types import SimpleNamespace

import pytest
from azure_host import mechanism
from azure_slot import FLOWS, assert_signs
from cryptography.hazmat.primitives.serialization import Encoding

import cryptoki as ck
from services.azure_identity import TENANT, Call, Principal, decode
from services.azure_key_vault import API_VERSION, CURVES, ECDSA, THROTTLED, generate, octets
from tls_material import key_der, make_ca, written

pytestmark = pytest.mark.slow

OPTIONS = {"api_version": API_VERSION, "verify_challenge_resource": False}
SIGNING = ["sign", "verify"]


@pytest.fixture
def sdk(vault, monkeypatch):
    """The SDK, imported after the environment points at the mock. It can resolve no other host."""
    resolve = socket.getaddrinfo

    def only_loopback(host, *arguments, **options):
        assert host == "127.0.0.1"
        return resolve(host, *arguments, **options)

    monkeypatch.setattr(socket, "getaddrinfo", only_loopback)
    for name in list(os.environ):
        if name.startswith(("AZURE_", "IDENTITY_", "IMDS_", "MSI_", "MSAL_")) or name.lower().endswith("_proxy"):
            monkeypatch.delenv(name)
    for name, value in (vault.environment | {"REQUESTS_CA_BUNDLE": str(vault.ca_file)}).items():
        monkeypatch.setenv(name, value)
    from azure import identity
    from azure.core.exceptions import HttpResponseError
    from azure.keyvault import certificates, keys
    from azure.keyvault.keys import crypto

    owner = vault.register(Principal(["*"]))
    credential = identity.ClientSecretCredential(
        TENANT, owner.client_id, owner.secret, authority=vault.authority.url, disable_instance_discovery=True
    )
    return SimpleNamespace(
        identity=identity,
        crypto=crypto,
        owner=owner,
        Error=HttpResponseError,
        JsonWebKey=keys.JsonWebKey,
        KeyClient=keys.KeyClient,
        keys=keys.KeyClient(vault.url, credential, **OPTIONS),
        certificates=certificates.CertificateClient(vault.url, credential, **OPTIONS),
        remote=lambda key: crypto.CryptographyClient(f"{vault.url}/keys/{key.id}", credential, **OPTIONS),
    )


def local(sdk, name: str):
    """A client that verifies and encrypts without the mock."""
    return sdk.crypto.CryptographyClient.from_jwk(sdk.keys.get_key(name).key)


def essence(call: Call) -> tuple:
    """A request without optional telemetry, default values and values that differ each time."""
    fields = {name: value for name, value in call.fields.items() if name != "client_info"}
    for name, default in (("attributes", {}), ("Hsm", False), ("public_exponent", 65537)):
        fields.setdefault(name, default)
    if assertion := fields.get("client_assertion"):
        header, claims = (json.loads(decode(part)) for part in assertion.split(".")[:2])
        if "x5t" in header:
            lifetime = round(claims.pop("exp") - claims.pop("iat"))
            fields["client_assertion"] = header | {"x5t": header["x5t"].rstrip("=")}, claims | {"jti": ""}, lifetime
    query = {"maxresults": "25"} | call.query | {"$skiptoken": "$skiptoken" in call.query}
    headers = call.headers["host"], call.headers.get("x-identity-header"), call.headers.get("metadata")
    return call.route.rstrip("/"), query, headers, call.body and call.media_type, fields


def sent(endpoint, route: str) -> list[tuple]:
    """The successful requests for the route since the last call."""
    calls = [essence(call) for call in endpoint.matching(route) if call.status == 200]
    endpoint.calls.clear()
    assert calls
    return calls


@pytest.mark.parametrize(
    "kind, algorithm", [*ECDSA.items(), *((2048, f"{a}S{b}") for a in "RP" for b in (256, 384, 512))]
)
def test_sign(sdk, vault, slot, rsa_key, kind, algorithm):
    key = vault.add("www", rsa_key if kind == 2048 else generate(kind))
    name = f"SHA{algorithm[2:5]}"
    digest = hashlib.new(name, b"text").digest()
    own = {
        "E": mechanism(f"ECDSA_{name}"),
        "R": mechanism(f"{name}_RSA_PKCS"),
        "P": mechanism(f"{name}_RSA_PKCS_PSS", name, sLen=len(digest)),
    }[algorithm[0]]
    algorithm, verifier = sdk.crypto.SignatureAlgorithm(algorithm), local(sdk, "www")
    assert verifier.verify(algorithm, digest, sdk.remote(key).sign(algorithm, digest).signature).is_valid
    expected, host = sent(vault.api, "POST"), slot.host()
    assert verifier.verify(algorithm, digest, host.call("sign", own, host.key("www"), b"text")).is_valid
    assert sent(vault.api, "POST") == expected


@pytest.mark.parametrize("algorithm, digest", [("RSA1_5", ""), ("RSA-OAEP", "SHA_1"), ("RSA-OAEP-256", "SHA256")])
def test_decrypt(sdk, vault, slot, rsa_key, algorithm, digest):
    key, algorithm = vault.add("www", rsa_key), sdk.crypto.EncryptionAlgorithm(algorithm)
    ciphertext = local(sdk, "www").encrypt(algorithm, b"text").ciphertext
    assert sdk.remote(key).decrypt(algorithm, ciphertext).plaintext == b"text"
    expected, host = sent(vault.api, "POST"), slot.host()
    own = mechanism("RSA_PKCS_OAEP" if digest else "RSA_PKCS", digest)
    assert host.call("decrypt", own, host.key("www"), ciphertext) == b"text"
    assert sent(vault.api, "POST") == expected


@pytest.mark.parametrize("kind, hsm", [*((kind, False) for kind in (3072, *CURVES)), (2048, True), ("P-256", True)])
def test_create_and_rotate(sdk, vault, slot, kind, hsm):
    if kind in CURVES:
        created = sdk.keys.create_ec_key("www", curve=kind, hardware_protected=hsm, key_operations=SIGNING)
        options = f"ec --curve {kind.replace('P-256K', 'secp256k1')}"
    else:
        created = sdk.keys.create_rsa_key("www", size=kind, hardware_protected=hsm, key_operations=SIGNING)
        options = f"rsa --size {kind}"
    assert (created.name, created.key_operations, created.key_type.endswith("-HSM")) == ("www", SIGNING, hsm)
    expected = sent(vault.api, "POST")
    vault.keys.clear()
    slot.kmsctl(f"key generate www --type {options}", hsm_keys=hsm)
    slot.kmsctl("key rotate www")
    assert sent(vault.api, "POST") == expected * 2


@pytest.mark.parametrize("kind, hsm", [*((kind, False) for kind in (2048, *CURVES)), ("P-256", True)])
def test_import(sdk, vault, slot, tmp_path, kind, hsm):
    key = generate(kind)
    private, public = key.private_numbers(), key.public_key().public_numbers()
    if kind in CURVES:
        numbers = {"x": public.x, "y": public.y, "d": private.private_value}
        fields, length = {"kty": "EC", "crv": kind}, (key.key_size + 7) // 8
    else:
        numbers = {"n": public.n, "e": public.e, "d": private.d, "p": private.p, "q": private.q}
        numbers |= {"dp": private.dmp1, "dq": private.dmq1, "qi": private.iqmp}
        fields, length = {"kty": "RSA"}, 0
    fields |= {name: octets(number, length) for name, number in numbers.items()}
    imported = sdk.keys.import_key("www", sdk.JsonWebKey(key_ops=SIGNING, **fields), hardware_protected=hsm).key
    assert (imported.n, imported.x, imported.d) == (fields.get("n"), fields.get("x"), None)
    expected = sent(vault.api, "PUT")
    vault.keys.clear()
    slot.kmsctl("key import www --file", written(tmp_path / "www.key", key_der(key)), hsm_keys=hsm)
    assert sent(vault.api, "PUT") == expected


def test_disable_enable_and_delete(sdk, vault, slot, www):
    for enabled in (False, True):
        assert sdk.keys.update_key_properties("www", www.version, enabled=enabled).properties.enabled is enabled
    deleted = sdk.keys.begin_delete_key("www").result()
    assert deleted.recovery_id and deleted.scheduled_purge_date > deleted.deleted_date
    expected = sent(vault.api, "PATCH|DELETE")
    vault.keys["www"] = [vault.deleted.pop("www")]
    for command in ("disable www", "enable www", "delete www --yes"):
        slot.kmsctl(f"key {command}")
    assert sent(vault.api, "PATCH|DELETE") == expected


def test_list(sdk, vault, slot):
    names = {vault.make_key(f"key-{number}").name for number in range(30)}
    pages = [[key.name for key in page] for page in sdk.keys.list_properties_of_keys().by_page()]
    assert list(map(len, pages)) == [3, 0, 25, 2] and set(sum(pages, [])) == names
    expected = sent(vault.api, "/keys$")
    assert set(slot.host().ids()) == names
    assert sent(vault.api, "/keys$") == expected


def test_versions_and_certificates(sdk, vault, slot):
    *older, newest = [vault.make_key("www") for _ in range(5)]
    newest.certificate = make_ca().issue("www", newest.key)
    current = sdk.keys.get_key("www")
    assert current.properties.version == newest.version and current.properties.managed
    assert len({one.version for one in sdk.keys.list_properties_of_key_versions("www")}) == 5
    assert all(sdk.keys.get_key("www", one.version).id.endswith(one.id) for one in older)
    certificate = sdk.certificates.get_certificate_version("www", newest.version)
    assert (certificate.cer, certificate.key_id) == (newest.certificate.public_bytes(Encoding.DER), current.id)
    expected = sent(vault.api, "GET")
    assert slot.host().ids(ck.CKO_CERTIFICATE, label="www") == {"www": newest.id}
    actual = sent(vault.api, "GET")
    assert sorted(actual, key=lambda call: call[0]) == sorted(expected, key=lambda call: call[0])


@pytest.mark.parametrize("flow", FLOWS)
def test_credentials_from_the_same_variables(sdk, vault, slot, www, monkeypatch, flow):
    slot.use(flow)
    slot.move_settings_to_variables()
    for name in vault.environment.keys() - slot.variables.keys():
        monkeypatch.delenv(name)
    for name, value in slot.variables.items():
        monkeypatch.setenv(name, value)
    if vault.managed_identities:
        credential = sdk.identity.ManagedIdentityCredential(client_id=slot.variables.get("AZURE_CLIENT_ID"))
    else:
        kind = sdk.identity.WorkloadIdentityCredential if flow == "workload" else sdk.identity.EnvironmentCredential
        credential = kind(disable_instance_discovery=True)
    token = credential.get_token(f"{vault.resource}/.default")
    assert token.expires_on == pytest.approx(vault.tokens[token.token].expiry, abs=60)
    service = vault.metadata if vault.managed_identities else vault.authority
    expected = sent(service, "/token$")
    assert sdk.KeyClient(vault.url, credential, **OPTIONS).get_key("www").id.endswith(www.id)
    service.calls.clear()
    assert_signs(slot.host(), www)
    assert sent(service, "") == expected


def test_the_sdk_understands_the_errors(sdk, vault, www):
    def failure(function, *arguments, **options):
        with pytest.raises(sdk.Error) as raised:
            function(*arguments, **options)
        return raised.value.status_code, raised.value.error.innererror.get("code", raised.value.error.code)

    assert failure(sdk.keys.get_key, "none") == (404, "KeyNotFound")
    assert failure(sdk.certificates.get_certificate, "www") == (404, "CertificateNotFound")
    vault.api.fail(THROTTLED, times=1)
    assert sdk.keys.get_key("WWW").name == "www"
    assert sdk.keys.create_ec_key("www", curve="P-256").properties.version != www.version
    vault.disable("www")
    assert failure(sdk.remote(www).sign, "ES256", bytes(32)) == (403, "KeyDisabled")
    sdk.keys.begin_delete_key("www")
    assert failure(sdk.keys.create_ec_key, "www", curve="P-256") == (409, "ObjectIsDeletedButRecoverable")
    sdk.owner.actions = []
    assert failure(sdk.keys.get_key, "www") == (403, "ForbiddenByRbac")


def test_the_mock_reports_malformed_requests(sdk, vault, www):
    for request in (
        lambda: sdk.remote(www).sign("ES384", bytes(48)),
        lambda: sdk.remote(www).sign("ES256", bytes(20)),
        lambda: sdk.keys.get_key("www_key"),
        lambda: sdk.keys.create_rsa_key("new", size=1024),
        lambda: sdk.keys.create_ec_key("new", curve="P-256", key_operations=["decrypt"]),
        lambda: list(sdk.keys.list_properties_of_keys(max_page_size=26)),
    ):
        with pytest.raises(sdk.Error, match="BadParameter"):
            request()
        assert vault.problems.pop()
