"""The log, doctor and `kmsctl key list` name the keys whose type the module cannot use."""

from contextlib import ExitStack

import pytest
from ml_dsa_keys import pkcs8, spki
from ml_dsa_slot import OLD, Slot, refused, running_backend

import cryptoki as ck
from tls_material import make_key

pytestmark = pytest.mark.slow

WARNING = "the module cannot use these keys: "


def add_key(slot, name: str, key_type: str):
    def retype(key: dict) -> dict:
        return key | {"obj_type": key_type} if key["name"] == name else key

    if slot.kind == "openbao":
        slot.server.ask("POST", f"transit/keys/{name}", {"type": key_type})
    elif slot.kind == "aws":
        slot.server.make_key(
            key_type, name, usage="ENCAPSULATE_DECAPSULATE" if "KEM" in key_type else "ENCRYPT_DECRYPT"
        )
    elif slot.kind == "azure":
        slot.server.make_key(name).kty = key_type.split()[0]
    elif slot.kind == "google":
        slot.server.make_key(name, key_type)
    else:
        slot.generate(name, "--type", "aes")
        slot.server.proxy.rewrites["GET /crypto/v1/keys"] = lambda keys: list(map(retype, keys))
        slot.server.proxy.rewrites["POST /crypto/v1/keys/info"] = retype


@pytest.mark.parametrize(
    "kind, key_type",
    [
        ("dsm", "LMS"),
        ("openbao", "chacha20-poly1305"),
        ("aws", "ML_KEM_768"),
        ("google", "PQ_SIGN_SLH_DSA_SHA2_128S"),
        ("azure", "OKP P-256"),
    ],
)
def test_the_key_is_named(connect, name, kind, key_type):
    slot = connect(kind, OLD, cache_ttl=0)
    slot.generate("usable")
    add_key(slot, name, key_type)
    warning = f"{WARNING}{name} ({key_type})"
    host = slot.host()
    for _ in range(2):
        assert {host.get(key, ck.CKA_LABEL) for key in host.find()} == {b"usable"}
    assert host.log().count(warning) == 1
    assert warning in slot.doctor()
    assert any(name in row and key_type in row for row in slot("key", "list").splitlines())
    assert key_type in slot.doctor("--key", name, fails=True)
    host = slot.host()
    assert host.find({ck.CKA_LABEL: name}) == []
    assert name in host.log() and key_type in host.log()


@pytest.mark.parametrize("kind, key_type", [("aws", "SYMMETRIC_DEFAULT"), ("google", "GOOGLE_SYMMETRIC_ENCRYPTION")])
def test_a_clouds_encryption_key_causes_no_warning(connect, name, kind, key_type):
    slot = connect(kind, OLD)
    slot.env["KMS_PKCS11_LOG"] = "info"
    add_key(slot, name, key_type)
    host = slot.host()
    host.find()
    lines = [line for line in host.log().splitlines() if "SYMMETRIC" in line or "ENCRYPT_DECRYPT" in line]
    assert lines and not any(WARNING in line for line in lines)
    assert key_type in slot.doctor("--key", name, fails=True)


@pytest.mark.parametrize("kind", ["openbao", "vault"])
def test_transit_has_only_the_public_key(binaries, tmp_path, kind):
    with running_backend(kind, binaries, tmp_path) as backend, ExitStack() as stack:
        slot = Slot(binaries, backend, tmp_path / "slot", OLD, {}, stack)
        key, reference = make_key(), tmp_path / "usable.key"
        slot.import_key("partner", spki(key.public_key()))
        assert "sees no signing key" in slot.doctor(fails=True)
        slot.import_key("usable", pkcs8(key))
        slot("key", "reference", "usable", "--output", reference)
        assert "partner is only a public key" in slot.doctor("--key-file", reference)
        assert "Only the public key was imported" in slot.doctor("--key", "partner", fails=True)
        host = slot.host()
        with refused("KEY_FUNCTION_NOT_PERMITTED"):
            host.sign(host.pair("partner")[1], bytes(32), kind=ck.CKM_ECDSA)
