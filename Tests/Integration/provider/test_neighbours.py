"""Our provider in one process with OpenSSL's providers pkcs11 and fips, which need Debian 13 (`make debian13`)."""

from pathlib import Path

import pytest

from clients.tls_client import both_versions, handshakes
from kms import P256_KEY, RSA_KEY
from kmsd_checks.verification import verify_message
from processes import output_of, run
from services.tls_services import Apache, HAProxy

pytestmark = [pytest.mark.slow, pytest.mark.provider]

MODULES = Path(run("openssl", "info", "-modulesdir").stdout.decode().strip())


def serve(site, authority, kind, key: str, environment: dict[str, str], directives: str = ""):
    directory = site.directory / "service"
    directory.mkdir()
    service = kind(directory, environment, site.certificate(key), site.reference(key))
    service.directives = directives
    service.start()
    try:
        visits = handshakes(20, service.port, both_versions(authority.certificate))
        assert [one.error for one in visits if one.error] == [], service.text()
    finally:
        service.stop()


def sign(site, key: str, name: str | Path, environment: dict[str, str]):
    signature = site.directory / "signature"
    run("openssl", "dgst", "-sha256", "-sign", name, "-out", signature, site.settings, env=environment)
    verify_message(site.kms.public_key_file(key), "sha256", site.settings, signature)


@pytest.mark.parametrize("key", [RSA_KEY, P256_KEY])
@pytest.mark.parametrize("order", [("pkcs11", "cloudhsm"), ("cloudhsm", "pkcs11")], ids="-".join)
def test_beside_pkcs11(binaries, site, authority, order, key):
    """Both load the same module, and both read the same key files."""
    site.own_settings = "identity = kms\nmodule = cloudhsm.so"
    path = site.openssl_cnf("default", *order)
    section = f"""[pkcs11]
module = {MODULES}/pkcs11.so
pkcs11-module-path = {binaries.module}
pkcs11-module-cache-keys = never
pkcs11-module-token-pin = env:CLOUDHSM_PIN
activate = 1
"""
    path.write_text(path.read_text().replace("pkcs11 = active", "pkcs11 = pkcs11") + section)
    environment = site.engine | {"OPENSSL_CONF": str(path)}
    for name in (f"kms:{key}", f"pkcs11:object={key};type=private", site.reference(key), site.hardware_reference(key)):
        sign(site, key, name, environment)
    serve(site, authority, HAProxy, key, environment)


def with_fips(site, properties: str, *others: str) -> dict[str, str]:
    """As fips_module(7) sets it up, without the provider default."""
    (site.directory / "openssl/fips.so").symlink_to(MODULES / "fips.so")
    section = run("openssl", "fipsinstall", "-module", MODULES / "fips.so", "-section_name", "fips").stdout.decode()
    path = site.openssl_cnf("fips", "base", *others)
    text = path.read_text().replace("fips = active", "fips = fips")
    text = text.replace("[openssl_init]\n", "[openssl_init]\nalg_section = algorithms\n")
    path.write_text(f"{text}[algorithms]\ndefault_properties = {properties}\n{section}")
    environment = site.engine | {"OPENSSL_CONF": str(path)}
    assert "unsupported" in output_of(run("openssl", "dgst", "-md5", path, env=environment, check=False))
    return environment


@pytest.mark.parametrize("key", [RSA_KEY, P256_KEY])
@pytest.mark.parametrize(("properties", "setting"), [("?fips=yes", ""), ("fips=yes", "assume_fips = yes")])
def test_beside_fips(site, authority, properties, setting, key):
    site.own_settings = setting
    environment = with_fips(site, properties, "cloudhsm")
    for name in (f"kms:{key}", site.reference(key), site.hardware_reference(key)):
        sign(site, key, name, environment)
    serve(site, authority, HAProxy, key, environment)


def test_nothing_counts_as_fips_unless_the_operator_says_so(site):
    environment = with_fips(site, "fips=yes", "cloudhsm")
    assert run("openssl", "pkey", "-in", site.reference(P256_KEY), "-pubout", env=environment, check=False).returncode
    words = ("doctor", "--key", P256_KEY, "--api-key-file", site.kms.api_key_file)
    assert "assume_fips = yes" in output_of(site.kms.run_kmsctl(*words, **environment))


@pytest.mark.parametrize(("properties", "others"), [("?fips=yes", []), ("fips=yes", ["cloudhsm"])])
def test_the_engine_beside_fips(site, authority, properties, others):
    site.own_settings = "assume_fips = yes\nidentity = kms\nmodule = cloudhsm.so"
    environment = with_fips(site, properties, *others)
    refused = run("openssl", "dgst", "-engine", "cloudhsm", "-md5", site.settings, env=environment, check=False)
    assert "unsupported" in output_of(refused), "the engine has brought the provider default"
    serve(site, authority, Apache, P256_KEY, environment, "SSLCryptoDevice cloudhsm")
