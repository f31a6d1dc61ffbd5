"""A certificate that is imported without --id gets the CKA_ID of its key, so that programs find the two together."""

import re

import pytest

from clients.client_token import ClientToken, make_token
from clients.java_token import JavaToken
from clients.nss_database import NSSDatabase
from clients.pin_prompt import with_pin
from clients.token_tool import TokenTool
from processes import output_of, run

pytestmark = pytest.mark.slow

ID = "01"


@pytest.fixture
def token(request, tmp_path) -> ClientToken:
    """With the API key in the module's configuration: programs see certificates before they ask for the PIN."""
    return make_token(request, tmp_path, api_key=True)


@pytest.fixture
def tool(token: ClientToken, tmp_path) -> TokenTool:
    return TokenTool(token, tmp_path)


@pytest.fixture
def certificate(kms, tool, authority):
    """Of a key that pkcs11-tool made."""
    pair = tool.generate_pair("rsa:2048", "server", ID)
    certificate = authority.issue(pair.public_key, f"{tool.directory.name}-pair")
    name = f"{tool.directory.name}-cert"
    said = output_of(kms.run_kmsctl("cert", "import", name, "--file", certificate, FORTANIX_API_KEY=tool.token.pin))
    assert re.search(rf"^CKA_ID +{ID}$", said, re.MULTILINE), said
    yield certificate
    kms.run_kmsctl("key", "delete", "--yes", name)


def test_keytool(certificate, token, tmp_path):
    java = JavaToken(token, tmp_path)
    assert list(java.entries().values()) == ["PrivateKeyEntry"]


def test_certutil(certificate, token, tmp_path):
    nss = NSSDatabase(token, tmp_path)
    listed = nss.text("-L")
    assert re.search(rf"^{token.label}:\S+ +u,u,u$", listed, re.MULTILINE), listed


def test_openvpn(certificate, token):
    """It lists certificates; the last part of their names is the CKA_ID, by which it asks for the key."""
    listed = output_of(run("openvpn", "--show-pkcs11-ids", token.module, env=token.env))
    assert re.search(rf"^ +Serialized id: +\S+/{ID}$", listed, re.MULTILINE), listed


def test_strongswan(certificate, token, tmp_path):
    """It signs a request with the key, and prints the certificate, by one CKA_ID."""
    configuration = tmp_path / "strongswan.conf"
    configuration.write_text(
        f"pki {{\nplugins {{\npkcs11 {{\nmodules {{\nkms {{\npath = {token.module}\n}}\n}}\n}}\n}}\n}}\n"
    )
    env = token.env | {"STRONGSWAN_CONF": str(configuration)}
    printed = output_of(run("pki", "--print", "--type", "x509", "--keyid", ID, env=env))
    assert "CN=app.aserracorp.com" in printed, printed
    request = tmp_path / "request.pem"
    request.write_bytes(with_pin(token.pin, "pki --req --dn CN=wanted --outform pem --keyid".split() + [ID], env))
    run("openssl", "req", "-in", request, "-verify", "-noout")
    public = run("openssl", "x509", "-in", certificate, "-pubkey", "-noout").stdout
    assert run("openssl", "req", "-in", request, "-pubkey", "-noout").stdout == public
