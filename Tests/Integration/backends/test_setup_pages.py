"""The setup commands of openbao.md, aws-kms.md and ecs.md. AWS KMS is an emulator."""

import pytest
from backend_openbao import public_key_file
from cryptography import x509
from cryptography.hazmat.primitives.serialization import load_pem_public_key

from kms import KMS
from pages import code_block
from processes import clean_environment, output_of, run
from services.aws_account import OWN_ACCOUNT
from services.aws_kms import ACCESS_KEY, AWSKMS, NO_METADATA, REGION
from services.openbao import PROGRAM, OpenBao
from tls_material import written

pytestmark = pytest.mark.slow

KEY = "www-example-com"
REFERENCE_AND_CSR = ("manual-setup.md", "--domain www.example.com --output")


class Shell:
    """Runs a page's blocks in a folder that stands for /etc/nginx and /etc/kms-pkcs11."""

    def __init__(self, binaries, folder):
        self.folder = folder
        self.configuration = written(folder / "kms-pkcs11.conf", b"")
        (folder / "cloudhsm.so").symlink_to(binaries.module.with_name("libkms_openssl.so"))
        self.env = clean_environment(
            HOME=str(folder), OPENSSL_ENGINES=str(folder), KMS_PKCS11_CONF=str(self.configuration), **NO_METADATA
        )
        self.env["PATH"] = f"{binaries.kmsctl.parent}:{PROGRAM.parent}:{self.env['PATH']}"

    def block(self, page, word):
        text = code_block(page, word)
        return text.replace("/etc/nginx/", f"{self.folder}/").replace("/etc/kms-pkcs11/", f"{self.folder}/")

    def __call__(self, script, **variables):
        return output_of(run("bash", "-ec", script, env=self.env | variables, cwd=self.folder))

    def check_request_and_reference(self, public_key):
        request = x509.load_pem_x509_csr((self.folder / "www.csr").read_bytes())
        assert request.is_signature_valid and request.public_key() == load_pem_public_key(public_key.read_bytes())
        self("openssl dgst -engine cloudhsm -sign www-kms.key -out signature www.csr")
        assert "Verified OK" in self(f"openssl dgst -verify {public_key} -signature signature www.csr")


@pytest.fixture
def shell(binaries, tmp_path):
    return Shell(binaries, tmp_path)


@pytest.fixture
def aws(shell, tmp_path):
    with AWSKMS(tmp_path / "kms") as server:
        shell.env |= {"AWS_ENDPOINT_URL": server.url, "KMS_PKCS11_CA_CERTS_FILE": str(server.ca_file)}
        shell.env |= {"AWS_ACCESS_KEY_ID": ACCESS_KEY[0], "AWS_SECRET_ACCESS_KEY": ACCESS_KEY[1]}
        yield server
        assert server.problems == []


def test_openbao_from_the_setup_to_a_break_in(shell, tmp_path, request):
    bao = OpenBao(tmp_path / "kms")
    request.addfinalizer(bao.stop)
    bao.start()
    bao.ask("DELETE", "sys/mounts/transit")
    admin = {"BAO_ADDR": bao.url, "BAO_TOKEN": bao.root, "BAO_CACERT": str(bao.ca_file)}
    shell(shell.block("openbao.md", "bao secrets enable"), **admin)
    (tmp_path / "kms-pkcs11.hcl").write_text(shell.block("openbao.md", "# kms-pkcs11.hcl"))
    *_, role, secret = (shell(line, **admin) for line in shell.block("openbao.md", "bao policy write").splitlines())
    written(tmp_path / "api-key", f"{role}:{secret}".encode())
    (tmp_path / "ca.pem").symlink_to(bao.ca_file)
    settings = shell.block("openbao.md", 'auth = "approle"')
    shell.configuration.write_text(settings.replace("https://bao.example.com:8200", bao.url))
    shell(shell.block(*REFERENCE_AND_CSR))
    shell.check_request_and_reference(public_key_file(bao, KEY))

    login = ("POST", "auth/approle/login", {"role_id": role, "secret_id": secret})
    sign = ("POST", f"transit/sign/{KEY}", {"input": "AAAA"}, bao.ask(*login)["auth"]["client_token"])
    bao.ask(*sign)
    shell(shell.block("manual-setup.md", "bao delete"), **admin)
    assert (bao.send(*sign)[0], bao.send(*login)[0]) == (403, 400)


def test_aws(shell, aws):
    key = aws.make_key("ECC_NIST_P256", KEY)
    shell.configuration.write_text(shell.block("aws-kms.md", "keys ="))
    shell(shell.block(*REFERENCE_AND_CSR))
    shell.check_request_and_reference(aws.public_key_file(key))


def test_aws_with_an_arn_and_no_alias(shell, aws):
    key = aws.make_key("ECC_NIST_P256")
    arn = f"arn:aws:kms:{REGION}:{OWN_ACCOUNT}:key/{key}"
    shell.env |= {"KMS_PKCS11_BACKEND": "aws", "AWS_REGION": REGION, "KMS_PKCS11_KEYS": arn}
    shell(shell.block(*REFERENCE_AND_CSR).replace(KEY, arn))
    shell.check_request_and_reference(aws.public_key_file(key))


def test_ecs_with_kmsd(shell, binaries, authority, tmp_path, request):
    kms = KMS(binaries, tmp_path / "kms")
    request.addfinalizer(kms.stop)
    kms.initialize()
    kms.start()
    kms.run_kmsctl("group", "create", "web")
    kms.run_kmsctl("site", "add", "www.example.com", "--csr", tmp_path / "www.csr")
    certificate = authority.issue(kms.public_key_file(KEY), "ecs", "www.example.com")
    kms.run_kmsctl("cert", "import", "--site", "www.example.com", "--file", certificate)
    shell(shell.block("ecs.md", "kmsctl server add"), KMSCTL_SESSION=str(kms.directory / "session.json"))
    assert shell("openssl x509 -in www.crt") == shell(f"openssl x509 -in {certificate}")
    shell.env |= {"KMS_PKCS11_API_ENDPOINT": kms.url, "KMS_PKCS11_CA_CERTS_FILE": str(kms.ca_file)}
    shell.env["CLOUDHSM_PIN"] = (tmp_path / "ecs.api-key").read_text()
    shell.check_request_and_reference(kms.public_key_file(KEY))
