"""`server add` grants only what the operator chose, and its advice fits the group."""

import re
import shlex
import tomllib

import pytest

pytestmark = pytest.mark.slow


@pytest.fixture
def add(admin, tmp_path):
    return lambda name, *options: admin("server", "add", name, "--output", tmp_path / f"{name}.kms", *options)


def logs_in(kms, key: str) -> bool:
    return kms.send("POST", "/sys/v1/session/auth", None, f"Basic {key}")[0] == 200


def test_a_group_in_use_must_be_named(add, admin, group, tmp_path):
    shop, first = group.own("shop"), group.own("shop1")
    created = add(first, "--group", shop)
    assert f'there was no group "{shop}", so it was created. Existing groups: ' in created.err
    assert "which has no keys yet" in created.out and "--acme-email ADDRESS" in created.out
    assert first in add(shop, "--json").error["message"]
    admin.done("key", "generate", group.own("key"), "--type", "ec", "--group", shop)
    admin.done("server", "remove", first, "--yes")
    refused = add(shop)
    assert refused.code == 1 and group.own("key") in refused.err and not (tmp_path / f"{shop}.kms").exists()
    result = add(shop, "--group", shop, "--json").json
    assert (
        result.items() >= {"group": shop, "group_created": False, "keys": [group.own("key")], "changed": True}.items()
    )
    assert add(shop, "--json").json["changed"] is False
    assert f'"{shop}", with the keys {group.own("key")}' in add(shop).out


def test_another_apps_api_key_needs_a_choice(add, admin, group, tmp_path):
    build = group.own("build")
    admin.done("app", "create", build, "--group", f"{group.name}=SIGN")
    for options in ((), ("--group", group.name)):
        refused = add(build, *options)
        assert refused.code == 1 and group.name in refused.err and "--reuse-app" in refused.err
    assert not (tmp_path / f"{build}.kms").exists() and build not in admin.done("server", "list").out
    assert add(build, "--reuse-app", "--json").json["changed"] is True
    file = tomllib.loads((tmp_path / f"{build}.kms").read_text())
    assert file["api_key"] == admin.done("app", "show-key", build).out.strip()
    assert add(build).code == 0


def test_the_handover(add, group):
    web1, web2 = group.own("web1"), group.own("web2")
    group.add_server("web1")
    own = group.add_site("own", renewal="server", adoptedBy=web1)
    group.add_site("foreign", renewal="server", adoptedBy=group.own("web9"))
    group.add_site("bought", renewal="manual", adoptedBy=web1)
    group.add_site("plain")
    before = {item["name"] for item in group.objects()}
    text = add(web2, "--group", group.name).out
    assert f"kmsctl nginx adopt {web2}.kms\n" in text
    assert f"kmsctl renewer setup --group {group.name}" in text and f"kmsctl server add {web1}\n" in text
    assert add(web1, "--json").json["deleted_chains"] == []

    group.add_renewer()
    text = add(web2).out
    assert "--acme-email" not in text and "renewer.test" in text and f"kmsctl server add {web1}\n" in text
    assert f"{group.name}-renewer" not in add(web2, "--json").json["keys"]
    assert f"Deleted the outdated stored chains {own}-cert." in add(web1).out
    assert before - {item["name"] for item in group.objects()} == {f"{own}-cert"}
    assert add(web1, "--json").json["changed"] is False


def test_the_advice_after_a_break_in_never_enables_the_stolen_key(add, admin, kms, group, tmp_path):
    stolen = group.add_server("web3")
    name = stolen["server"]
    admin.done("app", "update", name, "--disable-login")
    remedy = add(name, "--json").error["remedy"]
    remove, again = (shlex.split(command) for command in re.findall(r"`kmsctl (.*?)`", remedy))
    admin.done(*remove, "--yes")
    admin.done(*again, "--output", tmp_path / "new.kms")
    assert logs_in(kms, tomllib.loads((tmp_path / "new.kms").read_text())["api_key"])
    assert not logs_in(kms, stolen["api_key"]) and not logs_in(kms, stolen["setup_api_key"])
