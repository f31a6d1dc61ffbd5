"""Events from outside fail the status of the web server and of its renewer, and the printed remedy repairs them."""

import json
import re
import shlex
from datetime import UTC, datetime
from types import SimpleNamespace

import pytest
from managed import pem
from server_group import ServerGroup

from certificates import HOST
from kms import running_kms
from kmsd_checks.fake_clock import Clock
from processes import clean_environment, output_of, run
from services.pebble import Pebble, PebbleFront
from tls_material import DAY, NOW, make_key

pytestmark = pytest.mark.slow

NEW = "new.example.com"


@pytest.fixture(scope="module")
def pebble(tmp_path_factory):
    with Pebble(tmp_path_factory.mktemp("acme") / "pebble") as ca:
        yield ca


@pytest.fixture
def group(binaries, nginx_module, pebble, tmp_path):
    with running_kms(binaries, tmp_path / "kms") as kms:
        backend = SimpleNamespace(server=kms, environment={})
        with ServerGroup(binaries, nginx_module, backend, pebble, tmp_path) as group:
            group.front = group.enter_context(PebbleFront(pebble))
            group.directory = f"{group.front.url}/directory"
            group.web = group.add_certbot_server()
            group.env = clean_environment(HOME=str(tmp_path), **group.trust)
            group.set_up_renewer()
            group.balance()
            group.join(group.web)
            renewer(group, "renewer", "run")
            assert_healthy(group)
            yield group


def renewer(group, *arguments, code=0):
    """Runs kmsctl as root on the renewer, without a login."""
    result = run(group.binaries.kmsctl, *arguments, group.state, env=group.env, check=False, timeout=300)
    assert result.returncode == code, output_of(result)
    return output_of(result)


def server_status(web, code):
    result = run(web.binaries.kmsctl, "status", "--nginx-conf", web.nginx.configuration, env=web.env, check=False)
    assert result.returncode == code, output_of(result)
    return output_of(result)


def assert_healthy(group):
    group.web("sync")
    for output in (server_status(group.web, 0), renewer(group, "status")):
        assert not re.search(r"(?m)^(?!backup)\w+ +warning +(?!lego runs as root)\S", output), output


def assert_noticed(group, words, sync_code=0):
    """Returns the server's status."""
    own = server_status(group.web, 2)
    group.web("sync", code=sync_code)
    for output in (own, renewer(group, "status", code=2), group.admin("status", code=2)):
        assert words in output
    return own


def advised(output, words):
    return shlex.split(re.search(f"`kmsctl ({words}[^`]*)`", output)[1])


def test_a_name_that_leads_elsewhere(group, pebble):
    proof = f"the last proven order was on {datetime.now(UTC):%Y-%m-%d}"
    assert proof in renewer(group, "status", "--json") and proof in group.admin("status")
    pebble.resolve(HOST, "127.0.0.9")
    try:
        renewer(group, "site", "renew", HOST, "--dry-run", code=6)
    finally:
        pebble.resolve(HOST, None)
    assert "in a test order" in group.admin("status", code=2)
    renewer(group, *advised(renewer(group, "status", code=2), "site renew"))
    assert_healthy(group)


@pytest.mark.parametrize("is_copy", [False, True], ids=["added name", "copied block"])
def test_a_name_that_the_certificate_lacks(group, is_copy):
    web = group.web
    block = web.root / "sites" / HOST
    text = block.read_text()
    names = NEW if is_copy else f"{HOST} {NEW} localhost 10.0.0.1 web1.internal"
    block.write_text(text * is_copy + text.replace(f"server_name {HOST}", f"server_name {names}"))
    web.nginx.reload()
    command = advised(assert_noticed(group, NEW), "site add")
    assert command[2:] == [HOST, NEW] and NEW in output_of(web.doctor())
    run(group.binaries.kmsctl, *command, "--wait=0s", group.state, env=group.env, check=False)
    web("sync")
    renewer(group, "renewer", "run")
    assert_healthy(group)
    web.served(NEW)


