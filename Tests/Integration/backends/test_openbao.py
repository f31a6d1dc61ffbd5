"""What only Transit has, in OpenBao and Vault: versions of keys, logins by name, and the life cycle of keys."""

import base64
import hashlib

import pytest
from any_backend import TRANSIT_PARAMS, environment, make_backend
from backend_openbao import public_key_file
from cryptography.hazmat.primitives.serialization import load_pem_private_key

import cryptoki as ck
from clients.openssl_program import encrypt_to, hmac, make_key, to_der
from clients.pkcs11_tool import PKCS11Tool
from kmsd_checks.verification import verify_message
from module_host import PRIVATE, SECRET, ModuleHost
from processes import output_of, run
from services.openbao import Transit

pytestmark = pytest.mark.slow

OAEP = ("rsa_padding_mode:oaep", "rsa_oaep_md:sha256", "rsa_mgf1_md:sha256")


class Administrator:
    """Settings of a slot that logs in with the root token."""

    environment: dict[str, str] = {}

    def __init__(self, server: Transit):
        self.settings = {"backend": "openbao", "api_endpoint": server.url, "ca_certs_file": str(server.ca_file)}


@pytest.fixture(scope="module", params=TRANSIT_PARAMS)
def server(request, binaries, tmp_path_factory):
    node = make_backend(request.param, binaries, tmp_path_factory.mktemp(request.param) / "kms").server
    node.start()
    yield node
    node.stop()


@pytest.fixture
def tool(binaries, server, tmp_path):
    return PKCS11Tool(binaries.module, environment(Administrator(server), tmp_path))


@pytest.fixture
def host(binaries, server, tmp_path):
    env = environment(Administrator(server), tmp_path)
    with ModuleHost(binaries.module, env, tmp_path / "host.log") as running:
        running.login(pin=server.root)
        yield running


def test_a_key_is_made_used_and_destroyed(tool, server, tmp_path):
    def login(*arguments, check=True):
        return output_of(tool("--login", "--pin", server.root, *arguments, check=check))

    login("--keypairgen", "--key-type", "EC:prime256v1", "--label", "made")
    signature = tool.sign("ECDSA-SHA256", "made", server.root, b"data", tmp_path, "--signature-format", "openssl")
    verify_message(public_key_file(server, "made"), "sha256", tmp_path / "data", signature)
    text = login("--keypairgen", "--key-type", "EC:prime256v1", "--label", "chosen", "--id", "01", check=False)
    assert "whose id is chosen/1" in text and server.send("GET", "transit/keys/chosen")[0] == 404
    for label, reason in (("made", "must be unique"), ("two words", "letters, digits")):
        text = login("--keypairgen", "--key-type", "EC:prime256v1", "--label", label, check=False)
        assert "CKR_ATTRIBUTE_VALUE_INVALID" in text and reason in text
    login("--delete-object", "--type", "pubkey", "--label", "made")
    assert server.send("GET", "transit/keys/made")[0] == 200
    login("--delete-object", "--type", "privkey", "--label", "made")
    assert server.send("GET", "transit/keys/made")[0] == 404


def test_a_key_comes_from_outside_with_its_certificate(tool, server, tmp_path):
    key = make_key(tmp_path / "key.pem", "-algorithm", "RSA", "-pkeyopt", "rsa_keygen_bits:2048")
    (tmp_path / "key.der").write_bytes(to_der(key))
    certificate = tmp_path / "certificate.der"
    run("openssl", "req", "-x509", "-key", key, "-extensions", "v3_req", "-subj", "/CN=brought", "-outform", "der",
        "-out", certificate)  # fmt: skip
    for kind, file in (("privkey", tmp_path / "key.der"), ("cert", certificate)):
        tool("--login", "--pin", server.root, "--write-object", file, "--type", kind, "--label", "brought")
    found = tool.objects(server.root)
    assert found["Private", "brought"] == found["Certificate", "brought"] == b"brought/1".hex()
    (tmp_path / "sealed").write_bytes(encrypt_to(public_key_file(server, "brought"), b"plaintext", *OAEP))
    arguments = ["--login", "--pin", server.root, "--decrypt", "--id", found["Private", "brought"]]
    arguments += [
        "--mechanism",
        "RSA-PKCS-OAEP",
        "--input-file",
        tmp_path / "sealed",
        "--output-file",
        tmp_path / "open",
    ]
    tool(*arguments, "--hash-algorithm", "SHA256", "--mgf", "MGF1-SHA256")
    assert (tmp_path / "open").read_bytes() == b"plaintext"
    refused = output_of(tool(*arguments, "--hash-algorithm", "SHA-1", "--mgf", "MGF1-SHA1", check=False))
    assert "C_DecryptInit failed: rv = CKR_MECHANISM_PARAM_INVALID" in refused and "with SHA-256" in refused


