"""PFX files of OpenSSL, Java and NSS: one command brings the key and its certificate."""

import base64
import secrets

import pytest

from processes import output_of, run

pytestmark = pytest.mark.slow

PASSWORD = "correct horse"


def by_openssl(key, certificate, authority, folder):
    path = folder / "openssl.pfx"
    run(
        "openssl", "pkcs12", "-export", "-inkey", key, "-in", certificate, "-certfile", authority, "-name", "site",
        "-passout", f"pass:{PASSWORD}", "-out", path,
    )  # fmt: skip
    return path


def by_java(key, certificate, authority, folder):
    path = folder / "java.p12"
    run(
        "keytool", "-importkeystore", "-srckeystore", by_openssl(key, certificate, authority, folder),
        "-srcstoretype", "PKCS12", "-srcstorepass", PASSWORD, "-destkeystore", path, "-deststoretype", "PKCS12",
        "-deststorepass", PASSWORD,
    )  # fmt: skip
    return path


def by_nss(key, certificate, authority, folder):
    path, database, password = folder / "nss.p12", folder / "nss", folder / "nss-password"
    database.mkdir()
    password.write_text(PASSWORD)
    run("certutil", "-d", f"sql:{database}", "-N", "--empty-password")
    source = by_openssl(key, certificate, authority, folder)
    run("pk12util", "-d", f"sql:{database}", "-i", source, "-w", password)
    run("pk12util", "-d", f"sql:{database}", "-o", path, "-n", "site", "-w", password)
    return path


@pytest.fixture
def passphrase(tmp_path):
    path = tmp_path / "passphrase"
    path.write_text(PASSWORD + "\n")
    path.chmod(0o600)
    return path


@pytest.fixture
def name(kms):
    own = f"pfx-{secrets.token_hex(6)}"
    yield own
    for key in kms.json("key", "list"):
        if key["name"].startswith(own):
            kms.run_kmsctl("key", "delete", key["kid"], "--yes")


@pytest.mark.parametrize("make", [by_openssl, by_java, by_nss])
def test_key_and_certificate(kms, pair, authority, passphrase, name, tmp_path, make):
    key, certificate = pair
    path = make(key, certificate, authority.certificate, tmp_path)
    result = kms.run_kmsctl(
        "key", "import", name, "--file", path, "--passphrase-file", passphrase, "--group", kms.group, "--json"
    )
    public = run("openssl", "pkey", "-in", key, "-pubout", "-outform", "DER").stdout
    der = run("openssl", "x509", "-in", certificate, "-outform", "DER").stdout
    found = kms.json("key", "show", name)
    assert base64.b64decode(found["pub_key"]) == public and not found["public_only"], output_of(result)
    assert base64.b64decode(kms.json("key", "show", f"{name}-cert")["certificate"]) == der
    assert b'"certificate_object"' in result.stdout


def test_names_and_what_is_said(kms, pair, authority, passphrase, name, tmp_path):
    path = by_openssl(*pair, authority.certificate, tmp_path)
    options = ("--file", path, "--passphrase-file", passphrase, "--group", kms.group, "--cert-name", f"{name}-c")
    said = output_of(kms.run_kmsctl("key", "import", name, *options))
    assert f"the key was imported. Delete {path} once" in said
    assert "more certificate" not in said
    assert "Subject" in said and f"{name}-c" in said


def test_both_or_none(kms, pair, authority, passphrase, name, tmp_path):
    """The certificate is taken back when the key's name is taken."""
    kms.run_kmsctl("key", "generate", name, "--type", "ec", "--group", kms.group)
    path = by_openssl(*pair, authority.certificate, tmp_path)
    options = ("--file", path, "--passphrase-file", passphrase, "--group", kms.group)
    result = kms.run_kmsctl("key", "import", name, *options, check=False)
    assert result.returncode == 1 and "already exists" in output_of(result)
    assert kms.run_kmsctl("key", "show", f"{name}-cert", check=False).returncode == 5


def test_a_wrong_passphrase(kms, pair, authority, name, tmp_path):
    path, wrong = by_openssl(*pair, authority.certificate, tmp_path), tmp_path / "wrong"
    wrong.write_text("another")
    wrong.chmod(0o600)
    options = ("--file", path, "--group", kms.group)
    result = kms.run_kmsctl("key", "import", name, *options, "--passphrase-file", wrong, check=False)
    assert result.returncode == 2 and "cannot be opened with this passphrase" in output_of(result)
    result = kms.run_kmsctl("key", "import", name, *options, check=False)
    assert result.returncode == 2 and "--passphrase-file" in output_of(result)


def test_a_certificate_alone(kms, pair, authority, passphrase, name, tmp_path):
    """`cert import` takes it out of a PFX file, and leaves the key where it is."""
    path = by_openssl(*pair, authority.certificate, tmp_path)
    options = ("--file", path, "--passphrase-file", passphrase, "--group", kms.group)
    said = output_of(kms.run_kmsctl("cert", "import", name, *options, "--without-key"))
    assert "also holds a private key" in said and "kmsctl key import" in said
    der = run("openssl", "x509", "-in", pair[1], "-outform", "DER").stdout
    assert base64.b64decode(kms.json("key", "show", name)["certificate"]) == der


def test_several_keys(kms, pair, name, tmp_path):
    other = run("openssl", "genpkey", "-algorithm", "EC", "-pkeyopt", "ec_paramgen_curve:P-256").stdout
    path = tmp_path / "both.pem"
    path.write_bytes(pair[0].read_bytes() + other)
    said = output_of(kms.run_kmsctl("key", "import", name, "--file", path, "--group", kms.group))
    assert "has 2 private keys; only the first is imported" in said


def test_a_key_for_pss_only(kms, name, tmp_path):
    """The KMS keeps to what the key says of itself."""
    path = tmp_path / "pss.pem"
    run("openssl", "genpkey", "-algorithm", "RSA-PSS", "-pkeyopt", "rsa_keygen_bits:2048", "-out", path)
    said = output_of(kms.run_kmsctl("key", "import", name, "--file", path, "--group", kms.group))
    assert "RSA-PSS only" in said
    body = {"key": {"name": name}, "hash_alg": "SHA256", "data": base64.b64encode(b"text").decode()}
    app = f"Basic {kms.api_key}"
    assert kms.ask("POST", "/crypto/v1/sign", body | {"mode": {"PSS": {}}}, app)["signature"]
    with pytest.raises(AssertionError, match="40"):
        kms.ask("POST", "/crypto/v1/sign", body | {"mode": "PKCS1_V15"}, app)
