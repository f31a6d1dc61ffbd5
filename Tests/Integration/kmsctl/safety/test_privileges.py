"""Keys, apps and users get only the permissions that the operator has asked for, and lose them on request."""

import base64
import time
from datetime import datetime

import pytest

from tls_material import key_der, make_key, written


def logs_in(kms, key: str) -> bool:
    return kms.send("POST", "/sys/v1/session/auth", None, f"Basic {key.strip()}")[0] == 200


def permissions(kms, group) -> dict[str, dict]:
    """The grants of each app in the group, by the app's name."""
    apps = kms.ask("GET", f"/sys/v1/apps?group_permissions=true&group_id={group.id}")
    return {app["name"]: app["groups"] for app in apps}


def test_a_key_is_neither_exportable_nor_manageable_by_default(admin, kms, group, refused, tmp_path):
    private = written(tmp_path / "key", key_der(make_key()))
    for command in ("generate --type ec", f"import --file {private}"):
        admin.done("key", *command.split(), group.own(command[:6]), "--group", group.name)
    assert [sorted(key["key_ops"]) for key in group.objects()] == [["SIGN", "VERIFY"]] * 2
    exportable = group.add_key("www")
    refused("differs in: value, operations", "key", "import", exportable, "--file", private, "--if-not-exists")


@pytest.mark.kmsd_only("signatures by a user")
def test_a_sites_key_is_not_exportable(admin, group, tmp_path):
    options = ("--group", group.name, "--state", tmp_path, "--csr", tmp_path / "csr")
    admin.done("site", "add", group.host(group.name), *options)
    (key,) = (item for item in group.objects() if item["obj_type"] == "EC")
    assert set(key["key_ops"]) == {"SIGN", "VERIFY", "APPMANAGEABLE"}


@pytest.mark.kmsd_only("a file for DSM expires after an hour")
def test_a_server_can_only_sign_and_its_file_imports_for_a_day(admin, kms, group, tmp_path):
    start = int(time.time())
    file = group.add_server("web1")
    name = file["server"]
    assert permissions(kms, group) == {name: {group.id: ["SIGN"]}, f"{name}-setup": {group.id: ["CREATE_SOBJECTS"]}}
    assert (tmp_path / "web1.kms").stat().st_mode & 0o777 == 0o600
    importer = base64.b64decode(file["setup_api_key"]).decode().partition(":")[0]
    expiry = kms.ask("GET", f"/sys/v1/apps/{importer}/credential")["previous_credential"]["valid_until"]
    assert start <= datetime.fromisoformat(expiry).timestamp() - 86_400 <= time.time() + 1

    key = group.add_key("www")
    admin.done("server", "remove", name, "--yes")
    assert permissions(kms, group) == {} and [item["name"] for item in group.objects()] == [key]


def test_a_server_file_gets_only_what_the_operator_chose(group, refused, tmp_path):
    group.add_key("www")
    group.add_app(group.own("exporter"), "SIGN", "EXPORT")
    group.add_app(group.own("signer"), "SIGN")
    group.add_app(group.own("stolen"), "SIGN", app_type="kms-server", enabled=False)
    for arguments, cause in (
        ([group.name], "the server could sign with all of its keys"),
        ([group.own("exporter"), "--reuse-app"], "other permissions than SIGN"),
        ([group.own("signer")], "is not a web server's"),
        ([group.own("stolen")], "its API key may be stolen"),
    ):
        refused(cause, "server", "add", *arguments, "--output", tmp_path / "file")


@pytest.mark.parametrize("stop", ["update --disable-login", "reset-key", "delete --yes"])
def test_stopping_a_server_stops_its_file(admin, kms, group, stop):
    keys = [group.add_app(group.name, "SIGN", app_type="kms-server")]
    keys.append(group.add_app(f"{group.name}-setup", "CREATE_SOBJECTS", app_type="kms-server-setup"))
    assert f"{group.name}-setup" in admin.done("app", *stop.split(), group.name).all
    assert [logs_in(kms, key) for key in keys] == [False, False]


def test_a_kept_api_key_is_not_ended_by_mistake(admin, kms, group, refused):
    old = group.add_app(group.name, "SIGN")
    admin.done("app", "reset-key", group.name, "--keep-old", "1h")
    refused("would revoke it now", "app", "reset-key", group.name, "--keep-old", "1h")
    assert logs_in(kms, old)


def test_an_app_has_what_its_options_say(admin, kms, group):
    admin.done("app", "create", group.name, "--group", f"{group.name}=SIGN")
    bound = group.own("bound")
    key = group.add_app(bound, "SIGN", "EXPORT")
    assert logs_in(kms, key)
    admin.done("app", "update", bound, "--group", f"{group.name}=SIGN", "--address", "192.0.2.10")
    assert permissions(kms, group) == dict.fromkeys((group.name, bound), {group.id: ["SIGN"]})
    assert not logs_in(kms, key)


@pytest.mark.kmsd_only("DSM invites its users")
@pytest.mark.slow
def test_a_user_is_a_member_and_a_quorum_needs_all_approvers(admin, kms, group):
    email = f"{group.name}@localhost"
    options = ("--password-file", kms.password_file, "--group", f"{group.name}=auditor", "--json")
    user = admin.done("user", "create", email, *options).json
    assert (user["role"], user["groups"][0]["roles"]) == ("member", ["auditor"])
    guarded = admin.done("group", "update", group.name, "--approver", kms.admin, "--approver", email, "--json")
    assert guarded.json["approval_policy"]["quorum"]["n"] == 2
