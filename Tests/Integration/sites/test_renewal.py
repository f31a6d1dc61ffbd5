"""`cert renew` and `agent deploy` with lego, Pebble and NGINX."""

import re
import signal
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime

import pytest
from cryptography import x509
from fleet import backends, metrics
from managed import CLOUDS, VERSIONED, kind

from certificates import HOST
from pages import page_file
from processes import output_of, run
from tls_material import DAY, NOW, make_ca

pytestmark = pytest.mark.slow

both, kmsd = backends("fortanix", "openbao"), backends("fortanix")


@backends("fortanix", "openbao", *VERSIONED, in_soak=["vault"])
def test_renewals_fail_no_handshake(fleet, size):
    renewals = size(short=(["--new-key"], []), whole=([], ["--new-key"], ["--new-key"], [], []))
    with fleet.traffic():
        old = fleet.follow()
        for options in renewals:
            fleet.renew("--force", *options)
            new = fleet.follow()
            assert new != old and (new.public_key() != old.public_key()) == bool(options)
            old = new
        issued, workers = fleet.pebble.issued(), fleet.servers[0].nginx.workers()
        assert "certificate unchanged" in fleet.renew("--new-key")
        assert "certificate unchanged" in fleet.servers[0].deploy()
        assert (fleet.pebble.issued(), fleet.servers[0].nginx.workers()) == (issued, workers)
    values = metrics(fleet.metrics) | metrics(fleet.servers[0].metrics)
    for prefix in ("kms_renewal", "kms_deploy"):
        assert values[f"{prefix}_success"] == 1
        assert values[f"{prefix}_certificate_expiry_timestamp_seconds"] == old.not_valid_after_utc.timestamp()
    with_keys = [file for file in fleet.folder.rglob("*.*") if file.is_file() and file.suffix != ".so"]
    assert [file.name for file in with_keys if b"PRIVATE KEY" in file.read_bytes()] == ["admin@example.com.key"]


@backends("fortanix")
def test_the_manual_lists_the_metrics(site):
    site.renew()
    values = metrics(site.metrics) | metrics(site.add_server().metrics)
    documented = re.findall(r"`(kms_(?:renewal|deploy)_\w+)", page_file("monitoring.md").read_text())
    assert set(values) == set(documented)


@both
def test_a_reload_finds_a_key_that_is_newer_than_the_cache(site):
    """Without ACME, each rotation follows the last reload within the lifetime of a cached "not found"."""
    ca = make_ca()
    site.clients[1].load_verify_locations(cadata=ca.pem.decode())
    site.admin.store(site.key, site.admin.issue(site.key, ca, HOST))
    site.add_server(keys=[site.key])
    for _ in range(3):
        site.admin("key", "rotate", site.key)
        site.admin.store(site.key, site.admin.issue(site.key, ca, HOST))
        assert site.follow().public_key() == site.admin.public_key(site.key)


@both
def test_when_a_certificate_is_due(site):
    ca = make_ca()
    site.renewer.env["SSL_CERT_FILE"] = str(site.pebble.root)
    for age, options, event in (
        (50, [], "unchanged"),
        (61, [], "renewed"),
        (1, ["--domain", "bücher.test"], "renewed"),
    ):
        begin = NOW - age * DAY
        site.admin.store(
            site.key, site.admin.issue(site.key, ca, HOST, begin=begin, end=begin + 90 * DAY), "--allow-downgrade"
        )
        assert f"certificate {event}" in site.renew(*options)
    assert "certificate unchanged" in site.renew("--domain", "BÜCHER.test")
    site.admin("key", "rotate", site.key)
    site.names = []
    assert "certificate renewed" in site.renew()
    site.admin("key", "disable", site.key)
    assert "is disabled" in site.renew("--force", "--new-key", code=1)


@kmsd
def test_kmsd_deactivates_the_old_key_30_days_after_its_certificate(site):
    site.renew()
    old = site.admin.json("key", "show", site.key)["kid"]
    expiry = datetime.fromisoformat(site.admin.json("key", "show", f"{site.key}-cert")["not_after"])
    site.renew("--force", "--new-key")
    assert datetime.fromisoformat(site.admin.json("key", "show", old)["deactivation_date"]) == expiry + 30 * DAY
    assert "deactivation_date" not in site.admin.json("key", "show", site.key)


@backends("openbao", "vault")
def test_transit_retires_a_version_30_days_after_its_certificate(site):
    for days in (31, 29):
        chain = site.admin.issue(site.key, make_ca(), HOST, begin=NOW - 90 * DAY, end=NOW - days * DAY)
        site.admin.store(site.key, chain, "--allow-downgrade")
        site.renew("--new-key", "--allow-downgrade")
    key = site.backend.server.ask("GET", f"transit/keys/{site.key}")["data"]
    assert (key["min_encryption_version"], key["latest_version"]) == (2, 3)


