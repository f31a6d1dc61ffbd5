"""`kmsctl doctor` says how OpenSSL comes to the keys, and what is wrong in an openssl.cnf."""

import json

from kms import P256_KEY


def openssl_steps(site, *providers: str) -> list[dict]:
    environment = site.engine | {"OPENSSL_CONF": str(site.openssl_cnf(*providers))}
    words = ("doctor", "--json", "--key", P256_KEY, "--api-key-file", site.kms.api_key_file)
    steps = json.loads(site.kms.run_kmsctl(*words, **environment).stdout)["steps"]
    return [step for step in steps if step["step"] == "openssl"]


def test_order_of_providers(site):
    found, loaded = openssl_steps(site, "default", "cloudhsm")
    assert "engine cloudhsm" in found["detail"] and "provider cloudhsm" in found["detail"]
    assert loaded["state"] == "ok" and "the provider cloudhsm reads key files" in loaded["detail"]
    for providers, words in ((("cloudhsm", "default"), "stands before default"), (("cloudhsm",), "no other")):
        wrong = openssl_steps(site, *providers)[-1]
        assert wrong["state"] == "warning" and words in wrong["detail"] and wrong["remedy"]


def test_section_called_default(site):
    path = site.openssl_cnf("default", "cloudhsm")
    path.write_text(path.read_text().replace("default = active", "default = default") + "[default]\nactivate = 1\n")
    site.openssl_cnf = lambda *_: path
    wrong = openssl_steps(site)[-1]
    assert wrong["state"] == "warning" and "the section [default]" in wrong["detail"]


def test_a_provider_after_ours(site):
    assert "stands before base" in openssl_steps(site, "default", "cloudhsm", "base")[-1]["detail"]
    wrong = openssl_steps(site, "default", "cloudhsm", "null")[-1]
    assert wrong["state"] == "warning" and "identity = kms" in wrong["remedy"]
    site.own_settings = "identity = kms\nmodule = cloudhsm.so"
    assert openssl_steps(site, "default", "cloudhsm", "null")[-1]["state"] == "ok"
