"""kmsctl's default keys in the token of every backend: their names, and pkcs11-tool's self-test."""

import re

import pytest
from any_backend import environment
from managed import CLOUDS, Manager

from clients.pkcs11_tool import PKCS11Tool
from processes import output_of, run
from tls_material import make_ca

pytestmark = pytest.mark.slow

KEYS = {"first": "rsa", "second": "ec", "third": "ec"}


@pytest.fixture(scope="module")
def kmsctl(binaries, backend, tmp_path_factory):
    manager = Manager(binaries, backend, tmp_path_factory.mktemp("names") / "kmsctl")
    for name, kind in KEYS.items():
        manager.generate(name, "--type", kind)
    if manager.kind not in CLOUDS:
        manager.store("second", manager.issue("second", make_ca(), "www.example.com"))
    return manager


@pytest.fixture
def tool(binaries, backend, kmsctl, tmp_path):
    return PKCS11Tool(binaries.module, environment(backend, tmp_path))


def test_labels_and_ids_are_those_of_the_token(kmsctl, backend, tool):
    objects = tool.objects(backend.pin)
    table = kmsctl("key", "list", "--all")
    listed = kmsctl.json("key", "list")
    assert {view["name"] for view in listed} >= set(KEYS)
    for view in listed:
        kind = "Certificate" if view["obj_type"] == "CERTIFICATE" else "Private"
        assert objects[kind, view["label"]] == view["id"]
        assert view["id"] in table


@pytest.mark.parametrize("name", KEYS)
def test_a_pasted_uri_selects_its_key(kmsctl, backend, tool, name):
    shown = dict(re.findall(r"(?m)^(.+?)  +(.+)$", kmsctl("key", "show", name)))
    assert tool.objects(backend.pin)["Private", shown["CKA_LABEL"]] == shown["CKA_ID"]
    command = ("p11tool", "--provider", tool.module, "--login", "--list-all", shown["PKCS#11 URI"])
    text = output_of(run(*command, env=kmsctl.env | {"GNUTLS_PIN": "configured"}))
    # Azure's and Google's URIs name a version, whose label is NAME/VERSION.
    assert re.findall(r"Label: (\w+)", text) == [name]


def test_the_self_test_passes_unless_the_kms_lacks_sha1(backend, kmsctl, tool):
    text = output_of(tool("--login", "--pin", backend.pin, "--test", check=False))
    assert ("only, not SHA1" if kmsctl.kind == "aws" else "No errors") in text, text
