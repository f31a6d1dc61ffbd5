"""Operations that need only the public key work with a key reference."""

import pytest

from certificates import make_rsa_key
from clients.openssl_program import decrypt_with, describe, sign
from kms import P256_KEY, RSA_KEY
from kmsd_checks.verification import verify_message
from processes import output_of, run

pytestmark = [pytest.mark.slow, pytest.mark.every_openssl]

MESSAGE = b"Only the public key is needed.\n"


def numbers(text: str) -> list[str]:
    """The indented lines of a key's text."""
    return [line for line in text.splitlines() if line.startswith(" ")]


@pytest.mark.parametrize(
    ("command", "key"), [("pkey", RSA_KEY), ("rsa", RSA_KEY), ("pkey", P256_KEY), ("ec", P256_KEY), ("pkey", "ed25519")]
)
def test_text(site, command, key):
    key = site.new_key(key) if key == "ed25519" else key
    expected = numbers(describe(site.kms.public_key_file(key)))
    assert expected
    file = site.reference(key)
    for options in ([], ["-noout"]):
        text = run("openssl", command, "-in", file, "-text", *options, env=site.provider).stdout.decode()
        assert f"Private key in the KMS: {key}\n" in text and numbers(text) == expected, text
        assert ("-----BEGIN PKCS#11 PROVIDER URI-----" in text) == (not options), text


@pytest.mark.parametrize("source", ["reference", "hardware", "name"])
def test_a_key_is_written_as_a_key_reference(site, tmp_path, source):
    """It has the key's name even if the source has none."""
    key = {"reference": site.reference, "hardware": site.hardware_reference, "name": "kms:{}".format}[source](P256_KEY)
    copy, signature = tmp_path / "copy.pem", tmp_path / "signature"
    run("openssl", "pkey", "-in", key, "-out", copy, env=site.provider)
    content = run("openssl", "asn1parse", "-in", copy).stdout.decode()
    assert f";object={P256_KEY}" in content and "?x-public-key=" in content, content
    run("openssl", "dgst", "-sha256", "-sign", copy, "-out", signature, copy, env=site.provider)
    verify_message(site.kms.public_key_file(P256_KEY), "sha256", copy, signature)


@pytest.fixture
def imported(site, tmp_path):
    """A private key in a file, and a reference to its copy in the KMS."""
    private = make_rsa_key(tmp_path / "private.pem")
    site.kms.run_kmsctl("key", "import", site.directory.name, "--file", private, "--group", site.kms.group)
    (tmp_path / "message").write_bytes(MESSAGE)
    return private, site.reference(site.directory.name)


def test_pss_verification_accepts_any_salt(site, imported, tmp_path):
    private, reference = imported
    message, signature, pss = tmp_path / "message", tmp_path / "signature", ("-sigopt", "rsa_padding_mode:pss")
    verify = ("openssl", "dgst", "-sha256", "-prverify", reference, "-signature", signature, *pss)
    for salt in ("0", "digest", "max", "20"):
        signature.write_bytes(sign(private, message, "-sha256", *pss, "-sigopt", f"rsa_pss_saltlen:{salt}"))
        assert "Verified OK" in output_of(run(*verify, message, env=site.provider))
    for wrong in (["-sigopt", "rsa_pss_saltlen:digest", message], [signature]):
        assert "Verification failure" in output_of(run(*verify, *wrong, env=site.provider, check=False))


def test_encryption(site, imported):
    private, reference = imported
    site.kms.run_kmsctl("key", "update", reference.stem, "--add-operations", "DECRYPT")
    oaep = ["rsa_padding_mode:oaep", "rsa_oaep_md:sha256", "rsa_oaep_label:0102"]
    for settings in ([], oaep):
        words = ["-inkey", reference, *(word for setting in settings for word in ("-pkeyopt", setting))]
        secret = run("openssl", "pkeyutl", "-encrypt", *words, input=MESSAGE, env=site.provider).stdout
        assert decrypt_with(private, secret, *settings) == MESSAGE
    result = run("openssl", "pkeyutl", "-decrypt", "-inkey", reference, input=secret, env=site.provider, check=False)
    assert result.returncode == 1 and "the provider cannot decrypt" in output_of(result), output_of(result)


def test_cms_shows_why_it_cannot_decrypt(site, imported, tmp_path):
    private, reference = imported
    run("openssl", "req", "-x509", "-key", private, "-subj", "/CN=recipient", "-out", tmp_path / "recipient.pem")
    mail = run("openssl", "cms", "-encrypt", "-aes-256-gcm", tmp_path / "recipient.pem", input=MESSAGE).stdout
    result = run("openssl", "cms", "-decrypt", "-inkey", reference, input=mail, env=site.provider, check=False)
    assert result.returncode and "the provider cannot decrypt" in output_of(result), output_of(result)


def test_a_real_key_decrypts_in_each_order_of_providers(site, tmp_path):
    private = make_rsa_key(tmp_path / "private.pem")
    for order in (("default", "cloudhsm"), ("cloudhsm", "default")):
        environment = site.engine | {"OPENSSL_CONF": str(site.openssl_cnf(*order))}
        secret = run("openssl", "pkeyutl", "-encrypt", "-inkey", private, input=MESSAGE, env=environment).stdout
        assert run("openssl", "pkeyutl", "-decrypt", "-inkey", private, input=secret, env=environment).stdout == MESSAGE
        shown = run("openssl", "pkey", "-in", private, "-text", env=environment).stdout
        assert shown == run("openssl", "pkey", "-in", private, "-text").stdout


def test_recovery_of_signed_data(site):
    words = ["-inkey", site.reference(RSA_KEY), "-pkeyopt", "digest:sha256"]
    digest = bytes(range(32))
    signature = run("openssl", "pkeyutl", "-sign", *words, input=digest, env=site.provider).stdout
    assert run("openssl", "pkeyutl", "-verifyrecover", *words, input=signature, env=site.provider).stdout == digest
    damaged = signature[:-1] + bytes([signature[-1] ^ 1])
    assert run("openssl", "pkeyutl", "-verifyrecover", *words, input=damaged, env=site.provider, check=False).returncode
