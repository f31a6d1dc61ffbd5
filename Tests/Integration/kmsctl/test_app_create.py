"""The permissions that `kmsctl app create --group` grants."""

import pytest

from kms import P256_KEY

DIGEST = {"key": {"name": P256_KEY}, "hash_alg": "SHA256", "hash": "A" * 43 + "="}


def create(admin, kms, name, *groups):
    """The new app's permissions by group name, and its default group."""
    app = admin.done("app", "create", name, *(f"--group={group}" for group in groups), "--json").json
    names = {group["group_id"]: group["name"] for group in kms.ask("GET", "/sys/v1/groups")}
    stored = kms.ask("GET", f"/sys/v1/apps/{app['app_id']}?group_permissions=true")
    return {names[group]: set(granted) for group, granted in stored["groups"].items()}, names[stored["default_group"]]


@pytest.mark.slow
def test_an_app_with_sign_can_only_sign(admin, kms, name):
    assert create(admin, kms, name, "web=sign") == ({"web": {"SIGN"}}, "web")
    listed = next(app for app in admin.done("app", "list", "--json").json if app["name"] == name)
    assert listed["permissions"] == {kms.group_id: ["SIGN"]} and "web=SIGN" in admin.done("app", "list").out
    credential = "Basic " + admin.done("app", "show-key", name).out.strip()
    assert kms.send("POST", "/crypto/v1/sign", DIGEST, credential)[0] == 200
    new_key = {"name": name, "obj_type": "EC", "elliptic_curve": "NistP256"}
    assert kms.send("POST", "/crypto/v1/keys", new_key, credential)[0] == 403


def test_a_bare_group_grants_use_and_creation_and_an_update_never_widens(admin, kms, name):
    def permissions(*update) -> dict:
        app = admin.done("app", "update", name, *update, "--json").json["app_id"]
        return kms.ask("GET", f"/sys/v1/apps/{app}?group_permissions=true")["groups"]

    granted, _ = create(admin, kms, name, "web")
    credential = "Basic " + admin.done("app", "show-key", name).out.strip()
    new_key = {"name": name, "obj_type": "AES", "key_size": 128, "key_ops": ["ENCRYPT", "EXPORT", "APPMANAGEABLE"]}
    path = "/crypto/v1/keys/" + kms.ask("POST", "/crypto/v1/keys", new_key, credential)["kid"]
    kms.ask("POST", "/crypto/v1/sign", DIGEST, credential)
    for request in (
        ("GET", f"{path}/export", None),
        ("PATCH", path, {"enabled": False}),
        ("POST", f"{path}/destroy", None),
        ("POST", "/crypto/v1/keys/rekey", {"name": name}),
        ("POST", "/crypto/v1/keys/copy", {"key": {"name": name}, "name": f"{name}-copy"}),
        ("DELETE", path, None),
    ):
        assert kms.send(*request, credential)[0] == 403, request

    other = admin.done("group", "create", name, "--json").json["group_id"]
    permissions("--group", "web=SIGN")
    updated = permissions("--group", "web", "--group", name)
    assert (updated[kms.group_id], set(updated[other])) == (["SIGN"], granted["web"])
    assert permissions("--group", "web=all") == permissions("--group", "web")
    kms.ask("GET", f"{path}/export", None, credential)
    assert kms.send("DELETE", path, None, credential)[0] == 204


@pytest.mark.slow
@pytest.mark.kmsd_only("new groups with and without =ALL in one request")
def test_all_grants_everything_in_that_group_only(admin, kms, name):
    admin.done("group", "create", name)
    granted, default = create(admin, kms, name, "web=SIGN,VERIFY", f"{name}=ALL")
    assert default == "web" and granted["web"] == {"SIGN", "VERIFY"}
    assert granted[name] > {"SIGN", "EXPORT", "MANAGE", "AUDIT"}


@pytest.mark.slow
def test_a_group_name_may_contain_an_equals_sign(admin, kms, name):
    for group in ("web=prod", "web="):
        admin.done("group", "create", group)
    granted, default = create(admin, kms, name, "web=prod", "web=")
    assert default == "web=prod" and set(granted) == {"web=prod", "web="} and "SIGN" in granted["web=prod"]
    assert create(admin, kms, f"{name}-2", "web=prod=SIGN") == ({"web=prod": {"SIGN"}}, "web=prod")


@pytest.mark.slow
@pytest.mark.kmsd_only("it sends an unknown permission on purpose")
def test_a_wrong_grant_creates_no_app(admin, name):
    for grant, code, message in (
        ("web=SING", 1, 'no permission "SING"'),
        ("web=ALL,EXPORT", 1, 'no permission "ALL"'),
        ("absent=SIGN", 5, 'no group "absent"'),
        ("=SIGN", 5, "--group web=SIGN"),
        ("web=,", 5, "--group web=SIGN"),
    ):
        outcome = admin("app", "create", name, "--group", grant)
        assert outcome.code == code and message in outcome.err, grant
    assert name not in [app["name"] for app in admin.done("app", "list", "--json").json]