@pytest.mark.parametrize("length", [20, 222])
def test_a_signature_with_another_salt(tool, server, tmp_path, length):
    server.ask("POST", "transit/keys/salted", {"type": "rsa-2048"})
    # pkcs11-tool takes these options only with the mechanism that signs a hash.
    signature = tool.sign(
        "RSA-PKCS-PSS", "salted", server.root, hashlib.sha256(b"data").digest(), tmp_path, "--hash-algorithm",
        "SHA256", "--mgf", "MGF1-SHA256", "--salt-len", length,
    )  # fmt: skip
    (tmp_path / "data").write_bytes(b"data")
    options = ("rsa_padding_mode:pss", f"rsa_pss_saltlen:{length}")
    verify_message(public_key_file(server, "salted"), "sha256", tmp_path / "data", signature, *options)


@pytest.mark.parametrize("kind", ["rsa-2048", "ecdsa-p256", "ed25519", "aes256-gcm96"])
def test_an_exportable_key(host, server, kind):
    """The value that the module reads is that of the key."""
    server.ask("POST", f"transit/keys/open-{kind}", {"type": kind, "exportable": True})
    (key,) = host.find(label=f"open-{kind}", kind=SECRET if kind.startswith("aes") else PRIVATE)
    kinds = "encryption-key" if kind.startswith("aes") else "signing-key"
    text = server.ask("GET", f"transit/export/{kinds}/open-{kind}/1")["data"]["keys"]["1"]
    if kind == "rsa-2048":
        expected = load_pem_private_key(text.encode(), None).private_numbers().d.to_bytes(256).lstrip(b"\0")
    elif kind == "ecdsa-p256":
        expected = load_pem_private_key(text.encode(), None).private_numbers().private_value.to_bytes(32)
    else:
        expected = base64.b64decode(text)[:32]
    assert bytes.fromhex(host.value(key=key, is_rsa=kind == "rsa-2048")) == expected


def test_a_rotation_makes_another_key(host, server):
    server.ask("POST", "transit/keys/turned", {"type": "ecdsa-p256"})
    (old,) = host.find(label="turned", kind=PRIVATE)
    server.ask("POST", "transit/keys/turned/rotate")
    before = host.sign(key=old)
    host.find()
    host.logout()
    host.login(pin=server.root)
    (new,) = host.find(label="turned", kind=PRIVATE)
    assert new != old and host.find(label="turned/1", kind=PRIVATE) == [old]
    assert host.find(id=b"turned/1".hex(), kind=PRIVATE) == [old]
    assert len({before, host.sign(key=old), host.sign(key=new)}) == 3


def test_a_retired_version_is_refused_with_its_cause(host, server):
    server.ask("POST", "transit/keys/retired", {"type": "ecdsa-p256"})
    (key,) = host.find(label="retired", kind=PRIVATE)
    server.ask("POST", "transit/keys/retired/rotate")
    server.ask("POST", "transit/keys/retired/config", {"min_encryption_version": 2})
    with pytest.raises(ck.Refused, match="CKR_KEY_FUNCTION_NOT_PERMITTED"):
        host.sign(key=key)
    assert "less than the minimum encryption key version" in host.log()


def test_one_version_of_a_key_is_not_deleted(host, server):
    """Transit would delete all versions."""
    server.ask("POST", "transit/keys/versions", {"type": "ecdsa-p256"})
    server.ask("POST", "transit/keys/versions/rotate")
    server.ask("POST", "transit/keys/versions/config", {"deletion_allowed": True})
    for version in (1, 2):
        (key,) = host.find(id=f"versions/{version}".encode().hex(), kind=PRIVATE)
        with pytest.raises(ck.Refused, match="CKR_FUNCTION_NOT_SUPPORTED"):
            host.destroy(key=key)
    assert "all its 2 versions" in host.log()
    assert server.ask("GET", "transit/keys/versions")["data"]["keys"].keys() == {"1", "2"}


