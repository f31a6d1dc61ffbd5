"""Lists of more than one page: all of them are shown, and what is on the last page is found by its name."""

import json
import uuid

import pytest

from kms import running_kms
from kmsd_checks.authentic_rows import authentic_change
from kmsd_checks.copied_rows import copy_row

pytestmark = pytest.mark.slow

COUNT = 1_100


@pytest.fixture(scope="module")
def long_kms(binaries, tmp_path_factory):
    """A KMS with 1,100 groups, users, apps and approval requests, and a key in the last group."""
    with running_kms(binaries, tmp_path_factory.mktemp("long") / "kms") as server:
        server.run_kmsctl("group", "create", "group 0")
        server.run_kmsctl("app", "create", "app 0", "--group", "group 0")
        fill(server)
        yield server


def fill(server):
    """Copies of the first ones, in the database itself: a thousand passwords would take minutes."""
    with authentic_change(server.data) as database:
        (user,) = database.execute("SELECT user_id FROM user").fetchone()
        for number in range(1, COUNT):
            ids = {name: str(uuid.uuid4()) for name in ("group", "app", "user")}
            copy_row(database, '"group"', "name = 'group 0'", {"group_id": ids["group"], "name": f"group {number}"})
            copy_row(database, "app", "name = 'app 0'", {"app_id": ids["app"], "name": f"app {number}"})
            copy_row(
                database, "user", "email = 'admin@localhost'", {"user_id": ids["user"], "email": f"user{number}@x"}
            )
            copy_row(database, "member", f"user_id = '{user}'", {"user_id": ids["user"], "role": "ACCOUNTMEMBER"})
            database.execute("INSERT INTO app_group VALUES (?, ?, NULL)", (ids["app"], ids["group"]))
    database.close()


@pytest.mark.parametrize("what", ["group", "app", "user"])
def test_list_is_whole(long_kms, what):
    name = "user_email" if what == "user" else "name"
    listed = [one[name] for one in long_kms.json(what, "list")]
    assert len(listed) == COUNT and listed == sorted(listed)
    assert {f"user{number}@x" if what == "user" else f"{what} {number}" for number in range(1, COUNT)} <= set(listed)


def test_groups_of_listed_apps_have_names(long_kms):
    apps = {app["name"]: app["groups"] for app in long_kms.json("app", "list")}
    assert all([group["name"] for group in groups] == [name.replace("app", "group")] for name, groups in apps.items())


def test_what_is_far_behind_is_found(long_kms):
    group = next(one for one in long_kms.json("group", "list") if one["name"] == "group 999")
    key = long_kms.json("key", "generate", "far", "--type", "ec", "--group", "group 999")
    assert (key["group_id"], key["group"]) == (group["group_id"], "group 999")
    assert [one["name"] for one in long_kms.json("key", "list", "--group", group["group_id"])] == ["far"]
    assert long_kms.json("user", "update", "USER999@x", "--role", "auditor")["role"] == "auditor"
    app = next(one for one in long_kms.json("app", "list") if one["name"] == "app 998")
    for name in ("app 999", app["app_id"]):
        long_kms.run_kmsctl("app", "update", name, "--description", "found")
    found = {one["name"] for one in long_kms.json("app", "list") if one.get("description") == "found"}
    assert found == {"app 998", "app 999"}
    refused = long_kms.run_kmsctl("key", "generate", "nowhere", "--type", "ec", check=False)
    assert refused.returncode == 2 and b"there are several groups" in refused.stderr


def test_names_in_the_log(long_kms):
    """Of everything that a record can be about, with one question for each and not with whole lists."""
    long_kms.run_kmsctl("group", "update", "group 500", "--description", "new")
    long_kms.run_kmsctl("app", "update", "app 501", "--description", "new")
    long_kms.run_kmsctl("user", "update", "user502@x", "--role", "auditor")
    long_kms.run_kmsctl("key", "generate", "named", "--type", "ec", "--group", "group 503")
    before = requests(long_kms)
    shown = long_kms.run_kmsctl("audit", "--limit", 4, "--json").stdout.decode()
    assert [json.loads(line)["object"] for line in shown.splitlines()] == ["group 500", "app 501", "user502@x", "named"]
    # The page of the log and four names; the two requests for the numbers are among them.
    # DSM's records do not say what type their object has, so up to four lists are asked for each.
    assert requests(long_kms) - before <= (13 if long_kms.proxy else 7)


def requests(kms) -> int:
    lines = kms.read("GET", "/metrics").decode().splitlines()
    return sum(int(line.rsplit(" ", 1)[1]) for line in lines if line.startswith("kmsd_requests_total{"))


def test_approval_requests(long_kms):
    """One user has a hundred at most, so the others are copies."""
    long_kms.run_kmsctl("group", "create", "guarded")
    kid = long_kms.json("key", "generate", "guarded key", "--type", "ec", "--group", "guarded")["kid"]
    long_kms.run_kmsctl("group", "update", "guarded", "--approver", long_kms.admin)
    draft = {"method": "DELETE", "operation": f"/crypto/v1/keys/{kid}"}
    first = long_kms.ask("POST", "/sys/v1/approval_requests", draft)["request_id"]
    others = {str(uuid.uuid4()) for _ in range(COUNT)}
    with authentic_change(long_kms.data) as database:
        (attributes,) = database.execute("SELECT attributes FROM approval_request").fetchone()
        for other in others:
            changes = {"request_id": other, "attributes": attributes.replace(first, other)}
            copy_row(database, "approval_request", f"request_id = '{first}'", changes)
    database.close()
    assert {one["request_id"] for one in long_kms.json("approval", "list")} == {first} | others
