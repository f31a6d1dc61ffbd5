"""Signatures and kmsctl's commands with each KMS that has ML-DSA."""

import json
import random

import pytest
from cryptography import x509
from managed import full_access
from ml_dsa_keys import MESSAGE, SETS, b64, flipped, pkcs8, private_key, spki, stored
from ml_dsa_slot import KINDS, NEW, OLD, openssl35, refused

import cryptoki as ck
from kms import toml
from processes import output_of, run
from services.google_identity import Principal
from services.google_kms import SIGNER_VERIFIER
from tls_material import make_ca, written

pytestmark = pytest.mark.slow

each_kms = pytest.mark.parametrize("kind", KINDS)
each_openssl = pytest.mark.parametrize("openssl", [OLD, NEW])
# The lengths of the parts, and the context. AWS takes messages of 4096 bytes, and Google and DSM get up to 65536.
MESSAGES = [
    ([0], None), ([], b"no update"), ([1], b""), ([64], b"\0"), ([4097], bytes(range(255))), ([65536], b"c"),
    ([65537], None), ([0, 1, 135, 0, 137], None), ([65535, 1, 1, 9], bytes(255)), ([2_000_000], b"c"),
]  # fmt: skip


def verify_independently(key, signature: bytes, message: bytes, context: bytes | None, folder):
    key.verify(signature, message, context)
    public, signed = written(folder / "public", spki(key)), written(folder / "signature", signature)
    file, option = written(folder / "message", message), f"hexcontext-string:{(context or b'').hex()}"
    # pkeyutl rejects an empty file, and dgst a large one.
    if message:
        options = ["-pkeyopt", option] if context else []
        openssl35("pkeyutl", "-verify", "-pubin", "-inkey", public, "-sigfile", signed, "-in", file, *options)
    else:
        openssl35("dgst", "-verify", public, "-signature", signed, *(["-sigopt", option] if context else []), file)
    file.unlink()


@each_kms
@pytest.mark.parametrize("size, openssl", [(44, OLD), (65, NEW), (87, OLD)])
def test_signatures(connect, name, kind, size, openssl):
    slot = connect(kind, openssl)
    host = slot.host()
    public, private = host.generate_pair(stored(name) | {ck.CKA_PARAMETER_SET: SETS[size]}, stored(name))
    key = slot.public_key(name)
    assert type(key) is type(private_key(size).public_key())
    assert host.get(public, ck.CKA_VALUE) == key.public_bytes_raw()
    for lengths, context in MESSAGES:
        parts = list(map(random.Random(size).randbytes, lengths))
        verify_independently(key, host.sign(private, *parts, context=context), b"".join(parts), context, slot.folder)
    assert host.sign(private, MESSAGE) != host.sign(private, MESSAGE, hedgeVariant=ck.CKH_HEDGE_REQUIRED)


@each_kms
def test_100_megabytes(connect, name, bound, kind):
    slot = connect(kind, OLD)
    key, host = slot.make_key(name), slot.host()
    private, parts = host.pair(name)[1], [random.Random(1).randbytes(1_000_000)] * 100
    before = host.peak_kib()
    signature = host.sign(private, *parts, context=b"image")
    bound(host.peak_kib() - before, 20_000, "growth of the program in KiB")
    verify_independently(key, signature, b"".join(parts), b"image", slot.folder)


@each_kms
@each_openssl
def test_verification(connect, name, kind, openssl):
    slot = connect(kind, openssl, verify_signatures="on")
    slot.make_key(name, 87)
    host = slot.host()
    public, private = host.pair(name)
    for message, context in [(b"", b""), (bytes(65536), b""), (MESSAGE, b"c"), (bytes(65537), b"")]:
        kms_verifies = {"google": False, "openbao": not context and len(message) <= 65536}.get(kind, True)
        if openssl == OLD and not kms_verifies:
            with refused("FUNCTION_NOT_SUPPORTED"):
                host.verify(public, bytes(4627), message, context=context)
            with pytest.raises(ck.Refused, match="needs OpenSSL 3.5"):
                host.sign(private, message, context=context)
            continue
        signature = host.sign(private, message, context=context)
        host.verify(public, signature, message, context=context)
        host.verify(public, signature, message[:3], message[3:], context=context)
        for code, *arguments in [
            ("INVALID", flipped(signature), message),
            ("INVALID", b"\xff" * len(signature), message),
            ("INVALID", signature, b"another message"),
            ("LEN_RANGE", signature[1:], message),
        ]:
            with refused(f"SIGNATURE_{code}"):
                host.verify(public, *arguments, context=context)


@pytest.mark.parametrize("openssl, checks, length", [(OLD, "on", 3309), (NEW, "on", 3309), (OLD, "off", 3308)])
def test_a_wrong_signature_is_withheld(connect, name, monkeypatch, openssl, checks, length):
    slot = connect("aws", openssl, verify_signatures=checks)
    slot.make_key(name)
    wrong = 200, {"Signature": b64(private_key().sign(MESSAGE)[:length])}
    monkeypatch.setattr(slot.server, "answer", lambda operation, _: operation == "Sign" and wrong)
    host = slot.host()
    with refused("DEVICE_ERROR"):
        host.sign(host.pair(name)[1], MESSAGE)


