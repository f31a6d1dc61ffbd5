"""The manual's recipe for libp11's provider, which Debian testing has."""

import pytest

from clients.tls_client import both_versions, visit
from kms import P256_KEY, RSA_KEY, write_configuration
from pages import code_block
from processes import output_of, run
from services.custom_nginx import CustomNginx, http, server

pytestmark = [pytest.mark.slow, pytest.mark.provider]


@pytest.fixture
def environment(binaries, kms, module_configuration, module_env, tmp_path):
    write_configuration(module_configuration, kms.ca_file, api_key=f"file:{kms.api_key_file}")
    settings = code_block("provider.md", "pkcs11prov")
    settings = settings.replace("/usr/lib/kms-pkcs11/kms_pkcs11.so", str(binaries.module))
    (tmp_path / "libp11.cnf").write_text(settings)
    return module_env | {"OPENSSL_CONF": str(tmp_path / "libp11.cnf")}


@pytest.mark.parametrize("key", [RSA_KEY, P256_KEY])
def test_a_certificate_request(kms, environment, key):
    command = code_block("provider.md", "libp11.cnf openssl req").partition("libp11.cnf ")[2]
    request = run("sh", "-ec", command.replace("www-example-com", key), env=environment).stdout
    assert kms.public_key_pem(key) in output_of(run("openssl", "req", "-verify", "-pubkey", "-noout", input=request))


@pytest.mark.parametrize(("key", "versions"), [(RSA_KEY, {"TLSv1.2", "TLSv1.3"}), (P256_KEY, {"TLSv1.2"})])
def test_nginx(kms, authority, environment, tmp_path, key, versions):
    nginx = CustomNginx(tmp_path / "nginx", environment, None)
    site = server(nginx.port, f'"store:pkcs11:object={key};type=private"', kms.certificates[key])
    with nginx.configure("user root;" + http(site)):
        for _ in range(2):
            visits = [visit(nginx.port, context) for context in both_versions(authority.certificate)]
            assert {one.version for one in visits if not one.error} == versions
            nginx.reload()
