"""Sync repairs a difference between a site and the world, or fails. Status, doctor and the metrics then agree."""

import json
import random
import shutil
import socket
import time

import pytest
from any_backend import environment
from cryptography import x509
from fleet import backends
from managed import VERSIONED, Manager, full_access, pem

from certificates import HOST
from kmsd_checks.fake_clock import Clock
from processes import output_of, run, wait_until
from services.custom_nginx import server
from tls_material import DAY, NOW, make_key, written

pytestmark = pytest.mark.slow

kmsd = backends("fortanix")
KEY = "app-aserracorp-com"


@pytest.fixture
def renewed(web, pebble):
    web.site = web.add_site()
    web.template = web.site.read_text()
    web.start()
    web.adopt(web.enroll(), *web.renewal(pebble))
    web.key = web.sites()[0]["key"]
    return web


def assert_all_report(web, state: str, code: int):
    metrics = web.folder / "sites.prom"
    assert f"[{state}]" in web("sync", "--metrics-file", metrics, code=code)
    assert f'kms_site_state{{key="{KEY}",state="{state}"}} 1' in metrics.read_text()
    assert f'kms_deploy_success{{key="{KEY}"}} 0' in metrics.read_text()
    assert web.status()["state"] == state
    result = web.doctor()
    assert result.returncode != 0 and f"[{state}]" in output_of(result)


@kmsd
def test_an_expired_certificate_fails_everywhere(web):
    key = make_key()
    files = web.pair(HOST, key=key)
    written(files[1], pem(web.ca.issue(HOST, key, begin=NOW - 2 * DAY, end=NOW - DAY)))
    web.add_site(files=files)
    web.start()
    assert web.status()["state"] == "expired"
    web.adopt(web.enroll(), "--no-renewal")
    assert_all_report(web, "expired", 2)
    assert "[expired]" in web("check", code=2) and "[expired]" in web("check", "--any-site")
    assert f"{(NOW - DAY).timestamp():.0f}" in (web.folder / "sites.prom").read_text()


@kmsd
def test_a_site_stays_until_it_is_removed(web):
    site = web.add_site()
    template = site.read_text()
    web.start()
    web.adopt(web.enroll())
    site.write_text(template)
    assert_all_report(web, "reverted", 2)
    web.add_site(files=web.pair("by-certbot", HOST))
    assert_all_report(web, "unused", 2)
    web(*web.status()["remedy"].split("`")[1].split()[2:], "--yes")
    assert web("sync") == "" and web.status()["state"] == "key-file"


@kmsd
def test_lost_files_are_written_again_without_an_order(renewed, pebble):
    web, issued, first = renewed, pebble.issued(), renewed.served()
    for suffix in ("pem", "crt"):
        before = web.snapshot()
        (web.root / f"kms/{KEY}.{suffix}").unlink()
        assert "would" in web("sync", "--dry-run") and web.snapshot() != before
        web("sync")
        assert web.snapshot() == before
    assert (web.served(), pebble.issued()) == (first, issued)
    (web.root / "kms/sites.json").rename(web.folder / "sites.json")
    assert_all_report(web, "unrecorded", 2)
    web.adopt("--site", HOST, *web.renewal(pebble))
    assert "a new key file" in web.adopt("--undo", code=1)
    (web.folder / "sites.json").rename(web.root / "kms/sites.json")
    assert web.snapshot() == before
    assert "Omit --domain" in web("sync", "--site", HOST, "--domain", "b.test", "--dry-run", code=6)
    web.pair("b.test")[1].rename(web.root / f"kms/{KEY}.pem")
    assert "another site's certificate" in web("sync", code=2)


@kmsd
def test_a_duplicate_name_causes_no_reload(web, pebble):
    web.add_site()
    second = server(web.port, *web.pair("both", f"{HOST} b.test"), f"server_name {HOST} b.test;")
    (web.root / "sites/second").write_text(second)
    web.start()
    web.adopt(web.enroll(), *web.renewal(pebble))
    assert web("sync") == "" and web.reloads() == 1 and "for b.test: signed" in web("check")
    listed = web.cert("list")
    assert f"{KEY}-2:" in listed and listed.count("current") == 2