def test_a_google_key_without_external_mu(connect, backends, name):
    google = backends("google").server
    key = google.make_key(name, "PQ_SIGN_ML_DSA_65").public_key()
    credential = google.ready_token(Principal(SIGNER_VERIFIER, name))
    host = connect("google", OLD, api_key=credential, keys=[name]).host()
    _, private = host.pair(name)
    for message in (b"1", bytes(65536)):
        key.verify(host.sign(private, message[:9], message[9:]), message)
    for message in (b"", bytes(65537)):
        with refused("DATA_LEN_RANGE"):
            host.sign(private, message)
    with pytest.raises(ck.Refused, match="without a context"):
        host.sign(private, MESSAGE, context=b"c")


@each_kms
@each_openssl
def test_key_commands(connect, name, kind, openssl):
    slot = connect(kind, openssl)
    key = slot.make_key(name, 87)
    (row,) = [line for line in slot("key", "list").splitlines() if name in line]
    assert "ML-DSA-87" in row and "ML-DSA-87" in slot("key", "show", name)
    assert "-----BEGIN" in slot("key", "reference", name)
    assert ("verified with its public key" if openssl == NEW else "needs OpenSSL 3.5") in slot.doctor("--key", name)

    file = slot.folder / "csr.pem"
    slot("cert", "request", name, "--domain", "www.example.com", "--output", file)
    csr = x509.load_pem_x509_csr(file.read_bytes())
    assert csr.is_signature_valid and csr.public_key() == key
    text = output_of(openssl35("req", "-verify", "-text", "-in", file))
    assert "verify OK" in text and "DNS:www.example.com" in text


@pytest.mark.parametrize("kind", ["dsm", "openbao", "google"])
def test_rotation(connect, name, kind):
    slot = connect(kind, OLD)
    key = slot.make_key(name, 44)
    slot("key", "rotate", name, "--yes")
    rotated, host = slot.public_key(name), slot.host()
    assert rotated != key and type(rotated) is type(key)
    rotated.verify(host.sign(host.pair(name)[1], MESSAGE), MESSAGE)


@each_openssl
@pytest.mark.parametrize("kind", ["kmsd", "dsm", "openbao"])
def test_a_certificate_shares_the_id_of_its_key(connect, name, kind, openssl):
    slot = connect(kind, openssl)
    key = slot.make_key(name)
    slot.store(name, slot.issue(name, make_ca(), "www.example.com"))
    host = slot.host()
    (found,) = host.find({ck.CKA_CLASS: ck.CKO_CERTIFICATE, ck.CKA_ID: host.get(host.pair(name)[1], ck.CKA_ID)})
    assert x509.load_der_x509_certificate(host.get(found, ck.CKA_VALUE)).public_key() == key


@each_openssl
@pytest.mark.parametrize("kind", ["dsm", "openbao", "google"])
def test_import_and_copy(connect, name, kind, openssl):
    source, target, key = connect("kmsd", openssl), connect(kind, openssl), private_key(44, name.encode().ljust(32))
    target.import_key(f"{name}-imported", pkcs8(private_key()))
    assert target.public_key(f"{name}-imported") == private_key().public_key()

    source.import_key(name, pkcs8(key), "--operations", "SIGN,VERIFY,EXPORT")
    slots = {"old": source.backend, "new": target.backend}
    text = "".join(
        f"[[slot]]\n{toml({'label': label} | kms.settings | full_access(kms))}" for label, kms in slots.items()
    )
    env = target.env | {"KMS_PKCS11_CONF": str(written(target.folder / "slots.conf", text.encode()))}
    dry_run = run(source.program, "key", "copy", name, "--slot", "old", "--to", "new", "--dry-run", env=env)
    assert b"only if the destination supports ML-DSA-44" in dry_run.stdout
    for status in ("copied", "present"):
        result = run(source.program, "key", "copy", name, "--slot", "old", "--to", "new", "--json", env=env)
        assert json.loads(result.stdout)["status"] == status
    host = target.host()
    key.public_key().verify(host.sign(host.pair(name)[1], MESSAGE), MESSAGE)


@pytest.mark.parametrize("kind", ["aws", "azure", "vault"])
def test_a_kms_refuses_what_it_lacks(connect, name, kind):
    slot = connect(kind, NEW)
    messages = [slot.import_key(name, pkcs8(private_key()), code=1)]
    messages += [] if kind == "aws" else [slot("key", "generate", name, "--type", "ml-dsa-65", code=1)]
    for message in messages:
        assert "mldsa" in message.lower().replace("-", "") or "unsupported key type" in message
    assert name not in slot("key", "list")
    assert kind != "vault" or all("version of OpenBao" in message for message in messages), messages


@pytest.mark.parametrize("key_type, mechanism", [("ml-dsa-44", ck.CKM_ML_DSA), ("rsa", ck.CKM_SHA256_RSA_PKCS)])
def test_a_new_key_with_the_id_of_a_deleted_one(connect, name, key_type, mechanism):
    slot = connect("openbao", NEW, cache_ttl=0, verify_signatures="on")
    host, signatures = slot.host(), []
    for _ in range(2):
        slot.generate(name, "--type", key_type)
        public, private = host.pair(name)
        signatures.append(host.sign(private, MESSAGE, kind=mechanism))
        host.verify(public, signatures[-1], MESSAGE, kind=mechanism)
        slot("key", "delete", name, "--yes", "--now")
    with refused("SIGNATURE_INVALID"):
        host.verify(public, signatures[0], MESSAGE, kind=mechanism)
