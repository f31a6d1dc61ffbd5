"""`kmsctl site add`, `rotate` and `remove`, and `kmsctl cert --site` on a machine without the site's NGINX."""

import subprocess

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import serialization
from renewer_host import ReportingServer, key_digest, names_of

from advice import advised
from processes import PATIENCE, run, wait_until
from services.pebble import Pebble
from tls_material import written

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("set_up_host")]

reports = pytest.mark.kmsd_only("DSM keeps no reports")
WWW, KEY = "www.example.com", "www-example-com"
COMPROMISED = ["rotate", WWW, "--compromised", "--yes"]


def started(host, *arguments) -> subprocess.Popen:
    process = subprocess.Popen(
        [host.binaries.kmsctl, *arguments], env=host.env, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True
    )
    host.enter_context(process)
    host.callback(process.kill)
    return process


def buy(host, request) -> x509.Certificate:
    """Issues a certificate for a CSR, and writes it to FILE."""
    csr = x509.load_pem_x509_csr(request.read_bytes())
    assert csr.is_signature_valid
    certificate = host.ca.issue(" ".join(names_of(csr)), csr)
    written(host.folder / "FILE", certificate.public_bytes(serialization.Encoding.PEM))
    return certificate


def key_states(host) -> list[str]:
    return sorted(one["state"] for one in host.objects().values() if one["obj_type"] == "EC")


def test_add_and_repeat(host, pebble):
    issued = pebble.issued()
    # Root needs no login on the renewer's machine.
    output = host.site("add", "WWW.example.com", env=host.timer_env)
    assert f"ssl_certificate     /etc/nginx/kms/{KEY}.pem;\n  ssl_certificate_key /etc/nginx/kms/{KEY}.pem;" in output
    first, objects = host.stored(KEY), host.objects()
    assert "Pebble" in first.issuer.rfc4514_string() and first.public_key().curve.name == "secp384r1"
    assert objects[KEY]["origin"] == "FortanixHSM" and "EXPORT" not in objects[KEY]["key_ops"]
    repeat = host.site_json("add", WWW)
    assert not repeat["changed"] and int(repeat["serial"], 16) == first.serial_number
    assert host.objects().keys() == objects.keys() and pebble.issued() == issued + 1
    assert len(host.json("cert", "list", "--site", WWW)) == 1
    assert "no earlier certificate" in host("cert", "rollback", "--site", WWW, code=5)

    assert host.site_json("add", WWW, "example.com")["changed"]
    assert names_of(host.stored(KEY)) == {WWW, "example.com"} and key_digest(host.stored(KEY)) == key_digest(first)
    assert not host.site_json("add", "example.com")["changed"] and host.renew() == ""
    host.site("add", "rsa.example.com", "--key", "legacy", "--key-type", "rsa-2048")
    assert host.stored("legacy").public_key().key_size == 2048


def test_refusals_change_nothing(host):
    host.site("add", WWW)
    host.adopt("own.example.com", renewal="server", adoptedBy="web1")
    host("key", "import", "disk-example-com", "--file", host.pebble.ca_file.with_suffix(".key"))
    before = host.objects().keys()
    for arguments, code, text in [
        (["shop.example.com", WWW], 1, f"{WWW} already belongs to the site"),
        ([WWW, "--key", "second"], 1, "already belongs"),
        (["www-example.com"], 1, "--key"),
        (["disk.example.com"], 1, "was imported"),
        (["own.example.com"], 1, "web1 renews"),
        (["*.example.com"], 2, "no DNS provider"),
        (["*.example.com", "--challenge", "http"], 2, "wildcard"),
        (["shop.example.com", "--group", "wbe"], 5, "no group"),
        (["shop.example.com", "--csr", "missing/shop.csr"], 2, "missing"),
        (["shop.example.com", "--key", "../shop"], 64, "--key"),
        (["shop example"], 64, "DNS name"),
    ]:
        assert text in host.site("add", *arguments, code=code)
    assert "renewer, " in host("site", *COMPROMISED, code=2)
    assert "--yes" in host.site("rotate", WWW, "--compromised", code=64)
    host.site("rotate", "none.example.com", code=5)
    assert host.objects().keys() == before


