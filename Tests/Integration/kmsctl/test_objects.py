"""Groups, apps, keys and certificates: text for people, JSON for programs."""

import base64
import json
import os
import re
import stat

import pytest
from certificates import HOST, make_rsa_key, public_half
from managed import pem
from tls_material import DAY, NOW, make_ca, make_key
from processes import run

pytestmark = pytest.mark.slow

UUID = re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}")


def test_groups(admin, name):
    created = admin.done("group", "create", name, "--description", "of a test", "--json").json
    assert created["name"] == name and UUID.fullmatch(created["group_id"])
    listed = {group["name"]: group for group in admin.done("group", "list", "--json").json}
    assert listed[name]["group_id"] == created["group_id"]
    assert name in admin.done("group", "list").out
    outcome = admin("group", "create", name)
    assert outcome.code == 1 and "409" in outcome.err


def test_delete_group(admin, kms, name):
    group = admin.done("group", "create", name, "--json").json["group_id"]
    admin.done("key", "generate", name, "--type", "ec", "--group", name)
    refused = admin("group", "delete", name, "--yes")
    assert refused.code == 1 and "in use by 1 security object(s)" in refused.err
    admin.done("key", "delete", name, "--yes", "--now")
    deleted = admin.done("group", "delete", name, "--yes", "--json").json
    assert deleted == {"group_id": group, "name": name, "deleted": True, "changed": True}
    assert admin("group", "delete", name, "--yes").code == 5


def test_keys_of_a_group(admin, kms, name):
    admin.done("group", "create", name)
    try:
        key = admin.done("key", "generate", name, "--type", "EC", "--group", name, "--json").json
        assert key["group"] == name
        assert [one["name"] for one in admin.done("key", "list", "--group", name, "--json").json] == [name]
        header, row = admin.done("key", "list", "--group", key["group_id"]).out.splitlines()
        assert "GROUP" in header and row.split().count(name) == 2
        assert re.search(rf"(?m)^Group +{name} \({key['group_id']}\)$", admin.done("key", "show", name).out)
        assert admin("key", "list", "--group", "no-such-group").code == 5
    finally:
        admin("key", "delete", name, "--yes", "--now")
        admin.done("group", "delete", name, "--yes")


def test_delete_several_keys(admin, kms, name):
    names = [f"{name}-{number}" for number in range(3)]
    for one in names:
        admin.done("key", "generate", one, "--type", "ec", "--group", kms.group)
    # A mistyped name deletes none.
    assert admin("key", "delete", *names, "no-such-key", "--yes").code == 5
    deleted = admin.done("key", "delete", *names, "--yes", "--json").lines
    assert [one["name"] for one in deleted] == names


def test_delete_tells_the_last_use(admin, kms, name):
    admin.done("key", "generate", name, "--type", "ec", "--group", kms.group)
    admin.done("doctor", "--key", name, FORTANIX_API_KEY=kms.api_key)
    outcome = admin.done("key", "delete", name, "--yes")
    assert re.search(rf'"{name}" was last used \d+ s ago: App "{kms.app}" signed', outcome.err), outcome.err


def test_import_says_that_the_file_is_left(admin, kms, name, tmp_path):
    key = make_rsa_key(tmp_path / "www.key")
    assert f"Delete {key}" in admin.done("key", "import", name, "--file", key, "--group", kms.group).err
    public = admin.done("key", "import", f"{name}-pub", "--file", public_half(key), "--group", kms.group)
    assert public.err == ""


def test_apps(admin, name, kms, tmp_path):
    created = admin.done("app", "create", name, "--group", kms.group, "--json").json
    assert UUID.fullmatch(created["app_id"])
    listed = {app["name"]: app for app in admin.done("app", "list", "--json").json}
    assert [group["name"] for group in listed[name]["groups"]] == [kms.group]
    assert name in admin.done("app", "list").out
    key = admin.done("app", "show-key", name).out.strip()
    assert len(key) == 108 and base64.b64decode(key).startswith(created["app_id"].encode() + b":")
    shown = admin.done("app", "show-key", created["app_id"], "--json").json
    assert shown["api_key"] == key and shown["name"] == name

    output = tmp_path / "api-key"
    output.write_text("old")
    output.chmod(0o644)
    outcome = admin.done("app", "show-key", name, "--output", output)
    assert output.read_text() == key + "\n" and stat.S_IMODE(os.stat(output).st_mode) == 0o600
    assert key not in outcome.all
    assert admin.done("app", "show-key", name, "--output", output, "--json").json["output"] == str(output)
    assert admin("app", "show-key", name, "--output", tmp_path / "no" / "folder").code == 2

    assert admin("app", "create", name + "2").code == 64
    assert admin("app", "create", name + "2", "--group", "no-such-group").code == 5
    assert admin("app", "show-key", "no-such-app").code == 5


