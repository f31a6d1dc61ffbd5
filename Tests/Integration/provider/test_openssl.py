"""openssl(1) with key files that only name a key, by engine and by openssl.cnf."""

import pytest

from kms import P256_KEY, RSA_KEY
from kmsd_checks.verification import verify_message
from processes import clean_environment, output_of, run

pytestmark = pytest.mark.every_openssl

MESSAGE = b"Signed in the KMS.\n"
KEYS = [RSA_KEY, P256_KEY]


@pytest.fixture
def message(tmp_path):
    path = tmp_path / "message"
    path.write_bytes(MESSAGE)
    return path


def sign(site, environment, key_file, tmp_path, *options):
    message, signature = tmp_path / "message", tmp_path / "signature"
    message.write_bytes(MESSAGE)
    run("openssl", "dgst", "-sha256", *options, "-sign", key_file, "-out", signature, message, env=environment)
    return message, signature


@pytest.mark.parametrize("key", KEYS)
def test_published_commands(site, way, authority, message, tmp_path, key):
    """A request, a certificate of one's own, and a signed message, each verified without the KMS."""
    environment, options = way
    file, request, certificate = site.reference(key), tmp_path / "web.csr", tmp_path / "web.crt"
    run("openssl", "req", *options, "-new", "-key", file, "-subj", "/CN=web", "-out", request, env=environment)
    assert "verify OK" in output_of(run("openssl", "req", "-verify", "-noout", "-in", request))
    words = ["x509", *options, "-req", "-days", 365, "-in", request, "-signkey", file, "-out", certificate]
    run("openssl", *words, env=environment)
    assert output_of(run("openssl", "verify", "-check_ss_sig", "-CAfile", certificate, certificate)).endswith(": OK\n")

    signed = tmp_path / "signed.pem"
    words = ["-inkey", file, "-signer", site.certificate(key), "-in", message, "-binary", "-nodetach"]
    run("openssl", "cms", "-sign", *options, *words, "-outform", "PEM", "-out", signed, env=environment)
    words = ["-in", signed, "-inform", "PEM", "-binary", "-CAfile", authority.certificate]
    assert run("openssl", "cms", "-verify", *words).stdout == MESSAGE


@pytest.mark.slow
@pytest.mark.parametrize("key", [*KEYS, "p384-key", "p521-key", "rsa4096-key"])
@pytest.mark.parametrize("digest", ["sha1", "sha256", "sha512", "sha3-256"])
def test_digests(site, message, tmp_path, key, digest):
    signature = tmp_path / "signature"
    words = [f"-{digest}", "-sign", site.reference(key), "-out", signature, message]
    run("openssl", "dgst", *words, env=site.provider)
    verify_message(site.kms.public_key_file(key), digest, message, signature)


def assert_pss(site, key, tmp_path, *settings):
    """Also in a request, whose algorithm identifier must say with which digests and salt it was signed."""
    settings = ("rsa_padding_mode:pss", *settings)
    options = [word for setting in settings for word in ("-sigopt", setting)]
    message, signature = sign(site, site.provider, site.reference(key), tmp_path, *options)
    verify_message(site.kms.public_key_file(key), "sha256", message, signature, *settings)
    request = tmp_path / "request"
    words = ["-new", "-sha256", *options, "-key", site.reference(key), "-subj", "/CN=web", "-out", request]
    run("openssl", "req", *words, env=site.provider)
    assert "verify OK" in output_of(run("openssl", "req", "-verify", "-noout", "-in", request))


@pytest.mark.parametrize("settings", [(), ("rsa_pss_saltlen:digest",)], ids=str)
def test_pss(site, tmp_path, settings):
    assert_pss(site, RSA_KEY, tmp_path, *settings)


@pytest.mark.slow
def test_pss_with_other_parameters(site, tmp_path):
    """The module pads for them, which needs a key that may also decrypt."""
    policy = {"padding": {"RAW_DECRYPT": {}}}
    name = site.directory.name
    site.kms.ask("POST", "/crypto/v1/keys", {
        "name": name, "obj_type": "RSA", "key_size": 2048, "group_id": site.kms.group_id,
        "rsa": {"encryption_policy": [policy]},
    })  # fmt: skip
    for settings in (("rsa_pss_saltlen:20",), ("rsa_pss_saltlen:max",), ("rsa_mgf1_md:sha384",)):
        assert_pss(site, name, tmp_path, *settings)


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["ed25519", "ed448"])
def test_edwards_curves(site, tmp_path, kind):
    certificate = tmp_path / "certificate"
    words = ["-x509", "-new", "-key", site.reference(site.new_key(kind)), "-subj", "/CN=web", "-out", certificate]
    run("openssl", "req", *words, env=site.provider)
    assert output_of(run("openssl", "verify", "-check_ss_sig", "-CAfile", certificate, certificate)).endswith(": OK\n")


@pytest.mark.slow
@pytest.mark.parametrize("key", KEYS)
def test_key_by_its_name(site, tmp_path, key):
    """Where a program takes the address of a key: `kms:NAME`."""
    shown = run("openssl", "pkey", "-in", f"kms:{key}", "-pubout", env=site.provider)
    assert shown.stdout.decode() == site.kms.public_key_pem(key)
    message, signature = sign(site, site.provider, f"kms:{key}", tmp_path)
    verify_message(site.kms.public_key_file(key), "sha256", message, signature)


