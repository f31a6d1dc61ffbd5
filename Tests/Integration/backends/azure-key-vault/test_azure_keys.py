"""Operations, versions, certificates and key management."""

import itertools

import pytest
from azure_host import mechanism
from azure_slot import assert_signs, refused, verify_ecdsa
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec, padding
from cryptography.hazmat.primitives.serialization import Encoding

import cryptoki as ck
from services.azure_identity import Response, decode, encode
from services.azure_key_vault import CURVES, SERVER_NAMES, error, generate
from tls_material import key_der, make_ca, written

slow = pytest.mark.slow
P256 = {ck.CKA_EC_PARAMS: bytes.fromhex("06082a8648ce3d030107")}
CHANGES = "^(PUT|PATCH|DELETE)|/create$"


def history(vault, count: int) -> list:
    """Versions of `www`, a day apart, oldest first."""
    versions = [vault.make_key("www") for _ in range(count)]
    for age, version in enumerate(reversed(versions)):
        version.attributes["created"] -= age * 86400
    return versions


def generate_pair(host, label: str, more: dict | None = None) -> int:
    both = {ck.CKA_TOKEN: True, ck.CKA_LABEL: label} | (more or {})
    return host.call("generate_pair", mechanism("EC_KEY_PAIR_GEN"), both | P256, both | {ck.CKA_SIGN: True})[1]


@slow
def test_ecdsa_with_every_curve_and_hash(vault, slot):
    keys, host = [vault.make_key(curve, curve) for curve in CURVES], slot.host()
    for key, name in itertools.product(keys, ["SHA1", "SHA224", "SHA256", "SHA384", "SHA512"]):
        signature = host.call("sign", mechanism(f"ECDSA_{name}"), host.key(key.name), b"text")
        verify_ecdsa(key, signature, b"text", getattr(hashes, name)())
    assert len(vault.api.matching("POST")) == 20


def test_rsa_signatures(vault, slot, rsa_key):
    vault.add("rsa", rsa_key)
    host, public = slot.host(), rsa_key.public_key()
    key = host.key("rsa")
    for name, algorithm in {"SHA1": "RSNULL", "SHA224": "RSNULL", "SHA3_256": "RSNULL", "SHA384": "RS384"}.items():
        expected = rsa_key.sign(b"text", padding.PKCS1v15(), getattr(hashes, name)())
        digest_info = public.recover_data_from_signature(expected, padding.PKCS1v15(), None)
        for kind, data in ((f"{name}_RSA_PKCS", b"text"), ("RSA_PKCS", digest_info)):
            assert host.call("sign", mechanism(kind), key, data) == expected
            assert vault.api.calls[-1].fields["alg"] == algorithm
    for data in (b"x", bytes(32), bytes(36), bytes(245)):
        signature = host.call("sign", mechanism("RSA_PKCS"), key, data)
        assert public.recover_data_from_signature(signature, padding.PKCS1v15(), None) == data


@slow
def test_rsa_decryption(vault, slot, rsa_key):
    vault.add("rsa", rsa_key).attributes["exp"] = 1
    host = slot.host()
    oaep = padding.OAEP(padding.MGF1(hashes.SHA256()), hashes.SHA256(), None)
    for own, scheme in ((mechanism("RSA_PKCS_OAEP", "SHA256"), oaep), (mechanism("RSA_PKCS"), padding.PKCS1v15())):
        for text in (b"", b"\0text"):
            assert host.call("decrypt", own, host.key("rsa"), rsa_key.public_key().encrypt(text, scheme)) == text
        with refused("ENCRYPTED_DATA_INVALID"):
            host.call("decrypt", own, host.key("rsa"), bytes(255) + b"\1")


