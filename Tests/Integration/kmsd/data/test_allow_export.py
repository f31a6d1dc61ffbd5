"""`kmsd allow-export`: the only way to add EXPORT to an existing key, with a running or a stopped server."""

import base64
import re
from contextlib import closing

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import serialization

from kmsd_api import REST
from kmsd_checks.fake_clock import own_clock
from kmsd_checks.steady_work import KEYS, Work
from processes import clean_environment, output_of, run, wait_until

pytestmark = pytest.mark.slow

EC = {"obj_type": "EC", "elliptic_curve": "NistP256"}
AES = {"obj_type": "AES", "key_size": 256}


def allow_export(kms, *arguments, status: int = 0, **environment: str) -> list[str]:
    env = clean_environment(**environment)
    result = run(kms.program, "allow-export", "--data", kms.data, *arguments, env=env, check=False)
    assert result.returncode == status, output_of(result)
    return [re.sub(r"^(expires: +)\S+Z$", r"\1TIME", line) for line in output_of(result).splitlines()]


def record_count(kms) -> int:
    return kms.sql("SELECT count(*) FROM audit WHERE record LIKE '%kmsd allow-export%'")[0]


def create(rest: REST, name: str, kind: dict = EC, **fields) -> dict:
    return rest.expect(201, "PUT" if "value" in fields else "POST", KEYS, {"name": name, **kind, **fields}).json()


def export(rest: REST, name: str, status: int = 200):
    return rest.expect(status, "POST", f"{KEYS}/export", {"name": name})


def show(rest: REST, name: str) -> dict:
    return rest.expect(200, "POST", f"{KEYS}/info", {"name": name}).json()


@pytest.fixture
def kms(new_kms):
    server = new_kms()
    server.start()
    return server


@pytest.fixture
def web(kms):
    """An app that may export in the group "web", whose key "site" is in the server's cache."""
    rest = kms.connect(f"Basic {kms.make_app('web', 'EXPORT', 'MANAGE', 'SIGN')}")
    create(rest, "site", description='a/b "é"', custom_metadata={"path": "/etc"})
    assert show(rest, "site")["never_exportable"]
    yield rest
    rest.close()


def test_a_running_server_honors_the_change_and_its_undo(kms, web):
    before, admin = show(web, "site"), kms.admin_session()
    for rest in (web, admin):
        rest.expect(400, "PATCH", f"{KEYS}/{before['kid']}", {"key_ops": ["SIGN", "EXPORT"]})
        export(rest, "site", 403)

    assert allow_export(kms, "--key", "site") == [
        'EXPORT added:   "site"',
        "keys:           1 changed, 0 unchanged",
        "expires:        TIME",
        'can export:     app "web"',
    ]
    after = show(web, "site")
    assert set(after["key_ops"]) == {*before["key_ops"], "EXPORT"}
    assert after == before | {"key_ops": after["key_ops"], "never_exportable": False}
    assert web.expect(200, "GET", KEYS).json() == [after]
    private = serialization.load_der_private_key(base64.b64decode(export(web, "site").json()["value"]), None)
    assert private.public_key() == serialization.load_der_public_key(base64.b64decode(before["pub_key"]))
    assert "0 changed, 1 unchanged" in allow_export(kms, "--key", "site")[0]

    assert allow_export(kms, "--key", "site", "--undo") == [
        'EXPORT removed: "site"',
        "keys:           1 changed, 0 unchanged",
        "can export:     no app",
    ]
    export(web, "site", 403)
    after = show(web, "site")
    assert (after["key_ops"], after["never_exportable"]) == (before["key_ops"], False)
    assert "0 changed, 1 unchanged" in allow_export(kms, "--key", "site", "--undo")[0]

    hits = admin.expect(200, "GET", f"/sys/v1/logs?object_id={before['kid']}").json()["hits"]
    records = [hit["_source"] for hit in hits if hit["_source"]["actor_type"] == "System"]
    assert sorted((record["message"], record["severity"], record["group_ids"]) for record in records) == [
        ('kmsd allow-export --undo removed EXPORT from "site"', "INFO", [before["group_id"]]),
        ('kmsd allow-export added EXPORT to "site"', "WARNING", [before["group_id"]]),
        ('kmsd allow-export renewed EXPORT of "site"', "WARNING", [before["group_id"]]),
    ]
    assert kms.verify().endswith("all is well")


