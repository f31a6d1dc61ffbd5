"""Key versions, listings and key management."""

import itertools
import json
import re

import pytest
from google_slot import HMAC, OAEP, P256, PKCS1, PSS, RAW, cached_key, refused

import cryptoki as ck
from services.google_keys import RING, pkcs8, resource_name
from services.google_kms import SIGNER_VERIFIER

pytestmark = pytest.mark.slow

KMSP11_ALGORITHM = 0x8001E101


def states(google, name: str = "www") -> list[str]:
    return [version.fields["state"] for version in google.versions(name)]


def test_a_listing_follows_short_and_empty_pages(google, slot):
    for state in ["ENABLED"] * 23 + ["DISABLED", "DESTROYED", "PENDING_GENERATION"]:
        google.rotate("www", state=state)
    google.make_key("aes", "GOOGLE_SYMMETRIC_ENCRYPTION")
    google.make_key("post-quantum", "PQ_SIGN_SLH_DSA_SHA2_128S")
    google.ring.add_key("empty", P256)
    google.ring.page_sizes = [0, 1, 0, 0, 2]
    host = slot.host()
    assert host.ids_by_label() == {"www": "www/24"} | {f"www/{n}": f"www/{n}" for n in range(5, 24)}
    host.ecdsa(host.key("www/1"))
    assert google.api.calls[-1].message.name == resource_name("www/1")


@pytest.mark.parametrize("step", [0, 1], ids=["repeated", "endless"])
def test_paging_without_an_end_is_an_error(google, slot, step):
    pages = itertools.count(step=step)
    google.api.tamper = lambda call, _: "List" in call.operation and (200, {"nextPageToken": f"{next(pages)}.0"})
    assert "page" in slot.kmsctl("key", "list", fails=True)


@pytest.mark.parametrize("spell", [str, resource_name])
def test_signer_verifier_is_enough(google, slot, spell):
    for state in ("DESTROYED", "DISABLED", "ENABLED", "DISABLED"):
        google.rotate("www", state=state)
    slot.restrict(SIGNER_VERIFIER, "www", keys=[spell("www/1")])
    host = slot.host()
    assert host.ids_by_label() == {"www": "www/1"} and host.ecdsa() and google.listings() == 0
    assert host.find({ck.CKA_ID: "www/4"}) == []
    slot.configure(keys=[spell("www")])
    host = slot.host()
    assert host.ids_by_label() == {"www": "www/4", "www/1": "www/1"} and host.ecdsa()
    assert slot.show(spell("www"))["kid"] == "www/4"


@pytest.mark.parametrize("keys", [None, ["www"]])
@pytest.mark.parametrize("spell", [str, resource_name])
def test_a_search_by_id_does_not_list(google, slot, spell, keys):
    google.rotate("www")
    slot.configure(keys=keys)
    host = slot.host()
    (key,) = host.find({ck.CKA_CLASS: ck.CKO_PRIVATE_KEY, ck.CKA_ID: spell("www/1")})
    assert host.get(key, ck.CKA_ID) == b"www/1" and host.ecdsa(key) and google.listings() == 0
    assert host.get(host.key(), ck.CKA_ID) == b"www/2"


def test_invalid_names_are_not_sent(google, slot):
    host, other_ring = slot.host(), resource_name("www/1").replace("/web/", "/other/")
    google.api.calls.clear()
    for name in ("..", "www/..", "www/1:destroy", "www?x=1", "a b", "ü", "www/+1", "x" * 64, other_ring):
        for attribute in (ck.CKA_LABEL, ck.CKA_ID):
            assert host.find({ck.CKA_CLASS: ck.CKO_PRIVATE_KEY, attribute: name}) == []
            assert google.api.calls == [], (name, attribute)


@pytest.mark.parametrize("spell", [str, resource_name])
def test_commands_on_versions(google, slot, spell):
    on, off, deleted = "ENABLED", "DISABLED", "DESTROY_SCHEDULED"
    for command, expected in [
        ("rotate www", [on, on]),
        ("rotate www", [on, on, on]),
        ("disable www/2", [on, off, on]),
        ("disable www", [off, off, off]),
        ("enable www", [off, off, on]),
        ("enable www/1", [on, off, on]),
        ("delete www/3 --yes", [on, off, deleted]),
        ("delete www --yes", [deleted] * 3),
    ]:
        verb, name, *options = command.split()
        slot.kmsctl("key", verb, spell(name), *options)
        assert states(google) == expected, command
    assert json.loads(slot.kmsctl("key", "list", "--json")) == []
    assert "already exists" in slot.kmsctl("key", "generate", "www", "--type", "ec", fails=True)


