"""Events from outside fail the status of the web server and of its renewer, and the printed remedy repairs them."""

import json
import re
import shlex
import socket
from datetime import UTC, datetime

import pytest
from managed import pem
from server_group import kmsd_backend

from advice import quoted_advice
from certificates import HOST
from kmsd_checks.fake_clock import Clock
from processes import clean_environment, free_port, output_of, run
from services.custom_nginx import CustomNginx, http
from services.pebble import Pebble, PebbleFront
from tls_material import DAY, NOW, make_ca, make_key

pytestmark = pytest.mark.slow

NEW = "new.example.com"


@pytest.fixture
def backend(empty_kms):
    return kmsd_backend(empty_kms)


@pytest.fixture
def group(group, pebble):
    group.front = group.enter_context(PebbleFront(pebble))
    group.directory = f"{group.front.url}/directory"
    group.web = group.add_certbot_server()
    group.set_up_renewer()
    group.balance()
    group.join(group.web)
    group.renewer("renewer", "run")
    assert_healthy(group)
    return group


def server_status(web, code):
    result = run(web.binaries.kmsctl, "status", "--nginx-conf", web.nginx.configuration, env=web.env, check=False)
    assert result.returncode == code, output_of(result)
    return output_of(result)


def assert_healthy(group):
    group.web("sync")
    for output in (server_status(group.web, 0), group.renewer("status")):
        assert not re.search(r"(?m)^(?!backup|access)\w+ +warning +\S", output), output


def assert_noticed(group, words, sync_code=0):
    """Returns the server's status."""
    own = server_status(group.web, 2)
    group.web("sync", code=sync_code)
    for output in (own, group.renewer("status", code=2), group.admin("status", code=2)):
        assert words in output
    return own


def advised(output, words):
    return shlex.split(quoted_advice(output, f"kmsctl {words}"))[1:]


def test_a_name_that_leads_elsewhere(group, pebble):
    proof = f"the last proven order was on {datetime.now(UTC):%Y-%m-%d}"
    assert proof in group.renewer("status", "--json") and proof in group.admin("status")
    pebble.resolve(HOST, "127.0.0.9")
    try:
        group.renewer("site", "renew", HOST, "--dry-run", code=6)
    finally:
        pebble.resolve(HOST, None)
    assert "in a test order" in group.admin("status", code=2)
    group.renewer(*advised(group.renewer("status", code=2), "site renew"))
    assert_healthy(group)


def test_only_a_real_order_ends_a_real_orders_failure(group, pebble):
    pebble.resolve(HOST, "127.0.0.9")
    try:
        group.renewer("site", "renew", HOST, code=6)
    finally:
        pebble.resolve(HOST, None)
    group.renewer("site", "renew", HOST, "--dry-run")
    status = group.renewer("status", code=2)
    assert status.startswith("The sites are up. To fix: ") and "DNS" in status and "firewall" in status
    command = advised(status, "site renew")
    assert "--dry-run" not in command
    group.renewer(*command)
    group.renewer("renewer", "run")
    assert_healthy(group)


def test_a_stopped_kms_is_a_problem_of_serving(group):
    group.kms.stop()
    for status in (group.renewer("status", code=2), server_status(group.web, 2)):
        assert status.startswith("Sites are probably down: ") and "serving   failure" in status
    group.kms.start()


@pytest.mark.parametrize("address", ["127.0.0.5", "[::]"])
def test_an_address_on_which_only_another_block_listens(group, address):
    web, block = group.web, group.web.root / "sites" / HOST
    block.write_text(block.read_text().replace(f"listen 127.0.0.1:{web.port}", f"listen {web.port}"))
    other = web.add_site(NEW)
    other.write_text(other.read_text().replace("listen 127.0.0.1:", f"listen {web.port}; listen {address}:"))
    web.nginx.stop()
    web.nginx.start()
    own = server_status(web, 0)
    assert f"{HOST}: clients of {address}:{web.port} get another site's certificate" in own
    web.nginx.configuration.with_name("nginx.pid.kms-sync").unlink()
    web("sync")
    assert "get another site's certificate" in group.renewer("status")
    line = re.search(r"Add `(listen .*;)`", own)[1]
    block.write_text(block.read_text().replace("server_name", f"{line} server_name", 1))
    web.nginx.reload()
    assert_healthy(group)


def test_a_reload_that_fails_because_a_port_is_taken(group):
    web, more = group.web, group.web.root / "sites/more"
    with socket.create_server(("127.0.0.1", free_port())) as other:
        more.write_text(f"server {{ listen {other.getsockname()[1]}; }}")
        assert "restart   failure" in assert_noticed(group, "another program has this address")
    assert f"NGINX has not loaded the current {more}" in server_status(web, 0)
    web.nginx.reload()
    assert_healthy(group)


