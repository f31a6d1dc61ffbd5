"""The token accepts only what its KMS can keep. The properties are seeded, and the clouds are mocks."""

import itertools
import random
from contextlib import contextmanager

import pytest
from any_backend import NAMES, TRANSIT_PARAMS, environment
from cryptography.hazmat.primitives.asymmetric.padding import PKCS1v15
from managed import Manager, full_access

import cryptoki as ck
from clients.pkcs11_tool import PKCS11Tool
from module_host import PRIVATE, PUBLIC, SECRET, ModuleHost
from processes import output_of

# `make test` has no Vault.
EACH_BACKEND = pytest.mark.parametrize(
    "backend", [pytest.param(name, marks=[pytest.mark.slow] * (name == "vault")) for name in NAMES], indirect=True
)
TRANSIT = pytest.mark.parametrize("backend", TRANSIT_PARAMS, indirect=True)

GENERATION = {
    "rsa": ("CKM_RSA_PKCS_KEY_PAIR_GEN", {"CKA_MODULUS_BITS": 2048}),
    "ec": ("CKM_EC_KEY_PAIR_GEN", {"CKA_EC_PARAMS": "06082a8648ce3d030107"}),
    "aes": ("CKM_AES_KEY_GEN", {"CKA_VALUE_LEN": 32}),
}
HASHES = {"CKM_SHA_1": "CKG_MGF1_SHA1", "CKM_SHA256": "CKG_MGF1_SHA256", "CKM_SHA512": "CKG_MGF1_SHA512"}
PADDINGS = [{"mechanism": "CKM_RSA_PKCS"}, {"mechanism": "CKM_RSA_X_509"}] + [
    {"mechanism": "CKM_RSA_PKCS_OAEP", "oaep": list(one)}
    for one in itertools.product(HASHES, HASHES.values(), ["", "label"])
]
MODES = [{"mechanism": "CKM_AES_ECB"}] + [
    {"mechanism": f"CKM_AES_{mode}", "iv": "07" * 16} for mode in ("CBC", "CBC_PAD", "GCM")
]
USAGES = {
    "rsa": ["CKA_SIGN", "CKA_DECRYPT", "CKA_UNWRAP"],
    "ec": ["CKA_SIGN", "CKA_DERIVE"],
    "aes": ["CKA_ENCRYPT", "CKA_DECRYPT", "CKA_WRAP", "CKA_UNWRAP"],
}
# Each flag, with the value that restricts a key.
RESTRICTIONS = {
    "CKA_DESTROYABLE": False,
    "CKA_COPYABLE": False,
    "CKA_MODIFIABLE": False,
    "CKA_EXTRACTABLE": False,
    "CKA_SENSITIVE": True,
    "CKA_WRAP_WITH_TRUSTED": True,
}


@contextmanager
def process(binaries, backend, folder, **settings):
    env = environment(backend, folder, **full_access(backend), **settings)
    with ModuleHost(binaries.module, env, folder / "host.log") as host:
        host.login()
        yield host


def create(host, key_type: str, label: str, attributes: dict) -> int | None:
    """The private or secret key; None if the token refuses it."""
    mechanism, size = GENERATION[key_type]
    common = {"CKA_TOKEN": True, "CKA_LABEL": label.encode().hex()}
    templates = [common | size | attributes] if key_type == "aes" else [common | size, common | attributes]
    try:
        made = host.create_key(mechanism=mechanism, templates=templates)
    except ck.Refused as refusal:
        assert refusal.value not in ck.rvs("DEVICE_ERROR GENERAL_ERROR"), host.log()
        assert host.find(label=label) == []
        return None
    return made if key_type == "aes" else made[1]


