"""A command that stops a key either stops every version, or names those that still sign."""

import base64

import pytest
from cryptography.hazmat.primitives.serialization import Encoding

from tls_material import key_der, make_key, written

pytestmark = pytest.mark.slow

KEYS = "/crypto/v1/keys"
STOPS = ["revoke --compromised", "revoke", "disable", "delete", "delete --after 7d"]


@pytest.fixture
def versions(admin, kms, name) -> list[str]:
    """The IDs of five versions, the oldest first."""
    first = admin.done("key", "generate", name, "--type", "ec", "--group", "web", "--manageable", "--json").json
    return [first["kid"], *(kms.ask("POST", f"{KEYS}/rekey", {"name": name})["kid"] for _ in range(4))]


def signing(kms, kids) -> set[str]:
    body = {"hash_alg": "SHA256", "hash": base64.b64encode(bytes(32)).decode()}
    return {kid for kid in kids if kms.send("POST", "/crypto/v1/sign", body | {"key": {"kid": kid}})[0] == 200}


def remaining(row: dict) -> dict[str, str]:
    return {key["kid"]: key["relation"] for key in row.get("remaining", [])}


def move(kms, kid: str, name: str):
    """Renames a version, and moves it to a new group."""
    group = kms.ask("POST", "/sys/v1/groups", {"name": name})["group_id"]
    kms.ask("PATCH", f"{KEYS}/{kid}", {"name": f"{name}-moved", "group_id": group})


@pytest.mark.parametrize("stop", STOPS)
def test_each_version_that_signs_is_named(admin, kms, name, versions, stop):
    command = ["key", *stop.split(), "--yes"]
    move(kms, versions[0], name)
    kms.ask("DELETE", f"{KEYS}/{versions[1]}")
    text = admin.done(*command, name).out.partition("still usable")[2]
    assert {kid for kid in versions if kid in text} == signing(kms, versions) == {versions[0], *versions[2:4]}
    assert "--all-versions" in text
    row = admin.done(*command, versions[0], "--json").json
    assert row["kid"] == versions[0] and remaining(row) == dict.fromkeys(signing(kms, versions), "version")
    rows = admin.done(*command, versions[2], "--all-versions", "--json").lines
    assert [row["kid"] for row in rows] == [versions[3], versions[2]]
    assert not signing(kms, versions) and not remaining(rows[-1])


@pytest.mark.parametrize("stop, undo", [("disable", "enable"), ("delete --after 7d", "restore")])
def test_undo(admin, kms, name, versions, stop, undo):
    admin.done("key", *stop.split(), name, "--yes")
    admin.done("key", *stop.split(), versions[0], "--yes", "--all-versions")
    assert not signing(kms, versions)
    assert remaining(admin.done("key", undo, name, "--json").json).keys() == set(versions[:-1])
    assert signing(kms, versions) == {versions[-1]}
    assert "still" not in admin.done("key", undo, name, "--all-versions").all
    assert signing(kms, versions) == set(versions)


def test_adjacent_deletions_hide_no_version(admin, kms, name, versions):
    move(kms, versions[0], name)
    admin.done("key", "delete", *versions[1:4], "--yes")
    admin.done("key", "revoke", name, "--compromised", "--all-versions", "--yes")
    assert not signing(kms, versions)


def test_a_key_that_only_had_the_name_is_named_but_not_changed(admin, kms, name, versions):
    kms.ask("DELETE", f"{KEYS}/{versions[-1]}")
    admin.done("key", "generate", name, "--type", "ec", "--group", "web")
    (row,) = admin.done("key", "delete", name, "--all-versions", "--yes", "--json").lines
    assert remaining(row) == dict.fromkeys(versions[:-1], "possible_version")
    assert signing(kms, versions) == set(versions[:-1])


def test_copies_are_named_but_not_changed(admin, kms, name, tmp_path):
    options = ["--file", written(tmp_path / "key.pem", key_der(make_key(), Encoding.PEM)), "--group", "web", "--json"]
    first, twin = (admin.done("key", "import", one, *options).json["kid"] for one in (name, f"{name}-twin"))
    copy = kms.ask("POST", f"{KEYS}/copy", {"key": {"kid": first}, "name": f"{name}-copy"})["kid"]
    admin.done("key", "rotate", name)
    rows = admin.done("key", "revoke", name, "--compromised", "--all-versions", "--yes", "--json").lines
    assert remaining(rows[-1]) == {twin: "copy", copy: "copy"}
    assert signing(kms, [first, twin, copy]) == {twin, copy}


def test_a_refused_and_a_hidden_version_are_named(admin, kms, name, versions):
    move(kms, versions[0], name)
    kms.ask("PATCH", f"{KEYS}/{versions[2]}", {"key_ops": ["SIGN"]})
    outcome = admin("key", "disable", name, "--all-versions", "--json", "--api-key-file", kms.api_key_file)
    assert outcome.code == 1 and versions[2] in outcome.error["message"]
    assert remaining(outcome.lines[-1]) == {versions[0]: "unknown", versions[2]: "version"}
    assert signing(kms, versions) == {versions[0], versions[2]}


def test_a_renamed_version_behind_a_gap_is_named(admin, kms, name, versions):
    kms.ask("PATCH", f"{KEYS}/{versions[0]}", {"name": f"{name}-renamed"})
    for number in (1, 2):
        move(kms, versions[number], f"{name}-{number}")
    rows = admin.done("key", "disable", name, "--all-versions", "--json", "--api-key-file", kms.api_key_file).lines
    assert remaining(rows[-1]) == {versions[0]: "possible_version", versions[1]: "unknown", versions[2]: "unknown"}
    assert signing(kms, versions) == set(versions[:3])


def test_versions_of_one_key_are_deleted_once(admin, kms, name, versions):
    options = ["--all-versions", "--yes", "--json"]
    assert admin("key", "delete", name, "mistyped", *options).code == 5
    rows = admin.done("key", "delete", name, versions[0], *options).lines
    assert sorted(row["kid"] for row in rows) == sorted(versions) and not signing(kms, versions)


def test_a_revocation_names_disabled_versions(admin, name, versions):
    admin.done("key", "disable", name, "--all-versions")
    assert admin.done("key", "revoke", name, "--compromised", "--yes").out.count("disabled, but not revoked") == 4


def test_a_revocation_that_needs_approval_names_the_other_versions(admin, kms, name, versions):
    move(kms, versions[-1], name)
    admin.done("group", "update", name, "--approver", kms.admin)
    outcome = admin("key", "revoke", versions[-1], "--compromised", "--yes")
    assert outcome.code == 1 and "approval request" in outcome.all and all(kid in outcome.all for kid in versions)
    # The fixture cannot delete a key that needs approval.
    request = admin.done("approval", "request", "DELETE", f"{KEYS}/{versions[-1]}", "--json").json["request_id"]
    admin.done("approval", "approve", request)
    admin.done("approval", "result", request)