def test_unsupported_parameters_send_nothing(vault, slot, rsa_key):
    vault.add("rsa", rsa_key)
    host = slot.host()
    for operation, own, length in (
        ("sign", mechanism("RSA_PKCS"), 246),
        ("sign", mechanism("RSA_X_509"), 256),
        ("sign", mechanism("RSA_PKCS_PSS", "SHA256", sLen=20), 32),
        ("sign", mechanism("RSA_PKCS_PSS", "SHA256", sLen=32, mgf=ck.CKG_MGF1_SHA1), 32),
        ("sign", mechanism("RSA_PKCS_PSS", "SHA_1", sLen=20), 20),
        ("decrypt", mechanism("RSA_PKCS_OAEP", "SHA384"), 256),
        ("decrypt", mechanism("RSA_PKCS_OAEP", "SHA256", mgf=ck.CKG_MGF1_SHA1), 256),
        ("decrypt", mechanism("RSA_PKCS_OAEP", "SHA256", pSourceData=b"x", ulSourceDataLen=1), 256),
    ):
        with refused("MECHANISM|DATA_LEN_RANGE"):
            host.call(operation, own, host.key("rsa"), bytes(length))
    assert not vault.api.matching("POST")


@slow
def test_unusual_json_web_keys(vault, slot, rsa_key, tmp_path):
    candidates = (ec.derive_private_key(number, ec.SECP256R1()) for number in itertools.count(1))
    short = next(key for key in candidates if key.public_key().public_numbers().x < 2**248)
    slot.kmsctl("key import short --file", written(tmp_path / "short.key", key_der(short)))
    keys = [vault.find("short"), vault.add("rsa", rsa_key), vault.make_key("aes"), vault.make_key("future")]
    bundles = {f"/keys/{key.name}": key.bundle(vault.url) for key in keys}
    curve, rsa, aes, future = (bundle["key"] for bundle in bundles.values())
    curve["x"] = encode(decode(curve["x"])[1:])
    rsa |= {"crv": "P-256"} | {name: encode(b"\0" + decode(rsa[name])) for name in "ne"}
    aes["kty"], future["crv"] = "oct-HSM", "P-999"
    del aes["crv"], aes["x"], aes["y"]
    vault.api.intercept = lambda call: Response(200, bundles[call.path]) if call.path in bundles else None
    host = slot.host(verify_signatures="on")
    assert set(host.ids()) == {"short", "rsa"}
    assert_signs(host, keys[0])
    assert host.call("get", host.key("rsa"), ck.CKA_MODULUS) == decode(rsa["n"])[1:]
    assert host.call("get", host.key("rsa"), ck.CKA_PUBLIC_EXPONENT) == b"\1\0\1"


@slow
def test_a_name_shows_the_newest_enabled_versions(vault, slot):
    *older, disabled, newest = history(vault, 30)
    disabled.attributes["enabled"] = False
    vault.page_sizes = [17, 0, 0, 0, 1]
    assert slot.host(keys=["www"]).ids() == {"www": newest.id} | {one.id: one.id for one in older[-19:]}
    assert_signs(slot.host(), older[0], older[0].id)


@slow
def test_the_vault_decides_between_versions_of_the_same_second(vault, slot):
    for digit in "f08":
        newest = vault.make_key("www")
        newest.version, newest.attributes["created"] = digit * 32, 1_700_000_000
    assert_signs(slot.host(), newest)


@slow
def test_a_handle_keeps_its_version(vault, slot, www):
    host = slot.host(cache_ttl=0)
    old = host.key("www")
    assert_signs(host, vault.rotate("www"))
    verify_ecdsa(www, host.call("sign", mechanism("ECDSA_SHA256"), old, b"text"), b"text", hashes.SHA256())


@slow
@pytest.mark.parametrize("name", ["www", "WWW", "{old}", "{url}/keys/www", "{url}/keys/www/", "{url}/keys/{old}"])
def test_names_in_keys_and_kmsctl(vault, slot, name):
    versions = history(vault, 2)[: 1 if "old" in name else 2]
    vault.make_key("other")
    name = name.format(url=vault.url, old=versions[0].id)
    assert slot.json("key show", name)["kid"] == versions[-1].id
    assert set(slot.host(keys=[name]).ids().values()) == {one.id for one in versions}
    assert not vault.api.matching("/keys$|other")


