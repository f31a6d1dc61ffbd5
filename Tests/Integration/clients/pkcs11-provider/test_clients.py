"""openssl and curl with keys of the KMS, and the forms that the provider's PIN can have."""

import pytest

from clients.client_certificate import ask_with_certificate
from kms import P256_KEY, RSA_KEY, write_configuration
from processes import output_of, run

pytestmark = [pytest.mark.slow, pytest.mark.provider]


def public_key(files, key: str, **environment) -> str:
    """What openssl finds with the key's URI, as kmsctl prints it."""
    uri = files.kms.json("key", "show", key)["pkcs11_uri"]
    result = run("openssl", "pkey", "-in", uri, "-pubout", "-outform", "DER", env=files.environment() | environment)
    return run("openssl", "pkey", "-pubin", "-inform", "DER", input=result.stdout).stdout.decode()


@pytest.mark.parametrize("form", ["API key", "file with a path", "env", "api_key"])
def test_forms_of_the_pin(files, form):
    environment = {}
    if form == "API key":
        files.use_pin(files.kms.api_key)
    elif form == "env":
        files.use_pin("env:WEB_KEY")
        environment = {"WEB_KEY": files.kms.api_key}
    elif form == "api_key":
        files.use_pin(None)
        write_configuration(files.settings, files.ca_file, api_key=f"file:{files.api_key}")
    assert public_key(files, RSA_KEY, **environment) == files.kms.public_key_pem(RSA_KEY)


def test_doctor_knows_that_a_pin_is_cut(files):
    files.use_pin(f"file:{files.api_key}")
    result = files.kms.run_kmsctl(
        "doctor", "--json", "--key", P256_KEY, "--api-key-file", files.api_key, **files.environment()
    )
    assert b"31 characters" in result.stdout and b"api_key in kms-pkcs11.conf" in result.stdout, output_of(result)


def test_doctor_follows_the_pin(files):
    for content, words in (("", b"is empty"), ("file:/none/key", b"/none/key: No such file"), (None, b"No such file")):
        pin = files.directory / "other"
        pin.unlink(missing_ok=True)
        if content is not None:
            pin.write_text(content)
        files.use_pin(f"file:{pin}")
        result = files.kms.run_kmsctl(
            "doctor", "--key", P256_KEY, "--api-key-file", files.api_key, **files.environment()
        )
        assert words in result.stdout and b"Correct the PIN" in result.stdout, output_of(result)


@pytest.mark.parametrize("key", [RSA_KEY, P256_KEY])
def test_signature_of_a_file(files, key, tmp_path):
    message, signature = tmp_path / "message", tmp_path / "signature"
    message.write_text("what is signed")
    sign = ["openssl", "dgst", "-sha256", "-sign", files.reference(key), "-out", signature, message]
    run(*sign, env=files.environment())
    run("openssl", "dgst", "-sha256", "-verify", files.kms.public_key_file(key), "-signature", signature, message)


@pytest.mark.parametrize("version", ["1.2", "1.3"])
@pytest.mark.parametrize("key", [RSA_KEY, P256_KEY])
def test_curl_shows_a_client_certificate(files, authority, tmp_path, key, version):
    public_key = files.kms.public_key_file(key)
    page = ask_with_certificate(authority, tmp_path, public_key, files.reference(key), version, files.environment())
    assert page == f"app.aserracorp.com TLSv{version}"