def test_destroy_object_deletes_one_version(google, slot):
    google.rotate("www")
    host = slot.host()
    host.destroy(host.key())
    assert states(google) == ["ENABLED", "DESTROY_SCHEDULED"]
    host = slot.host()
    assert host.get(host.key(), ck.CKA_ID) == b"www/1"


def test_generation_waits_for_the_key(google, slot):
    google.ring.pending_polls = 1
    slot.configure(protection_level="hsm")
    for algorithm, options in {
        P256: "ec --curve P-256",
        "EC_SIGN_P384_SHA384": "ec",
        "EC_SIGN_SECP256K1_SHA256": "ec --curve secp256k1",
        "EC_SIGN_ED25519": "ed25519",
        PSS: "rsa --size 2048",
        "RSA_SIGN_PSS_3072_SHA256": "rsa --padding pss",
        PKCS1: "rsa --size 2048 --padding pkcs1",
        OAEP: "rsa --size 2048 --operations DECRYPT",
        HMAC: "hmac",
        "HMAC_SHA512": "hmac --size 512",
    }.items():
        slot.kmsctl("key", "generate", algorithm, "--type", *options.split())
        (version,) = google.versions(algorithm)
        assert {"algorithm": algorithm, "protectionLevel": "HSM", "state": "ENABLED"}.items() <= version.fields.items()
    assert slot.show(PKCS1)["algorithm"] == PKCS1


@pytest.mark.parametrize(
    "arguments, cause",
    [
        ("www --type ec", "already exists"),
        ("www.example --type ec", "letters"),
        ("k/1 --type ec", "letters"),
        ("k --type ec --id 01", "--id"),
        ("k --type ec --curve P-521", "P-384"),
        ("k --type ec --padding pss", "RSA"),
        ("k --type rsa --size 2560", "3072"),
        ("k --type hmac --size 128", "256"),
        ("k --type aes", "HMAC"),
    ],
)
def test_a_refused_key_is_not_created(google, slot, arguments, cause):
    assert cause in slot.kmsctl("key", "generate", *arguments.split(), fails=True)
    assert list(google.ring.collections[f"{RING}/cryptoKeys"]) == ["www"] and states(google) == ["ENABLED"]


def test_a_template_selects_the_rsa_algorithm(google, slot):
    host = slot.host()

    def generate(name: str, attributes: dict, is_token: bool = True):
        common = {ck.CKA_TOKEN: is_token, ck.CKA_LABEL: name}
        templates = common | {ck.CKA_MODULUS_BITS: 2048}, common | {ck.CKA_SIGN: True} | attributes
        return host.generate_pair(("RSA_PKCS_KEY_PAIR_GEN",), *templates)[1]

    host.sign(("SHA384_RSA_PKCS",), generate("session", {}, is_token=False), b"local")
    # Algorithm 12 is P-256, and 3 has 3072 bits.
    for attributes in (
        {ck.CKA_ID: b"\1"},
        {ck.CKA_SUBJECT: b"0\0"},
        *({KMSP11_ALGORITHM: n} for n in (12, 3, 2**64 - 1)),
    ):
        with refused("TEMPLATE_INCONSISTENT|ATTRIBUTE_.*"):
            generate("refused", attributes)
    assert {call.method for call in google.api.calls} == {"GET"}
    decrypts = {ck.CKA_SIGN: False, ck.CKA_DECRYPT: True}
    cases = [
        (PSS, {}),
        (PSS, {ck.CKA_DECRYPT: True}),
        (OAEP, decrypts),
        (PKCS1, {KMSP11_ALGORITHM: 5}),
        (RAW, {ck.CKA_ALLOWED_MECHANISMS: [ck.CKM_RSA_PKCS]}),
        (PKCS1, {ck.CKA_ALLOWED_MECHANISMS: [ck.CKM_RSA_PKCS, ck.CKM_SHA256_RSA_PKCS]}),
        (PSS, {ck.CKA_ALLOWED_MECHANISMS: [ck.CKM_RSA_PKCS_PSS]}),
        (OAEP, decrypts | {ck.CKA_ALLOWED_MECHANISMS: [ck.CKM_RSA_PKCS_OAEP]}),
    ]
    for number, (algorithm, attributes) in enumerate(cases):
        generate(f"k{number}", attributes)
        assert google.versions(f"k{number}")[0].fields["algorithm"] == algorithm, attributes


