"""The provider has ML-DSA exactly if the running OpenSSL has it."""

from base64 import b64encode
from urllib.parse import quote

import pytest
from cryptography.hazmat.primitives.asymmetric.mldsa import MLDSA87PrivateKey
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

from clients.reference_pem import write_reference
from kms import write_configuration
from processes import output_of, run
from services.openbao import OpenBao

pytestmark = pytest.mark.slow

TOO_OLD = "ML-DSA-87 needs OpenSSL 3.5 or newer"


def has_ml_dsa() -> bool:
    return "ML-DSA-87" in output_of(run("openssl", "list", "-signature-algorithms"))


@pytest.mark.every_openssl
def test_listed_algorithms(site):
    lines = output_of(run("openssl", "list", "-signature-algorithms", env=site.provider)).splitlines()
    assert sum("ML-DSA" in line and "@ cloudhsm" in line for line in lines) == (3 if has_ml_dsa() else 0)


@pytest.mark.every_openssl
def test_errors_for_a_reference(site, tmp_path):
    info = MLDSA87PrivateKey.generate().public_key().public_bytes(Encoding.DER, PublicFormat.SubjectPublicKeyInfo)
    for der, words in ((info, "no such key" if has_ml_dsa() else TOO_OLD), (info[:100], "is damaged")):
        uri = f"pkcs11:object=missing?x-public-key={quote(b64encode(der), safe='')}"
        result = run("openssl", "pkey", "-in", write_reference(uri, tmp_path / "key"), env=site.provider, check=False)
        assert result.returncode == 1 and words in output_of(result), output_of(result)


@pytest.fixture
def openbao(site, tmp_path):
    """The environment for an OpenBao with the key `signer`. Unlike kmsd, it has ML-DSA on every system."""
    server = OpenBao(tmp_path / "openbao")
    server.start()
    try:
        server.ask("POST", "transit/keys/signer", {"type": "mldsa-87"})
        write_configuration(site.settings, server.ca_file, backend="openbao")
        yield site.provider | {"BAO_ADDR": server.url, "CLOUDHSM_PIN": server.root}
    finally:
        server.stop()


def test_key_of_openbao_in_the_systems_openssl_and_in_openssl4(site, openbao, openssl4, tmp_path):
    certificate = tmp_path / "certificate"
    request = ["req", "-x509", "-key", "kms:signer", "-subj", "/CN=signer", "-out", certificate]
    result = run("openssl", *request, env=openbao, check=has_ml_dsa())
    assert has_ml_dsa() or TOO_OLD in output_of(result), output_of(result)

    site.use(openssl4.provider)
    program = openssl4.prefix / "bin/openssl"
    run(program, *request, env=openbao)
    run(program, "verify", "-check_ss_sig", "-CAfile", certificate, certificate)
    sign = ["cms", "-sign", "-nodetach", "-md", "sha512", "-signer", certificate, "-inkey", "kms:signer"]
    signed = run(program, *sign, input=b"text", env=openbao).stdout
    assert run(program, "cms", "-verify", "-CAfile", certificate, input=signed).stdout == b"text"