@kmsd
@pytest.mark.parametrize("command", ["sync", "agent"])
def test_a_reference_that_nginx_has_not_loaded(web, backend, binaries, command):
    """The certificate is the same, and the file's name is not the key's."""
    environment(backend, web.settings.parent, **full_access(backend))
    admin, files, file = Manager(binaries, backend, web.folder / "admin"), web.pair(HOST), web.root / "kms-www.pem"
    web.add_site(files=files)
    web.start()
    admin("key", "import", web.name, "--file", files[0])
    admin.store(web.name, files[1])
    nginx = f"nginx -c {web.nginx.configuration}"
    commands = (f"--test-command={nginx} -t", f"--reload-command={nginx} -s reload")
    deploy = (binaries.kmsctl, "agent", "deploy", web.name, "--output", file, *commands)
    old_workers = set(web.nginx.workers())
    run(*deploy, env=web.env)
    # No block uses the file yet, so the agent cannot wait for its reload.
    wait_until(lambda: old_workers.isdisjoint(web.nginx.workers()), "the end of the reload")
    web.add_site(files=(file, file))
    assert "has not loaded the key reference" in web("check", code=3) and not web.uses_kms()
    if command == "agent":
        assert "deployed" in output_of(run(*deploy, env=web.env)) and web.uses_kms()
    # Sync takes over the agent's file.
    assert "kms/www.pem. Update any template" in web("sync")
    assert web.uses_kms() and web("sync") == "" and web.reloads() == 2 + (command == "agent")


@backends("openbao", "vault", *VERSIONED)
def test_a_rotation_is_acted_on_in_the_same_run(web, backend, binaries, pebble):
    environment(backend, web.settings.parent, **full_access(backend))
    web.add_site()
    web.start()
    web.adopt(*web.renewal(pebble))
    admin = Manager(binaries, backend, web.folder / "admin")
    assert web("sync") == ""
    admin("key", "rotate", KEY, "--yes")
    if backend.settings["backend"] == "openbao":
        web.kms.ask("POST", f"transit/keys/{KEY}/config", {"min_encryption_version": 2})
    assert web.status()["next_step"] == "renew"
    assert "deployed" in web("sync") and web.served().public_key() == admin.public_key(KEY)
    assert web("sync") == ""


@backends("aws")
def test_a_moved_alias_gets_a_certificate(web, backend, pebble):
    environment(backend, web.settings.parent, **full_access(backend))
    web.add_site()
    web.start()
    web.adopt(*web.renewal(pebble))
    first = web.served()
    web.kms.ask("DeleteAlias", AliasName=f"alias/{KEY}")
    backend.make_key("p256", KEY)
    assert "deployed" in web("sync") and web.served().public_key() != first.public_key()


@kmsd
@pytest.mark.parametrize("has_same_ca", [True, False])
def test_sync_returns_to_the_key_of_a_restored_backup(renewed, pebble, has_same_ca):
    """The old certificate saves an order, unless it would be a downgrade."""
    if has_same_ca:
        renewed.cert("renew", "--force")
    web, first = renewed, renewed.served()
    web.back_up_kms()
    web.kms.run_kmsctl("key", "rotate", web.key, "--yes")
    web("sync")
    issued = pebble.issued()
    web.restore_kms()
    assert web.status()["state"] == "key-missing"
    output = web("sync", code=2)
    assert "[former-key]" in output and web.served().public_key() == first.public_key()
    assert (web.served() == first) == (pebble.issued() == issued) == has_same_ca


@kmsd
def test_undo_refuses_a_revoked_certificate_and_keeps_the_chain(renewed):
    web, original = renewed, renewed.root / f"{HOST}.crt"
    valid = original.read_bytes()
    # The CA revokes only its own certificates.
    web.cert("renew", "--force")
    original.write_text(web.cert("export"))
    web.kms.run_kmsctl("key", "rotate", web.key, "--yes")
    web("sync")
    web.cert("revoke", "--previous", "--yes", "--state", shutil.copytree(web.folder / "acme", web.folder / "other"))
    before, current = web.snapshot(), web.served()
    assert "is revoked" in web.adopt("--undo", code=1) and web.snapshot() == before
    original.write_bytes(valid)
    assert "add --accept-loss" in web.adopt("--undo", code=1) and web.served() == current
    output = web.adopt("--undo", "--accept-loss")
    (kept,) = web.folder.glob("acme/kmsctl-renew/*.crt")
    assert "a rotation has replaced" in output and str(kept) in output
    assert x509.load_pem_x509_certificate(kept.read_bytes()) == current


@kmsd
def test_no_order_uses_a_key_that_another_account_reported_as_stolen(renewed, pebble):
    web = renewed
    web.cert("renew", "--force")
    other_state = shutil.copytree(web.folder / "acme", web.folder / "other")
    web.cert("revoke", "--reason", "keyCompromise", "--yes", "--state", other_state)
    issued = pebble.issued()
    for option in ("--force", "--dry-run"):
        assert "reported to the CA as compromised" in web.cert("renew", option, code=1)
    assert pebble.issued() == issued
    web.kms.run_kmsctl("key", "rotate", web.key, "--yes")
    assert "deployed" in web("sync")


@kmsd
def test_a_rollback_offers_no_return_to_a_revoked_certificate(renewed):
    web = renewed
    web.cert("renew", "--force")
    web.kms.run_kmsctl("key", "rotate", web.key, "--yes")
    web("sync")
    web.cert("revoke", "--yes", "--force")
    output = web.cert("rollback")
    assert "returns to an imported key" in output and "--serial" not in output


