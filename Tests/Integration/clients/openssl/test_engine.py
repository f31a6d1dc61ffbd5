"""openssl(1) with the engine "pkcs11" and the sample openssl.cnf."""

import secrets

import pytest
from certificates import make_rsa_key
from host_program import host, program_directory  # noqa: F401, fixtures
from kms import P256_KEY, RSA_KEY
from processes import clean_environment, output_of, run
from samples import render_openssl_cnf
from kmsd_checks.verification import verify_message

ENGINE = ("-engine", "pkcs11", "-keyform", "engine")
MESSAGE = b"Signed through the engine.\n"


@pytest.fixture(params=["key", "file"])
def engine_env(request, binaries, module_env, kms, tmp_path) -> dict[str, str]:
    """With the API key itself in openssl.cnf, as published, and with the file that holds it."""
    pin = kms.api_key if request.param == "key" else f"file:{kms.api_key_file}"
    return module_env | {"OPENSSL_CONF": str(render_openssl_cnf(tmp_path / "openssl.cnf", binaries.module, pin))}


@pytest.fixture
def message(tmp_path):
    path = tmp_path / "message"
    path.write_bytes(MESSAGE)
    return path


@pytest.mark.slow
@pytest.mark.parametrize("key", [RSA_KEY, "rsa4096-key", P256_KEY, "p384-key", "p521-key"])
@pytest.mark.parametrize("digest", ["sha256", "sha512"])
def test_dgst(kms, engine_env, message, tmp_path, key, digest):
    signature = tmp_path / "signature"
    run("openssl", "dgst", f"-{digest}", *ENGINE, "-sign", f"label_{key}", "-out", signature, message, env=engine_env)
    verify_message(kms.public_key_file(key), digest, message, signature)


@pytest.mark.slow
def test_dgst_with_pss(kms, engine_env, message, tmp_path):
    signature = tmp_path / "signature"
    pss = ("rsa_padding_mode:pss", "rsa_pss_saltlen:digest")
    run(
        "openssl", "dgst", "-sha256", *ENGINE, "-sigopt", pss[0], "-sigopt", pss[1], "-sign", f"label_{RSA_KEY}",
        "-out", signature, message, env=engine_env,
    )  # fmt: skip
    verify_message(kms.public_key_file(RSA_KEY), "sha256", message, signature, *pss)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("padding", "operation", "signs"),
    [(None, "DECRYPT", True), ("RAW_DECRYPT", "DECRYPT", True), ("OAEP", "DECRYPT", False), (None, "APPMANAGEABLE", False)],
)
def test_dgst_with_pss_and_no_word_about_the_salt(kms, engine_env, message, tmp_path, padding, operation, signs):
    """openssl takes the longest salt then. The KMS has no field for its length, so the module pads and needs the bare
    operation; a key that does not have it gets a line in the log that says what to do.
    """
    name, signature = f"salt-{secrets.token_hex(4)}", tmp_path / "signature"
    policy = {"padding": padding and {padding: {}}}
    (group,) = [one["group_id"] for one in kms.ask("GET", "/sys/v1/groups") if one["name"] == kms.group]
    kms.ask("POST", "/crypto/v1/keys", {
        "name": name, "obj_type": "RSA", "key_size": 2048, "group_id": group, "rsa": {"encryption_policy": [policy]},
        "key_ops": ["SIGN", "VERIFY", operation],
    })  # fmt: skip
    words = ["openssl", "dgst", "-sha256", *ENGINE, "-sigopt", "rsa_padding_mode:pss", "-sign", f"label_{name}"]
    result = run(*words, "-out", signature, message, env=engine_env, check=False)
    if signs:
        assert result.returncode == 0, output_of(result)
        verify_message(kms.public_key_file(name), "sha256", message, signature, "rsa_padding_mode:pss")
        return
    assert result.returncode != 0
    text = output_of(result)
    assert "a PSS salt of 222 bytes" in text
    assert "rsa_pss_saltlen:digest" in text
    # No advice turns a signing key into one that decrypts.
    assert ("DECRYPT" in text) == (operation == "DECRYPT")
    run(*words, "-sigopt", "rsa_pss_saltlen:digest", "-out", signature, message, env=engine_env)


