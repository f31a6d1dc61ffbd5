"""Java with keys that have two names or none, and with the token as its first provider."""

from pathlib import Path

import pytest

from clients.client_token import ClientToken
from clients.java_token import JavaToken
from kms import toml
from pages import code_block
from processes import clean_environment
from services.aws_kms import ACCESS_KEY, AWSKMS, NO_METADATA

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("settings", [{}, {"keys": ["www", "second"]}])
def test_an_aws_key_with_two_aliases_signs(binaries, authority, tmp_path, settings):
    with AWSKMS(tmp_path / "aws") as aws:
        certificate = authority.issue(
            aws.public_key_file(aws.make_key("ECC_NIST_P256", "www", "second")), "two-aliases"
        )
        configuration = tmp_path / "kms-pkcs11.conf"
        configuration.write_text(toml(aws.settings | settings | {"certificates": str(certificate)}))
        environment = clean_environment(KMS_PKCS11_CONF=str(configuration), **NO_METADATA)
        java = JavaToken(ClientToken(binaries.module, ":".join(ACCESS_KEY), environment), tmp_path)
        (alias,) = java.entries()
        assert b"BEGIN NEW CERTIFICATE REQUEST" in java.keytool("-certreq", "-alias", alias).stdout


def test_keys_of_keytool_cause_no_warning(java):
    for alias in ("one", "two"):
        java.keytool("-genkeypair", "-keyalg", "EC", "-groupname", "secp256r1", "-alias", alias, "-dname", "CN=www")
    assert b"kms-pkcs11[" not in java.keytool("-certreq", "-alias", "one").stderr


def test_a_handshake_with_the_token_as_first_provider(java, kms):
    documented = code_block("programs.md", "slotListIndex")
    java.configuration.write_text(documented.replace("/usr/lib/kms-pkcs11/kms_pkcs11.so", str(java.token.module)))
    program = Path(__file__).with_name("FirstProvider.java")
    with pytest.raises(AssertionError, match="CKR_"):
        java.run_program(program, kms.ca_file, kms.port)
    java.configuration.write_text(java.configuration.read_text() + "\nattributes = compatibility\n")
    assert java.run_program(program, kms.ca_file, kms.port).strip() == "TLSv1.3"