def test_secret_keys(host, server):
    server.ask("POST", "transit/keys/aes", {"type": "aes256-gcm96"})
    body = {
        "plaintext": base64.b64encode(b"plaintext").decode(),
        "associated_data": base64.b64encode(b"beside").decode(),
    }
    text = server.ask("POST", "transit/encrypt/aes", body)["data"]["ciphertext"]
    sealed = base64.b64decode(text.removeprefix("vault:v1:"))
    (key,) = host.find(label="aes", kind=SECRET)
    parts = {"iv": sealed[:12].hex(), "sealed": sealed[12:].hex(), "associated": b"beside".hex()}
    assert bytes.fromhex(host.decrypt_gcm(key=key, **parts)) == b"plaintext"
    with pytest.raises(ck.Refused, match="CKR_ENCRYPTED_DATA_INVALID"):
        host.decrypt_gcm(key=key, **parts | {"associated": ""})
    with pytest.raises(ck.Refused, match="CKR_MECHANISM_PARAM_INVALID"):
        host.decrypt_gcm(key=key, **parts | {"iv": "00" * 16})


def test_hmac(tool, server, tmp_path):
    server.ask("POST", "transit/keys/mac", {"type": "hmac", "key_size": 32, "exportable": True})
    value = base64.b64decode(server.ask("GET", "transit/export/hmac-key/mac/1")["data"]["keys"]["1"])
    (tmp_path / "data").write_bytes(b"data")
    tool(
        "--login", "--pin", server.root, "--sign", "--mechanism", "SHA256-HMAC", "--id", b"mac/1".hex(),
        "--input-file", tmp_path / "data", "--output-file", tmp_path / "code",
    )  # fmt: skip
    assert (tmp_path / "code").read_bytes() == hmac("sha256", value, b"data")


def test_a_user_logs_in_by_name(binaries, server, tmp_path):
    server.ask("POST", "sys/auth/userpass", {"type": "userpass"})
    server.ask(
        "POST", "sys/policies/acl/all", {"policy": 'path "transit/*" { capabilities = ["read", "list", "update"] }'}
    )
    server.ask("POST", "auth/userpass/users/anna", {"password": "correct:horse", "token_policies": "all"})
    server.ask("POST", "transit/keys/shared", {"type": "ecdsa-p256"})
    env = environment(Administrator(server), tmp_path, auth="userpass")
    with ModuleHost(binaries.module, env, tmp_path / "host.log") as host:
        with pytest.raises(ck.Refused, match="CKR_PIN_INCORRECT"):
            host.login_user(name="anna", pin="wrong")
        host.login_user(name="anna", pin="correct:horse")
        (key,) = host.find(label="shared", kind=PRIVATE)
        host.sign(key=key)
        host.logout()
        host.login(pin="anna:correct:horse")
        host.sign(key=key)


def test_a_node_that_lacks_a_key_is_passed_over(binaries, server, tmp_path):
    """A second server that accepts the same token plays a node that lags behind."""
    server.ask("POST", "transit/keys/recent", {"type": "ecdsa-p256"})
    lagging = type(server)(tmp_path / "lagging")
    lagging.start()
    try:
        lagging.ask("POST", "auth/token/create", {"id": server.root, "policies": ["root"]})
        slot = Administrator(server)
        authorities = server.ca_file.read_text() + lagging.ca_file.read_text()
        slot.settings = {"backend": "openbao", "endpoints": [lagging.url, server.url], "ca_certs": authorities}
        slot.settings |= {"failover_timeout_millis": 600_000}
        with ModuleHost(binaries.module, environment(slot, tmp_path), tmp_path / "host.log") as host:
            host.login(pin=server.root)
            (key,) = host.find(label="recent", kind=PRIVATE)
            assert len(bytes.fromhex(host.sign(key=key))) == 64
            assert "endpoint 2 has a key that is missing at endpoint 1" in host.log()
    finally:
        lagging.stop()
