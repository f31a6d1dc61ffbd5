"""An OpenSSL that refuses SHA-1 in signatures: the module checks the KMS's all the same, or says why it cannot."""

from pathlib import Path

import pytest

from clients.pkcs11_tool import PKCS11Tool
from kms import RSA_KEY
from kmsd_checks.verification import verify_message
from processes import output_of, run

pytestmark = pytest.mark.slow


@pytest.fixture
def tool(binaries, module_env, tmp_path) -> PKCS11Tool:
    library = tmp_path / "no_sha1.so"
    source = Path(__file__).with_name("no_sha1.c")
    run("cc", "-shared", "-fPIC", "-O1", "-Wall", "-Wextra", "-Werror", "-o", library, source, "-lcrypto", "-ldl")
    return PKCS11Tool(binaries.module, module_env | {"LD_PRELOAD": str(library)})


def test_pkcs1_signatures_are_checked(kms, tool, tmp_path):
    signature = tool.sign("SHA1-RSA-PKCS", RSA_KEY, kms.api_key, b"text", tmp_path)
    verify_message(kms.public_key_file(RSA_KEY), "sha1", tmp_path / "data", signature)


def test_pss_signatures_are_refused_with_the_reason(kms, tool, tmp_path):
    key = tool.objects(kms.api_key)[("Private", RSA_KEY)]
    (tmp_path / "data").write_bytes(b"text")
    result = tool(
        "--login", "--pin", kms.api_key, "--sign", "--mechanism", "SHA1-RSA-PKCS-PSS", "--id", key,
        "--input-file", tmp_path / "data", "--output-file", tmp_path / "signature", check=False,
    )  # fmt: skip
    assert "CKR_DEVICE_ERROR" in output_of(result)
    assert "if this machine's OpenSSL rejects SHA-1, use another hash" in output_of(result)