@kmsd
def test_a_bought_certificate_is_followed_and_undone(web):
    key = make_key()
    web.add_site(files=web.pair(HOST, key=key))
    web.start()
    before, first = web.snapshot(), web.served()
    web.adopt(web.enroll())
    for begin, is_newer in ((NOW - 2 * DAY, False), (NOW, True)):
        new = web.ca.issue(HOST, key, begin=begin)
        options = ("--file", written(web.folder / "new.crt", pem(new)), "--replace", "--group", web.name)
        result = web.kms.run_kmsctl("cert", "import", f"{web.sites()[0]['key']}-cert", *options, check=is_newer)
        assert is_newer or (result.returncode != 0 and b"--allow-downgrade" in result.stderr)
        with web.traffic():
            assert ("deployed" in web("sync")) == is_newer
        assert web.served() == (new if is_newer else first)
    assert "unchanged" in web.adopt(web.file)
    web.adopt("--undo")
    assert web.snapshot() == before


@kmsd
def test_the_proxy_of_the_adoption_is_kept_for_the_ca_alone(web, pebble):
    web.add_site()
    web.start()
    proxy = {"https_proxy": "http://127.0.0.1:1", "no_proxy": "127.0.0.1"}
    run(*web.command("adopt", "--yes", web.enroll(), *web.renewal(pebble)), env=web.env | proxy)
    assert web.doctor().returncode == 0
    web.env["KMSCTL_OPTIONS_FILE"] = str(written(web.folder / "sync.conf", b"no_proxy=\n"))
    assert "cannot reach its CA" in output_of(web.doctor()) and web("sync") == ""


class Events:
    """The events of SyncPropertyTests.swift. Each method yields while its effect lasts."""

    def __init__(self, web, chance):
        self.web = web
        self.chance = chance

    def rotate(self):
        yield self.web.kms.run_kmsctl("key", "rotate", self.web.key, "--yes")

    def revoke(self):
        self.web.cert("renew", "--force")
        yield self.web.cert("revoke", "--yes", "--force")

    def disable_key(self):
        yield self.web.kms.run_kmsctl("key", "disable", self.web.key, "--yes")
        self.web.kms.run_kmsctl("key", "enable", self.web.key)

    def restore_backup(self):
        yield self.web.restore_kms()
        assert self.web.status()["state"] == "former-key"
        yield from self.rotate()

    def lose_file(self):
        yield (self.web.root / f"kms/{KEY}.{self.chance.choice(['pem', 'crt'])}").unlink()

    def restore_template(self):
        text = self.web.site.read_text()
        yield self.web.site.write_text(self.web.template)
        self.web.site.write_text(text)

    def reject_reload(self):
        with socket.create_server(("127.0.0.1", 0)) as busy:
            (self.web.root / "sites/busy").write_text(f"server {{ listen 127.0.0.1:{busy.getsockname()[1]}; }}")
            yield from self.rotate()
        (self.web.root / "sites/busy").unlink()

    def outage(self):
        yield self.web.kms.stop()
        self.web.kms.start()

    def kill(self):
        inject = f"inject=rename:signal=KILL:when={self.chance.randint(3, 7)}"
        command = self.web.command("sync", "--site", HOST, "--force")
        yield run("strace", "-o", "/dev/null", "-e", inject, *command, env=self.web.env, check=False)

    def pass_time(self):
        """Only kmsctl's clock advances, by enough to repeat its hourly checks."""
        clock = Clock(self.web.folder / "clock")
        clock.set(time.time() + 2 * 3600)
        self.web.env = self.web.env | clock.environment
        yield


@kmsd
def test_a_seeded_sequence_of_events(renewed, pebble):
    web, chance = renewed, random.Random(1)
    web.back_up_kms()
    names = [name for name in vars(Events) if not name.startswith("_")]
    failed = set()
    for name in chance.sample(names, len(names)):
        for _ in getattr(Events(web, chance), name)():
            result = run(*web.command("sync", "--json"), env=web.env, check=False)
            if result.returncode != 0:
                failed.add(name)
                row = web.status()
                message = json.loads(result.stderr[result.stderr.index(b"{") :])["error"]["message"]
                assert message.endswith(f"[{row['state']}]") and f"[{row['state']}]" in output_of(web.doctor()), name
                # The text of an outage has its duration.
                assert name == "outage" or row["cause"] in message
        if name in failed:
            web("sync")
        assert web.uses_kms() and web.status()["state"] == "ok", name
        before = web.snapshot(), web.reloads(), pebble.issued()
        web("sync")
        assert (web.snapshot(), web.reloads(), pebble.issued()) == before, name
    assert failed == {"disable_key", "restore_backup", "restore_template", "reject_reload", "outage"}
