"""The products of `make openssl4-build`, with a libcurl of the same series."""

import pytest

from certificates import Authority
from kms import P256_KEY, RSA_KEY, Binaries, running_kms, write_configuration
from pages import ROOT
from processes import clean_environment, output_of, run
from services.nginx_source import build_libcurl

pytestmark = [pytest.mark.slow, pytest.mark.timeout(1200)]

OPENSSL = ROOT / ".build-conda/openssl-4.0.1"
BUILD = ROOT / ".build-openssl4/debug"
PRODUCTS = Binaries(BUILD / "libkms_pkcs11.so", BUILD / "kmsd", BUILD / "kmsctl")


@pytest.fixture(scope="module")
def kms(tmp_path_factory):
    with pytest.MonkeyPatch.context() as patch:
        # Only the names with version 4 are there, so other programs keep the system's OpenSSL.
        libraries = tmp_path_factory.mktemp("libraries")
        for library in (*OPENSSL.glob("lib/lib*.so.4"), build_libcurl(OPENSSL) / "libcurl.so.4"):
            (libraries / library.name).symlink_to(library)
        patch.setenv("LD_LIBRARY_PATH", str(libraries))
        with running_kms(PRODUCTS, tmp_path_factory.mktemp("kms") / "kms") as server:
            server.populate(Authority(tmp_path_factory.mktemp("ca") / "ca"))
            yield server


@pytest.mark.parametrize("product", [PRODUCTS.module, PRODUCTS.kmsd, PRODUCTS.kmsctl], ids=lambda path: path.name)
def test_it_is_linked_with_that_series(product):
    needed = output_of(run("readelf", "--dynamic", product))
    assert "libcrypto.so.4" in needed and "libcrypto.so.3" not in needed


@pytest.mark.parametrize("key", [P256_KEY, RSA_KEY])
def test_the_module_signs_for_the_provider(kms, key, tmp_path):
    run("make", "-C", ROOT, "provider", f"OPENSSL_PREFIX={OPENSSL}", f"PROVIDER={tmp_path}/kms.so")
    settings = write_configuration(tmp_path / "conf", kms.ca_file, api_endpoint=kms.url, api_key=kms.api_key)
    env = clean_environment(
        KMS_PKCS11_CONF=str(settings), KMS_PKCS11_MODULE=str(PRODUCTS.module), OPENSSL_MODULES=str(tmp_path)
    )
    kms.run_kmsctl("key", "reference", key, "--output", tmp_path / "key")
    providers = ("-provider", "default", "-provider", "kms")
    signature = tmp_path / "signature"
    run(OPENSSL / "bin/openssl", "dgst", *providers, "-sign", tmp_path / "key", "-out", signature, __file__, env=env)
    run("openssl", "dgst", "-verify", kms.public_key_file(key), "-signature", signature, __file__)
    assert kms.signatures() > 0