@slow
@pytest.mark.parametrize("form", ["id", "url", "missing"])
def test_a_search_by_id_lists_nothing(vault, slot, form):
    old, _ = history(vault, 2)
    name = {"id": old.id, "url": f"{vault.url}/keys/{old.id}", "missing": f"www/{'0' * 32}"}[form]
    assert list(slot.host().ids(id=name.encode().hex()).values()) == ([] if form == "missing" else [old.id])
    assert vault.listings() == 0


@slow
def test_invalid_names_do_not_reach_the_vault(vault, slot, www, bystander):
    host = slot.host()
    for name in (
        "a_b",
        "a.b",
        "ä",
        "a" * 128,
        "../secrets/a",
        "www?a=",
        "www/versions",
        f"{bystander.url}/keys/{www.id}",
    ):
        assert host.find(label=name) == host.find(id=name.encode().hex()) == [], name
        with refused("ATTRIBUTE_VALUE_INVALID|TEMPLATE_INCONSISTENT"):
            generate_pair(host, name)
    slot.kmsctl(f"key delete {bystander.url}/keys/www --yes", fails=True)
    assert not vault.api.matching(CHANGES)


@slow
def test_certificates(vault, slot):
    old, new = history(vault, 2)
    for key in (old, new):
        key.certificate = make_ca().issue("www", key.key)
    vault.make_key("plain")
    host = slot.host()
    assert host.ids(ck.CKO_CERTIFICATE) == {"www": new.id, old.id: old.id}
    for key in (old, new):
        (found,) = host.find(kind=ck.CKO_CERTIFICATE, id=key.id.encode().hex())
        assert host.call("get", found, ck.CKA_VALUE) == key.certificate.public_bytes(Encoding.DER)
    assert len(vault.api.matching("/certificates")) == 2
    with refused(""):
        host.destroy(key=found)
    assert not vault.api.matching(CHANGES)
    assert "az keyvault certificate delete" in slot.kmsctl("key delete www --yes", fails=True)
    assert "set-attributes --enabled false" in slot.kmsctl("key disable www --yes", fails=True)


@slow
@pytest.mark.parametrize("route, status", [("/versions", 403), ("/certificates", 403), ("/certificates", 404)])
def test_optional_reads_can_fail(vault, slot, www, route, status):
    www.certificate = make_ca().issue("www", www.key)
    vault.api.fail(error(status, "Forbidden" if status == 403 else "CertificateNotFound", "No."), route)
    assert_signs(slot.host(), www)
    assert vault.api.matching(route)


@slow
def test_a_listing_skips_a_key_that_was_just_deleted(vault, slot, www):
    vault.make_key("gone")
    vault.api.fail(error(404, "KeyNotFound", "No."), "/gone")
    assert slot.host().ids() == {"www": www.id}


@slow
def test_generate_and_destroy(vault, slot):
    host = slot.host()
    host.sign(key=generate_pair(host, "session", {ck.CKA_TOKEN: False}))
    for attribute in (ck.CKA_ID, ck.CKA_SUBJECT):
        with refused("ATTRIBUTE|TEMPLATE"):
            generate_pair(host, "www", {attribute: bytes(200)})
    assert not vault.api.matching("POST")
    key, rotated = generate_pair(host, "www"), generate_pair(host, "rotated")
    assert_signs(host, vault.find("www"))
    vault.find("www").tags["team"] = "web"
    host.relabel(key=key, label="an other")
    assert slot.host().key("an other") == key and vault.find("www").tags["team"] == "web"
    host.destroy(key=key)
    vault.rotate("rotated")
    with refused("FUNCTION_NOT_SUPPORTED"):
        host.destroy(key=rotated)
    assert list(vault.deleted) == ["www"]


