# SPDX-License-Identifier: Apache-2.0
"""What kmsctl prints or writes for a program works as it is."""

import json
import re

import pytest

from processes import clean_environment, output_of, run
from samples import render_openssl_cnf


@pytest.mark.parametrize(("operations", "follows"), [("SIGN", True), ("SIGN,DECRYPT", False)])
def test_the_uri_survives_a_rotation(kms, own, tmp_path, operations, follows):
    """A signing key's URI finds the newest version, and a decryption key's finds the same one for ever."""
    name, key_file = tmp_path.name, own.file("key", own.token.pin.encode())
    key_file.chmod(0o600)
    options = ("--type", "rsa", "--size", "2048", "--id", "01", "--operations", operations, "--api-key-file", key_file)
    uri = kms.json("key", "generate", name, *options)["pkcs11_uri"]
    old = kms.public_key_pem(name)
    kms.run_kmsctl("key", "rotate", name, "--yes")
    settings = render_openssl_cnf(tmp_path / "openssl.cnf", own.module, own.token.pin)
    key = ("-engine", "pkcs11", "-inform", "engine", "-in", uri)
    found = run("openssl", "pkey", *key, "-pubout", env=own.env | {"OPENSSL_CONF": str(settings)}).stdout.decode()
    assert found == (kms.public_key_pem(name) if follows else old)


def test_a_settings_file_names_its_own_kms(kms, binaries, tmp_path):
    settings = tmp_path / "signer.conf"
    kms.run_kmsctl("app", "show-key", kms.app, "--settings", settings)
    env = clean_environment(KMSCTL_SESSION=str(tmp_path / "none"))
    command = (binaries.kmsctl, "key", "list", "--json", "--api-key-file", settings)
    assert "p256-key" in [key["name"] for key in json.loads(run(*command, env=env).stdout)]
    elsewhere = run(*command, "--endpoint", re.sub(r":\d+", ":1", kms.url), env=env, check=False)
    assert elsewhere.returncode and "not sent to" in output_of(elsewhere)
