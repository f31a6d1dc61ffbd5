"""Web servers that follow their group's stored sites, and answer its renewer's challenges."""

import json
import shutil
import tomllib
import uuid

import pytest
from cryptography import x509
from fleet import backends
from managed import pem
from server_group import TOKEN

from certificates import HOST
from processes import output_of, run
from tls_material import DAY, NOW, make_key, written

pytestmark = backends("fortanix")
FILE = "kms/app-aserracorp-com.pem"


@pytest.fixture
def bought(group):
    """The first server of a group, with a bought certificate."""
    web = group.add_server()
    web.key = make_key()
    web.add_site(files=web.pair(HOST, key=web.key))
    web.start()
    group.join(web)
    return web


@pytest.fixture
def renewed(group):
    """The first server of a group with a renewer, which has taken over from certbot."""
    web = group.add_certbot_server()
    group.thumbprint = group.set_up_renewer()
    group.balance()
    assert "Take over from certbot" in group.join(web)
    return web


def buy(group, web, **dates) -> str:
    chain = written(web.folder / "bought.pem", pem(web.ca.issue(HOST, web.key, **dates)))
    (key,) = group.keys()
    return group.admin("cert", "import", f"{key}-cert", "--replace", "--file", chain, "--group", group.name)


@pytest.mark.slow
def test_a_server_joins_while_nginx_is_stopped(group, bought):
    second = group.add_empty_server(bought)
    assert "NGINX is not running. Start it." in group.join(second)
    second.nginx.start()
    assert second.uses_kms() and second.served() == bought.served()
    assert json.loads(second.adopt(second.file, "--no-timer", "--json"))["changed"] is False
    assert second("sync") == "" and second.reloads() == 0 and len(group.keys()) == 1


@pytest.mark.slow
def test_a_bought_certificate_and_its_rollback(group, bought):
    second = group.add_empty_server(bought)
    group.join(second)
    second.nginx.start()
    first = group.sync()
    buy(group, bought, begin=NOW - DAY / 2, end=NOW + 200 * DAY)
    assert group.sync() != first
    group.admin("cert", "rollback", *group.keys())
    assert group.sync() == first


@pytest.mark.slow
def test_a_restored_kms_brings_no_older_certificate_back(group, bought):
    second = group.add_empty_server(bought)
    group.join(second)
    second.nginx.start()
    bought.back_up_kms()
    buy(group, bought, begin=NOW - DAY / 2, end=NOW + 200 * DAY)
    new = group.sync()
    bought.restore_kms()
    assert group.sync() == new


@pytest.mark.slow
def test_the_files_before_nginx_starts(group, bought):
    bought.nginx.stop()
    group.kms.stop()
    try:
        assert bought("sync", "--before-start") == ""
        (bought.root / FILE).unlink()
        assert "cannot" in bought("sync", "--before-start", code=3)
    finally:
        group.kms.start()
    assert "certificate deployed" in bought("sync", "--before-start")
    bought.nginx.start()
    assert bought.uses_kms()


def test_a_file_of_no_site(group, bought):
    bought.add_site("typo.test", (bought.root / "kms/typo.pem",) * 2)
    assert 'the KMS does not show the key "typo"' in bought("sync", code=5)
    assert not (bought.root / "kms/typo.pem").exists() and bought.uses_kms()


@pytest.mark.slow
def test_a_server_without_any_site(group, bought):
    second = group.add_server()
    second.start(f"server {{ listen 127.0.0.1:{second.port}; }}")
    assert "is added to" in group.join(second)
    second.clients = bought.clients
    (second.root / "sites/redirect").unlink()
    second.port = second.http_port
    second.add_site(files=(FILE, FILE))
    assert "certificate deployed" in second("sync") and second.served() == bought.served()


@pytest.mark.slow
def test_no_credential_of_a_server_changes_what_the_others_serve(group, bought):
    values = tomllib.loads(group.add_server().enroll("--group", group.name).read_text())
    (key,) = group.keys()
    kids = [group.kms.json("key", "show", name)["kid"] for name in (key, f"{key}-cert")]
    record = {"host": "x", "thumbprint": "A" * 43, "acmeServer": group.directory, "usesDNS": False, "httpPort": 80}
    forged = {"name": f"{group.name}-renewer", "obj_type": "OPAQUE", "value": "AA=="}
    forged["custom_metadata"] = {"kms-renewer": json.dumps(record)}
    for name, creation in (("api_key", 403), ("setup_api_key", 201)):
        credential = f"Basic {values[name]}"
        assert group.kms.send("POST", "/crypto/v1/keys/rekey", {"name": key, "obj_type": "EC"}, credential)[0] == 403
        for kid in kids:
            assert group.kms.send("PATCH", f"/crypto/v1/keys/{kid}", {"enabled": False}, credential)[0] == 403
            assert group.kms.send("DELETE", f"/crypto/v1/keys/{kid}", None, credential)[0] == 403
        assert group.kms.send("PUT", "/crypto/v1/keys", forged, credential)[0] == creation
    include = bought.root / "kms/acme-challenge.inc"
    bought.redirect.write_text(bought.redirect.read_text().replace("{", f"{{ include {include};", 1))
    assert bought("sync") == "" and "A" * 43 not in include.read_text()


