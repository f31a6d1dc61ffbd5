"""kmsctl approval: a guarded operation is asked for, approved by others, and its result fetched."""

import base64
import json
import shlex

import pytest
from kms import running_kms

pytestmark = pytest.mark.slow


@pytest.fixture
def people(admin, kms, name, tmp_path):
    """A guarded group with a key; who asks, and two who approve. Taken away again by the two approvers."""
    password = tmp_path / "password"
    password.write_text("a long enough password\n")
    password.chmod(0o600)
    group = admin.done("group", "create", name, "--json").json["group_id"]
    admin.done("key", "generate", f"{name}-key", "--type", "ec", "--group", name)
    found = {}
    for who, role in (("asker", "administrator"), ("first", "auditor"), ("second", "auditor")):
        email = f"{name}-{who}@example.org".lower()
        admin.done("user", "create", email, "--group", f"{name}={role}", "--password-file", password)
        session = tmp_path / who / "session.json"
        found[who] = type(admin)(admin.binary, **admin.environment | {"KMSCTL_SESSION": str(session)})
        found[who].done("login", "--user", email, "--password-file", password)
        own = ("--current-password-file", password, "--password-file", "-")
        found[who].done("password", *own, input=b"a password of their own")
        found[who].email = email
    members = ("--approver", found["first"].email, "--approver", found["second"].email)
    made = admin.done("group", "update", name, *members, "--json").json
    assert made["approval_policy"]["quorum"]["n"] == 2
    assert [made["group_id"], "needed"] == admin.done("group", "list").out.partition(f"\n{name} ")[2].split()[:2]
    yield found
    end = {"approval_policy": {}}
    ask = ("approval", "request", "PATCH", f"/sys/v1/groups/{group}", "--body", "-", "--json")
    request = admin.done(*ask, input=json.dumps(end).encode()).json["request_id"]
    for who in ("first", "second"):
        found[who].done("approval", "approve", request)
    assert admin.done("approval", "result", request, "--json").json["status"] == 200
    for who in found.values():
        admin.done("user", "delete", who.email, "--yes")


def test_a_key_is_deleted_by_three_people(admin, people, name):
    asker, first, second = people.values()
    outcome = asker("key", "delete", f"{name}-key", "--yes", "--now")
    assert outcome.code == 1 and "requires approval" in outcome.err
    # The remedy is the command to give.
    command = shlex.split(outcome.err.partition("kmsctl approval request ")[2].strip().rstrip("."))
    assert command[0] == "DELETE"
    made = asker.done("approval", "request", *command, "--description", "worn out").out
    request = made.split()[2]
    assert f"kmsctl approval result {request}" in made

    for who in (asker, first, second):
        listed = who.done("approval", "list", "--status", "pending").out
        assert request in listed and f"DELETE {command[1]}" in listed
    assert asker.email in asker.done("approval", "list").out
    assert "no approval request" in admin.done("approval", "list").out
    shown = first.done("approval", "show", request).out
    for part in (request, "PENDING", "worn out", first.email):
        assert part in shown
    view = second.done("approval", "show", request, "--json").json
    assert view["method"] == "DELETE" and view["created_at"].endswith("Z") and "-" in view["created_at"]

    assert "PENDING" in asker("approval", "result", request).err
    assert asker("approval", "approve", request).code == 1
    assert "more approvals" in first.done("approval", "approve", request).out
    assert "APPROVED" in second.done("approval", "approve", request).out
    assert "already APPROVED" in second("approval", "approve", request).err
    refused = first("approval", "result", request)
    assert refused.code == 1 and "only the requester" in refused.err
    assert asker("key", "show", f"{name}-key").code == 0
    assert "204" in asker.done("approval", "result", request).out
    assert asker("key", "show", f"{name}-key").code == 5
    # It ran once; the answer stays.
    assert asker.done("approval", "result", request, "--json").json == {"status": 204}


def test_a_signature_and_a_denial(people, name, tmp_path):
    asker, first, second = people.values()
    body = {"key": {"name": f"{name}-key"}, "hash_alg": "SHA256", "data": base64.b64encode(b"data").decode()}
    (tmp_path / "body.json").write_text(json.dumps(body))
    ask = ("approval", "request", "post", "/crypto/v1/sign", "--body", tmp_path / "body.json", "--json")
    request = asker.done(*ask).json["request_id"]
    assert f'"data":"{body["data"]}"' in first.done("approval", "show", request).out
    for who in (first, second):
        who.done("approval", "approve", request)
    assert base64.b64decode(asker.done("approval", "result", request).json["signature"])

    request = asker.done(*ask).json["request_id"]
    assert "Denied POST /crypto/v1/sign" in first.done("approval", "deny", request).out
    assert "already DENIED" in second("approval", "approve", request).err
    assert "DENIED" in asker("approval", "result", request).err
    denied = asker.done("approval", "list", "--status", "denied", "--json").json
    assert [view["request_id"] for view in denied] == [request]


def test_what_is_approved_and_fails(people, name):
    """The answer of the KMS to the approved request is not that of kmsctl's own."""
    asker, first, second = people.values()
    body = json.dumps({"key": {"name": f"{name}-key"}, "hash_alg": "SHA256", "data": "not base64"}).encode()
    ask = ("approval", "request", "POST", "/crypto/v1/sign", "--body", "-", "--json")
    request = asker.done(*ask, input=body).json["request_id"]
    for who in (first, second):
        who.done("approval", "approve", request)
    outcome = asker("approval", "result", request)
    assert outcome.code == 1 and "was refused" in outcome.err and "HTTP 400" in outcome.err
    assert "create a new request" in outcome.err


