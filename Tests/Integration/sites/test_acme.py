"""`cert renew` and `cert revoke` with each lego, a staging CA, renewal information and a wrong clock."""

import shutil

import pytest
from fleet import Link, backends
from legos import lego_command, newest
from managed import pem

from certificates import HOST
from kmsd_checks.fake_clock import Clock
from processes import run
from services.pebble import Pebble
from tls_material import written

pytestmark = [pytest.mark.slow, backends("fortanix")]


def use_lego(site, version: str):
    site.use_lego(f'exec {lego_command(version)} "$@"')


def start_ca(site, **options) -> Pebble:
    return site.enter_context(Pebble(site.folder / "second-ca", site.pebble.challenge_port, **options))


def switch(site, ca: Pebble, link=None):
    site.to_ca = link or site.enter_context(Link(ca.port))
    site.renewer.env["LEGO_CA_CERTIFICATES"] = str(ca.ca_file)


def revoke(site, *options, state="acme", code=0) -> str:
    return site.cert("revoke", "--state", site.folder / state, *options, *site.lego_options(), code=code)


@pytest.mark.parametrize("version", ["debian", "5.3.1", *(one for one in ("newest", "dev"))])
def test_renew_and_revoke(site, version):
    use_lego(site, version)
    site.renew()
    first = site.stored()
    assert "--yes" in revoke(site, code=64)
    for _ in range(2):
        revoke(site, "--yes", "--reason", "superseded")
    status = site.pebble.status(first.serial_number)
    assert (status["Status"], status["Reason"]) == ("Revoked", 4)
    assert "renewed" in site.renew() and site.stored() != first
    assert "it is revoked" in site.cert("rollback", "--state", site.folder / "acme", code=1)
    assert "is revoked" in site.store(pem(first), "--state", site.folder / "acme", code=1)


def test_a_failed_first_order_does_not_spoil_the_account_of_lego_5(site):
    use_lego(site, "5.3.1")
    challenge, site.challenge = site.challenge, ["--dns", "exec"]
    assert "EXEC_PATH" in site.renew(code=6)
    site.challenge = challenge
    assert "renewed" in site.renew("--force")


def test_an_upgrade_of_lego_keeps_the_account(site):
    site.renew()
    key = site.admin.public_key(site.key)
    use_lego(site, "6.0.0")
    assert "lego 6.0.0 is not supported" in site.renew("--force", "--new-key", code=6)
    use_lego(site, "5.3.1")
    remedy = site.renew("--force", "--new-key", code=6).partition("Run: ")[2]
    assert site.admin.public_key(site.key) == key
    run("sh", "-c", remedy, env=site.renewer.env, input=b"y\n")
    site.renew("--force")
    revoke(site, "--yes", "--previous")


def test_the_files_of_a_site_that_runs_lego_stay(site):
    state = site.folder / "acme"
    run("lego", "--path", state, "-d", HOST, *site.lego_options()[1:], "run", env=site.renewer.env)
    written(state / "request.csr", b"the operator's")
    before = {file: file.read_bytes() for file in state.rglob("*") if file.is_file()}
    site.key += "-imported"
    site.admin("key", "import", site.key, "--file", state / f"certificates/{HOST}.key")
    issued = site.pebble.issued()
    site.renew()
    site.renew("--dry-run")
    revoke(site, "--yes")
    # The test's first order reuses a validation, so a second one follows.
    assert site.pebble.issued() == issued + 3 and {file: file.read_bytes() for file in before} == before


def test_a_staging_ca(site):
    production, staging = site.to_ca, start_ca(site)
    site.renew()
    before = (site.stored(), site.admin.public_key(site.key), site.metrics.stat().st_mtime_ns)
    switch(site, staging)
    assert "would not store it" in site.renew("--dry-run", "--new-key")
    assert before == (site.stored(), site.admin.public_key(site.key), site.metrics.stat().st_mtime_ns)
    for _ in range(3):
        assert "no path to the current trust anchor" in site.renew(code=6)
    assert site.stored() == before[0]
    assert "renewed" in site.renew("--allow-downgrade") and staging.issued() == 2
    switch(site, site.pebble, production)
    site.renewer.env["SSL_CERT_FILE"] = str(site.pebble.root)
    assert "renewed" in site.renew() and site.stored().issuer == before[0].issuer


def test_names(site):
    site.names = []
    assert "Specify --domain" in site.renew(code=2)
    assert "repeat --domain" in site.renew("--domain", "a.test,b.test", code=64)
    site.renew("--domain", "a.test", "--domain", "b.test")
    before = (site.pebble.issued(), site.admin.public_key(site.key))
    assert "--domain lacks a.test, b.test" in site.renew("--domain", "shop.test", "--new-key", code=6)
    assert "the next renewal will fail" in site.renew("--domain", "a.test")
    assert before == (site.pebble.issued(), site.admin.public_key(site.key))
    site.renew("--force")
    assert site.cert("list").count("b.test") == 2


@pytest.mark.parametrize("lifetime", [12 * 3600, 90 * 86_400])
def test_renewal_information_replaces_a_revoked_certificate(site, lifetime):
    use_lego(site, "newest")
    switch(site, ca := start_ca(site, lifetime=lifetime, program=newest("pebble")))
    site.renew()
    first = site.stored()
    assert "unchanged" in site.renew()
    # Another machine revokes it.
    shutil.copytree(site.folder / "acme", site.folder / "elsewhere")
    revoke(site, "--yes", state="elsewhere")
    assert "renewed" in site.renew() and site.stored() != first
    assert "unchanged" in site.renew() and ca.issued() == 2
    assert "it is revoked" in site.cert("rollback", code=1)


@pytest.mark.parametrize(("days", "code"), [(20, 0), (70, 2)])
def test_a_fast_clock_causes_no_order(site, days, code):
    """After 30 days, the CA's own TLS certificate seems expired, and only the KMS can tell the time."""
    switch(site, ca := start_ca(site, lifetime=7 * 86_400))
    site.renew()
    key = site.admin.public_key(site.key)
    clock = Clock(site.folder / "clock")
    clock.set(clock.now() + days * 86_400)
    site.renewer.env |= clock.environment
    assert "this machine's clock is" in site.renew("--new-key", code=code)
    assert (ca.issued(), site.admin.public_key(site.key)) == (1, key)