def test_selection_and_listed_apps(kms, web):
    site = show(web, "site")
    create(web, "aes", AES)
    create(web, "exportable", key_ops=["SIGN", "EXPORT"])
    for kind in ("OPAQUE", "SECRET"):
        create(web, kind.lower(), {"obj_type": kind}, value="AAAA", key_ops=["APPMANAGEABLE"])
    create(web, "public", {"obj_type": "EC"}, value=site["pub_key"], key_ops=["VERIFY"])
    web.expect(204, "POST", f"{KEYS}/{create(web, 'destroyed')['kid']}/destroy")
    other, admin = kms.connect(f"Basic {kms.make_app('other')}"), kms.admin_session()
    create(other, "elsewhere")
    admin.expect(201, "POST", "/sys/v1/apps", {"name": "all", "add_groups": [site["group_id"]]})
    for name, permission in (("signer", "SIGN"), ("mover", "EXPORT")):
        admin.expect(201, "POST", "/sys/v1/apps", {"name": name, "add_groups": {site["group_id"]: [permission]}})

    changed = ("aes", "opaque", "secret", "site")
    # Only "exportable" is open to the app "all".
    summary = ["keys:           4 changed, 1 unchanged"]
    summary += [f'can export:     app "{name}"' for name in ("all", "mover", "web")]
    lines = allow_export(kms, "--group", "web", "--key", "site", "--key", site["kid"])
    assert lines == [f'EXPORT added:   "{name}"' for name in changed] + [
        summary[0],
        "expires:        TIME",
        *summary[1:],
    ]
    assert record_count(kms) == len(changed)
    assert allow_export(kms, "--key", "site")[-3:] == ["expires:        TIME", *summary[2:]]
    for name in changed:
        export(web, name)
    export(other, "elsewhere", 403)

    lines = allow_export(kms, "--group", "web", "--undo")
    assert lines[len(changed) :] == ['EXPORT kept:    "exportable" (created exportable)', *summary]
    for name in changed:
        export(web, name, 403)
    export(web, "exportable")


def test_errors_change_nothing(kms, web, tmp_path):
    create(web, "public", {"obj_type": "EC"}, value=show(web, "site")["pub_key"])
    assert "--group or --key" in allow_export(kms, status=64)[0]
    site = ("--group", "web")
    assert 'no key "typo"' in allow_export(kms, *site, "--key", "typo", status=66)[0]
    assert 'no group "typo"' in allow_export(kms, *site, "--group", "typo", status=66)[0]
    assert "no private or secret key" in allow_export(kms, *site, "--key", "public", status=64)[0]
    assert "master key" in allow_export(kms, *site, status=78, KMSD_MASTER_KEY="ab" * 32)[0]
    moved = kms.master_key_file.rename(tmp_path / "master.key")
    assert "master.key" in allow_export(kms, *site, status=66)[0]
    assert record_count(kms) == 0
    export(web, "site", 403)

    allow_export(kms, *site, "--master-key-file", moved)
    export(web, "site")


def test_a_name_in_two_accounts_needs_an_id(kms, web):
    account = kms.admin_session().expect(201, "POST", "/sys/v1/accounts", {"name": "second"}).json()["acct_id"]
    second = kms.user_session(kms.admin, kms.password, account)
    group = second.expect(201, "POST", "/sys/v1/groups", {"name": "web"}).json()["group_id"]
    kid = create(second, "site", group_id=group)["kid"]
    assert group in allow_export(kms, "--group", "web", status=64)[0]
    assert kid in allow_export(kms, "--key", "site", status=64)[0]
    allow_export(kms, "--group", group)
    export(second, "site")
    export(web, "site", 403)


def test_an_export_still_requires_approval(kms, web):
    admin = kms.admin_session()
    (user,) = admin.expect(200, "GET", "/sys/v1/users").json()
    policy = {"quorum": {"n": 1, "members": [{"user": user["user_id"]}]}}
    admin.expect(200, "PATCH", f"/sys/v1/groups/{show(web, 'site')['group_id']}", {"approval_policy": policy})
    allow_export(kms, "--group", "web")
    assert "requires approval" in export(web, "site", 403).text


def test_attestation_and_rotation_use_no_stale_key(kms, web):
    allow_export(kms, "--key", "site")
    response = web.expect(200, "POST", f"{KEYS}/key_attestation", {"key": {"name": "site"}}).json()
    statement = x509.load_der_x509_certificate(base64.b64decode(response["attestation_statement"]["statement"]))
    _, attributes = statement.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    assert b'"never_exportable":false' in base64.b64decode(attributes.value.partition(",")[2])
    allow_export(kms, "--key", "site", "--undo")
    assert "EXPORT" not in web.expect(200, "POST", f"{KEYS}/rekey", {"name": "site"}).json()["key_ops"]