def test_a_refused_padding_names_the_key_and_the_setting(google, slot):
    def generate(host, label: str = "", more: dict | None = None) -> int:
        common = {ck.CKA_TOKEN: True} | ({ck.CKA_LABEL: label} if label else {})
        templates = common | {ck.CKA_MODULUS_BITS: 2048}, common | {ck.CKA_SIGN: True} | (more or {})
        return host.generate_pair(("RSA_PKCS_KEY_PAIR_GEN",), *templates)[1]

    (objects := slot.folder / "objects").mkdir()
    slot.configure(object_dir=str(objects))
    key = generate(host := slot.host(), more={ck.CKA_ID: b"\1"})
    with refused("MECHANISM_INVALID"):
        host.sign(("SHA384_RSA_PKCS",), key, b"text")
    (name,) = set(google.ring.collections[f"{RING}/cryptoKeys"]) - {"www"}
    (line,) = [line for line in host.log().splitlines() if "rsa_padding" in line]
    assert f'with key "{name}' in line
    slot.configure(rsa_padding=re.search(r'rsa_padding = "(.*?)"', line)[1])
    assert (host := slot.host()).sign(("SHA384_RSA_PKCS",), generate(host, "raw"), b"text")

    slot.configure(rsa_padding="pkcs1")
    generate(host := slot.host(), "default")
    generate(host, "template", {ck.CKA_ALLOWED_MECHANISMS: [ck.CKM_RSA_PKCS_PSS]})
    generate(host, "decrypts", {ck.CKA_SIGN: False, ck.CKA_DECRYPT: True})
    slot.kmsctl("key", "generate", "option", "--type=rsa", "--size=2048", "--padding=pss")
    expected = {"raw": RAW, "default": PKCS1, "template": PSS, "decrypts": OAEP, "option": PSS}
    assert {name: google.versions(name)[0].fields["algorithm"] for name in expected} == expected


def test_only_a_stop_warns_of_its_delay(google, slot):
    assert "about a minute" in slot.kmsctl("key", "disable", "www")
    assert "about a minute" not in slot.kmsctl("key", "enable", "www")


def test_imports_share_a_job(google, slot):
    google.ring.pending_polls = 1
    for algorithm in (P256, "EC_SIGN_P384_SHA384", "EC_SIGN_ED25519", PSS, PKCS1, HMAC):
        slot.configure(protection_level="hsm" if algorithm == PSS else "software")
        slot.import_key(algorithm, key := cached_key(algorithm), *["--padding", "pkcs1"] * (algorithm == PKCS1))
        (version,), encode = google.versions(algorithm), bytes if algorithm == HMAC else pkcs8
        assert (version.fields["algorithm"], version.fields["state"]) == (algorithm, "ENABLED")
        assert encode(version.secret) == encode(key)
    jobs = [job.fields for job in google.ring.collections[f"{RING}/importJobs"].values()]
    assert len(jobs) == len({(job["protectionLevel"], job["createTime"][:10]) for job in jobs})


def test_only_a_failed_import_can_be_repeated(google, slot):
    google.ring.add_key("k", P256)
    google.ring.import_failure = "The key could not be unwrapped"
    assert google.ring.import_failure in slot.import_key("k", cached_key(P256), fails=True)
    google.ring.import_failure = ""
    slot.import_key("k", cached_key(P256))
    assert "already exists" in slot.import_key("k", cached_key(P256), fails=True)
    google.disable("www")
    assert "already exists" in slot.import_key("www", cached_key(P256), fails=True)
    assert (states(google, "k"), states(google)) == (["IMPORT_FAILED", "ENABLED"], ["DISABLED"])


def test_a_lost_response_does_not_rotate_twice(google, slot):
    def lose_response(call, _):
        if call.operation == "CreateCryptoKeyVersion":
            google.api.drop_connections()

    google.api.tamper = lose_response
    slot.kmsctl("key", "rotate", "www", fails=True)
    assert len(google.versions("www")) == 2