@slow
def test_ids_and_labels_of_old_versions_stay_findable(vault, slot):
    vault.make_key("other")
    first = generate_pair(slot.host(), "www", {ck.CKA_ID: b"\x0a\x0b"})
    for _ in range(2):
        slot.kmsctl("key rotate www")
        assert slot.host().find(id="0a0b", kind=ck.CKO_PRIVATE_KEY) == [first]
    vault.api.calls.clear()
    assert slot.host().find(id="0c0d", kind=ck.CKO_PRIVATE_KEY) == []
    assert not vault.api.matching("other/versions")

    old = vault.find("other")
    vault.rotate("other")
    (host := slot.host()).relabel(key=(key := host.key(old.id)), label="an old one")
    assert slot.host().key("an old one") == key


@slow
def test_an_existing_name_gets_no_new_version(vault, slot, www, tmp_path):
    file = written(tmp_path / "new.key", key_der(generate("P-256")))
    for name, www.attributes["enabled"] in (("www", True), ("WWW", False)):
        assert "already exists" in slot.kmsctl(f"key generate {name} --type ec", fails=True)
        assert "already exists" in slot.kmsctl(f"key import {name} --file", file, fails=True)
        with refused(""):
            generate_pair(slot.host(), name)
    symmetric = {"key": {"kid": f"{vault.url}/keys/{www.id}", "kty": "oct-HSM", "key_ops": []}, **www.properties()}
    for response in (Response(200, symmetric), error(403, "Forbidden", "No.", "ForbiddenByRbac")):
        vault.api.fail(response, "GET /keys/www")
        slot.kmsctl("key generate www --type ec", fails=True)
    assert not vault.api.matching(CHANGES)


@slow
def test_a_lost_response_creates_no_second_version(vault, slot):
    def lose_response(call):
        if call.method == "POST" and not vault.keys:
            vault.api.handle(call)
            vault.api.drop_connections()
            return Response(500)

    vault.api.intercept = lose_response
    slot.kmsctl("key generate www --type ec", fails=True)
    assert len(vault.keys["www"]) == 1


@slow
def test_unsupported_keys(vault, slot):
    for options in ("ed25519", "aes", "hmac", "rsa --size 2560", "ec --curve P-224"):
        slot.kmsctl(f"key generate www --type {options}", fails=True)
    assert not vault.api.matching(CHANGES)


@slow
def test_disable_enable_and_delete_versions(vault, slot):
    versions = history(vault, 24)
    for command, enabled in (
        (f"disable {versions[0].id}", versions[1:]),
        ("disable www", []),
        ("enable www", versions[-1:]),
        (f"enable {versions[0].id}", [versions[0], versions[-1]]),
    ):
        slot.kmsctl(f"key {command}")
        assert [one for one in versions if one.attributes["enabled"]] == enabled
    slot.kmsctl(f"key delete {versions[0].id} --yes", fails=True)
    assert not vault.deleted
    slot.kmsctl("key delete www --yes")
    assert "purge" in slot.kmsctl("key generate www --type ec", fails=True).lower()


@slow
def test_disable_fails_if_it_cannot_list_the_versions(vault, slot):
    history(vault, 2)
    vault.api.fail(error(403, "Forbidden", "No list permission.", "ForbiddenByPolicy"), "/versions")
    slot.kmsctl("key disable www", fails=True)
    host = slot.host()
    with refused(""):
        host.destroy(key=host.key("www"))
    assert not vault.deleted


@slow
@pytest.mark.parametrize("name", SERVER_NAMES)
def test_the_host_name_selects_the_resource(vault, slot, tmp_path, name):
    """The connection still goes to 127.0.0.1."""
    vault.resource, slot.settings["tls_server_name"] = f"https://{name.partition('.')[2]}", name
    slot.use("secret", ["*"])
    slot.kmsctl("key generate www --type ec")
    slot.kmsctl("key import imported --file", written(tmp_path / "a.key", key_der(generate("P-256"))))
    assert {vault.find(key).kty for key in vault.keys} == {"EC-HSM" if "managedhsm" in name else "EC"}
    host = slot.host()
    vault.revoke_tokens()
    assert_signs(host, vault.find("www"))
