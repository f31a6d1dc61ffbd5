# SPDX-License-Identifier: Apache-2.0
"""kmsd knows whose password an administrator chose."""

from contextlib import closing

import pytest

pytestmark = pytest.mark.slow

FLAG = "password_set_by_administrator"


def test_only_a_new_password_of_the_user_clears_the_mark(kms):
    assert FLAG not in kms.ask("GET", "/sys/v1/users")[0]
    user = kms.ask("POST", "/sys/v1/users", {"user_email": "anna@x", "user_password": kms.password})
    path = f"/sys/v1/users/{user['user_id']}"
    assert user[FLAG] is True and b"assigned" in kms.run_kmsctl("user", "list").stdout
    with closing(kms.user_session("anna@x", kms.password)) as anna:
        for new, flag in ((kms.password, True), ("a password of her own", None)):
            anna.expect(
                204, "POST", "/sys/v1/users/change_password", {"current_password": kms.password, "new_password": new}
            )
            assert anna.expect(200, "GET", path).json().get(FLAG) is flag
    assert kms.ask("PATCH", path, {"user_password": kms.password})[FLAG] and kms.ask("GET", path)[FLAG]

    update = ("group", "update", kms.group, "--approver", "anna@x", "--approver", kms.admin)
    for command in (update, ("group", "list")):
        assert b"cannot vote yet: anna@x. " in kms.run_kmsctl(*command).stderr
    assert [user["user_id"]] in [group.get("approvers_with_assigned_password") for group in kms.json("group", "list")]


def test_an_administrator_needs_its_current_password(kms):
    (user,) = kms.ask("GET", "/sys/v1/users")
    status, text = kms.send("PATCH", f"/sys/v1/users/{user['user_id']}", {"user_password": "a new password"})
    assert status == 409 and b"change_password" in text
    command = ("password", "--user", kms.admin, "--password-file", "-")
    assert kms.run_kmsctl(*command, input=b"a new password", check=False, KMSCTL_PASSWORD="wrong").returncode == 4
    kms.run_kmsctl(*command, input=b"a new password", KMSCTL_PASSWORD=kms.password)
    kms.user_session(kms.admin, "a new password").close()


def test_the_advice_lets_an_approver_vote(kms, tmp_path):
    def bob(*command, **options):
        session = {"KMSCTL_SESSION": str(tmp_path / "bob"), "KMSCTL_PASSWORD": kms.password}
        return kms.run_kmsctl(*command, **options, **session)

    kms.ask("POST", "/sys/v1/users", {"user_email": "bob@x", "user_password": kms.password})
    group = kms.json("group", "create", "guarded")["group_id"]
    kms.run_kmsctl("group", "update", "guarded", "--approver", "bob@x")
    request = kms.json("approval", "request", "DELETE", f"/sys/v1/groups/{group}")["request_id"]
    bob("login", "--user", "bob@x")
    refused = bob("approval", "approve", request, check=False)
    assert refused.returncode == 1 and b"`kmsctl password`" in refused.stderr
    bob("password", "--password-file", "-", input=b"a password of his own")
    assert b"APPROVED" in bob("approval", "approve", request).stdout
