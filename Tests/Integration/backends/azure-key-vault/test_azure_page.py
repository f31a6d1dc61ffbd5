"""The configuration, permissions and commands of azure.md."""

import json
import re
import tomllib

import pytest
from azure_host import mechanism
from cryptography import x509
from cryptography.hazmat.primitives.asymmetric.padding import PKCS1v15

import cryptoki as ck
from clients.tls_client import both_versions, handshakes
from pages import blocks, code_block, page_file, rows
from services.azure_key_vault import ACTIONS, SIGNER
from services.custom_nginx import CustomNginx, http
from services.pebble import Pebble
from tls_material import key_der, make_ca, written

pytestmark = pytest.mark.slow

PAGE = page_file("azure.md")


def block(start: str, page=PAGE) -> str:
    (text,) = [one.text for one in blocks(page) if one.text.startswith(start)]
    return text


@pytest.mark.parametrize("pauses", [True, False], ids=["non-blocking", "blocking"])
def test_setup(vault, slot, binaries, nginx_module, authority, tmp_path, pauses):
    key = vault.make_key(*re.search(r"--name (\S+) --kty EC --curve (\S+)", block("vault=")).groups())
    role = block("az role definition")
    assert json.loads(role.split("'")[1])["DataActions"] == SIGNER
    slot.use("vm", SIGNER, re.search(r'--scope "\$vault(\S+)"', role)[1])
    slot.settings |= tomllib.loads(code_block(PAGE.name, "keys =")) | {"api_endpoint": vault.url}
    script = code_block("manual-setup.md", "--domain www.example.com --output")
    commands = script.replace("/etc/nginx", str(tmp_path)).replace("www.csr", f"{tmp_path}/www.csr").splitlines()
    assert "All steps pass" in "".join(slot.kmsctl(line.removeprefix("kmsctl")) for line in commands)
    csr = x509.load_pem_x509_csr((tmp_path / "www.csr").read_bytes())
    assert csr.is_signature_valid and csr.public_key() == key.key.public_key()
    (tmp_path / "www.crt").symlink_to(authority.issue(vault.public_key_file(key), key.version))
    (tmp_path / "kms.so").symlink_to(binaries.module.with_name("libkms_openssl.so"))

    env = slot.environment() | {"OPENSSL_MODULES" if pauses else "OPENSSL_ENGINES": str(tmp_path)}
    nginx = CustomNginx(tmp_path / "nginx", env, nginx_module if pauses else None)
    site = block("# /etc/nginx/conf.d/www.conf", page_file("manual-setup.md"))
    site = site.replace("443", f"127.0.0.1:{nginx.port}").replace("/etc/nginx", str(tmp_path))
    nginx.configure(("" if pauses else "ssl_engine kms;") + http(site), workers=2)
    vault.api.calls.clear()
    nginx.test()
    assert len(vault.api.calls) <= 3
    with nginx:
        for change in (vault.revoke_tokens, lambda: vault.rotate(key.name), nginx.reload):
            change()
            vault.api.calls.clear()
            visits = handshakes(8, nginx.port, both_versions(authority.certificate))
            assert [one.error for one in visits] == [None] * 8, nginx.error_log()[-3000:]
            assert [call.route for call in vault.api.calls if call.status != 401] == [f"POST /keys/{key.id}/sign"] * 8
    assert vault.denied == []


def test_each_task_works_with_its_permission(vault, slot, rsa_key, tmp_path):
    key, principal = vault.add("www-example-com", rsa_key), slot.use("secret")

    def allow(task: str):
        ((_, action, scope),) = [row for row in rows(PAGE, "task") if task in row[0]]
        principal.actions = [f"{ACTIONS}keys/read", ACTIONS + action]
        principal.scope = {"key": "/keys/www-example-com", "vault": ""}[scope]

    allow("decrypt")
    host, ciphertext = slot.host(), rsa_key.public_key().encrypt(b"text", PKCS1v15())
    assert host.call("decrypt", mechanism("RSA_PKCS"), host.key(key.name), ciphertext) == b"text"
    file = written(tmp_path / "www.key", key_der(rsa_key))
    changes = [f"{verb} {key.name}" for verb in ("rotate", "disable", "enable", "delete --yes")]
    for command in ("generate new-key --type ec", f"import old-key --file {file}", "list", *changes):
        allow(f"key {command.split()[0]}")
        slot.kmsctl(f"key {command}")
    allow("certificates")
    vault.find("old-key").certificate = make_ca().issue("www", rsa_key)
    assert list(host.ids(ck.CKO_CERTIFICATE)) == ["old-key"]
    assert vault.denied == []


def test_renewal_permissions(vault, slot, www, tmp_path):
    principal, chain = slot.use("vm", SIGNER, "/keys/www"), tmp_path / "www.crt"
    ((_, rotation, _),) = [row for row in rows(PAGE, "task") if "--new-key" in row[0]]
    with Pebble(tmp_path / "pebble") as ca:
        slot.variables["LEGO_CA_CERTIFICATES"] = str(ca.ca_file)
        renew = f"cert renew www --domain www.example.com --force --chain-file {chain} --state {tmp_path}/acme"
        lego = f"--server https://127.0.0.1:{ca.port}/dir --email admin@example.com --accept-tos"
        for option, principal.actions in (("", SIGNER), ("--new-key", [*SIGNER, ACTIONS + rotation])):
            slot.kmsctl(f"{renew} {option} -- {lego} --http --http.port 127.0.0.1:{ca.challenge_port}", keys=["www"])
            assert x509.load_pem_x509_certificate(chain.read_bytes()).public_key() == vault.find("www").key.public_key()
    assert [one.attributes["enabled"] for one in vault.keys["www"]] == [True, True] and vault.denied == []