@EACH_BACKEND
def test_whatever_is_encrypted_can_be_decrypted(binaries, backend, tmp_path):
    chance, sealed, refused = random.Random(129), [], 0
    keys = [("rsa", {"CKA_DECRYPT": True}), ("rsa", {"CKA_SIGN": True}), ("rsa", {"CKA_DECRYPT": False}), ("rsa", {})]
    keys += [("aes", {"CKA_ENCRYPT": True}), ("aes", {})]
    keys += [("aes", {name: chance.random() < 0.6 for name in USAGES["aes"]}) for _ in range(4)]
    with process(binaries, backend, tmp_path) as host:
        for number, (key_type, usages) in enumerate(keys):
            label, is_rsa = f"sealing-{number}", key_type == "rsa"
            if create(host, key_type, label, usages) is None:
                continue
            (key,) = host.find(label=label, kind=PUBLIC if is_rsa else SECRET)
            for way in PADDINGS if is_rsa else MODES:
                data = "00" + chance.randbytes(255 if way["mechanism"] == "CKM_RSA_X_509" else 31).hex()
                try:
                    result = host.cipher(verb="encrypt", key=key, data=data, **way)
                    sealed.append((label, PRIVATE if is_rsa else SECRET, way, data, result))
                except ck.Refused:
                    refused += 1
        assert "could never decrypt the result; use " in host.log()
    assert sealed and refused
    with process(binaries, backend, tmp_path) as host:
        for label, key_class, way, data, result in sealed:
            (key,) = host.find(label=label, kind=key_class)
            assert host.cipher(verb="decrypt", key=key, data=result, **way) == data, (label, way)


def random_attributes(chance: random.Random, key_type: str) -> dict:
    choices = {name: chance.random() < 0.5 for name in [*USAGES[key_type], *RESTRICTIONS]}
    choices |= {"CKA_ID": chance.randbytes(8).hex(), "CKA_END_DATE": b"20991231".hex()}
    return {name: choices[name] for name in chance.sample(sorted(choices), chance.randint(1, 3))}


@EACH_BACKEND
@pytest.mark.parametrize("store", ["kms", "object_dir"])
def test_accepted_attributes_are_there_in_a_new_process(binaries, backend, tmp_path, store):
    """A key may lack a permission that it was asked to have. Then it must say so from the start."""
    (tmp_path / "objects").mkdir(0o700)
    settings = {"object_dir": str(tmp_path / "objects")} if store == "object_dir" else {}
    chance, expected = random.Random(129), {}
    cases = [("ec", {name: value}) for name, value in RESTRICTIONS.items()]
    cases += [("rsa", {"CKA_SIGN": False, "CKA_DECRYPT": True}), ("rsa", {"CKA_SIGN": True, "CKA_DECRYPT": False})]
    cases += [(key_type, random_attributes(chance, key_type)) for key_type in chance.choices(["ec", "aes"], k=20)]
    with process(binaries, backend, tmp_path, **settings) as host:
        for number, (key_type, attributes) in enumerate(cases):
            label = f"{store[:3]}-{number}"
            if (key := create(host, key_type, label, attributes)) is None:
                continue
            binding = {
                name: value if isinstance(value, str) else f"0{value:d}"
                for name, value in attributes.items()
                if isinstance(value, str) or value == RESTRICTIONS.get(name, False) or name == "CKA_EXTRACTABLE"
            }
            values = host.read(key=key, names=list(attributes)) | binding
            expected[label] = SECRET if key_type == "aes" else PRIVATE, values
    assert len(expected) >= 4
    with process(binaries, backend, tmp_path, **settings) as host:
        for label, (key_class, values) in expected.items():
            (key,) = host.find(label=label, kind=key_class)
            assert host.read(key=key, names=list(values)) == values, label
            if values.get("CKA_DESTROYABLE") == "00":
                with pytest.raises(ck.Refused, match="ACTION_PROHIBITED"):
                    host.destroy(key=key)


@pytest.mark.parametrize("backend", ["aws"], indirect=True)
def test_a_slot_that_reads_no_tags_destroys_no_protected_key(binaries, backend, tmp_path):
    with process(binaries, backend, tmp_path) as host:
        assert create(host, "ec", "protected", {"CKA_DESTROYABLE": False})
    with process(binaries, backend, tmp_path, keys=["protected"]) as host:
        with pytest.raises(ck.Refused):
            host.destroy(key=host.find(label="protected", kind=PRIVATE)[0])
        assert "created as not destroyable" in host.log()


@pytest.mark.parametrize("backend", ["fortanix"], indirect=True)
def test_a_named_usage_is_the_only_one(binaries, backend, tmp_path):
    kmsctl = Manager(binaries, backend, tmp_path / "kmsctl")
    key = ("--keypairgen", "--key-type", "rsa:2048", "--usage-sign", "--label", "only-signs")
    PKCS11Tool(binaries.module, kmsctl.env)("--login", "--pin", "configured", *key)
    assert set(kmsctl.json("key", "show", "only-signs")["key_ops"]) == {"SIGN", "VERIFY", "APPMANAGEABLE"}


