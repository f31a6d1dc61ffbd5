"""`kms:NAME` gives the private key, the public key and the certificate."""

from pathlib import Path

import pytest

from clients.client_token import make_token
from clients.token_tool import TokenTool
from processes import output_of, run

pytestmark = [pytest.mark.slow, pytest.mark.every_openssl]


@pytest.mark.parametrize(("type", "size"), [("rsa:2048", 294), ("EC:prime256v1", 91)])
def test_the_public_half(request, openssl, kms, authority, tmp_path, type, size):
    token = make_token(request, tmp_path, api_key=True)
    public = TokenTool(token, tmp_path).generate_pair(type, "half", "01").public_key
    env = token.env | {"KMS_PKCS11_MODULE": str(token.module)}
    program = openssl.compile(Path(__file__).with_name("lone_provider.c"), tmp_path / "program")
    assert run(program, openssl.provider, "kms:half", env=env).stdout.decode() == f"private {size}\npublic {size}\n"
    options = ["-provider", "default", "-provider", openssl.provider, "-in", "kms:half"]
    assert run("openssl", "pkey", "-pubin", *options, env=env).stdout == public.read_bytes()
    assert "has no certificate" in output_of(run("openssl", "x509", *options, env=env, check=False))
    certificate = authority.issue(public, tmp_path.name)
    kms.run_kmsctl("cert", "import", tmp_path.name, "--file", certificate, FORTANIX_API_KEY=token.pin)
    assert run("openssl", "x509", *options, env=env).stdout == certificate.read_bytes()