def test_another_program_has_the_port_of_a_stopped_nginx(group):
    web = group.web
    web.nginx.stop()
    other = CustomNginx(group.folder / "other", clean_environment(), None)
    with other.configure(http(f"server {{ listen 127.0.0.1:{other.port}; listen 127.0.0.1:{web.port}; }}")):
        status = server_status(web, 2)
    assert status.startswith("Sites are down: ") and "NGINX does not seem to run" in status
    web.nginx.start()
    assert_healthy(group)


def test_a_key_files_site_still_serves_an_expired_certificate(group):
    web, key = group.web, make_key()
    files = web.pair(NEW, key=key)
    valid = files[1].read_bytes()
    files[1].write_bytes(pem(web.ca.issue(NEW, key, begin=NOW - 90 * DAY, end=NOW - DAY)))
    web.add_site(NEW, files)
    web.nginx.reload()
    files[1].write_bytes(valid)
    assert assert_noticed(group, "has not loaded the new certificate").startswith(f"Sites are down: {NEW}")
    web.nginx.reload()
    assert_healthy(group)
    assert re.search(f"serving +unknown .*{NEW}: NGINX does not use the KMS", group.renewer("status"))


def test_the_renewer_knows_that_a_server_distrusts_its_chain(group):
    assert "serving   ok" in group.renewer("status")
    del group.web.env["SSL_CERT_FILE"]
    group.web("sync")
    for status in (server_status(group.web, 0), group.renewer("status")):
        assert re.search("serving +unknown .*does not trust the chain", status) and "serving   ok" not in status


def test_a_catch_all_block_is_not_judged(group):
    web = group.web
    expired = make_ca("localhost", end=NOW - DAY)
    files = web.pair("default", key=expired.key)
    files[1].write_bytes(expired.pem)
    web.add_site("_", files, "return 444;")
    web.nginx.reload()
    assert_healthy(group)
    assert "serving   unknown" not in server_status(web, 0)


def include_last(block, rest: str):
    """As a template does that appends its extra lines."""
    include = re.search(r"include \S+acme-challenge.inc\S*;", block.read_text())[0]
    text = block.read_text().replace(include, "").rstrip().removesuffix("}")
    block.write_text(f"{text} {rest} {include} }}\n")


def test_an_include_after_a_return_does_not_answer(group):
    web, block = group.web, group.web.root / "sites" / HOST
    texts = {file: file.read_text() for file in (web.redirect, block)}
    web.redirect.write_text(texts[web.redirect].replace("$host/;", "$host$request_uri;"))
    include_last(web.redirect, "")
    web.nginx.reload()
    # The CA follows the redirect to the site's own block.
    assert_healthy(group)
    run(group.binaries.kmsctl, "site", "add", NEW, "--wait=0s", group.state, env=group.env, check=False)
    assert f"challenge for {NEW}" in web("sync", code=2)
    group.admin("site", "remove", NEW, "--yes")
    include_last(block, "return 403;")
    web.nginx.reload()
    assert "status 403" in server_status(web, 2) and "the first line" in web("sync", "--site", HOST, code=2)
    for file, text in texts.items():
        file.write_text(text)
    web.nginx.reload()
    assert_healthy(group)


def test_sync_shows_and_plans_an_edit(group):
    web = group.web
    web.redirect.write_text(re.sub("include .*;", "", web.redirect.read_text()))
    web.nginx.reload()
    before = web.snapshot()
    planned = json.loads(run(*web.command("sync", "--dry-run", "--json"), env=web.env).stdout)
    assert planned == {"event": "planned", "step": "configure", "file": str(web.redirect)}
    assert web.snapshot() == before
    done = json.loads(run(*web.command("sync", "--json"), env=web.env).stdout)
    assert done == {"event": "configured", "changed": True, "file": str(web.redirect)}
    assert web("sync", "--json") == ""


def test_a_first_site_without_a_listener_for_challenges(group):
    web = group.add_server()
    web.redirect.write_text(f"server {{ listen 127.0.0.1:{web.port}; }}")
    web.start()
    group.join(web)
    add = ("site", "add", NEW, "--wait=1s", group.state)
    assert '"temporary"' in group.admin(*add, "--json", code=3)
    group.web("sync")
    cause = f"NGINX does not listen on port {group.pebble.challenge_port}"
    assert cause in web("sync", code=2) and cause in server_status(web, 2)
    assert cause in group.admin(*add, code=3).partition(f"{web.name} reports: ")[2]


def test_removing_a_server_names_the_hosts_that_share_its_credential(group):
    web = group.web
    run("unshare", "--uts", "sh", "-c", 'hostname clone7 && exec "$@"', "sh", *web.command("sync"), env=web.env)
    assert re.search("warning: these hosts .*clone7", group.admin("server", "remove", web.name, "--yes"))
    group.admin("server", "remove", web.name, "--yes", code=5)
    assert '"changed" : false' in group.admin("server", "remove", web.name, "--yes", "--if-exists", "--json")