def test_a_mistyped_name_does_not_stop_renewals(host):
    host.unanswered.add("wwww.example.com")
    host.adopt(WWW, days_left=10)
    assert "load balancer" in host.site("add", WWW, "wwww.example.com", code=6)
    assert "renewed" in host.renew() and names_of(host.stored(KEY)) == {WWW}
    host.renew(code=6)
    assert "no longer waits for wwww.example.com" in host.site("add", WWW)
    assert host.renew() == ""

    host.site("add", "shop.example.com", "wwww.example.com", code=6)
    host.site("add", "shop.example.com")
    assert names_of(host.stored("shop-example-com")) == {"shop.example.com"}


def test_another_machine_waits_for_the_renewer(host):
    assert "timed out waiting for the renewer" in host("site", "add", WWW, "--wait", "0s", code=3)
    for command in ("add", "rotate"):
        before, process = host.stored(KEY), started(host, "site", command, WWW)
        assert "waiting for the renewer" in process.stderr.readline()
        assert "renewed" in host.renew()
        assert process.wait(PATIENCE) == 0 and host.stored(KEY) != before
    assert key_digest(host.stored(KEY)) != key_digest(before)


def test_a_ca_without_acme(host, pebble):
    issued, csr = pebble.issued(), host.folder / "www.csr"
    output = host("site", "add", WWW, "--csr", csr)
    assert not host.json("site", "add", WWW, "--csr", csr)["changed"] and host.renew() == ""
    first = buy(host, csr)
    host(*advised(output, "kmsctl cert import"))
    assert host.stored(KEY) == first and not host.json("site", "add", WWW)["changed"]

    assert "--csr" in host("site", "rotate", WWW, code=2)
    host("site", "rotate", WWW, "--csr", csr)
    assert not host.json("site", "rotate", WWW, "--csr", csr)["changed"]
    host("cert", "request", "--site", WWW, "--output", csr)
    second = buy(host, csr)
    host("cert", "import", "--site", WWW, "--file", "FILE")
    assert host.stored(KEY) == second and key_digest(second) != key_digest(first) and names_of(second) == {WWW}

    output = host("site", *COMPROMISED, "--csr", csr, code=3)
    third = buy(host, csr)
    host(*advised(output, "kmsctl cert import"))
    output = host("site", *COMPROMISED, "--force", code=6)
    assert all(f"{one.serial_number:X}" in output for one in (first, second)) and "confirmed" not in output
    assert key_states(host) == ["Active", "Compromised", "Compromised"] and host.stored(KEY) == third
    assert pebble.issued() == issued


def test_rotation_rollback_and_revocation(host, pebble):
    old, state = host.adopt(WWW, days_left=10, manageable=False), ["--state", host.state]
    assert "APPMANAGEABLE" in host.site("rotate", WWW, env=host.timer_env, code=1)
    assert host.site_json("rotate", WWW)["changed"]
    new = host.stored(KEY)
    assert key_digest(new) != key_digest(old)
    assert len([one for one in host.objects().values() if one["obj_type"] == "EC" and "deactivation_date" in one]) == 1

    # The restored certificate is due, but stays.
    host("cert", "rollback", "--site", WWW)
    assert host.renew() == "" and host.renew() == "" and host.stored(KEY) == old
    assert x509.load_pem_x509_certificate(host("cert", "export", "--site", WWW).encode()) == old
    revoke = ["cert", "revoke", "--site", WWW, "--serial", f"{new.serial_number:x}", "--yes"]
    assert "on the renewer" in host(*revoke, code=2)
    host(*revoke, *state)
    assert pebble.status(new.serial_number)["Status"] == "Revoked"
    assert "it is revoked" in host("cert", "rollback", *revoke[2:6], *state, code=1)
    assert "revoked" not in host("cert", "list", KEY) and "inactive, revoked" in host("cert", "list", KEY, *state)
    # Only this command sees the state in the default directory.
    script = 'mount -t tmpfs none /var/lib && ln -s "$0" /var/lib/kms-renewer && exec "$@"'
    listing = run(
        "unshare", "-m", "sh", "-c", script, host.state, host.binaries.kmsctl, "cert", "list", KEY, env=host.env
    )
    assert b"inactive, revoked" in listing.stdout

    host("cert", "renew", "--site", WWW, "--dry-run", *state, env=host.timer_env)
    assert host.stored(KEY) == old
    host("cert", "renew", "--site", WWW, "--force", *state, env=host.timer_env)
    renewed = host.stored(KEY)
    host("cert", "revoke", KEY, "--yes", *state)
    assert "renewed" in host.renew() and host.stored(KEY) not in (old, renewed)