@pytest.mark.slow
def test_a_clone_takes_its_own_identity(group, bought):
    other = group.add_server()
    file = other.enroll("--group", group.name)
    assert "A clone needs its own host name" in bought.adopt(file, code=2)
    rename = ["unshare", "--uts", "sh", "-c", 'hostname clone && exec "$@"', "-"]
    run(*rename, *bought.command("sync"), env=bought.env)
    assert f'This server is "{other.name}"' in output_of(
        run(*rename, *bought.command("adopt", "--yes", file), env=bought.env)
    )
    group.admin("server", "remove", bought.name, "--yes")
    assert bought.uses_kms()


@pytest.mark.slow
def test_three_servers_with_their_own_keys_end_with_one(group, pebble):
    servers = [group.add_certbot_server() for _ in range(3)]
    assert len({web.served() for web in servers}) == 3
    group.set_up_renewer()
    group.balance()
    issued, first = pebble.issued(), servers[0].served()
    for web in servers:
        with web.traffic():
            group.join(web)
        assert web.served() == first and web.uses_kms() and web("sync") == "" and web.reloads() == 1
        assert HOST not in output_of(run(*web.certbot, "certificates"))
        assert (web.status()["renewed_by"], web.status()["state"]) == ("renewer", "ok")
    assert len(group.keys()) == 1 and pebble.issued() == issued
    servers[2].nginx.stop()
    group.renew()
    servers[2].nginx.start()
    assert group.sync() != first and pebble.issued() == issued + 1
    assert "unchanged" in servers[1].adopt(servers[1].file, "--no-timer")
    assert "deleted" in servers[1]("delete-key-files", "--yes", "--allow-no-backup")


@pytest.mark.slow
def test_what_a_server_answers(group, renewed):
    assert group.ask(renewed) == (200, "text/plain", f"{TOKEN}.{group.thumbprint}")
    assert group.ask(renewed, host=HOST.upper() + ":80")[0] == 200
    for token in ("short", TOKEN + "%0A", TOKEN + "%3Cb%3E", TOKEN + ".html", TOKEN + "/x", "a" * 129):
        assert group.ask(renewed, token)[0] == 301, token
    assert group.ask(renewed, host="other.example.com")[0] == 301
    thumbprint = group.set_up_renewer("--new-account")
    assert renewed.status()["state"] == "challenge-unanswered"
    assert renewed("sync") == "" and group.ask(renewed)[2] == f"{TOKEN}.{thumbprint}"
    group.renew()
    group.admin("renewer", "remove", "--group", group.name, group.state, "--yes")
    assert "[unscheduled]" in renewed("sync", code=2)
    assert group.ask(renewed)[0] == 301 and "has no renewer" in renewed.status()["cause"]


@pytest.mark.slow
def test_a_template_without_the_include_and_with_captures(group, renewed):
    listener = f"listen {renewed.address}:{group.pebble.challenge_port};"
    renewed.redirect.write_text(
        f"server {{\n {listener}\n server_name ~^(\\w+)\\.(.+)$;\n return 301 https://$2/$1;\n}}\n"
    )
    renewed.nginx.reload()
    assert "lacks `include" in renewed.status()["cause"]
    assert "add the line there too" in renewed("sync")
    assert group.ask(renewed)[0] == 200
    assert group.ask(renewed, "short")[:2] == (301, "https://aserracorp.com/app")
    reloads = renewed.reloads()
    shutil.rmtree(f"{renewed.root}/nginx.pid.kms-names")
    assert renewed("sync") == "" and group.ask(renewed)[0] == 200 and renewed.reloads() == reloads
    renewed.redirect.unlink()
    assert "does not listen on port" in renewed("sync", code=2)


@pytest.mark.slow
def test_a_rebuilt_server_answers_from_its_first_start(group, renewed):
    second = group.add_empty_server(renewed)
    group.join(second)
    second.nginx.start()
    assert group.ask(second)[0] == 200 and second("sync") == "" and second.reloads() == 0
    renewed.nginx.stop()
    group.renew()
    assert "certificate deployed" in second("sync")


