"""A repeated command does no harm, and --json says whether it changed anything."""

import pytest

from tls_material import key_der, make_key, written

pytestmark = pytest.mark.slow


def changes(admin, *command) -> list[bool]:
    return [admin.done(*command, "--json").json["changed"] for _ in range(2)]


@pytest.mark.parametrize(
    "command, others",
    [
        ("group create {name} --description d", ["--description e"]),
        ("app create {name} --group web=SIGN", ["--group web=VERIFY", "--group web", "--description e"]),
        ("app create {name} --group web", ["--group web=ALL", "--description e"]),
        ("app create {name} --group web=ALL", ["--description e"]),
        ("key generate {name} --type ec --group web", ["--curve P-256", "--exportable", "--type rsa", "--id 01"]),
        ("key generate {name} --type rsa --group web", ["--size 2048", "--padding pss"]),
        ("key import {name} --file {key} --group web", ["--file {other}", "--manageable"]),
    ],
)
def test_an_existing_object(admin, name, tmp_path, command, others):
    files = {file: written(tmp_path / file, key_der(make_key())) for file in ("key", "other")}
    arguments = command.format(name=name, **files).split()
    assert changes(admin, *arguments, "--if-not-exists") == [True, False]
    for more in ["", *(f"--if-not-exists {other}" for other in others)]:
        base = command.replace(" --file {key}", "") if "--file" in more else command
        refused = admin(*base.format(name=name, **files).split(), *more.format(**files).split(), "--json")
        assert (refused.code, refused.error["code"], refused.error["reason"]) == (1, "refused", "exists"), more


@pytest.mark.parametrize("kind, earlier", [("ec", "--curve=P-256"), ("rsa", "--size=2048")])
def test_a_key_with_an_earlier_default_exists(admin, name, kind, earlier):
    generate = ("key", "generate", name, "--type", kind, "--group", "web")
    admin.done(*generate, earlier)
    assert changes(admin, *generate, "--if-not-exists") == [False, False]


def test_only_a_taken_name_has_that_reason(admin, group):
    group.add_key("www")
    assert "reason" not in admin("group", "delete", group.name, "--yes", "--json").error


def test_changes(admin, group, tmp_path):
    key, app = group.add_key("www"), group.own("app")
    admin.done("app", "create", app, "--group", f"{group.name}=SIGN")
    for command in (
        f"app update {app} --group {group.name}=SIGN,VERIFY",
        f"app update {app} --address 10.0.0.0/8",
        f"group update {group.name} --description d",
        f"key reference {key} --output {tmp_path}/reference",
        f"key disable {key}",
        f"key enable {key}",
        f"key revoke {key} --yes",
    ):
        assert changes(admin, *command.split()) == [True, False], command


def test_the_same_chain_is_stored_once(admin, group):
    key = group.add_site("www", renewal="manual", adoptedBy="web1")
    first = group.certificate(key)
    command = ("cert", "import", f"{key}-cert", "--replace", "--file", group.file(group.issue(key, 60)))
    assert changes(admin, *command) == [True, False]
    count = len(group.objects())
    assert "unchanged" in admin.done(*command).out and len(group.objects()) == count
    assert group.record(key) == {"renewal": "manual", "adoptedBy": "web1"}
    assert changes(admin, *command, "--allow-downgrade") == [True, False]
    assert changes(admin, *command, "--description", "d") == [True, False]
    admin.done("cert", "rollback", key)
    assert group.certificate(key) == first


def test_a_bought_certificate_takes_one_command(admin, group):
    key = group.add_site("www", renewal="renewer")
    bought = group.issue(key, 200)
    command = ("cert", "import", "--site", group.host(key), "--file", group.file(bought))
    assert "renewer replaces this certificate" in admin.done(*command).err
    assert group.certificate(key) == bought and group.record(key) == {"renewal": "renewer"}
    assert admin.done(*command, "--json").json == {"key": key, "changed": False}