@pytest.mark.slow
@pytest.mark.parametrize("makes", ["generate", "import"])
def test_dgst_with_pss_and_a_key_of_kmsctl_that_may_decrypt(kms, engine_env, message, tmp_path, makes):
    name, signature = f"may-{secrets.token_hex(4)}", tmp_path / "signature"
    how = ["--type", "rsa"]
    if makes == "import":
        how = ["--file", make_rsa_key(tmp_path / "key")]
    kms.run_kmsctl("key", makes, name, *how, "--group", kms.group, "--operations", "SIGN,VERIFY,DECRYPT")
    words = ["openssl", "dgst", "-sha256", *ENGINE, "-sigopt", "rsa_padding_mode:pss", "-sign", f"label_{name}"]
    run(*words, "-out", signature, message, env=engine_env)
    verify_message(kms.public_key_file(name), "sha256", message, signature, "rsa_padding_mode:pss")


@pytest.mark.slow
@pytest.mark.parametrize("key", [RSA_KEY, P256_KEY])
def test_self_signed_certificate(kms, engine_env, tmp_path, key):
    certificate = tmp_path / "certificate.pem"
    run(
        "openssl", "req", "-new", "-x509", *ENGINE, "-key", f"label_{key}", "-subj", "/CN=app.aserracorp.com",
        "-days", "1", "-out", certificate, env=engine_env,
    )  # fmt: skip
    verified = run("openssl", "verify", "-check_ss_sig", "-CAfile", certificate, certificate, env=clean_environment())
    assert output_of(verified).endswith(": OK\n")
    shown = run("openssl", "x509", "-in", certificate, "-noout", "-pubkey", env=clean_environment())
    assert shown.stdout.decode() == kms.public_key_pem(key)


@pytest.mark.parametrize("key", [RSA_KEY, P256_KEY])
def test_certificate_request(engine_env, tmp_path, key):
    request = tmp_path / "request.pem"
    run(
        "openssl", "req", "-new", *ENGINE, "-key", f"label_{key}", "-subj", "/CN=app.aserracorp.com", "-out", request,
        env=engine_env,
    )  # fmt: skip
    assert "verify OK" in output_of(run("openssl", "req", "-verify", "-noout", "-in", request))


@pytest.mark.slow
@pytest.mark.parametrize("key", [RSA_KEY, P256_KEY])
def test_cms(kms, authority, engine_env, message, tmp_path, key):
    signed = tmp_path / "signed.pem"
    run(
        "openssl", "cms", "-sign", *ENGINE, "-inkey", f"label_{key}", "-signer", kms.certificates[key],
        "-md", "sha256", "-in", message, "-binary", "-outform", "PEM", "-out", signed, "-nodetach", env=engine_env,
    )  # fmt: skip
    verified = run(
        "openssl", "cms", "-verify", "-in", signed, "-inform", "PEM", "-binary", "-CAfile", authority.certificate,
        env=clean_environment(),
    )  # fmt: skip
    assert verified.stdout == MESSAGE


@pytest.mark.slow
@pytest.mark.parametrize("key", [RSA_KEY, P256_KEY])
def test_a_public_key_is_shown(kms, engine_env, key):
    """The engine gets a request of the module's first, and prints the key with OpenSSL's own methods then."""
    shown = run(
        "openssl", "pkey", "-engine", "pkcs11", "-inform", "engine", "-pubin", "-in", f"pkcs11:object={key};type=public",
        "-pubout", env=engine_env,
    )  # fmt: skip
    assert shown.stdout.decode() == kms.public_key_pem(key)


@pytest.mark.slow
def test_the_host_keeps_its_default_engines(kms, host, engine_env):
    """It has the engine for one key, and OpenSSL for all others."""
    host.env = engine_env
    host("engines")


def test_an_unknown_key_is_refused(engine_env, message, tmp_path):
    result = run(
        "openssl", "dgst", "-sha256", *ENGINE, "-sign", "label_no-such-key", "-out", tmp_path / "signature", message,
        env=engine_env, check=False,
    )  # fmt: skip
    assert result.returncode == 1 and b"not found" in result.stderr, result.stderr
