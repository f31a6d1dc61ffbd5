"""`kmsctl renewer`, with kmsd, lego and Pebble."""

import dataclasses
import json
import shutil
import stat

import pytest
from fleet import metrics
from legos import install_lego, lego_command
from renewer_host import ReportingServer, key_digest, names_of

from advice import advised
from tls_material import written

pytestmark = pytest.mark.slow

reports = pytest.mark.kmsd_only("DSM keeps no reports")


def files(folder) -> dict:
    return {path: path.read_bytes() for path in folder.rglob("*") if path.is_file()}


def test_setup_is_repeatable_and_grants_little(host):
    first = host.setup()
    assert first["changed"] and first["group_created"] and first["thumbprint"] == host.record()["thumbprint"]
    host("server", "add", "web1", "--group", "web")
    assert all(stat.S_IMODE(path.stat().st_mode) & 0o077 == 0 for path in [host.state, *host.state.rglob("*")])
    before = files(host.state), host.objects()
    assert host.setup() == first | {"changed": False, "group_created": False}
    assert (files(host.state), host.objects()) == before

    assert host.setup("--http-port", "8080")["changed"]
    assert not host.setup()["changed"] and host.record()["httpPort"] == 8080
    assert host.setup(*host.dns_options())["changed"] and host.record()["usesDNS"]
    assert host.setup("--")["changed"] and not host.record()["usesDNS"]
    assert host.record()["thumbprint"] == first["thumbprint"]

    host.adopt("a.example.com")
    host("group", "create", "other")
    host("key", "generate", "foreign", "--type", "ec", "--group", "other", "--manageable")
    as_app = ["--api-key-file", next(host.state.glob("*/api-key"))]
    host("key", "rotate", "foreign", *as_app, code=5)
    host("key", "delete", "a-example-com", "--yes", *as_app, code=1)
    host("key", "revoke", "web-renewer", "--yes", *as_app, code=1)
    assert "only a user" in host.setup(*as_app, code=1)


def test_setup_checks_before_it_changes_anything(host, tmp_path):
    host.to_ca.is_cut = True
    assert "cannot reach its CA" in host.setup(code=6)
    host.to_ca.is_cut = False
    path, host.env["PATH"] = host.env["PATH"], str(tmp_path)
    assert "apt install lego" in host.setup(code=6)
    # Ubuntu 22.04's lego 4.1 lacks this option, and lego 5.2 ignores it.
    without_option = f'without() {{ {lego_command("debian")} "$@" | grep -v always-deactivate; }}; without'
    for name, command in (("4.1", without_option), ("5.2", lego_command("5.2.0"))):
        (tmp_path / name).mkdir()
        host.env["PATH"] = path
        install_lego(tmp_path / name, host.env, command)
        assert "lego's own release" in host.setup(code=6)
    host.env["PATH"] = path
    with_timer = ["renewer", "setup", "--group", "web", "--state", host.state]
    assert "--acme-email" in host(*with_timer, code=2)
    assert "--no-timer" in host(*with_timer, "--acme-email", "a@example.com", code=2)
    assert "web servers answer" in host.setup("--", "--http", code=64)
    assert not host.state.exists() and host.json("group", "list") == []
    assert "has no renewer" in host.renew(code=2)

    # Only a user's object can name the account.
    host("group", "create", "web")
    host("app", "create", "importer", "--group", "web=CREATE_SOBJECTS")
    body = {"name": "web-renewer", "obj_type": "OPAQUE", "value": "AA=="}
    host.kms.ask("PUT", "/crypto/v1/keys", body, host.bearer(host("app", "show-key", "importer").strip()))
    assert "is not this group's renewer record" in host.setup(code=1)


def test_only_due_sites_are_renewed_and_a_failure_stops_no_other(host, pebble):
    host.setup("--imported-keys=keep")
    old = {
        "due": host.adopt("due.example.com", days_left=20, manageable=False),
        "fresh": host.adopt("fresh.example.com"),
        "manual": host.adopt("manual.example.com", days_left=5, renewal="manual"),
        "own": host.adopt("own.example.com", days_left=5, renewal="server"),
        "broken": host.adopt("broken.example.com", days_left=10),
        "rotated": host.adopt("rotated.example.com"),
    }
    host("key", "rotate", "rotated-example-com")
    host.unanswered.add("broken.example.com")
    issued = pebble.issued()
    output = host.renew("--metrics-file", host.folder / "run.prom", code=6)
    assert "1 of 4 sites failed: broken.example.com" in output and "behind the load balancer" in output
    new = {name: host.stored(f"{name}-example-com") for name in old}
    # The fresh site gets a test order.
    assert {name for name in old if new[name] != old[name]} == {"due", "rotated"} and pebble.issued() == issued + 3
    assert key_digest(new["due"]) == key_digest(old["due"]) and key_digest(new["rotated"]) != key_digest(old["rotated"])
    assert 'kms_renewal_success{key="broken-example-com"} 0' in (host.folder / "run.prom").read_text()

    assert "load balancer" in host.renew(code=6) and "load balancer" in host.renew(code=6)
    host.unanswered.clear()
    assert "the next one waits" in host.renew(code=6)
    assert "renewed" in host.renew("--site", "broken.example.com", "--force")
    assert host.renew("--metrics-file", host.folder / "run.prom") == ""
    assert metrics(host.folder / "run.prom")["kms_renewal_success"] == 1
    assert json.loads(host.renew("--json"))["changed"] is False and pebble.issued() == issued + 4
    host.renew("--site", "manual.example.com", code=5)


