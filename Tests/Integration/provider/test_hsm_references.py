"""An HSM's key reference finds its key in each encoding, and never creates an invalid signature."""

import pytest

from clients.tls_client import both_versions, handshakes
from kms import P256_KEY, RSA_KEY
from kmsd_checks.verification import verify_message
from nginx import Nginx
from processes import output_of, run

pytestmark = [pytest.mark.slow, pytest.mark.every_openssl]

ENCRYPTED = "-passout pass:secret"
FORMS = {
    "traditional": "pkey -traditional",
    "pkcs8": "pkey",
    "traditional-der": "pkey -outform DER",
    "pkcs8-der": "pkcs8 -topk8 -nocrypt -outform DER",
    "traditional-encrypted": f"pkey -traditional -aes256 {ENCRYPTED}",
    "pkcs8-encrypted": f"pkey -aes256 {ENCRYPTED}",
}
KEYS = [RSA_KEY, P256_KEY]


def converted(site, key: str, form: str):
    path = site.directory / f"{key}-{form}"
    run("openssl", *FORMS[form].split(), "-in", site.hardware_reference(key), "-out", path)
    return path


@pytest.mark.parametrize("key", KEYS)
@pytest.mark.parametrize("form", [form if form == "pkcs8" else form for form in FORMS])
def test_openssl(site, way, tmp_path, key, form):
    signature = tmp_path / "signature"
    words = ["-sha256", "-sign", converted(site, key, form), "-passin", "pass:secret", "-out", signature, site.settings]
    environment, options = way
    run("openssl", "dgst", *options, *words, env=environment)
    verify_message(site.kms.public_key_file(key), "sha256", site.settings, signature)
    result = run("openssl", "dgst", *options, *words, env=environment | {"CLOUDHSM_PIN": ""}, check=False)
    assert result.returncode != 0 and "set CLOUDHSM_PIN" in output_of(result), output_of(result)


@pytest.mark.system_openssl
@pytest.mark.parametrize("key", KEYS)
@pytest.mark.parametrize("form", [form for form in FORMS if not form.endswith("der")])
def test_nginx(site, authority, key, form):
    """NGINX reads keys with PEM_read_bio_PrivateKey, which falls back to OpenSSL's own parser after an error."""
    server = Nginx(site.directory / "nginx", site.engine)
    server.configure(rsa=(str(converted(site, key, form)), site.certificate(key)))
    passwords = site.directory / "passwords"
    passwords.write_text("secret\n")
    text = server.configuration.read_text().replace("http {", f"http {{ ssl_password_file {passwords};")
    server.configuration.write_text(f"ssl_engine cloudhsm;\n{text}")
    for change, words in (
        ({"CLOUDHSM_PIN": ""}, "set CLOUDHSM_PIN"),
        ({"FORTANIX_API_ENDPOINT": "https://127.0.0.1:1"}, "kmsctl doctor"),
    ):
        server.environment = site.engine | change
        result = server.command("-t", check=False)
        assert result.returncode != 0 and words in output_of(result), output_of(result)
    server.environment = site.engine
    server.start()
    try:
        assert [one.error for one in handshakes(4, server.port, both_versions(authority.certificate))] == [None] * 4
    finally:
        server.stop()


@pytest.mark.parametrize(
    "options",
    [
        "RSA",
        "RSA -pkeyopt rsa_keygen_primes:3",
        "RSA-PSS",
        "EC -pkeyopt group:P-384",
        "EC -pkeyopt group:P-256 -pkeyopt ec_param_enc:explicit",
        "EC -pkeyopt group:brainpoolP256r1 -pkeyopt point-format:compressed",
    ],
)
def test_real_keys_need_no_kms(site, tmp_path, options):
    key, copy, public, signature = (tmp_path / name for name in ("key", "copy", "public", "signature"))
    run("openssl", "genpkey", "-algorithm", *options.split(), "-out", key)
    run("openssl", "pkey", "-in", key, "-pubout", "-out", public)
    for form in ("pkcs8", "pkcs8-der", "pkcs8-encrypted"):
        run("openssl", *FORMS[form].split(), "-in", key, "-out", copy)
        words = ["-sha256", "-sign", copy, "-passin", "pass:secret", "-out", signature, site.settings]
        run("openssl", "dgst", *words, env=site.provider | {"CLOUDHSM_PIN": ""})
        verify_message(public, "sha256", site.settings, signature)
