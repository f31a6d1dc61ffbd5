"""The standard tools with what the manual recommends: kmsctl's default keys, and a credential that only signs."""

import pytest

from certificates import make_rsa_key
from clients.client_token import ClientToken
from clients.p11_kit import P11Kit
from clients.token_tool import TokenTool
from kms import write_configuration
from processes import clean_environment, output_of, run

GROUP = "defaults"
KEYS = ("default-rsa", "default-imported", "default-ec")
ENGINE = ("-engine", "pkcs11", "-keyform", "engine")


@pytest.fixture(scope="module")
def signer(kms, binaries, authority, tmp_path_factory):
    folder = tmp_path_factory.mktemp(GROUP)
    kms.run_kmsctl("group", "create", GROUP)
    for kind in ("rsa", "ec"):
        kms.run_kmsctl("key", "generate", f"default-{kind}", "--type", kind, "--group", GROUP)
    kms.run_kmsctl("key", "import", "default-imported", "--file", make_rsa_key(folder / "key"), "--group", GROUP)
    for name in KEYS:
        certificate = authority.issue(kms.public_key_file(name), name, "signer.example.com", "codeSigning")
        kms.run_kmsctl("cert", "import", f"{name}-cert", "--file", certificate, "--group", GROUP)
    kms.run_kmsctl("app", "create", GROUP, "--group", f"{GROUP}=SIGN")
    kms.run_kmsctl("app", "show-key", GROUP, "--output", folder / "api-key")
    settings = write_configuration(folder / "kms.conf", kms.ca_file)
    env = clean_environment(FORTANIX_API_ENDPOINT=kms.url, KMS_PKCS11_CONF=str(settings))
    return TokenTool(ClientToken(binaries.module, (folder / "api-key").read_text().strip(), env), folder)


@pytest.fixture
def logged_in(signer):
    return signer.env | {"FORTANIX_API_KEY": signer.token.pin, "PKCS11_MODULE_PATH": str(signer.module)}


@pytest.mark.slow
def test_the_self_test_passes(signer):
    text = signer.text("--test")
    assert "No errors" in text.splitlines() and "SHA256-RSA-PKCS: OK" in text, text
    assert "DECRYPT" not in text, text


@pytest.mark.parametrize("name", KEYS)
def test_the_id_of_kmsctl_selects_the_key(kms, signer, name):
    mechanism = "ECDSA-SHA256" if name == "default-ec" else "SHA256-RSA-PKCS"
    options = ("--id", kms.json("key", "show", name)["id"], "-m", mechanism, "-f", "openssl", "-i", __file__)
    signature = signer.file("signature", signer.output("--sign", *options))
    run("openssl", "dgst", "-verify", kms.public_key_file(name), "-signature", signature, __file__)


@pytest.mark.slow
def test_slot_0_is_the_first_slot(signer):
    assert "default-rsa" in output_of(signer("--slot", "0", "--login", "--pin", signer.token.pin, "-O"))
    assert "(0x0)" not in output_of(signer("--list-slots"))
    assert "there is no slot 2" in output_of(signer("--slot", "2", "-O", check=False))


@pytest.mark.slow
def test_a_path_as_the_pin(signer):
    path = signer.directory / "api-key"
    text = output_of(signer("--login", "--pin", path, "-O", check=False))
    assert "write file:/" in text and "cut off" not in text
    assert "default-rsa" in output_of(signer("--login", "--pin", f"file:{path}", "-O"))


@pytest.mark.slow
@pytest.mark.parametrize("name", KEYS)
class TestOtherTools:
    def test_openssl(self, kms, logged_in, name):
        uri = kms.json("key", "show", name)["pkcs11_uri"]
        csr = run("openssl", "req", "-new", *ENGINE, "-key", uri, "-subj", "/CN=a", env=logged_in).stdout
        text = output_of(run("openssl", "req", "-verify", "-pubkey", "-noout", input=csr))
        assert "verify OK" in text and kms.public_key_pem(name) in text

    def test_p11tool(self, kms, signer, tmp_path, name):
        uri = kms.json("key", "show", name)["pkcs11_uri"]
        assert output_of(P11Kit(signer.token, tmp_path).p11tool("--test-sign", uri)).count("... ok") == 3

    def test_ssh(self, kms, signer, logged_in, tmp_path, name):
        key = tmp_path / "key.pub"
        key.write_bytes(run("ssh-keygen", "-i", "-m", "PKCS8", "-f", kms.public_key_file(name)).stdout)
        run("ssh-keygen", "-s", key, "-D", signer.module, "-I", "user", key, env=logged_in)
        assert "Signing CA" in output_of(run("ssh-keygen", "-L", "-f", tmp_path / "key-cert.pub"))

    def test_java(self, signer, name):
        settings = signer.file("java.cfg", f"name = KMS\nlibrary = {signer.module}\nslot = 0\n".encode())
        store = ("-keystore", "NONE", "-storetype", "PKCS11", "-storepass", signer.token.pin)
        provider = ("-providerClass", "sun.security.pkcs11.SunPKCS11", "-providerArg", settings)
        csr = run("keytool", "-certreq", "-alias", f"{name}-cert", *store, *provider, env=signer.env).stdout
        assert "verify OK" in output_of(run("openssl", "req", "-verify", "-noout", input=csr))


@pytest.mark.slow
def test_the_p11_kit_sample(root, signer, tmp_path):
    kit = P11Kit(signer.token, tmp_path)
    sample = (root / "pkcs11-conf/p11-kit/kms-pkcs11.module").read_text()
    (registered,) = tmp_path.glob("*/*.module")
    registered.write_text(sample.replace("/usr/lib/kms-pkcs11/kms_pkcs11.so", str(signer.module)))
    kit.env["FORTANIX_API_KEY"] = signer.token.pin
    assert "default-ec" in output_of(kit("pkcs11-tool", "--module", "p11-kit-proxy.so", "--login", "-O"))
    assert "default-ec" in output_of(kit.p11tool("--list-privkeys", kit.url))
    request = kit("openssl", "req", "-new", *ENGINE, "-key", "label_default-ec", "-subj", "/CN=a")
    assert b"CERTIFICATE REQUEST" in request.stdout