def test_wrong_usage(admin, kms, tmp_path):
    (tmp_path / "text").write_text("no JSON")
    for arguments, code, part in [
        (("approval", "show", "no-such-id"), 5, "does not exist"),
        (("approval", "approve"), 64, "<id>"),
        (("approval", "list", "--status", "lost"), 64, "pending"),
        (("approval", "request", "SIGN", "/crypto/v1/sign"), 64, "POST"),
        (("approval", "request", "POST", "/crypto/v1/sign", "--body", tmp_path / "text"), 2, "not JSON"),
        (("approval", "request", "POST", "/crypto/v1/sign", "--body", tmp_path / "missing"), 2, "missing"),
        (("approval", "request", "GET", "/elsewhere"), 1, "must begin with one of"),
        (("approval", "request", "DELETE", "/crypto/v1/keys/none"), 1, "needs an approval"),
        (("group", "update", kms.group), 64, "Nothing to change"),
        (("group", "update", kms.group, "--required", "1", "--description", "x"), 64, "--required"),
        (("group", "update", kms.group, "--approver", kms.admin, "--required", "2"), 64, "--required"),
        (("group", "update", kms.group, "--approver", kms.admin, "--no-approval"), 64, "mutually exclusive"),
        (("group", "update", kms.group, "--approver", "nobody"), 5, "kmsctl user list"),
        (("group", "update", "no such group", "--description", "x"), 5, "kmsctl group list"),
    ]:
        outcome = admin(*arguments)
        assert outcome.code == code and part in outcome.all, (arguments, outcome)
    assert admin.done("group", "update", kms.group, "--description", "of the tests", "--json").json["description"]


@pytest.mark.kmsd_only("DSM does not suspend votes")
def test_a_revoked_approvers_key_file_is_kept(binaries, tmp_path):
    with running_kms(binaries, tmp_path / "kms") as kms:
        kms.run_kmsctl("group", "create", "guarded")
        kms.run_kmsctl("app", "create", "approver", "--group", "guarded=VERIFY")
        kms.run_kmsctl("app", "show-key", "approver", "--output", kms.api_key_file)
        kms.run_kmsctl("group", "update", "guarded", "--approver", "approver")
        old = kms.api_key
        result = kms.run_kmsctl("app", "reset-key", "approver", "--output", kms.api_key_file)
        assert b"its vote is suspended" in result.stderr
        kms.run_kmsctl("app", "show-key", "approver", "--output", kms.api_key_file)
        (kept,) = kms.directory.glob("api-key.old-*")
        assert kept.read_text().strip() == old != kms.api_key and str(kept).encode() in result.stdout


@pytest.mark.kmsd_only("DSM sends no names with a request")
def test_an_approver_sees_the_change_with_names(admin, kms, people, name):
    _, first, second = people.values()
    change = ("--approver", first.email, "--approver", kms.app, "--required", "1", "--description", "it's $(new)")
    new = first.email.replace("first", "new")
    admin.done("user", "create", new, "--password-file", kms.password_file)
    hint = admin("group", "update", name, *change, "--approver", new).err.partition("Request approval: kmsctl ")[2]
    request = admin.done(*shlex.split(hint), "--json").json["request_id"]
    shown, listed = first.done("approval", "show", request), first.done("approval", "list")
    for part in (f'group "{name}"', f'removes approver user "{second.email}"', kms.admin):
        assert part in shown.out and part in listed.out
    for part in (f'adds approver app "{kms.app}"', "quorum: 2 of (", ") -> 1 of (", 'description: "it\'s $(new)"'):
        assert part in shown.out
    assert new in shown.err and new in listed.err and second.email not in shown.err
    hint = admin("password", "--user", first.email, "--password-file", "-", input=b"a secret password").err
    assert '{"user_password":"<redacted>"}' in hint and "a secret password" not in hint


@pytest.mark.kmsd_only("DSM keeps every result")
def test_a_mistake_does_not_lose_a_secret_result(people, name, tmp_path):
    asker, *approvers = people.values()
    kid = asker.done("key", "generate", f"{name}-ca", "--type", "ec", "--group", name, "--exportable", "--json").json[
        "kid"
    ]

    def approved():
        made = asker.done("approval", "request", "GET", f"/crypto/v1/keys/{kid}/export")
        assert "--output FILE" in made.out and "kmsctl key copy" in made.err
        for who in approvers:
            who.done("approval", "approve", made.out.split()[2])
        return "approval", "result", made.out.split()[2]

    def redirected(command, redirection):
        shell = type(asker)("/bin/sh", **asker.environment)
        return shell("-c", f'"$0" "$@" {redirection}', asker.binary, *command)

    result, file = approved(), tmp_path / "key.json"
    for place in (tmp_path, tmp_path / "missing/file", tmp_path / "password", "/dev/null", ""):
        assert asker(*result, "--output", place).code == 2
    for redirection in (">/dev/null", ">&-"):
        assert "was not run" in redirected(result, redirection).err
    outcome = asker.done(*result, "--output", file)
    value = json.loads(file.read_text())["value"]
    assert value not in outcome.all and file.stat().st_mode & 0o777 == 0o600 and not list(tmp_path.glob("key.json?*"))
    assert "already delivered" in asker(*result).err
    outcome = redirected(approved(), ">/dev/full")
    (saved,) = (tmp_path / "asker").glob("result-*")
    assert outcome.code == 2 and str(saved) in outcome.err and json.loads(saved.read_text())["value"] == value
    assert asker.done(*approved()).json["value"] == value