@pytest.mark.slow
def test_key_with_an_arn_as_its_name(site, way, tmp_path):
    """The longest ARN of an alias. A file name cannot be that long, and OpenSSL first tries `kms:…` as one."""
    name = f"arn:aws-us-gov:kms:us-gov-west-1:111122223333:alias/{site.directory.name}/".ljust(330, "x")
    kid = site.kms.ask("POST", "/crypto/v1/keys", {
        "name": name, "obj_type": "EC", "elliptic_curve": "NistP256", "group_id": site.kms.group_id,
    })["kid"]  # fmt: skip
    file, public = tmp_path / "reference", tmp_path / "public"
    file.write_bytes(site.kms.run_kmsctl("key", "reference", name).stdout)
    public.write_text(site.kms.public_key_pem(kid))
    environment, options = way
    for key, form in [
        (file, []),
        (f"kms:{name}", []),
        *([(f"label_{name}", ["-keyform", "engine"])] if options else []),
    ]:
        verify_message(public, "sha256", *sign(site, environment, key, tmp_path, *options, *form))
        shown = run(
            "openssl", "pkey", *options, *(["-inform", "engine"] if form else []), "-in", key, "-text", env=environment
        )
        assert f"Private key in the KMS: {name}\n" in output_of(shown)
    missing = run("openssl", "pkey", *options, "-in", f"kms:{name}y", env=environment, check=False)
    assert f'no private key "{name}y"; `kmsctl key list`' in output_of(missing)


@pytest.mark.slow
@pytest.mark.parametrize("sample", ["openssl-cloudhsm.cnf"])
def test_commands_of_the_page_with_the_samples(root, site, tmp_path, sample):
    text = (root / "pkcs11-conf" / sample).read_text().replace("/usr/lib/kms-pkcs11/kms_openssl.so", str(site.library))
    (tmp_path / "sample.cnf").write_text(text)
    environment = site.engine | {"OPENSSL_CONF": str(tmp_path / "sample.cnf")}
    file, request, certificate = site.reference(P256_KEY), tmp_path / "web.csr", tmp_path / "web.crt"
    run("openssl", "req", "-new", "-key", file, "-subj", "/CN=web", "-out", request, env=site.provider)
    run("openssl", "x509", "-req", "-days", 365, "-in", request, "-signkey", file, "-out", certificate, env=environment)
    assert output_of(run("openssl", "verify", "-check_ss_sig", "-CAfile", certificate, certificate)).endswith(": OK\n")


@pytest.mark.slow
@pytest.mark.system_openssl
def test_engine_is_what_the_link_is_called(site):
    shown = run("openssl", "engine", "-t", "cloudhsm", env=site.engine)
    assert "(cloudhsm)" in output_of(shown) and "[ available ]" in output_of(shown)
    (site.directory / "openssl/other.so").symlink_to(site.library)
    assert "(other)" in output_of(run("openssl", "engine", "-t", "other", env=site.engine))


# MARK: Forms of the file, and the order of providers


@pytest.mark.slow
@pytest.mark.parametrize("key", KEYS)
@pytest.mark.parametrize("form", ["ours", "hardware", "both"])
def test_forms_of_the_file(site, way, tmp_path, key, form):
    """The first block that a reader understands counts."""
    file = site.hardware_reference(key) if form == "hardware" else site.reference(key)
    if form == "both":
        file.write_text(file.read_text() + site.hardware_reference(key).read_text())
    message, signature = sign(site, way[0], file, tmp_path, *way[1])
    verify_message(site.kms.public_key_file(key), "sha256", message, signature)


@pytest.mark.slow
@pytest.mark.parametrize("key", KEYS)
def test_our_form_with_the_provider_before_the_default_one(site, tmp_path, key):
    environment = site.provider | {"OPENSSL_CONF": str(site.openssl_cnf("cloudhsm", "default"))}
    message, signature = sign(site, environment, site.reference(key), tmp_path)
    verify_message(site.kms.public_key_file(key), "sha256", message, signature)


@pytest.mark.slow
def test_our_form_without_the_provider(site):
    """So a server without it says that it cannot read the file, and does not start."""
    result = run("openssl", "pkey", "-in", site.reference(RSA_KEY), "-pubout", check=False, env=clean_environment())
    assert result.returncode != 0 and b"PUBLIC KEY" not in result.stdout


@pytest.mark.parametrize("options", [("-algorithm", "RSA"), ("-algorithm", "EC", "-pkeyopt", "group:P-256")], ids=str)
def test_real_private_keys_are_left_alone(site, tmp_path, options):
    """In the formats of the references, and encrypted."""
    plain, key, locked, public = (tmp_path / name for name in ("plain", "key", "locked", "public"))
    run("openssl", "genpkey", *options, "-out", plain)
    run("openssl", "pkey", "-in", plain, "-traditional", "-out", key)
    run("openssl", "pkey", "-in", plain, "-traditional", "-aes256", "-passout", "pass:secret", "-out", locked)
    run("openssl", "pkey", "-in", plain, "-pubout", "-out", public)
    for file in (plain, key, locked):
        # The KMS is out of reach, and nobody needs it.
        environment = site.provider | {"FORTANIX_API_ENDPOINT": "https://127.0.0.1:1"}
        message, signature = sign(site, environment, file, tmp_path, "-passin", "pass:secret")
        verify_message(public, "sha256", message, signature)
