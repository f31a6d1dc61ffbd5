"""Two sites of one NGINX, whose keys are in groups of two apps."""

import ssl
from pathlib import Path

import pytest

from clients.tls_client import client_context, handshakes
from kms import RSA_KEY, toml
from services.web_server import by_uri, recipe

pytestmark = pytest.mark.slow

NAME = "second-site"


@pytest.fixture
def other_key_file(kms, tmp_path):
    """The API key of an app that sees one key, which the first app does not."""
    kms.run_kmsctl("group", "create", NAME)
    kms.run_kmsctl("app", "create", NAME, "--group", f"{NAME}=ALL")
    kms.run_kmsctl("app", "show-key", NAME, "--output", tmp_path / "other-key")
    kms.run_kmsctl("key", "generate", NAME, "--type", "ec", "--group", NAME)
    yield tmp_path / "other-key"
    kms.run_kmsctl("key", "delete", NAME, "--yes", "--now")
    for kind in ("app", "group"):
        kms.run_kmsctl(kind, "delete", NAME, "--yes")


def test_two_sites(binaries, kms, authority, tmp_path, other_key_file):
    server = recipe(binaries, kms, tmp_path, pin="to be removed")
    openssl_cnf = Path(server.environment["OPENSSL_CONF"])
    openssl_cnf.write_text(openssl_cnf.read_text().replace("PIN=to be removed\n", ""))
    slots = {"First": kms.api_key_file, "Second": other_key_file}
    with open(server.environment["KMS_PKCS11_CONF"], "a") as configuration:
        for label, key_file in slots.items():
            configuration.write(
                "[[slot]]\n" + toml({"label": label, "api_endpoint": kms.url, "api_key": f"file:{key_file}"})
            )
    certificate = authority.issue(kms.public_key_file(NAME), NAME)
    second = f'"engine:pkcs11:pkcs11:token=Second;object={NAME};type=private"'
    server.configure(rsa=by_uri(kms, RSA_KEY, "First"), ec=(second, certificate))
    server.test()
    server.start()
    try:
        for kind in ("aRSA", "aECDSA"):
            context = client_context(authority.certificate, ssl.TLSVersion.TLSv1_2)
            context.set_ciphers(kind)
            visits = handshakes(20, server.port, [context])
            assert [one.error for one in visits if one.error] == [], server.error_log()
        server.reload()
        assert not any(one.error for one in handshakes(20, server.port, [context]))
    finally:
        server.stop()
