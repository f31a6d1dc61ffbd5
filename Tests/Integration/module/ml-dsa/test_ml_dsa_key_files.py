"""`kmsctl key import` with the files that OpenSSL 3.5 writes."""

import random
import re

import pytest
from ml_dsa_keys import SEED, SETS, flipped, private_key, spki
from ml_dsa_slot import NEW, OLD, openssl35

from clients.saved_forms import TEXT_FORMS
from processes import output_of, run
from tls_material import written

pytestmark = pytest.mark.slow


@pytest.fixture(params=[OLD, NEW])
def slot(request, connect):
    return connect("kmsd", request.param)


def key_file(form: str, *options: str, size: int = 65) -> bytes:
    generation = ["-algorithm", f"ML-DSA-{size}", "-pkeyopt", f"hexseed:{SEED.hex()}"]
    return openssl35("genpkey", *generation, "-provparam", f"ml-dsa.output_formats={form}", *options).stdout


@pytest.mark.parametrize("form", ["seed-only", "seed-priv", "bare-seed"])
def test_forms_with_a_seed(slot, name, form):
    passphrase = ["--passphrase-file", written(slot.folder / "passphrase", b"secret\n")]
    for size, writing, reading in [
        (44, [], []), (65, ["-outform", "DER"], []), (87, ["-aes256", "-pass", "pass:secret"], passphrase),
    ]:  # fmt: skip
        slot.import_key(f"{name}-{size}", key_file(form, *writing, size=size), *reading)
        assert slot.public_key(f"{name}-{size}") == private_key(size).public_key()


def test_a_seed_in_an_octet_string(slot, name):
    """Bouncy Castle 1.79 writes this form."""
    slot.import_key(name, key_file("seed-only", "-outform", "DER")[:-34] + b"\x04\x20" + SEED)
    assert slot.public_key(name) == private_key().public_key()


@pytest.mark.parametrize("openssl", [OLD, NEW])
def test_openbao_gets_only_the_seed(connect, name, openssl):
    slot = connect("openbao", openssl)
    slot.import_key(name, key_file("seed-priv"))
    assert slot.public_key(name) == private_key().public_key()


@pytest.mark.parametrize("form", ["priv-only", "bare-priv", "oqskeypair"])
def test_forms_without_a_seed(slot, name, form):
    assert "has no seed" in slot.import_key(name, key_file(form), code=2)


@pytest.mark.parametrize("size", SETS)
def test_a_seed_that_contradicts_the_expanded_key(slot, name, size):
    der = key_file("seed-priv", "-outform", "DER", size=size)
    assert "key differ" in slot.import_key(name, flipped(der, der.index(SEED)), code=2)
    assert name not in slot("key", "list")


@pytest.mark.parametrize("form, size", list(zip(["seed-only", "seed-priv", "bare-seed"], SETS)))
def test_the_key_selects_its_certificate_in_a_bundle(slot, name, form, size):
    key = written(slot.folder / "key.pem", key_file(form, size=size))
    new_key = ["-newkey", f"ML-DSA-{size}", "-noenc", "-keyout", slot.folder / "other"]
    bundle = openssl35("req", "-x509", *new_key, "-subj", "/CN=Other").stdout
    bundle += openssl35("req", "-x509", "-key", key, "-subj", "/CN=Signer").stdout + key.read_bytes()
    slot.import_key(name, bundle, "--cert-name", f"{name}-1")
    slot("cert", "import", f"{name}-2", "--file", written(slot.folder / "bundle.pem", bundle))
    assert all("Signer" in slot("key", "show", f"{name}-{number}") for number in (1, 2))


@pytest.mark.parametrize("algorithm", ["ML-KEM-768", "SLH-DSA-SHA2-128s"])
def test_another_algorithm_is_unsupported_and_not_damaged(slot, name, algorithm):
    key = openssl35("genpkey", "-algorithm", algorithm).stdout
    passphrase = ["--passphrase-file", written(slot.folder / "passphrase", b"secret")]
    for form in ([], ["-outform", "DER"], ["-aes256", "-passout", "pass:secret"], ["-pubout"]):
        message = slot.import_key(name, openssl35("pkey", *form, input=key).stdout, *passphrase, code=2)
        assert "ML-DSA-87" in message and re.search(rf"algorithm is ({algorithm}|2\.16\.840\.1\.101\.3\.4\.)", message)
    slot.generate(name)
    file = written(slot.folder / "private.pem", key)
    assert "real private key" in slot.doctor("--key", name, "--key-file", file)


def test_the_certificate_of_another_key_is_not_imported(slot, name):
    other = openssl35(
        "req", "-x509", "-newkey", "ML-DSA-65", "-noenc", "-keyout", slot.folder / "other", "-subj", "/CN=Other"
    )
    assert "no certificate" in slot.import_key(
        name, key_file("seed-priv") + other.stdout, "--cert-name", "other", code=2
    )


@pytest.mark.parametrize("size, encoding", list(zip(SETS, ["PEM", "DER", "PEM"])))
def test_public_keys(slot, name, size, encoding):
    key = private_key(size).public_key()
    slot.import_key(name, openssl35("pkey", "-pubin", "-outform", encoding, input=spki(key)).stdout)
    assert slot.public_key(name) == key and slot.json("key", "show", name)["public_only"]


def test_saved_forms(slot, name):
    text = key_file("seed-priv", "-text").decode()
    for form, save in TEXT_FORMS.items():
        slot.import_key(f"{name}-{form}", save(text))
        assert slot.public_key(f"{name}-{form}") == private_key().public_key()


def test_a_pfx_file(slot, name):
    key = written(slot.folder / "key.pem", key_file("seed-priv"))
    certificate = openssl35("req", "-x509", "-key", key, "-subj", "/CN=Signer").stdout
    pfx = openssl35("pkcs12", "-export", "-inkey", key, "-passout", "pass:secret", input=certificate).stdout
    slot.import_key(name, pfx, "--passphrase-file", written(slot.folder / "passphrase", b"secret"))
    assert slot.public_key(name) == private_key().public_key()
    assert f"{name}-cert" in slot("key", "list", "--all")


@pytest.mark.parametrize("form", ["seed-only", "seed-priv", "public"])
def test_damaged_files(slot, name, form):
    """A change outside the key material is rejected, or leaves the key as it was."""
    key, chance = private_key().public_key(), random.Random(form)
    der = spki(key) if form == "public" else key_file(form, "-outform", "DER")
    header = der.index(key.public_bytes_raw() if form == "public" else SEED)
    files = [der[: chance.randrange(len(der))] for _ in range(4)]
    for index in range(header):
        files.append(der[:index] + chance.randbytes(chance.choice([0, 1, 1, 1, 2])) + der[index + 1 :])
    for number, content in enumerate(files):
        command = slot.command("key", "import", f"{name}-{number}", "--file", "-")
        result = run(*command, env=slot.env, input=content, check=False)
        if result.returncode == 0:
            assert slot.public_key(f"{name}-{number}") == key, content[:header].hex()
        else:
            assert result.returncode == 2 and result.stderr, output_of(result)
