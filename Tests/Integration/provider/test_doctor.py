"""`kmsctl doctor` says how OpenSSL comes to the keys, and what is wrong in an openssl.cnf."""

import json

import pytest

from kms import P256_KEY, wrong_secret

pytestmark = pytest.mark.slow


def openssl_steps(site, *providers: str) -> list[dict]:
    environment = site.engine | {"OPENSSL_CONF": str(site.openssl_cnf(*providers))}
    words = ("doctor", "--json", "--key", P256_KEY, "--api-key-file", site.kms.api_key_file)
    steps = json.loads(site.kms.run_kmsctl(*words, **environment).stdout)["steps"]
    return [step for step in steps if step["step"] == "openssl"]


def test_order_of_providers(site):
    found, loaded = openssl_steps(site, "default", "cloudhsm")
    assert "engine cloudhsm" in found["detail"] and "provider cloudhsm" in found["detail"]
    assert loaded["state"] == "ok" and "the provider cloudhsm reads key references" in loaded["detail"]
    for providers, words in ((("cloudhsm", "default"), "is listed before default"), (("cloudhsm",), "no other")):
        wrong = openssl_steps(site, *providers)[-1]
        assert wrong["state"] == "warning" and words in wrong["detail"] and wrong["remedy"]


def test_section_called_default(site):
    path = site.openssl_cnf("default", "cloudhsm")
    path.write_text(path.read_text().replace("default = active", "default = default") + "[default]\nactivate = 1\n")
    site.openssl_cnf = lambda *_: path
    wrong = openssl_steps(site)[-1]
    assert wrong["state"] == "warning" and "OpenSSL reserves [default]" in wrong["detail"]


def test_a_provider_after_ours(site):
    assert "is listed before base" in openssl_steps(site, "default", "cloudhsm", "base")[-1]["detail"]
    wrong = openssl_steps(site, "default", "cloudhsm", "null")[-1]
    assert wrong["state"] == "warning" and "identity = kms" in wrong["remedy"]
    site.own_settings = "identity = kms\nmodule = cloudhsm.so"
    assert openssl_steps(site, "default", "cloudhsm", "null")[-1]["state"] == "ok"


def test_the_pin_of_the_recipe(site):
    pins = {site.kms.api_key: 0, f"file:{site.kms.api_key_file}": 0, wrong_secret(site.kms.api_key): 4}
    for pin, code in (pins | {"file:/nowhere": 2, "alice:password": 2}).items():
        result = site.kms.run_kmsctl("doctor", "--key", P256_KEY, check=False, **site.engine | {"CLOUDHSM_PIN": pin})
        assert result.returncode == code and b"CLOUDHSM_PIN" in result.stdout and b"alice" not in result.stdout


def test_a_mistyped_module(site):
    site.own_settings = "module = /nowhere/kms_openssl.so"
    assert "is not at /nowhere/kms_openssl.so" in openssl_steps(site, "default", "cloudhsm")[0]["detail"]
