"""The renewer's test orders, its rule for imported keys, and its record."""

import base64
import json
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest
from legos import install_lego
from renewer_host import ReportingServer, key_digest, names_of

from advice import advised
from processes import wait_until
from tls_material import key_der, make_key

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("set_up_host")]

WWW = "www.example.com"
KEY = "www-example-com"


def listed(host, code=0):
    """As root on the renewer, without a login."""
    return host.site("list", env=host.timer_env, code=code)


def proven(host):
    """Runs the renewer."""
    return sum(row["proven"] for row in json.loads(host.renew("--json"))["sites"])


def test_a_new_site_is_tested_once_and_a_failure_stays_visible(host):
    old = host.adopt(WWW)
    assert "has not reported a successful order" in listed(host)
    host.unanswered.add(WWW)
    for _ in range(2):
        output = host.renew(code=6)
        assert "in a test order, the CA reports unauthorized" in output
    assert "the CA reports unauthorized" in listed(host, code=2)
    host.unanswered.clear()
    host(*advised(output, "kmsctl site renew"), "--state", host.state, env=host.timer_env)
    issued = host.pebble.issued()
    assert "successful order" not in listed(host) and host.renew() == ""
    assert (host.stored(KEY), host.pebble.issued()) == (old, issued)
    assert set(host.objects()) == {KEY, f"{KEY}-cert", "web-renewer"}


def test_changed_settings_are_tested_for_the_sites_that_use_them(host):
    dns = host.dns_options()
    host.setup(*dns)
    host.adopt(WWW)
    host.adopt("dns.example.com", needsDNS=True)
    assert proven(host) == 2
    host.options_file.write_text(host.options_file.read_text().replace("EXEC_PATH", "#"))
    output = host.renew(code=6)
    assert str(host.options_file) in output and WWW not in output
    repeat = ("renewer", "setup", "--group=web", "--no-timer", "--state", host.state)
    assert "no longer gets --dns exec, --dns.disable-cp" in host(*repeat, "--", *dns[3:5])
    assert "has no DNS provider" in host.renew(code=2)


def test_tests_wait_for_the_adoptions(host):
    first, second = ReportingServer(host, "web1"), ReportingServer(host, "web2")
    host.adopt(WWW)
    first.report()
    assert proven(host) == 0
    second.report()
    assert proven(host) == 1


def test_a_profile_that_lego_lacks(host, monkeypatch):
    monkeypatch.chdir(host.folder)
    host.adopt(WWW, profile="tlsserver")
    host.adopt("shop.example.com", preferredProfile="tlsserver")
    output = host.renew(code=6)
    assert "shop.example.com" not in output and "the installed lego lacks" in output
    assert not (host.folder / ".lego").exists()
    host(*advised(output, "kmsctl site add"), "--state", host.state)
    assert proven(host) == 2


def test_the_first_renewal_replaces_an_imported_key(host):
    key = make_key()
    body = {
        "name": KEY,
        "obj_type": "EC",
        "group_id": host.kms.group_id,
        "value": base64.b64encode(key_der(key)).decode(),
    }
    old = host.kms.ask("PUT", "/crypto/v1/keys", body | {"key_ops": ["SIGN", "EXPORT", "APPMANAGEABLE"]})
    host.store_chain(KEY, host.ca.issue(WWW, key), host.kms.group_id)
    assert "replaced the imported key" in host.site("renew", WWW)
    new = host.objects()[KEY]
    assert new["origin"] == "FortanixHSM" and "EXPORT" not in new["key_ops"]
    assert host.stored(KEY).public_key() != key.public_key()
    host.renew()
    assert "deactivation_date" in host.kms.ask("GET", f"/crypto/v1/keys/{old['kid']}")
    host.site("renew", WWW)
    assert host.objects()[KEY]["kid"] == new["kid"]


def test_a_key_that_the_renewer_cannot_replace_gets_no_certificate(host):
    old, issued = host.adopt(WWW, manageable=False), host.pebble.issued()
    assert "APPMANAGEABLE" in host.renew(code=6)
    output = host.site("renew", WWW, code=1)
    assert host.pebble.issued() == issued
    host(*advised(output, "kmsctl site rotate"), "--state", host.state)
    assert key_digest(host.stored(KEY)) != key_digest(old) and host.renew() == ""