@TRANSIT
def test_transits_own_protection_stays(binaries, backend, tmp_path):
    backend.make_key("p256", "administrators")
    kmsctl = Manager(binaries, backend, tmp_path / "kmsctl")
    with process(binaries, backend, tmp_path) as host:
        with pytest.raises(ck.Refused, match="ACTION_PROHIBITED"):
            host.destroy(key=host.find(label="administrators", kind=PRIVATE)[0])
        assert backend.server.ask("GET", "transit/keys/administrators")["data"]["deletion_allowed"] is False
        host.destroy(key=create(host, "ec", "programs", {}))
    kmsctl("key", "delete", "administrators", "--yes", "--now")
    for name in ("administrators", "programs"):
        assert backend.server.send("GET", f"transit/keys/{name}")[0] == 404


@TRANSIT
def test_a_handle_does_not_sign_with_the_next_key_of_its_name(binaries, backend, tmp_path):
    backend.make_key("p256", "twice")
    with process(binaries, backend, tmp_path) as host:
        (old,) = host.find(label="twice", kind=PRIVATE)
        host.sign(key=old)
        backend.server.ask("POST", "transit/keys/twice/config", {"deletion_allowed": True})
        backend.server.ask("DELETE", "transit/keys/twice")
        backend.make_key("p256", "twice")
        with pytest.raises(ck.Refused, match="DEVICE_ERROR"):
            host.sign(key=old)
        (new,) = host.find(label="twice", kind=PRIVATE)
        assert host.sign(key=new)
        with pytest.raises(ck.Refused):
            host.sign(key=old)


@pytest.mark.parametrize("backend", ["fortanix", "azure"], indirect=True)
def test_an_administrator_adds_a_usage(binaries, backend, tmp_path):
    """The module's advice, for data that a program has encrypted with the exported public key."""
    kmsctl = Manager(binaries, backend, tmp_path / "kmsctl")
    kmsctl.generate("disk", "--type", "rsa")
    tool = PKCS11Tool(binaries.module, kmsctl.env)
    (tmp_path / "sealed").write_bytes(kmsctl.public_key("disk").encrypt(b"volume key", PKCS1v15()))
    key_id = kmsctl.json("key", "show", "disk")["id"]
    decrypt = (
        "--login",
        "--pin",
        "configured",
        "--decrypt",
        "-m",
        "RSA-PKCS",
        "--id",
        key_id,
        "-i",
        tmp_path / "sealed",
    )
    assert tool(*decrypt, check=False).returncode != 0
    for _ in range(2):
        kmsctl("key", "update", "disk", "--add-operations", "DECRYPT")
    assert "volume key" in output_of(tool(*decrypt))
    assert {"SIGN", "DECRYPT", "ENCRYPT"} <= set(kmsctl.json("key", "show", "disk")["key_ops"])


@pytest.mark.parametrize("backend", ["openbao", "aws", "google"], indirect=True)
def test_a_kms_with_fixed_usages_says_so(binaries, backend, tmp_path):
    kmsctl = Manager(binaries, backend, tmp_path / "kmsctl")
    kmsctl.generate("fixed")
    assert "Generate another key" in kmsctl("key", "update", "fixed", "--add-operations", "DECRYPT", code=1)
    assert "requires kmsd" in kmsctl("key", "update", "fixed", "--manageable", code=2)


def test_an_administrator_makes_a_key_manageable(kms):
    kms.run_kmsctl("key", "generate", "later", "--type", "ec", "--group", kms.group)
    rotate = ("key", "rotate", "later", "--yes", "--api-key-file", kms.api_key_file)
    assert "`kmsctl key update later --manageable`" in output_of(kms.run_kmsctl(*rotate, check=False))
    update = ("key", "update", "later", "--manageable")
    assert kms.run_kmsctl(*update, "--api-key-file", kms.api_key_file, check=False).returncode != 0
    kms.run_kmsctl(*update)
    kms.run_kmsctl(*rotate)
