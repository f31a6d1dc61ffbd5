"""The module's main tests, with each kind of KMS."""

from fnmatch import fnmatch

import pytest
from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives.asymmetric import ec, utils
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.serialization import load_pem_public_key
from managed import VERSIONED, supported

import cryptoki as ck
from clients.openssl_program import verify_eddsa
from documents import ROLES
from kmsd_checks.verification import verify_message
from module_host import PRIVATE, PUBLIC, ModuleHost
from processes import clean_environment, output_of, run

PSS = ("rsa_padding_mode:pss", "rsa_pss_saltlen:digest")


def roles(mechanisms: dict[str, int]) -> set[str]:
    """Each as `CKM_AES_CBC decrypt`."""
    return {f"{name} {role}" for name, flags in mechanisms.items() for role, flag in ROLES.items() if flags & flag}


def is_valid(public_key, signature: str) -> bool:
    """An ECDSA signature over 32 zeros, as `ModuleHost` makes it."""
    raw = bytes.fromhex(signature)
    halves = (int.from_bytes(half) for half in (raw[:32], raw[32:]))
    key = load_pem_public_key(public_key.read_bytes())
    try:
        key.verify(utils.encode_dss_signature(*halves), bytes(32), ec.ECDSA(utils.Prehashed(SHA256())))
    except InvalidSignature:
        return False
    return True


@pytest.fixture(scope="module")
def all_roles(binaries, tmp_path_factory) -> set[str]:
    """What the module offers with kmsd. It lists mechanisms without a request."""
    env = clean_environment(FORTANIX_API_ENDPOINT="https://127.0.0.1:1")
    with ModuleHost(binaries.module, env, tmp_path_factory.mktemp("roles") / "host.log") as host:
        return roles(host.mechanisms())


@pytest.mark.slow
def test_what_the_kms_cannot_do(backend, host, all_roles):
    """The table of the backend has what is missing of the module's list, and nothing else."""
    missing = all_roles - roles(host.mechanisms())
    assert [role for role in sorted(missing) if not any(fnmatch(role, one) for one in backend.cannot)] == []
    assert [one for one in backend.cannot if not any(fnmatch(role, one) for role in missing)] == []


@pytest.mark.parametrize(
    "mechanism, kind, options",
    [
        ("SHA256-RSA-PKCS", "rsa", []),
        ("SHA384-RSA-PKCS-PSS", "rsa", []),
        ("ECDSA-SHA256", "p256", ["--signature-format", "openssl"]),
        ("EDDSA", "ed25519", []),
    ],
)
def test_signatures(backend, public_keys, tool, tmp_path, mechanism, kind, options):
    if not supported(backend, kind):
        assert any(fnmatch(f"CKM_{mechanism} sign", one) for one in backend.cannot)
        return
    if backend.settings["backend"] == "google" and kind == "rsa":
        # Each key has one padding and one hash.
        mechanism, kind = mechanism.replace("384", "256"), "rsa" if "PSS" in mechanism else "rsa-pkcs1"
    if kind not in public_keys:
        public_keys[kind] = backend.make_key(kind, kind)
    signature = tool.sign(mechanism, kind, backend.pin, b"what is signed", tmp_path, *options)
    if mechanism == "EDDSA":
        verify_eddsa(public_keys[kind], tmp_path / "data", signature)
    else:
        digest = "sha384" if "384" in mechanism else "sha256"
        verify_message(public_keys[kind], digest, tmp_path / "data", signature, *(PSS if "PSS" in mechanism else ()))


@pytest.mark.slow
def test_search_and_attributes(host):
    (key,) = host.find(label="p256", kind=PRIVATE)
    label, identifier, key_type = host.attributes(key=key)
    assert bytes.fromhex(label) == b"p256" and ck.number(bytes.fromhex(key_type)) == ck.CKK_EC
    assert host.find(id=identifier, kind=PRIVATE) == [key]
    (public_key,) = host.find(id=identifier, kind=PUBLIC)
    assert host.find(label="p256") == [public_key, key]
    assert host.find(label="none") == host.find(id="00", kind=PRIVATE) == []
    assert {key, public_key} < set(host.find())


@pytest.mark.slow
def test_a_child_signs_beside_its_parent(host, public_keys):
    (key,) = host.find(label="p256", kind=PRIVATE)
    child = host.fork()
    signatures = [host.tell(child=child, name="sign", key=key), host.sign(key=key)]
    host.dismiss(child=child)
    assert all(is_valid(public_keys["p256"], one) for one in [*signatures, host.sign(key=key)])


@pytest.mark.slow
def test_threads(host, public_keys):
    (key,) = host.find(label="p256", kind=PRIVATE)
    signatures = host.sign_in_threads(key=key, count=8)
    assert len(signatures) == 8 and all(is_valid(public_keys["p256"], one) for one in signatures)


@pytest.mark.slow
def test_one_request_for_each_signature(backend, host):
    (key,) = host.find(label="p256", kind=PRIVATE)
    before = backend.signatures(), backend.searches()
    for _ in range(10):
        assert host.find(label="p256", kind=PRIVATE) == [key]
        host.sign(key=key)
    assert (backend.signatures(), backend.searches()) == (before[0] + 10, before[1])


@pytest.mark.slow
def test_the_kms_goes_and_comes_back(backend, host, public_keys):
    (key,) = host.find(label="p256", kind=PRIVATE)
    backend.stop()
    try:
        with pytest.raises(ck.Refused, match="CKR_DEVICE_ERROR"):
            host.sign(key=key)
        assert host.find(label="p256", kind=PRIVATE) == [key]
    finally:
        backend.start()
    assert is_valid(public_keys["p256"], host.sign(key=key))


def test_a_wrong_credential(backend, host):
    host.logout()
    with pytest.raises(ck.Refused, match="CKR_PIN_INCORRECT"):
        host.login(pin=backend.pin[:-6] + ("b" if backend.pin[-6] == "a" else "a") + backend.pin[-5:])
    host.login(pin=backend.pin)


@pytest.mark.slow
def test_kmsctl(binaries, backend, env, tmp_path):
    hiding = [backend.make_key(kind, "hides-others") for kind in supported(backend, "ed25519")]
    credential = tmp_path / "credential"
    credential.write_text(backend.pin)
    credential.chmod(0o600)
    checked = output_of(run(binaries.kmsctl, "config", "check", env=env))
    assert backend.settings["api_endpoint"] in checked
    result = output_of(run(binaries.kmsctl, "doctor", "--api-key-file", credential, env=env))
    is_token = backend.settings["backend"] in VERSIONED
    assert ("engine finds no keys" in result, "cannot renew" in result) == (bool(hiding), is_token)
    assert f"No step fails, but {'2 have' if hiding and is_token else 'one has'} a warning." in result
    assert "ECDSA" in result


@pytest.mark.slow
def test_a_key_file(binaries, backend, public_keys, env, tmp_path):
    file, signature = tmp_path / "p256.key", tmp_path / "signature"
    words = ["p256", "--api-key-file", "-", "--output", file]
    run(binaries.kmsctl, "key", "reference", *words, env=env, input=backend.pin.encode())
    providers = ["-provider", "default", "-provider", binaries.module.with_name("libkms_openssl.so")]
    signing = ["-sha256", "-sign", file, "-out", signature, file]
    run("openssl", "dgst", *providers, *signing, env=env | {"CLOUDHSM_PIN": "env:PIN", "PIN": backend.pin})
    verify_message(public_keys["p256"], "sha256", file, signature)