@reports
def test_add_waits_until_the_servers_answer(host, pebble):
    web1, web2 = ReportingServer(host, "web1"), ReportingServer(host, "web2")
    web1.report(new_names=[WWW])
    web2.report()
    issued = pebble.issued()
    assert "for web2 to answer" in host.site("add", WWW, "--wait", "0s", code=3)
    process = started(host, "site", "add", WWW, "--state", host.state)
    assert "waiting for web2" in process.stderr.readline()
    assert host.renew() == "" and pebble.issued() == issued
    web2.report(new_names=[WWW])
    assert process.wait(PATIENCE) == 0 and pebble.issued() == issued + 1
    host.site("add", "shop.example.com", "--force")


@reports
def test_a_compromised_key(host, pebble):
    host.site("add", WWW)
    old = [host.stored(KEY)]
    host.renew("--site", WWW, "--force")
    old.append(host.stored(KEY))
    web1, web2 = ReportingServer(host, "web1"), ReportingServer(host, "web2")
    web1.report({KEY: old[1]})
    web2.report({KEY: old[1]})
    assert "the new certificate: web1, web2" in host.site(*COMPROMISED, "--wait", "0s", code=3)
    new = host.stored(KEY)
    assert key_states(host) == ["Active", "Active"] and pebble.status(old[1].serial_number)["Status"] == "Valid"

    web1.report({KEY: new})
    process = started(host, "site", *COMPROMISED, "--state", host.state)
    assert "waiting for web2" in process.stderr.readline()
    web2.report({KEY: new})
    assert process.wait(PATIENCE) == 0 and process.stdout.read().count("has confirmed") == 2
    for one in old:
        assert pebble.status(one.serial_number).items() >= {"Status": "Revoked", "Reason": 1}.items()
    assert "--again" in host.site(*COMPROMISED) and not host.site_json(*COMPROMISED)["changed"]
    assert key_states(host) == ["Active", "Compromised"] and host.stored(KEY) == new

    assert "web1, web2" in host.site(*COMPROMISED, "--again", "--force")
    assert key_states(host) == ["Active", "Compromised", "Compromised"]


def test_the_certificate_of_another_account(host, pebble):
    """Pebble lets no other account revoke it. Let's Encrypt does, for an account that has validated its names."""
    folders = [f"--{kind}-dir={host.folder}/certbot" for kind in ("config", "work", "logs")]
    certbot = ["certbot", "--non-interactive", "--server", host.directory, *folders]
    env = host.env | {"REQUESTS_CA_BUNDLE": str(pebble.ca_file)}
    host.dns_options()
    hook = f'ZONE_TOKEN=x {host.folder}/dns present "_acme-challenge.$CERTBOT_DOMAIN." "$CERTBOT_VALIDATION"'
    run(*certbot, "certonly", "--agree-tos", "-m", "a@example.com", "-d", WWW, "--key-type", "ecdsa", "--manual",
        "--preferred-challenges", "dns", "--manual-auth-hook", f"env {hook}", env=env)  # fmt: skip
    live = host.folder / "certbot/live" / WWW
    old = x509.load_pem_x509_certificate((live / "cert.pem").read_bytes())
    host.adopt(WWW, key=serialization.load_pem_private_key((live / "privkey.pem").read_bytes(), None), certificate=old)

    assert f"has confirmed the revocation of serial {old.serial_number:016X}" in host.site(*COMPROMISED, "--force")
    assert key_states(host) == ["Active", "Compromised"] and pebble.status(old.serial_number)["Status"] == "Revoked"