@pytest.mark.parametrize("stop", ["stop", "kill9"])
def test_without_a_server_and_after_a_restore(kms, web, new_kms, tmp_path, stop):
    web.expect(200, "POST", "/crypto/v1/sign", {"key": {"name": "site"}, "hash_alg": "SHA256", "data": "AAAA"})
    web.close()
    getattr(kms, stop)()
    allow_export(kms, "--group", "web")
    kms.start()
    export(web, "site")
    assert kms.sql("SELECT count(*) FROM audit WHERE record LIKE '% signed with %'") == (1,)
    assert kms.verify().endswith("all is well")

    restored, backup = new_kms("restored", initialize=False), tmp_path / "backup"
    run(kms.program, "backup", "--data", kms.data, backup)
    run(kms.program, "restore", "--data", restored.data, "--master-key-file", kms.master_key_file, backup)
    assert allow_export(restored, "--group", "web", "--undo")[0] == 'EXPORT removed: "site"'


@pytest.mark.parametrize("count", [20, 2000])
def test_no_request_fails_meanwhile(kms, web, count):
    for number in range(count):
        create(web, f"key {number}")
    work = Work(kms, REST)
    work.groups.append("web")
    rounds = [(), ("--undo",)] * 2
    work.start()
    try:
        for options in rounds:
            goal = work.signed + 10
            wait_until(lambda goal=goal: work.signed > goal, "more signatures")
            allow_export(kms, "--group", "web", "--key", "signer", *options)
            with closing(kms.admin_session()) as admin:
                export(admin, "signer", 403 if options else 200)
    finally:
        work.stop()
    assert not any(work.refusals.values()), work.refusals
    assert record_count(kms) == len(rounds) * (count + 2)
    work.check()


def test_undo_lists_and_closes_keys_that_left_the_group(kms, web):
    admin = kms.admin_session()
    other = admin.expect(201, "POST", "/sys/v1/groups", {"name": "other"}).json()["group_id"]
    moved, deleted = (create(web, name)["kid"] for name in ("moved", "deleted"))
    create(web, "exportable", key_ops=["SIGN", "EXPORT"])
    allow_export(kms, "--group", "web")
    admin.expect(200, "PATCH", f"{KEYS}/{moved}", {"group_id": other})
    admin.expect(201, "POST", f"{KEYS}/copy", {"key": {"name": "site"}, "name": "copy", "group_id": other})
    admin.expect(204, "DELETE", f"{KEYS}/{deleted}")
    lines = allow_export(kms, "--group", "web", "--undo")
    assert [line.split('"')[1] for line in lines if line.startswith("still open:")] == ["copy", "deleted", "moved"]
    allow_export(kms, "--all", status=64)
    allow_export(kms, "--all", "--undo", "--key", "copy", status=64)
    assert "keys:           3 changed, 0 unchanged" in allow_export(kms, "--undo", "--all")
    for name, status in {"site": 403, "moved": 403, "copy": 403, "exportable": 200}.items():
        export(admin, name, status)
    admin.close()


def test_it_expires_after_a_day_also_in_a_restored_backup(kms, web, new_kms, tmp_path):
    def is_exportable(server) -> bool:
        with closing(server.admin_session()) as admin:
            return "EXPORT" in show(admin, "site")["key_ops"]

    web.close()
    allow_export(kms, "--key", "site")
    restored, backup = new_kms("restored", initialize=False), tmp_path / "backup"
    run(kms.program, "backup", "--data", kms.data, backup)
    run(kms.program, "restore", "--data", restored.data, "--master-key-file", kms.master_key_file, backup)
    with own_clock(kms, tmp_path) as clock:
        clock.advance(86_400 - 600)
        with closing(kms.admin_session()) as admin:
            export(admin, "site")
        clock.advance(600)
        wait_until(lambda: not is_exportable(kms), "the expiry")
        restored.environment = restored.environment | clock.environment
        restored.start()
        with closing(restored.admin_session()) as admin:
            export(admin, "site", 403)
        wait_until(lambda: not is_exportable(restored), "the expiry in the restored data")
    assert not is_exportable(kms) and kms.verify().endswith("all is well")