@pytest.mark.parametrize("is_copy", [False, True], ids=["added name", "copied block"])
def test_a_name_that_the_certificate_lacks(group, is_copy):
    web = group.web
    block = web.root / "sites" / HOST
    text = block.read_text()
    names = NEW if is_copy else f"{HOST} {NEW} localhost 10.0.0.1 web1.internal"
    block.write_text(text * is_copy + text.replace(f"server_name {HOST}", f"server_name {names}"))
    web.nginx.reload()
    command = advised(assert_noticed(group, NEW, sync_code=2), "site add")
    assert command[2:] == [HOST, NEW] and NEW in output_of(web.doctor())
    run(group.binaries.kmsctl, *command, "--wait=0s", group.state, env=group.env, check=False)
    web("sync", code=2)
    group.renewer("renewer", "run")
    assert_healthy(group)
    web.served(NEW)


def test_a_lost_include(group):
    (group.web.root / "sites/more").write_text(f"include {group.folder}/options.conf;")
    assert "Restore that file" in assert_noticed(group, "options.conf", sync_code=2)
    assert "restart   failure" in group.renewer("status", code=2)
    assert "still use" in group.admin("site", "remove", HOST, "--yes", code=1)
    (group.folder / "options.conf").touch()
    group.web.nginx.reload()
    assert_healthy(group)


def test_a_deleted_block_does_not_hide_a_lost_log_folder(group):
    web = group.web
    block = (web.root / "sites" / HOST).rename(group.folder / "block")
    # NGINX still serves the site, so this is only a warning.
    assert "the next reload ends the site" in server_status(web, 0)
    (web.root / "sites/log").write_text(f"access_log {group.folder}/logs/access.log;")
    assert_noticed(group, "logs/access.log", sync_code=2)
    (group.folder / "logs").mkdir()
    block.rename(web.root / "sites" / HOST)
    web.nginx.reload()
    assert_healthy(group)


def test_a_chain_of_an_untrusted_root(group, pebble, tmp_path):
    with Pebble(tmp_path / "other", challenge_port=pebble.challenge_port) as other:
        group.front.pebble = other
        for account in (tmp_path / "renewer").rglob("account.json"):
            account.unlink()
        group.renewer("renewer", "run", "--site", HOST, "--force", code=6)
        assert "--allow-downgrade" in group.renewer("status", code=2)
        group.renewer("cert", "renew", "--site", HOST, "--force", "--allow-downgrade")
        assert_healthy(group)


def test_a_replaced_api_key(group):
    web, new = group.web, group.folder / "new-key"
    group.admin("app", "reset-key", web.name, "--keep-old=1h", "--output", new)
    assert "Write the new API key to" in assert_noticed(group, "credential expires")
    new.replace(web.settings.with_name("api-key"))
    web.nginx.reload()
    assert_healthy(group)

    group.admin("app", "reset-key", f"{group.name}-renewer", "--keep-old=1h", "--output", new)
    command = advised(group.renewer("status", code=2), "renewer setup")
    group.admin(*command, group.state, "--no-timer")
    assert_healthy(group)


def test_a_key_with_a_deactivation_date(group):
    kid = group.kms.json("key", "show", group.keys()[0])["kid"]
    end = NOW + DAY
    group.kms.ask("PATCH", f"/crypto/v1/keys/{kid}", {"deactivation_date": f"{end:%Y%m%dT%H%M%SZ}"})
    assert "new key" in assert_noticed(group, "before its certificate")
    group.renewer("site", "rotate", HOST)
    assert_healthy(group)


def test_a_site_with_a_key_file_expires(group):
    web, key = group.web, make_key()
    files = web.pair(NEW, key=key)
    valid = files[1].read_bytes()
    files[1].write_bytes(pem(web.ca.issue(NEW, key, begin=NOW - 88 * DAY, end=NOW + DAY)))
    web.add_site(NEW, files)
    assert_noticed(group, "valid only until")
    files[1].write_bytes(valid)
    web.nginx.reload()
    assert_healthy(group)


def test_only_a_lasting_outage_of_the_ca_fails(group, tmp_path):
    def findings(code):
        answers = json.loads(group.renewer("status", "--json", code=code))["answers"]
        return {one.get("kind") or one["question"]: one["level"] for answer in answers for one in answer["findings"]}

    working = group.front.rewrite
    group.front.rewrite = lambda path, status, headers, body: (503, headers, body)
    assert findings(0).items() >= {"short-outage": "warning", "serving": "ok", "restart": "ok"}.items()
    clock = Clock(tmp_path / "clock")
    group.env |= clock.environment
    for hours in (2, 7):
        clock.advance(hours * 3600)
        group.renewer("renewer", "run")
    assert findings(2)["renewal-blocked"] == "failure" and "HTTP status 503" in group.admin("status", code=2)
    group.front.rewrite = working
    group.renewer("renewer", "run")
    group.admin("status")


def test_an_undo_is_reported(group):
    group.web.adopt("--undo")
    assert "Removed" in group.admin("site", "remove", HOST, "--yes")