def test_an_idle_run_asks_the_ca_about_few_sites(host, size):
    host.setup()
    group, count = host.kms.group_id, size(short=55, whole=1_000)
    for number in range(count):
        host.adopt(f"s{number}.example.com", group_id=group)
    responses = []
    host.to_ca.on_response = lambda: responses.append(1)
    # Each test order fails immediately, and is counted.
    orders = host.folder / "orders"
    install_lego(host.folder, host.timer_env, f'case "$*" in *--csr*) echo >>{orders}; exit 1;; esac; /usr/bin/lego')
    assert f"5 of {count} sites failed" in host.renew(code=6)
    assert 0 < len(list(host.state.glob("*/kmsctl-renew/*.json"))) <= max(10, count // 48) + 5
    for _ in range(max(9, count // max(10, count // 48))):
        host.renew(code=6)
    responses.clear()
    assert f"50 of {count} sites failed" in host.renew(code=6)
    assert responses == [] and len(orders.read_text()) == 50


def test_only_the_state_directory_is_written_to(host):
    """As in a pod with a read-only root file system."""
    host.state.mkdir()
    script = f"""#!/bin/sh -e
        mount --rbind /tmp /tmp && mount --rbind /run /run && mount --bind {host.state} {host.state}
        for path in / /tmp /run; do mount -o remount,bind,ro $path; done
        for path in /etc /var/lib /tmp /run {host.folder}; do test ! -w $path; done
        exec {host.binaries.kmsctl} "$@"
    """
    inside = written(host.folder / "inside", script.encode())
    wrapper = written(host.folder / "kmsctl", f'#!/bin/sh\nexec unshare -m sh -e {inside} "$@"\n'.encode())
    wrapper.chmod(0o755)
    host.binaries = dataclasses.replace(host.binaries, kmsctl=wrapper)
    host.setup()
    host.site("add", "www.example.com")
    assert "renewed" in host.renew("--site", "www.example.com", "--force")
    assert len(list(host.state.iterdir())) == 1


def test_damaged_settings_stop_only_their_group(host):
    first = host.setup(group="broken")
    (settings,) = host.state.glob("*/renewer.json")
    settings.write_bytes(settings.read_bytes()[:100])
    host.setup()
    host.adopt("www.example.com", days_left=10)
    output = host.renew(code=2)
    assert f"{settings} is damaged" in output and "www.example.com: renewed" in output
    assert host.setup(group="broken")["thumbprint"] == first["thumbprint"] and host.renew() == ""


def test_two_groups_and_removal(host):
    host.setup(group="shop")
    host.site("add", "shop.example.com")
    host.setup()
    assert "several groups" in host.site("add", "www.example.com", code=2)
    host.site("add", "www.example.com", "--group", "web")
    assert {row["group"] for row in json.loads(host.renew("--json"))["sites"]} == {"web", "shop"}

    remove = ["renewer", "remove", "--group", "shop", "--state", host.state, "--yes"]
    assert host.json(*remove) == {"group": "shop", "unrenewed_sites": ["shop.example.com"], "changed": True}
    assert "has no renewer" in host(*remove, code=5) and not host.json(*remove, "--if-exists")["changed"]
    assert len(list(host.state.iterdir())) == 1 and "shop-renewer" not in host.objects()
    assert [app["name"] for app in host.json("app", "list")] == ["web-renewer"]
    assert "renewed" in host.renew("--site", "www.example.com", "--force")


def test_another_machine_replaces_the_renewer(host):
    first, other = host.setup(), host.folder / "other"
    host.site("add", "www.example.com")
    assert "--replace" in host.setup(state=other, code=1) and not other.exists()
    assert host.setup("--replace", state=other)["thumbprint"] != first["thumbprint"]
    assert not host.setup("--replace", state=other)["changed"]
    assert "the KMS rejects the renewer" in host.renew(code=4)
    assert "renewed" in host.renew("--site", "www.example.com", "--force", state=other)
    assert "--replace" in host.setup(code=1)


def test_a_new_credential_keeps_the_addresses(host):
    host.setup()
    host("app", "update", "web-renewer", "--address", "192.0.2.1")
    other = host.folder / "other"
    assert "kmsctl app update APP --address" in host.setup("--replace", state=other, code=1)
    host("app", "update", "web-renewer", "--address", "127.0.0.1")
    for option in ("--replace", "--new-account"):
        host.setup(option, state=other)
        (app,) = (one for one in host.kms.ask("GET", "/sys/v1/apps") if one["name"] == "web-renewer")
        assert app["ip_address_policy"] == {"whitelist": ["127.0.0.1"]}


def test_a_new_account_after_a_break_in(host, pebble):
    first = host.setup()
    host.site("add", "www.example.com")
    old, stolen = host.stored("www-example-com"), shutil.copytree(host.state, host.folder / "stolen")
    host("app", "update", "web-renewer", "--disable-login")
    assert "--new-account" in host.setup(code=1)
    assert host.setup("--new-account")["thumbprint"] != first["thumbprint"]
    host.renew(state=stolen, code=4)
    # Pebble lets only the former account revoke its certificate.
    host.site("rotate", "www.example.com", "--compromised", "--again", "--force", "--yes")
    assert pebble.status(old.serial_number)["Status"] == "Revoked"


def test_a_lost_account_key_is_never_replaced_silently(host, pebble):
    host.setup()
    host.adopt("www.example.com", days_left=10)
    next(host.state.glob("*/accounts/*/*.key")).unlink()
    issued = pebble.issued()
    output = host.renew(code=2)
    assert "--new-account" in host.setup(code=2) and pebble.issued() == issued
    host(*advised(output, "kmsctl renewer setup"), "--state", host.state, "--no-timer")
    host.thumbprint = host.record()["thumbprint"]
    assert "renewed" in host.renew()


@pytest.mark.kmsd_only("it restores kmsd")
def test_a_restored_kmsd(host):
    host.setup()
    old = host.adopt("www.example.com", days_left=10)
    host.kms.stop()
    backup = shutil.copytree(host.kms.data, host.folder / "backup")
    assert "cannot reach the KMS" in host.renew(code=3)
    host.kms.start()
    host.setup("--new-account")
    host.renew()
    host.kms.stop()
    shutil.rmtree(host.kms.data)
    shutil.copytree(backup, host.kms.data)
    host.kms.start()
    assert host.stored("www-example-com") == old
    output, thumbprint = host.renew(code=4), host.thumbprint
    host(*advised(output, "kmsctl renewer setup"), "--state", host.state, "--no-timer")
    assert host.record()["thumbprint"] == thumbprint and "renewed" in host.renew()


def test_dns_credentials_per_site(host):
    host.setup(*host.dns_options())
    (host.folder / "renewer.d").mkdir()
    written(host.folder / "renewer.d/wild.example.com.conf", b"ZONE_TOKEN=own\n")
    host.unanswered |= {"wild.example.com", "dns.example.com"}
    host.site("add", "*.wild.example.com")
    host.adopt("dns.example.com", days_left=10, needsDNS=True)
    host.adopt("http.example.com", days_left=10)
    assert host.renew().count("renewed") == 2
    expected = {"_acme-challenge.wild.example.com. own", "_acme-challenge.dns.example.com. shared"}
    assert set((host.folder / "tokens").read_text().splitlines()) == expected
    assert names_of(host.stored("wild-example-com")) == {"*.wild.example.com"}


@pytest.mark.parametrize("version", ["newest", "5.3.1"])
def test_other_legos_register_the_same_account(host, version):
    install_lego(host.folder, host.env, lego_command(version))
    host.setup()
    host.site("add", "www.example.com")
    host.site("add", "shop.example.com")
    host("cert", "revoke", "--site", "www.example.com", "--state", host.state, "--yes")


@reports
def test_orders_wait_for_the_servers_and_the_run_is_reported(host, pebble):
    host.setup()
    web1, web2 = ReportingServer(host, "web1"), ReportingServer(host, "web2")
    host.adopt("www.example.com", days_left=10)
    issued = pebble.issued()
    assert json.loads(host.renew("--json"))["sites"][0]["waiting_for"] == ["web1", "web2"]
    web1.report()
    web2.report(thumbprint="A" * 43)
    assert host.renew() == "" and json.loads(host.renew("--json"))["sites"][0]["waiting_for"] == ["web2"]
    assert pebble.issued() == issued

    # A server that goes on with a false report cannot stop renewals.
    record = next(host.state.glob("*/kmsctl-renew/www*.json"))
    content = json.loads(record.read_text())
    record.write_text(json.dumps(content | {"waitingSince": content["waitingSince"] - 1_900}))
    host.unanswered.add("www.example.com")
    ReportingServer(host, "web3")
    assert "Not adopted: web3. Not synced: web2." in host.renew(code=6)
    assert "the CA reports" in host.kms.ask("GET", "/sys/v1/fleet")["sites"][0]["problem"]
    host.unanswered.clear()
    assert "renewed" in host.renew()
    table = host.kms.ask("GET", "/sys/v1/fleet")
    (renewer,) = [row for row in table["servers"] if row["role"] == "renewer"]
    assert renewer["sites"]["current"] == 1 and not table["sites"][0].get("problem")
