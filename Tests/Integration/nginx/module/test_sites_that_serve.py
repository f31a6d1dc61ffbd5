"""NGINX accepts no site that cannot serve, and a rotation stops none."""

import itertools
import os
import ssl

import pytest

from clients.tls_client import client_context, visit
from kms import RSA_KEY
from processes import output_of, run
from services.custom_nginx import http, server


def new_key(kms, authority, name: str, key_type: str = "ec"):
    kms.run_kmsctl("key", "generate", name, "--type", key_type, "--group", kms.group)
    kms.certificates[name] = authority.issue(kms.public_key_file(name), name)


# The keys share a group, in which an ID must be unique.
FREE_IDS = itertools.count(0xA0)


@pytest.mark.parametrize("has_module", [True, False], ids=["module", "provider"])
@pytest.mark.parametrize(
    ("key_type", "key_id"), [("ec", "label_{}"), ("rsa", "pkcs11:object={}"), ("ec", "pkcs11:object={};id=%{}")]
)
def test_an_engine_site_waits_for_its_new_certificate(nginx, kms, authority, contexts, key_type, key_id, has_module):
    name, identifier = f"site-{os.urandom(4).hex()}", f"{next(FREE_IDS):02x}"
    kms.run_kmsctl("key", "generate", name, "--type", key_type, "--id", identifier, "--group", kms.group)
    certificate = nginx.directory / "site.crt"

    def certify():
        certificate.write_text(authority.issue(kms.public_key_file(name), name).read_text())

    def assert_serves():
        assert [visit(nginx.port, context).error for context in contexts] == [None, None]

    certify()
    nginx.module = nginx.module if has_module else nginx.provider
    nginx.serve(server(nginx.port, f'"engine:pkcs11:{key_id.format(name, identifier)}"', certificate))
    for _ in range(2):
        kms.run_kmsctl("key", "rotate", name, "--yes")
    nginx.reload()
    assert_serves()
    nginx.stop()
    nginx.test()
    nginx.start()
    assert_serves()
    certify()
    if "id=" in key_id:
        assert "key values mismatch" in output_of(nginx.command("-t", check=False))
        return
    nginx.reload()
    for version in kms.ask("GET", "/crypto/v1/keys"):
        if version["name"].startswith(f"{name} "):
            kms.run_kmsctl("key", "disable", version["kid"], "--yes")
    assert_serves()


def test_the_version_of_the_certificate_decides_the_test(nginx, kms, authority, contexts):
    new_key(kms, authority, "often")
    first = kms.json("key", "show", "often")["kid"]
    site = server(nginx.port, "engine:pkcs11:label_often", kms.certificates["often"])
    nginx.configure(f"user nobody nogroup; {http(site, nginx.file_site())}")
    for _ in range(12):
        kms.ask("POST", "/crypto/v1/keys/rekey", {"name": "often"})
    kms.run_kmsctl("key", "disable", "often", "--yes")
    nginx.test()
    kms.run_kmsctl("key", "enable", "often")
    kms.run_kmsctl("key", "disable", first, "--yes")
    assert 'sign with the key "often"' in output_of(nginx.command("-t", check=False))
    nginx.start()
    assert visit(nginx.file_port, contexts[0]).error is None


def test_another_keys_certificate_selects_no_key(nginx, kms, authority):
    for name in ("named", "unnamed"):
        new_key(kms, authority, name)
    nginx.configure(http(server(nginx.port, "engine:pkcs11:label_named", kms.certificates["unnamed"])))
    assert "key values mismatch" in output_of(nginx.command("-t", check=False))


def test_only_a_key_file_offers_rsa_key_exchange(nginx, kms, authority):
    client = client_context(authority.certificate, ssl.TLSVersion.TLSv1_2)
    client.set_ciphers("AES128-GCM-SHA256:ECDHE-RSA-AES128-GCM-SHA256")
    nginx.serve(nginx.site(key=RSA_KEY), server(nginx.file_port, kms.rsa_private_key, kms.certificates[RSA_KEY]))
    assert visit(nginx.port, client).error is None
    client.set_ciphers("AES128-GCM-SHA256")
    assert "HANDSHAKE_FAILURE" in str(visit(nginx.port, client).error)
    assert visit(nginx.file_port, client).error is None


@pytest.mark.parametrize("cause", ["permission", "disabled"])
def test_a_key_that_cannot_sign_fails_the_test_but_not_the_start(nginx, kms, authority, contexts, cause):
    new_key(kms, authority, cause)
    nginx.configure(f"user nobody nogroup; {http(nginx.site(key=cause), nginx.file_site())}").test()
    if cause == "disabled":
        kms.run_kmsctl("key", "disable", cause, "--yes")
    else:
        kms.run_kmsctl("app", "create", "decrypter", "--group", f"{kms.group}=DECRYPT")
        nginx.configure_kms(api_key=kms.json("app", "show-key", "decrypter")["api_key"])
    result = nginx.command("-t", check=False)
    assert result.returncode == 1 and f'sign with the key "{cause}"' in output_of(result)
    # As systemd runs the test of ExecStartPre.
    command = 'SYSTEMD_EXEC_PID=$$ exec nginx -t -e stderr -c "$0"'
    run("sh", "-c", command, nginx.configuration, env=nginx.environment)
    nginx.start()
    assert visit(nginx.file_port, contexts[0]).error is None


def test_no_pin_is_logged_without_the_nginx_module(nginx, kms):
    cnf = nginx.directory / "openssl.cnf"
    cnf.write_text(
        f"openssl_conf=a\n[a]\nengines=b\n[b]\npkcs11=c\n[c]\ndynamic_path={nginx.provider}\nPIN=configured\n"
    )
    nginx.environment["OPENSSL_CONF"] = str(cnf)
    nginx.module = None
    site = server(nginx.port, f'"engine:pkcs11:pkcs11:object=typo;pin-value={kms.api_key}"', nginx.kms_key()[1])
    output = output_of(nginx.configure(http(site)).command("-t", check=False)) + nginx.error_log()
    assert "pin-value=***" in output and kms.api_key[-20:] not in output