@pytest.mark.parametrize(
    ("arguments", "size", "curve"),
    [
        (("--type", "rsa"), 3072, None),
        (("--type", "rsa", "--size", "2048"), 2048, None),
        (("--type", "ec"), 384, "NistP384"),
        (("--type", "ec", "--curve", "p-256"), 256, "NistP256"),
        (("--type", "ec", "--curve", "secp521r1"), 521, "NistP521"),
    ],
)
def test_generate(admin, kms, name, arguments, size, curve):
    key = admin.done("key", "generate", name, *arguments, "--group", kms.group, "--id", "00:fF61", "--json").json
    assert (key["key_size"], key.get("elliptic_curve"), key["id"]) == (size, curve, "00ff61")
    assert key["origin"] == "FortanixHSM" and key["never_exportable"] and not key["public_only"]
    assert key["pkcs11_uri"] == f"pkcs11:token=Fortanix%20Token;object={name};type=private"
    assert key["nginx"] == f"ssl_certificate_key engine:pkcs11:label_{name};"
    text = admin.done("key", "show", key["kid"]).out
    assert key["nginx_store"] == f'ssl_certificate_key "store:{key["pkcs11_uri"]}";'
    assert all(key[what] in text for what in ("name", "kid", "pkcs11_uri", "nginx", "nginx_store"))
    assert key.pop("changed") and admin.done("key", "show", name, "--json").json == key
    assert name in admin.done("key", "list").out
    assert key in admin.done("key", "list", "--json").json
    deleted = {"kid": key["kid"], "name": name, "deleted": True, "changed": True}
    assert admin.done("key", "delete", name, "--yes", "--json").json.items() >= deleted.items()
    assert admin("key", "show", key["kid"]).code == 5


@pytest.mark.parametrize(
    "arguments",
    [
        ("--type", "dsa"),
        ("--type", "ec", "--size", "256"),
        ("--type", "rsa", "--curve", "P-256"),
        ("--type", "ec", "--curve", "brainpool"),
        ("--type", "ec", "--id", "abc"),
        ("--type", "ec", "--id", "zz"),
        (),
    ],
)
def test_generate_usage(admin, arguments):
    outcome = admin("key", "generate", "x", *arguments)
    assert outcome.code == 64 and "Usage:" in outcome.err
    assert admin("key", "generate", "x", *arguments, "--json").error["code"] == "usage"


def test_refused_by_the_kms(admin, kms):
    outcome = admin("key", "generate", "too-small", "--type", "rsa", "--size", "512", "--group", kms.group)
    assert outcome.code == 1 and "HTTP 400" in outcome.err
    outcome = admin("key", "generate", "p256-key", "--type", "ec", "--group", kms.group, "--json")
    assert outcome.code == 1 and "409" in outcome.error["message"]


def test_unknown_names(admin):
    for command in (("show",), ("delete", "--yes")):
        for name in ("no-such-key", "00000000-0000-4000-8000-000000000000"):
            outcome = admin("key", *command, name, "--json")
            assert outcome.code == 5 and outcome.error["code"] == "not_found" and name in outcome.error["message"]
    outcome = admin("key", "generate", "x", "--type", "ec", "--group", "no-such-group")
    assert outcome.code == 5 and "no-such-group" in outcome.err
    assert admin("audit", "--object", "no-such-key").code == 5


def test_names_that_need_quoting(admin, kms, name):
    strange = f'{name} ä;"&=+%/?#'
    key = admin.done("key", "generate", strange, "--type", "ec", "--group", kms.group, "--json").json
    assert key["name"] == strange
    assert admin.done("key", "show", strange, "--json").json | {"changed": True} == key
    assert key["nginx"].startswith('ssl_certificate_key "engine:pkcs11:pkcs11:token=')
    assert '"' not in key["pkcs11_uri"] and "object=" + name in key["pkcs11_uri"]
    admin.done("audit", "--object", strange)
    admin.done("key", "delete", strange, "--yes")