def test_a_pinned_key_stays_also_on_a_new_machine(host):
    pinned, other = host.adopt(WWW, days_left=10), host.adopt("shop.example.com", days_left=10)
    assert "has no site" in host.setup("--imported-keys=keep", "--site=typo.example.com", code=5)
    host.setup("--imported-keys=keep", "--site", WWW)
    host.setup("--replace", state=host.folder / "new")
    assert host.renew(state=host.folder / "new").count("renewed") == 2
    assert key_digest(host.stored(KEY)) == key_digest(pinned)
    assert key_digest(host.stored("shop-example-com")) != key_digest(other)


def test_a_site_with_a_fallback_keeps_its_key_until_the_administrator_decides(host):
    old = host.adopt(WWW, days_left=10)
    ReportingServer(host, "web1").report({KEY: old}, fallback=True)
    assert "a fallback KMS would lack a new one" in host.renew()
    assert host.stored(KEY) != old and key_digest(host.stored(KEY)) == key_digest(old)
    host.setup("--imported-keys=replace")
    host.site("renew", WWW)
    assert key_digest(host.stored(KEY)) != key_digest(old)


def test_the_record_has_one_rule_and_is_no_key(host):
    forged = {"custom_metadata": {"kms-renewer": json.dumps(host.record() | {"thumbprint": "A" * 43})}}
    forged["group_id"] = host.kms.group_id
    host.kms.ask("POST", "/crypto/v1/keys", forged | {"name": "a", "obj_type": "EC", "elliptic_curve": "NistP256"})
    host("key", "rotate", "a")
    assert host.renew() == "" and "web-renewer" not in host("key", "list")
    for command in (("delete", "--yes"), ("revoke", "--yes"), ("disable",), ("rotate",), ("show",)):
        assert "kmsctl renewer remove --group web" in host("key", *command, "web-renewer", code=1)
    second = host.kms.ask("PUT", "/crypto/v1/keys", forged | {"name": "b", "obj_type": "OPAQUE", "value": "AA=="})
    for output in (host.renew(code=1), host.setup(code=1)):
        assert second["kid"] in output and "web-renewer" in output
    host("key", "delete", second["kid"], "--yes")
    assert host.renew() == ""


def test_only_the_named_name_goes(host):
    host.site("add", WWW, "old.example.com")
    assert "--key www-example-com-rsa" in host.site("add", WWW, "--key-type=RSA-2048", code=1)
    host.site("add", WWW, "old.example.com", "--key-type=RSA-2048", f"--key={KEY}-rsa")
    before = set(host.objects())
    output = host("site", "remove", "old.example.com", "--yes", "--force", code=1)
    assert set(host.objects()) == before
    host.unanswered.add("old.example.com")
    drop = (*advised(output, "kmsctl site renew"), "--state", host.state)
    host(*drop, env=host.timer_env)
    assert names_of(host.stored(KEY)) == names_of(host.stored(f"{KEY}-rsa")) == {WWW} and host.renew() == ""
    assert "does not have the name" in host(*drop, code=5)
    assert "no name left" in host.site("renew", WWW, "--drop", WWW, code=1)
    assert {row["key"] for row in host.json("cert", "list", WWW)} == {KEY, f"{KEY}-rsa"}
    output = host.site("add", WWW, "a.example.com", "--key", KEY)
    host(*advised(output, "kmsctl site add"), "--state", host.state)
    assert names_of(host.stored(f"{KEY}-rsa")) == {WWW, "a.example.com"}
    output = host("site", "remove", KEY, "--yes")
    assert "a.example.com" in output and f"site remove {KEY}-rsa" in output


