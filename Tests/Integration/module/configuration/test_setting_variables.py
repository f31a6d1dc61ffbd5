"""Each setting of the first slot has a variable, and each secret can come from a file."""

import re

import pytest

from kms import P256_KEY
from processes import clean_environment, output_of, run

pytestmark = pytest.mark.slow


def test_each_type_overrides_the_file(check, configuration):
    configuration.write_text('[[slot]]\napi_endpoint = "old.example.com"\ncache_ttl = 1\n')
    values = {
        "ENDPOINTS": ("a.example.com, b.example.com", '["a.example.com", "b.example.com"]'),
        "CACHE_TTL": ("7", "7"),
        "BATCH_SIGNATURES": ("false", "false"),
        "LABEL": ('a "b" #', r'"a \"b\" #"'),
    }
    code, out, err = check(configuration, **{f"KMS_PKCS11_{name}": given for name, (given, _) in values.items()})
    assert code == 0 and "old.example.com" not in out, err
    for name, (_, shown) in values.items():
        assert re.search(rf"{name.lower()} +{re.escape(shown)} +KMS_PKCS11_{name}\n", out), out


@pytest.mark.parametrize(
    ("variables", "sentence"),
    [
        ({"CACHE_TTL": "9" * 30}, "KMS_PKCS11_CACHE_TTL: it must be an integer from 0 to 86400"),
        ({"BATCH_SIGNATURES": "CANARY"}, "must be true or false"),
        ({"AUTH_ROLE": "www"}, 'applies only to backend "openbao"'),
        ({"API_KEY": "CANARY", "API_KEY_FILE": "/key"}, "KMS_PKCS11_API_KEY_FILE is also set"),
        ({"API_KEY_FILE": "CANARY"}, "KMS_PKCS11_API_KEY_FILE: "),
        ({"API_ENDPOINT": "a.example.com", "ENDPOINTS": "b.example.com"}, "is also set"),
    ],
)
def test_a_mistake_names_its_variable(check, configuration, canary, variables, sentence):
    configuration.write_text("")
    given = {f"KMS_PKCS11_{name}": value.replace("CANARY", canary) for name, value in variables.items()}
    code, out, err = check(configuration, **given)
    assert code != 0 and sentence in err and canary not in out + err


@pytest.mark.parametrize("allowed", ["true", "false"])
def test_a_mounted_secret(binaries, kms, tmp_path, allowed):
    (tmp_path / "key").write_text(kms.api_key + "\n")
    (tmp_path / "key").chmod(0o644)
    env = clean_environment(
        KMS_PKCS11_API_ENDPOINT=kms.url,
        KMS_PKCS11_CA_CERTS_FILE=str(kms.ca_file),
        KMS_PKCS11_API_KEY_FILE=str(tmp_path / "key"),
        KMS_PKCS11_ALLOW_WORLD_READABLE=allowed,
    )
    result = run(binaries.kmsctl, "doctor", "--key", P256_KEY, env=env, check=False)
    assert (result.returncode == 0) == ("every user" not in output_of(result)) == (allowed == "true")


@pytest.mark.parametrize("command", [("config", "check"), ("doctor", "--key", P256_KEY)])
def test_a_mistyped_variable_is_reported(binaries, kms, canary, command):
    env = clean_environment(
        KMS_PKCS11_API_ENDPOINT=kms.url,
        KMS_PKCS11_CA_CERTS_FILE=str(kms.ca_file),
        KMS_PKCS11_API_KEY="env:KMS_PKCS11_OWN",
        KMS_PKCS11_OWN=kms.api_key,
        KMS_PKCS11_LOG="error",
        KMS_PKCS11_APIKEY=canary,
    )
    output = output_of(run(binaries.kmsctl, *command, env=env))
    assert output.count("is not a setting") == 1 and "KMS_PKCS11_APIKEY" in output and canary not in output