def test_group_may_be_left_out_when_there_is_one(populated_kms, tmp_path):
    """In a KMS of its own, because other tests leave groups behind."""
    kms = populated_kms.copy(tmp_path / "kms")
    kms.start()
    try:
        assert kms.json("key", "generate", "first", "--type", "ec")["group_id"] == kms.group_id
        kms.run_kmsctl("group", "create", "second")
        generate = ("key", "generate", "second", "--type", "ec", "--json")
        refused = kms.run_kmsctl(*generate, check=False)
        assert refused.returncode == 2 and "--group" in json.loads(refused.stderr)["error"]["remedy"]
        # An app has a default group.
        as_app = kms.run_kmsctl(*generate, FORTANIX_API_KEY=kms.api_key)
        assert json.loads(as_app.stdout)["group_id"] == kms.group_id
    finally:
        kms.stop()


def test_key_file_that_names_a_key(admin, kms, name, tmp_path):
    """As pkcs11-provider describes it; the tests of both providers have programs that use it."""
    key = admin.done("key", "generate", f"{name} ä", "--type", "ec", "--group", kms.group, "--json").json
    reference = admin.done("key", "reference", key["kid"])
    assert reference.out.startswith("-----BEGIN PKCS#11 PROVIDER URI-----\n")
    structure = run("openssl", "asn1parse", input=reference.out.encode()).stdout.decode()
    assert re.findall(r"prim: +(\S+) +:(.+)", structure) == [
        ("VISIBLESTRING", "PKCS#11 Provider URI v1.0"),
        ("UTF8STRING", f'{key["pkcs11_uri"]}?x-public-key={key["pub_key"]}')]  # fmt: skip
    assert admin.done("key", "reference", key["kid"], "--json").json == {"pem": reference.out}
    file = tmp_path / "web.key"
    assert admin.done("key", "reference", key["kid"], "--output", file, "--json").json["output"] == str(file)
    assert file.read_text() == reference.out and file.stat().st_mode & 0o777 == 0o600
    admin.done("key", "reference", key["kid"], "--output", file)
    private = kms.rsa_private_key.read_text()
    for precious, words in ((private, "not changed"), (reference.out + private, "not changed"), ("x", "Move or delete it")):
        file.write_text(precious)
        outcome = admin("key", "reference", key["kid"], "--output", file)
        assert outcome.code == 2 and words in outcome.err and file.read_text() == precious
    outcome = admin("key", "reference", "app.aserracorp.com-cert")
    assert outcome.code == 1 and "is not a private key" in outcome.err and "kmsctl key list" in outcome.err
    assert admin("key", "reference", "no-such-key").code == 5


def test_certificate(admin, kms, authority, name, tmp_path):
    certificate = authority.issue(kms.public_key_file("p256-key"), name)
    view = admin.done("cert", "import", name, "--file", certificate, "--group", kms.group, "--id", "01", "--json").json
    assert view["obj_type"] == "CERTIFICATE" and view["id"] == "01" and view["pkcs11_uri"].endswith(";type=cert")
    der = run("openssl", "x509", "-in", certificate, "-outform", "DER").stdout
    assert base64.b64decode(view["certificate"]) == der and "nginx" not in view

    assert view["subject"] == f"CN = {HOST}" and view["not_after"] in admin.done("key", "list", "--all").out
    expired = tmp_path / "expired.pem"
    expired.write_bytes(pem(make_ca().issue(HOST, make_key(), begin=NOW - 2 * DAY, end=NOW - DAY)))
    for mistyped in (name + "-old", "p256-key-cert"):
        assert admin("cert", "import", mistyped, "--file", expired, "--group", kms.group).code == 1
    outcome = admin.done("cert", "import", name + "-old", "--file", expired, "--group", kms.group, "--without-key")
    assert "the certificate expired on" in outcome.err

    chain = tmp_path / "chain.pem"
    chain.write_bytes(b"A text before.\n" + certificate.read_bytes() + authority.certificate.read_bytes())
    outcome = admin.done("cert", "import", name + "-chain", "--file", chain, "--group", kms.group)
    assert "more certificate" not in outcome.err
    shown = admin.done("key", "show", name + "-chain", "--json").json
    assert base64.b64decode(shown["certificate"]) == der

    binary = tmp_path / "certificate.der"
    binary.write_bytes(der)
    admin.done("cert", "import", name + "-der", "--file", binary, "--group", kms.group)
    outcome = admin("cert", "import", "x", "--file", kms.rsa_private_key, "--group", kms.group)
    assert outcome.code == 2 and "key import" in outcome.err
    assert admin("cert", "import", "x", "--file", kms.directory / "session.json", "--group", kms.group).code == 2