def test_a_lost_include(group):
    (group.web.root / "sites/more").write_text(f"include {group.folder}/options.conf;")
    assert "Restore that file" in assert_noticed(group, "options.conf", sync_code=2)
    assert "restart   failure" in renewer(group, "status", code=2)
    assert "still use" in group.admin("site", "remove", HOST, "--yes", code=1)
    (group.folder / "options.conf").touch()
    assert_healthy(group)


def test_a_deleted_block_does_not_hide_a_lost_log_folder(group):
    web = group.web
    block = (web.root / "sites" / HOST).rename(group.folder / "block")
    assert_noticed(group, "no server block uses", sync_code=2)
    (web.root / "sites/log").write_text(f"access_log {group.folder}/logs/access.log;")
    assert_noticed(group, "logs/access.log", sync_code=2)
    (group.folder / "logs").mkdir()
    block.rename(web.root / "sites" / HOST)
    assert_healthy(group)


def test_a_chain_of_an_untrusted_root(group, pebble, tmp_path):
    with Pebble(tmp_path / "other", challenge_port=pebble.challenge_port) as other:
        group.front.pebble = other
        for account in (tmp_path / "renewer").rglob("account.json"):
            account.unlink()
        renewer(group, "renewer", "run", "--site", HOST, "--force", code=6)
        assert "--allow-downgrade" in renewer(group, "status", code=2)
        renewer(group, "cert", "renew", "--site", HOST, "--force", "--allow-downgrade")
        assert_healthy(group)


def test_a_replaced_api_key(group):
    web, new = group.web, group.folder / "new-key"
    group.admin("app", "reset-key", web.name, "--keep-old=1h", "--output", new)
    assert "Install the new API key" in assert_noticed(group, "credential expires")
    new.replace(web.settings.with_name("api-key"))
    web.nginx.reload()
    assert_healthy(group)

    group.admin("app", "reset-key", f"{group.name}-renewer", "--keep-old=1h", "--output", new)
    command = advised(renewer(group, "status", code=2), "renewer setup")
    group.admin(*command, group.state, "--no-timer")
    assert_healthy(group)


def test_a_key_with_a_deactivation_date(group):
    kid = group.kms.json("key", "show", group.keys()[0])["kid"]
    end = NOW + DAY
    group.kms.ask("PATCH", f"/crypto/v1/keys/{kid}", {"deactivation_date": f"{end:%Y%m%dT%H%M%SZ}"})
    assert "new key" in assert_noticed(group, "before its certificate")
    renewer(group, "site", "rotate", HOST)
    assert_healthy(group)


def test_a_site_with_a_key_file_expires(group):
    web, key = group.web, make_key()
    files = web.pair(NEW, key=key)
    valid = files[1].read_bytes()
    files[1].write_bytes(pem(web.ca.issue(NEW, key, begin=NOW - 88 * DAY, end=NOW + DAY)))
    web.add_site(NEW, files)
    assert_noticed(group, "valid only until")
    files[1].write_bytes(valid)
    assert_healthy(group)


def test_only_a_lasting_outage_of_the_ca_fails(group, tmp_path):
    def findings(code):
        answers = json.loads(renewer(group, "status", "--json", code=code))["answers"]
        return {one.get("kind") or one["question"]: one["level"] for answer in answers for one in answer["findings"]}

    working = group.front.rewrite
    group.front.rewrite = lambda path, status, headers, body: (503, headers, body)
    assert findings(0).items() >= {"short-outage": "warning", "serving": "ok", "restart": "ok"}.items()
    clock = Clock(tmp_path / "clock")
    group.env |= clock.environment
    for hours in (2, 7):
        clock.advance(hours * 3600)
        renewer(group, "renewer", "run")
    assert findings(2)["renewal-blocked"] == "failure" and "HTTP status 503" in group.admin("status", code=2)
    group.front.rewrite = working
    renewer(group, "renewer", "run")
    group.admin("status")


def test_an_undo_is_reported(group):
    group.web.adopt("--undo")
    assert "Removed" in group.admin("site", "remove", HOST, "--yes")
