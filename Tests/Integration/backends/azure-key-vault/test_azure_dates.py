"""Keys that expire, certificates that the vault renews, and a vault under load."""

import time

import pytest
from azure_slot import assert_signs, refused

from module_host import PRIVATE
from processes import output_of, run, wait_until
from services.azure_identity import Response, login_error
from services.azure_key_vault import error
from tls_material import make_ca

pytestmark = pytest.mark.slow


def expire(key, days: int):
    key.attributes["exp"] = int(time.time()) + days * 86400


def by_id(host, key) -> int:
    (handle,) = host.find(id=key.id.encode().hex(), kind=PRIVATE)
    return handle


def test_an_expiry_is_visible_before_and_after(slot, www):
    expire(www, 21)
    assert "www expires at" not in slot.kmsctl("doctor")
    expire(www, 2)
    date = slot.json("key show www")["deactivation_date"]
    assert date in slot.kmsctl("key list --all") and f"www expires at {date}" in slot.kmsctl("doctor", fails=True)
    assert_signs(host := slot.host(), www)
    assert host.log().count(f'warning: key "www" expires at {date}') == 1
    expire(www, -1)
    assert slot.json("key show www")["state"] == "Deactivated" and "expired at" in slot.diagnosis()
    www.attributes |= {"nbf": int(time.time()) + 3600, "exp": 2**40}
    assert "not active before" in slot.diagnosis()


def test_an_expired_version_follows_its_renewal(slot, vault, www):
    running = slot.host()
    handle = by_id(running, www)
    new = vault.renew("www")
    vault.rotate("www")
    expire(www, -1)
    fresh = slot.host()
    assert running.sign(key=handle) and fresh.sign(key=by_id(fresh, www))
    assert {call.path for call in vault.api.matching("/sign$") if call.status == 200} == {f"/keys/{new.id}/sign"}
    assert "www expire" not in slot.kmsctl("doctor", keys=["www"])


@pytest.mark.parametrize("obstacle", ["another key", "old disabled", "new disabled"])
def test_when_an_expired_version_does_not_follow(slot, vault, www, obstacle):
    handle = by_id(host := slot.host(), www)
    new = vault.rotate("www") if obstacle == "another key" else vault.renew("www")
    www.attributes["enabled"], new.attributes["enabled"] = obstacle != "old disabled", obstacle != "new disabled"
    expire(www, -1)
    with refused("KEY_FUNCTION_NOT_PERMITTED"):
        host.sign(key=handle)


def test_an_old_version_fails_doctor_only_if_it_is_named(slot, vault, www):
    expire(www, -1)
    vault.rotate("www")
    slot.kmsctl("doctor", keys=["www"])
    assert "expired at" in slot.kmsctl("doctor", keys=[www.id], fails=True)
    assert "label_www" not in slot.kmsctl("key show www")


def test_new_versions_get_a_lifetime(slot, vault):
    slot.kmsctl("key generate www --type ec", key_lifetime_days=90)
    slot.kmsctl("key rotate www")
    assert [round((key.attributes["exp"] - time.time()) / 86400) for key in vault.keys["www"]] == [90, 90]


def test_a_signature_needs_no_certificate(slot, vault, www):
    www.certificate = make_ca().issue("www", www.key)
    slot.use("secret", ["*"])
    host = slot.host()
    host.sign(key=by_id(host, www))
    assert [call.route for call in vault.api.calls] == [f"GET /keys/{www.id}", f"POST /keys/{www.id}/sign"]


def test_one_internal_error_is_retried(slot, vault, www):
    vault.api.fail(Response(500), "/sign$", times=1)
    assert_signs(slot.host(), www)


def test_a_long_timeout_outlasts_a_throttling(slot, vault, www):
    host = slot.host(retry_timeout_millis=60000)
    end = time.monotonic() + 4
    vault.throttle = lambda: time.monotonic() < end
    assert_signs(host, www)
    assert len(vault.api.calls) < 25


@pytest.mark.soak
def test_a_refused_renewal_is_logged_once(slot, vault, www):
    slot.use("secret")
    vault.token_lifetime = 20
    key = (host := slot.host()).key("www")
    vault.authority.fail(login_error(401, "invalid_client", 7000222, "The secret is expired."), times=2)
    wait_until(lambda: host.sign(key=key) and "can be renewed again" in host.log(), "the renewal")
    (line,) = (line for line in host.log().splitlines() if "warning: cannot renew" in line)
    assert "AADSTS7000222" in line and "ends in" in line


def test_another_spelling_is_reported(slot, vault):
    vault.make_key("WWW")
    assert 'only as "WWW"' in slot.kmsctl("doctor", keys=["www"])
    assert 'Write "WWW"' in slot.diagnosis(keys=["www"])


def test_remedies_for_managed_hsm(slot, vault, www):
    slot.settings["tls_server_name"] = "x.managedhsm.azure.net"
    assert "--resource https://managedhsm.azure.net" in slot.diagnosis(api_key="wrong")
    vault.api.fail(error(403, "AccessDenied", "Not authorized."), "/sign$")
    assert "Managed HSM Crypto User" in slot.diagnosis()


@pytest.mark.parametrize("settings", [{}, {"keys": ["www"]}], ids=str)
def test_doctor_finds_a_reference_to_a_disabled_version(slot, vault, www, tmp_path, settings):
    slot.kmsctl("key reference www --output", file := tmp_path / "www.key")
    vault.renew("www")
    expire(www, -1)
    slot.kmsctl("doctor --key-file", file, **settings)
    www.attributes["enabled"] = False
    assert "regenerate the file" in slot.kmsctl("doctor --key-file", file, fails=True, **settings)


def test_doctor_reads_ends_from_nginx_conf(slot, vault, www, authority, tmp_path):
    slot.use("workload")
    www.attributes["exp"] = int(time.time()) + 3600
    slot.kmsctl("key reference www --output", key := tmp_path / "www.key")
    certificate = authority.issue(vault.public_key_file(www), "ends")
    site = f"listen 443 ssl; ssl_certificate {certificate}; ssl_certificate_key {key};"
    (conf := tmp_path / "nginx.conf").write_text(f"user nobody; events {{}} http {{ server {{ {site} }} }}")
    text = output_of(run(slot.binaries.kmsctl, "doctor", "--nginx-conf", conf, env=slot.environment(), check=False))
    assert "before its certificate" in text and f"cannot read {slot.credential_file}" in text