@pytest.mark.parametrize("command", [["add", WWW], [*COMPROMISED, "--force"]], ids=["add", "compromised"])
def test_a_repeat_finishes_a_killed_run(host, pebble, command):
    """Each run is killed after one more of its changes has reached the KMS."""
    if command[0] == "rotate":
        host.site("add", WWW)
    issued, kills = pebble.issued(), 0

    def snapshot():
        return {name: one["state"] for name, one in host.objects().items()}

    while True:
        before, process = snapshot(), started(host, "site", *command, "--state", host.state)
        wait_until(lambda: process.poll() is not None or snapshot() != before, "a change", interval=0.001)  # noqa: B023
        process.kill()
        if process.wait() == 0:
            break
        assert process.returncode == -9, process.stderr.read()
        kills += 1
    assert kills >= 2 and pebble.issued() == issued + 1 and "Pebble" in host.stored(KEY).issuer.rfc4514_string()
    assert key_states(host) == (["Active"] if command[0] == "add" else ["Active", "Compromised"])


def test_remove(host):
    host.site("add", WWW)
    host.site("rotate", WWW)
    assert "--yes" in host("site", "remove", WWW, code=64)
    assert len(host.json("site", "remove", WWW, "--yes")["objects"]) == 5
    assert [name for name, one in host.objects().items() if one["enabled"]] == ["web-renewer"]
    assert "there is no site" in host("site", "remove", WWW, "--yes", code=5)
    assert not host.json("site", "remove", WWW, "--yes", "--if-exists")["changed"] and host.renew() == ""


@reports
def test_remove_protects_servers_and_can_be_undone(host):
    host.site("add", WWW)
    certificate, web1 = host.stored(KEY), ReportingServer(host, "web1")
    web1.report({KEY: certificate})
    assert "still use www.example.com: web1" in host("site", "remove", WWW, "--yes", code=1)
    output = host("site", "remove", WWW, "--yes", "--force")
    for start in (f"kmsctl key restore {KEY} ", f"kmsctl key restore {KEY}-cert"):
        host(*advised(output, start))
    assert not host.site_json("add", WWW)["changed"] and host.stored(KEY) == certificate
    web1.report()
    assert host.json("site", "remove", WWW, "--yes")["changed"]


def test_a_refused_ca_does_not_get_the_renewals(host, tmp_path):
    host.site("add", WWW)
    first = host.stored(KEY)
    with Pebble(tmp_path / "staging", host.pebble.challenge_port) as staging:
        both = written(tmp_path / "cas.pem", host.pebble.ca_file.read_bytes() + staging.ca_file.read_bytes())
        setup = ("renewer", "setup", "--group=web", "--no-timer", f"--state={host.state}")
        host(*setup, env=host.env | {"LEGO_CA_CERTIFICATES": str(both)})
        change = ("add", WWW, "--acme-server", f"https://127.0.0.1:{staging.port}/dir")
        refusal = host.site(*change, code=6)
        assert "keeps its CA" in refusal and "add --allow-downgrade" in refusal and host.stored(KEY) == first
        host.renew("--site", WWW, "--force")
        assert host.stored(KEY).issuer == first.issuer
        # As after an adoption, the renewer has not seen the current certificate.
        next(host.state.rglob(f"kmsctl-renew/{KEY}*.json")).unlink()
        host.site(*change, "--allow-downgrade")
        assert host.stored(KEY).issuer != first.issuer