@kmsd
def test_only_the_published_api_of_dsm_is_used(site):
    # The quick tier lacks the packages of the proxy.
    from services.dsm_proxy import DSMProxy

    with DSMProxy(site.backend.server) as dsm:
        site.to_kms.kms_port = dsm.port
        site.renew()
        site.add_server(api_endpoint=dsm.url, keys=[site.key])
        site.renew("--force", "--new-key")
        assert site.follow().public_key() == site.admin.public_key(site.key)
        site.cert("rollback")
        assert site.follow() == site.stored()
        site.cert("revoke", "--yes", "--state", site.folder / "acme", *site.lego_options())
        assert "current, revoked" in site.cert("list", "--state", site.folder / "acme")
    assert dsm.violations == []


@kmsd
def test_a_certificate_that_apps_cannot_replace_is_reported_before_it_is_due(site, backend):
    command = ["cert", "import", f"{site.key}-cert", "--file", site.admin.issue(site.key, make_ca(), HOST)]
    site.admin(*command)
    assert f"`kmsctl key update {site.key}-cert --manageable`" in site.renew(code=1)
    assert "cannot add APPMANAGEABLE" in site.admin(*command, "--replace", "--manageable", code=1)
    backend.server.run_kmsctl("key", "update", f"{site.key}-cert", "--manageable")
    site.renew()
    site.challenge.append("--new-key")
    assert "before the --" in site.renew(code=64)


@backends(*CLOUDS)
def test_a_chain_file_replaces_the_kms(fleet):
    with fleet.traffic():
        old = fleet.follow()
        fleet.renew("--force")
        assert fleet.follow() != old
    assert "certificate unchanged" in fleet.renew()
    if kind(fleet.backend) == "aws":
        assert "--chain-file" in fleet.renew("--new-key", code=2)
    fleet.chain_options = []
    assert "Specify --chain-file" in fleet.renew(code=2)


@kmsd
def test_a_wildcard_by_dns_challenge(site):
    provider = site.folder / "dns-provider"
    record = '{\\"host\\": \\"$2\\", \\"value\\": \\"$3\\"}'
    provider.write_text(f'#!/bin/sh\ncurl -sS -d "{record}" http://{site.pebble.dns_management}/set-txt\n')
    provider.chmod(0o755)
    site.renewer.env |= {"EXEC_PATH": str(provider), "EXEC_SEQUENCE_INTERVAL": "0", "EXEC_POLLING_INTERVAL": "1"}
    site.challenge = ["--dns", "exec", "--dns.disable-cp", "--dns.resolvers", site.pebble.dns]
    site.challenge += ["run", "--preferred-chain", "any"]
    site.renew("--domain", "*.example.test")
    names = site.add_server().served().extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    assert set(names.get_values_for_type(x509.DNSName)) == {HOST, "*.example.test"}


@kmsd
def test_an_unusable_certificate_is_not_stored(site):
    site.renew()
    stored, ca = site.admin.json("key", "show", f"{site.key}-cert")["kid"], make_ca()
    site.admin.generate(other := f"{site.key}-other")
    for key, host, dates, cause in (
        (other, HOST, {}, "no certificate that matches the key"),
        (site.key, "other.test", {}, "lacks a requested name"),
        (site.key, HOST, {"begin": NOW - 3 * DAY, "end": NOW - DAY}, "expired on"),
    ):
        site.let_lego_return(site.admin.issue(key, ca, host, **dates).read_bytes())
        assert cause in site.renew("--force", code=6)
    site.renewer.env["PATH"] = "/nowhere"
    assert "apt install lego" in site.renew("--force", code=6)
    assert site.admin.json("key", "show", f"{site.key}-cert")["kid"] == stored


@kmsd
def test_concurrent_runs_order_once_and_an_empty_account_is_replaced(site):
    before = site.pebble.issued()
    with ThreadPoolExecutor() as pool:
        list(pool.map(site.renew, ["--new-key"] * 3))
    assert site.pebble.issued() == before + 1
    (account,) = (site.folder / "acme").rglob("account.json")
    account.write_text("")
    assert "certificate renewed" in site.renew("--force")


@kmsd
def test_the_agent_rolls_back_and_completes_an_interrupted_run(site):
    site.renew()
    web = site.add_server()
    configuration, old = web.nginx.configuration.read_text(), web.site_file.read_bytes()
    with site.traffic():
        site.renew("--force", "--new-key")
        web.deploy("--test-command", "kill -KILL $PPID", code=-signal.SIGKILL)
        web.nginx.configuration.write_text(configuration + "mistake;")
        text = web.deploy(code=78)
        assert 'unknown directive "mistake"' in text and "was rolled back" in text
        assert web.site_file.read_bytes() == old and metrics(web.metrics)["kms_deploy_success"] == 0
        web.nginx.configuration.write_text(configuration)
        web.deploy("--reload-command", "kill -KILL $PPID", code=-signal.SIGKILL)
        assert "exited with status 1" in web.deploy("--reload-command", "false", code=69)
        assert web.follow().public_key() == site.admin.public_key(site.key)
    assert list(web.site_file.parent.glob("site.pem*")) == [web.site_file]
    doctor = run(site.binaries.kmsctl, "doctor", "--key", site.key, "--key-file", web.site_file, env=web.env)
    assert "reference" in output_of(doctor)
    for file in (site.metrics, web.metrics):
        run("promtool", "check", "metrics", input=file.read_bytes())
