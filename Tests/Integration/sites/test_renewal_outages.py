"""Renewal for three servers while the CA, the KMS, a server or kmsctl itself fails."""

import itertools

import pytest
from fleet import backends, metrics

pytestmark = [pytest.mark.slow, backends("fortanix", "openbao")]


def test_the_site_survives_outages_of_the_ca_and_the_kms(fleet):
    old = fleet.follow()
    with fleet.traffic():
        fleet.to_ca.is_cut = True
        assert "does not respond" in fleet.renew("--force", "--new-key", code=6)
        pending = fleet.admin.public_key(fleet.key)
        fleet.renew("--new-key", code=6)
        assert metrics(fleet.metrics)["kms_renewal_success"] == 0
        assert fleet.follow() == old
        for web in fleet.servers:
            web.nginx.reload()
        # The KMS fails while the CA issues.
        fleet.to_ca.is_cut = False
        before = fleet.pebble.issued()
        fleet.to_ca.on_response = lambda: setattr(fleet.to_kms, "is_cut", fleet.pebble.issued() > before)
        fleet.renew("--new-key", code=3)
    issued, fleet.to_kms.is_cut, fleet.to_ca.on_response = fleet.pebble.issued(), False, None
    fleet.backend.stop()
    try:
        fleet.renew("--new-key", code=3)
        for web in fleet.servers:
            web.deploy(code=69)
            assert metrics(web.metrics)["kms_deploy_success"] == 0 and web.installed() == old
    finally:
        fleet.backend.start()
    expiry = metrics(fleet.metrics)["kms_renewal_certificate_expiry_timestamp_seconds"]
    assert expiry == old.not_valid_after_utc.timestamp()
    fleet.renew("--new-key")
    assert fleet.follow().public_key() == pending != old.public_key()
    assert fleet.pebble.issued() == issued


@pytest.mark.timeout(1200)
def test_a_renewal_that_is_killed_at_any_step(fleet, size):
    with fleet.traffic():
        for step in itertools.count(1, size(short=7, whole=1)):
            was_killed = fleet.renew_until_killed(step, "--force", "--new-key")
            key = fleet.admin.public_key(fleet.key)
            fleet.servers[step % 3].follow()
            fleet.renew("--new-key")
            assert fleet.servers[step % 3].follow().public_key() == key
            if not was_killed:
                break
        assert fleet.follow().public_key() == key
    assert step > 15


def test_a_server_that_is_down_during_rotations_catches_up(fleet, size):
    for absent in size(short=fleet.servers[1:2], whole=fleet.servers):
        old = fleet.follow()
        absent.nginx.stop()
        with fleet.traffic([web for web in fleet.servers if web is not absent]):
            for _ in range(2):
                fleet.renew("--force", "--new-key")
                new = fleet.follow()
        absent.nginx.start()
        with fleet.traffic():
            assert absent.served() == old
            assert absent.follow() == new
