"""Programs without ML-DSA use a P-256 key on a token that also has ML-DSA keys and their certificates."""

import re
from pathlib import Path

import pytest
from any_backend import environment
from cryptography.hazmat.primitives.asymmetric.ec import ECDSA
from cryptography.hazmat.primitives.hashes import SHA256
from managed import pem
from ml_dsa_keys import MESSAGE, pkcs8, private_key
from ml_dsa_slot import openssl35

from clients.client_token import ClientToken
from clients.java_token import JavaToken
from clients.nss_database import NSSDatabase
from processes import output_of, run
from samples import render_openssl_cnf
from tls_material import make_ca, make_key, written

pytestmark = pytest.mark.slow

P256 = make_key()


@pytest.fixture(scope="module")
def token(binaries, backends, tmp_path_factory) -> ClientToken:
    backend, folder, ca = backends("kmsd"), tmp_path_factory.mktemp("token"), make_ca()
    for name, key in {"issued": private_key(44), "p256": P256, "self-signed": private_key(87)}.items():
        file = written(folder / name, pkcs8(key))
        if name == "self-signed":
            certificate = openssl35("req", "-x509", "-key", file, "-subj", "/CN=Root").stdout
        else:
            certificate = pem(ca.issue(f"{name}.example.com", key))
        backend.server.run_kmsctl("key", "import", name, "--file", file, "--group", "web")
        backend.certificate_for(name, written(folder / "certificate", certificate))
    return ClientToken(binaries.module, backend.pin, environment(backend, folder), "Backend")


def test_keytool(token, tmp_path):
    assert JavaToken(token, tmp_path).entries()["p256-cert"] == "PrivateKeyEntry"


def test_java_key_managers(token, tmp_path):
    output = JavaToken(token, tmp_path).run_program(Path(__file__).with_name("KeyManagers.java"))
    assert output.splitlines() == ["SunX509 true", "PKIX true"]


def test_nss(token, tmp_path):
    nss = NSSDatabase(token, tmp_path)
    assert re.search(r"(?m)^Backend:p256-cert +u,u,u$", nss.text("-L"))
    (key_id,) = re.findall(r"(?m)^< *\d+> ec +(\w+)", nss.text("-K"))
    csr = nss.on_token("-R", "-k", key_id, "-s", "CN=p256", "-a").stdout
    assert "verify OK" in output_of(run("openssl", "req", "-verify", "-noout", input=csr))


@pytest.mark.parametrize("key", ["label_{}", "pkcs11:object={};type=private"])
def test_libp11(token, tmp_path, key):
    env = token.env | {"OPENSSL_CONF": str(render_openssl_cnf(tmp_path / "openssl.cnf", token.module, token.pin))}
    command = ["openssl", "dgst", "-sha256", "-engine", "pkcs11", "-keyform", "engine", "-sign"]
    signature = run(*command, key.format("p256"), env=env, input=MESSAGE).stdout
    P256.public_key().verify(signature, MESSAGE, ECDSA(SHA256()))
    assert run(*command, key.format("issued"), env=env, check=False).returncode == 1


def test_opensc_and_gnutls(token):
    for command in [
        ["pkcs11-tool", "--module", token.module, "--login", "--pin", token.pin, "--list-objects"],
        ["p11tool", "--provider", token.module, "--login", "--set-pin", token.pin, "--list-all"],
    ]:
        assert len(re.findall(r"(?im)label: +p256(-cert)?$", output_of(run(*command, env=token.env)))) == 3


def test_kmsctl_says_that_it_cannot_compare_an_existing_key(token, backends, tmp_path):
    file = written(tmp_path / "key", pkcs8(private_key(44)))
    command = ("key", "import", "issued", "--file", file, "--group", "web", "--if-not-exists")
    result = backends("kmsd").server.run_kmsctl(*command, check=False)
    assert result.returncode == 1 and "OpenSSL 3.5 or newer" in output_of(result)