@pytest.mark.slow
def test_a_new_site_whose_block_comes_first(group, renewed):
    name = f"new-{uuid.uuid4().hex[:8]}.example.com"
    add = ("site", "add", name, "--group", group.name, group.state)
    assert renewed.name in group.admin(*add, "--wait", "1s", code=3)
    file = f"kms/{name.replace('.', '-')}.pem"
    renewed.add_site(name, (file, file))
    assert "placeholder deployed" in renewed("sync") and renewed("sync") == ""
    assert "[awaiting-certificate]" in renewed("status")
    assert "/etc/nginx/" + file in group.admin(*add)
    assert "stale" in group.admin("site", "list", name, code=2)
    assert "certificate deployed" in renewed("sync") and renewed.uses_kms(name)
    assert "belongs to the site" in group.admin(*add[:2], "other.example.com", *add[3:], "--key", file[4:-4], code=1)
    (renewed.root / "sites" / name).unlink()
    renewed.nginx.reload()
    assert "no server block uses" in renewed("sync", code=2)
    group.admin("site", "remove", name, "--yes")


@pytest.mark.slow
def test_no_rollback_to_a_key_that_is_being_replaced(group, renewed):
    group.admin("site", "rotate", *group.keys(), group.state, "--compromised", "--yes", "--wait", "1s", code=3)
    assert "its key is compromised" in group.admin("cert", "rollback", renewed.sites()[0]["key"], code=1)


@pytest.mark.slow
def test_a_first_certificate_needs_the_names_of_its_site(group, bought):
    name, request = f"new-{uuid.uuid4().hex[:8]}.example.com", group.folder / "request.csr"
    group.admin("site", "add", name, "--group", group.name, "--csr", request)
    key = x509.load_pem_x509_csr(request.read_bytes())
    wrong = written(group.folder / "wrong.crt", pem(bought.ca.issue("other.example.com", key)))
    assert f"lacks {name}" in group.admin("cert", "import", "--site", name, "--file", wrong, code=1)


@pytest.mark.slow
def test_a_joined_server_leaves(group, bought):
    web = group.add_empty_server(bought)
    group.join(web)
    web.nginx.start()
    assert f"still needs the KMS for {HOST}" in web.adopt("--undo", code=1)
    assert web.uses_kms()
    web.ca = bought.ca
    web.add_site()
    assert "no longer needs the KMS" in web.adopt("--undo")
    assert not web.uses_kms() and not web.settings.with_name("api-key").exists()
    assert "No site is adopted" in web.adopt("--undo")


@pytest.mark.slow
def test_a_used_file_on_another_machine(group, bought):
    other = group.add_empty_server(bought)
    assert "holds no credential" in other.adopt(bought.file, "--no-timer", code=2)
    copy = shutil.copy(bought.enroll(), other.folder / "copy.kms")
    bought.adopt(bought.file, "--no-timer")
    assert "is used or has expired" in other.adopt(copy, "--no-timer")


@pytest.mark.slow
def test_undo_returns_to_certbot(group):
    web = group.add_certbot_server()
    group.set_up_renewer()
    before = web.snapshot()
    assert "are ignored" in group.join(web, *web.options)
    web.adopt("--undo")
    assert web.snapshot() == before and HOST in output_of(run(*web.certbot, "certificates"))
    assert not (web.root / "nginx.pid.kms-names").exists()


@pytest.mark.slow
def test_from_one_server_to_many(group, pebble):
    first, second = group.add_certbot_server(), group.add_certbot_server()
    second.nginx.stop()
    group.balance()
    group.join(first, *first.options)
    first("sync", "--site", HOST, "--force")
    second.nginx.start()
    assert "renewer setup" in group.admin("server", "add", second.name, "--group", group.name, "--output", second.file)
    assert "renewer setup" in second.adopt(second.file, code=1)
    group.set_up_renewer()
    assert f"kmsctl server add {first.name}" in second.adopt(second.file, "--no-timer", code=1)
    current, issued = first.served(), pebble.issued()
    with first.traffic():
        group.join(first)
    second.adopt(second.file, "--no-timer")
    assert group.sync() == current and not list(first.root.glob("kms/*.crt"))
    assert "sync does not renew" in first("sync", "--site", HOST, "--force", code=2)
    group.renew()
    assert group.sync() != current and pebble.issued() == issued + 1


@pytest.mark.slow
def test_a_server_joins_before_it_has_the_provider(group):
    group.set_up_renewer()
    web = group.add_server()
    web.nginx.module = None
    (web.folder / "kms.so").unlink()
    web.start(f"server {{ listen 127.0.0.1:{web.port}; }}")
    assert "Then repeat this command, before you add a site" in group.join(web)
    assert web.name in group.admin("server", "list") and web("sync") == ""
