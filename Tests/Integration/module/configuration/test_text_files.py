"""TOML and JSON as people save them: each place that reads such a file gets the same out of every form, or names the
encoding and the line. A new place or form is a row."""

import json

import pytest

from clients.pkcs11_tool import PKCS11Tool
from clients.saved_forms import TEXT_FORMS
from processes import clean_environment, output_of, run

pytestmark = pytest.mark.slow

# On the third line of each file.
WORD = "für uns"


def environment(kms, **values):
    return clean_environment(FORTANIX_API_ENDPOINT=kms.url, **{name: str(value) for name, value in values.items()})


def of_the_module(kms, binaries, path):
    result = PKCS11Tool(binaries.module, environment(kms, KMS_PKCS11_CONF=path))("-L", check=False)
    return result.returncode, output_of(result)


def of_the_module_checked(kms, binaries, path):
    result = run(binaries.kmsctl, "config", "check", path, env=environment(kms), check=False)
    return result.returncode, output_of(result)


def of_kmsd(kms, binaries, path):
    result = run(binaries.kmsd, "serve", "--check", "--config", path, check=False)
    return result.returncode, output_of(result)


def hosts_of_an_agent(kms, binaries, path):
    """It gets as far as looking for the key that the file names."""
    folder = path.with_name("output")
    folder.mkdir()
    result = kms.run_kmsctl(
        "agent", "keyval", "--output", folder, "--allow-disk", "--hosts-file", path, check=False,
        FORTANIX_API_KEY=f"file:{kms.api_key_file}",
    )  # fmt: skip
    return 0 if result.returncode == 66 else result.returncode, output_of(result)


def body_of_an_approval(kms, binaries, path):
    """The KMS reads it and finds nothing that needs an approval."""
    result = kms.run_kmsctl("approval", "request", "POST", "/crypto/v1/keys", "--body", path, check=False)
    text = output_of(result)
    return (0, WORD) if "needs an approval" in text else (result.returncode, text)


def input_of_a_plugin(kms, binaries, path):
    """It reads the word and does not know it."""
    kms.run_kmsctl("plugin", "install", "x509-ca", "--name", path.name, "--group", kms.group)
    result = kms.run_kmsctl("plugin", "invoke", path.name, "--input", path, check=False)
    kms.run_kmsctl("plugin", "delete", path.name, "--yes")
    return 0 if result.returncode == 1 else result.returncode, output_of(result)


REQUEST = {
    "issuer_key": "a", "key_usage": WORD, "issuer_cert": "b", "subject_key": "c", "subject_dn": {"CN": "d"},
    "cert_lifetime": 3600,
}  # fmt: skip
PLACES = {
    of_the_module: f'# a\n# b\nlabel = "{WORD}"\n',
    of_the_module_checked: f'# a\n# b\nlabel = "{WORD}"\n',
    of_kmsd: f'# a\n# b\ndata = "/srv/{WORD}"\n',
    hosts_of_an_agent: f'[[host]]\nname = "www.example.com"\nkey = "{WORD}"\ncertificate = "b"\n',
    body_of_an_approval: f'{{\n"obj_type": "AES", "key_size": 256,\n"name": "{WORD}"\n}}\n',
    input_of_a_plugin: json.dumps(REQUEST, ensure_ascii=False, indent=1) + "\n",
}


@pytest.mark.parametrize("form", TEXT_FORMS)
@pytest.mark.parametrize("place", PLACES)
def test_every_form_says_the_same(kms, binaries, tmp_path, place, form):
    path = tmp_path / form
    path.write_bytes(TEXT_FORMS[form](PLACES[place]))
    path.chmod(0o600)
    code, text = place(kms, binaries, path)
    assert code == 0 and WORD in text, text


@pytest.mark.parametrize("place", PLACES)
def test_another_encoding_is_named(kms, binaries, tmp_path, place):
    path = tmp_path / "windows"
    path.write_bytes(PLACES[place].encode("cp1252"))
    path.chmod(0o600)
    code, text = place(kms, binaries, path)
    assert code != 0 and str(path) in text and "iconv -f WINDOWS-1252 -t UTF-8" in text, text