def test_a_slow_order_does_not_hold_up_the_others(host):
    slow, other = host.adopt("slow.example.com", days_left=5), host.adopt(WWW, days_left=10)
    go = host.folder / "go"
    wait = f'case "$*" in *slow-example*) until [ -e {go} ]; do sleep 0.2; done;; esac; exec /usr/bin/lego "$@"'
    install_lego(host.folder, host.timer_env, f"sh -c '{wait}' sh")
    command = (host.binaries.kmsctl, "renewer", "run", "--state", host.state)
    with subprocess.Popen(command, env=host.timer_env, stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as renewer:
        try:
            wait_until(lambda: host.stored(KEY) != other, "the other site's renewal", interval=0.5)
            host.site("add", "new.example.com")
            assert host.stored("slow-example-com") == slow
        finally:
            go.touch()
        assert b"at most an hour" in renewer.stdout.read()
    assert renewer.returncode == 0 and host.stored("slow-example-com") != slow


def test_a_reused_validation_proves_nothing(host):
    host.site("add", WWW, "old.example.com")
    assert proven(host) == 1
    host.unanswered.add("old.example.com")
    host.setup("--", "--user-agent=new-settings")
    host.site("renew", WWW)
    assert "has not reported a successful order" in listed(host)
    output = host.renew(code=6)
    assert "unauthorized for old.example.com:" in output
    host(*advised(output, f"kmsctl site renew {KEY} --drop"), "--state", host.state)
    assert proven(host) == 1 and names_of(host.stored(KEY)) == {WWW}


def test_a_wrong_dns_token_fails_the_next_test(host):
    host.setup(*host.dns_options())
    host.site("add", WWW)
    host.site("renew", WWW, "--dry-run")
    host.options_file.write_text(host.options_file.read_text().replace("ZONE_TOKEN", "MISTYPED"))
    assert f"for {WWW}" in host.renew(code=6)
    output = host("status", "--state", host.state, env=host.timer_env, code=2)
    assert str(host.options_file) in output and "above" not in output


def test_a_chain_that_cannot_be_stored_fails_status(host):
    host.adopt(WWW, days_left=25)
    host.setup("--imported-keys=keep")
    go, issued = host.folder / "go", host.pebble.issued() + 1
    wait = f'/usr/bin/lego "$@" || exit; case "$*" in *--csr*) until [ -e {go} ]; do sleep 0.2; done;; esac'
    install_lego(host.folder, host.timer_env, f"sh -c '{wait}' sh")
    with ThreadPoolExecutor() as pool:
        renewal = pool.submit(host.renew, code=1)
        try:
            wait_until(lambda: host.pebble.issued() == issued, "the order")
            host("app", "update", "web-renewer", "--group", "web=SIGN")
        finally:
            go.touch()
    renewal.result()
    host("app", "update", "web-renewer", "--group", "web=SIGN,CREATE_SOBJECTS,ROTATE_SOBJECTS,REVOKE_SOBJECTS")
    assert f"{KEY}-cert" in host("status", "--quiet", "--state", host.state, env=host.timer_env, code=2)
    assert "renewed" in host.renew() and host.pebble.issued() == issued
    assert host("status", "--quiet", "--state", host.state, env=host.timer_env) == ""


def test_a_wildcard_replaces_the_names_that_it_covers(host):
    host.setup(*host.dns_options())
    host.site("add", WWW, "a.b.example.com")
    for _ in range(2):
        host.site("add", WWW, "*.example.com")
        assert names_of(host.stored(KEY)) == {"*.example.com", "a.b.example.com"}
    host.site("add", "www.example.org", "*.example.org")
    assert names_of(host.stored("www-example-org")) == {"*.example.org"}


def test_a_ca_that_always_skips_the_challenges(host):
    """Commercial CAs validate an account's domains in advance. Here, lego only keeps its validations."""
    host.site("add", WWW)
    keep = 'for word; do shift; case $word in --always-deactivate*) ;; *) set -- "$@" "$word";; esac; done'
    install_lego(host.folder, host.timer_env, f"sh -c '{keep}; exec /usr/bin/lego \"$@\"' sh")
    host.setup("--", "--user-agent=new-settings")
    assert "without challenges" in host.renew()
    issued = host.pebble.issued()
    assert (proven(host), host.pebble.issued()) == (0, issued)
