"""The samples keep the system's policy, and the provider gives no result that is useless or wrong."""

import pytest

from kms import P256_KEY, RSA_KEY
from processes import output_of, run
from samples import render_openssl_cnf

POLICY = "openssl_conf={0}\n[{0}]\nssl_conf=a\n[a]\nsystem_default=b\n[b]\nCipherString=ECDHE+CHACHA20\n"


@pytest.mark.parametrize("section", ["openssl_init", "default_conf", "openssl_def"])
@pytest.mark.parametrize("sample", ["openssl-cloudhsm.cnf", "openssl.cnf"])
def test_a_sample_keeps_the_systems_tls_policy(root, binaries, site, tmp_path, sample, section):
    system, cnf = tmp_path / "system.cnf", tmp_path / "sample.cnf"
    system.write_text(POLICY.format(section))
    if sample == "openssl.cnf":
        text = render_openssl_cnf(cnf, binaries.module, site.api_key).read_text()
        key = ("-engine", "pkcs11", "-keyform", "engine", "-sign", f"label_{P256_KEY}")
    else:
        text = (
            (root / "pkcs11-conf" / sample).read_text().replace("/usr/lib/kms-pkcs11/kms_openssl.so", str(site.library))
        )
        key = ("-sign", site.reference(P256_KEY))
    cnf.write_text(text.replace("/etc/ssl/openssl.cnf", str(system)))
    environment = site.engine | {"OPENSSL_CONF": str(cnf), "OPENSSL_ENGINES": ""}
    ciphers = run("openssl", "ciphers", "-s", "-tls1_2", env=environment).stdout.decode().strip().split(":")
    assert all("CHACHA20" in one for one in ciphers)
    run("openssl", "dgst", *key, "-out", tmp_path / "signature", system, env=environment)
    run("openssl", "dgst", "-verify", site.kms.public_key_file(P256_KEY), "-signature", tmp_path / "signature", system)


@pytest.mark.parametrize("key", [RSA_KEY, P256_KEY])
def test_a_fake_pem_file_does_not_sign_when_our_provider_comes_first(site, key):
    environment = site.engine | {"OPENSSL_CONF": str(site.openssl_cnf("cloudhsm", "default"))}
    result = run("openssl", "dgst", "-sign", site.hardware_reference(key), input=b"data", env=environment, check=False)
    assert (result.returncode, result.stdout) == (1, b"") and "list our provider after `default`" in output_of(result)


def test_the_provider_encrypts_only_with_a_key_that_decrypts(site):
    name = site.new_key("rsa")
    encrypt = ("openssl", "pkeyutl", "-encrypt", "-inkey", site.reference(name))
    result = run(*encrypt, input=b"data", env=site.provider, check=False)
    assert (result.returncode, result.stdout) == (1, b"") and "--add-operations DECRYPT" in output_of(result)
    site.kms.run_kmsctl("key", "update", name, "--add-operations", "DECRYPT")
    assert len(run(*encrypt, input=b"data", env=site.provider).stdout) >= 256
