"""The timers finish an interrupted `site rotate --compromised`, and no deletion overlooks a use of a key."""

import json
import re
import subprocess
from pathlib import Path

import pytest
from cryptography import x509
from own_backend import backend  # noqa: F401
from transit_admin import TransitAdmin

from certificates import HOST
from processes import PATIENCE, clean_environment, output_of, run

pytestmark = pytest.mark.slow

KEY = HOST.replace(".", "-")
SHOP = "shop.example.com"
COMPROMISED = ("site", "rotate", HOST, "--compromised", "--yes")
only_kmsd = pytest.mark.parametrize("backend", ["kmsd"], indirect=True)


@pytest.fixture
def group(request, group, backend, pebble):
    group.web = group.add_certbot_server()
    if "no_certificate" in request.node.name:
        renewal = ("renew", "--force-renewal", "--reuse-key", "--no-random-sleep-on-renew")
        run(*group.web.certbot, *renewal, env=clean_environment(REQUESTS_CA_BUNDLE=str(pebble.ca_file)))
        group.web.nginx.reload()
    group.set_up_renewer()
    group.balance()
    group.join(group.web, "--accept-loss")
    group.renew()
    group.sync()
    return group


def waiting_rotation(group) -> subprocess.Popen:
    command = [group.binaries.kmsctl, *COMPROMISED, group.state]
    process = group.enter_context(subprocess.Popen(command, env=group.env, stderr=subprocess.PIPE, text=True))
    group.callback(process.kill)
    assert any(f"waiting for {group.web.name}" in line for line in process.stderr)
    return process


def add_site(group, *names):
    """The first run only announces the names to the server."""
    add = ("site", "add", *names, "--group", group.name, group.state)
    group.admin(*add, "--wait=0s", code=3)
    run(*group.web.command("sync"), env=group.web.env, check=False)
    group.admin(*add)


def signing_versions(group) -> int:
    """The site has three: the imported key, the stolen one and its successor."""
    if isinstance(group.kms, TransitAdmin):
        requests = [{"input": "AAAA", "key_version": version} for version in (1, 2, 3)]
        return [group.kms.node.send("POST", f"{group.name}/sign/{KEY}", body)[0] for body in requests].count(200)
    objects = group.kms.json("key", "list", "--group", group.name)
    return [key["state"] for key in objects if key["obj_type"] in ("EC", "RSA")].count("Active")


def test_the_timers_finish_a_killed_command(group, pebble):
    stolen = group.web.served()
    with group.web.traffic():
        waiting_rotation(group).kill()
        group.renewer("renewer", "run")
        assert signing_versions(group) == 3 and pebble.status(stolen.serial_number)["Status"] == "Valid"
        for status in (group.renewer("status", code=2), group.admin("status", code=2)):
            assert "a stolen key can still sign" in status
        assert group.sync().public_key() != stolen.public_key()
        group.renewer("renewer", "run")
    assert pebble.status(stolen.serial_number).items() >= {"Status": "Revoked", "Reason": 1}.items()
    assert signing_versions(group) == 1
    assert "stolen" not in group.renewer("status", "--json")


def test_no_certificate_of_a_stolen_key_stays_valid(group, pebble):
    """Pebble lets only certbot's account revoke the first two certificates, or their key."""
    files = [group.web.folder / f"letsencrypt/archive/{HOST}/cert{number}.pem" for number in (1, 2)]
    stolen = [*(x509.load_pem_x509_certificate(file.read_bytes()) for file in files), group.web.served()]
    with group.web.traffic():
        tested = re.search(r'"serial" ?: ?"(\w+)"', group.renewer("site", "renew", HOST, "--dry-run", "--json"))
        process = waiting_rotation(group)
        group.sync()
        assert process.wait(PATIENCE) == 0, process.stderr.read()
    for certificate in stolen:
        assert pebble.status(certificate.serial_number).items() >= {"Status": "Revoked", "Reason": 1}.items()
    of_test = x509.load_pem_x509_certificate(pebble.status(int(tested[1], 16))["Certificate"].encode())
    assert of_test.public_key() not in [certificate.public_key() for certificate in stolen]


@pytest.mark.parametrize("backend", ["openbao"], indirect=True)
def test_a_hidden_version_is_not_taken_for_revoked(group):
    config = f"{group.name}/keys/{KEY}/config"
    group.kms.node.send("POST", config, {"min_decryption_version": 2})
    assert "hides the versions" in group.renewer(*COMPROMISED, "--force", code=1)


def test_one_command_replaces_all_keys_of_a_group(group, pebble):
    """The bought certificate needs a CSR, which holds up no other site."""
    group.admin("site", "add", "bought.example.com", "--group", group.name, "--csr", group.folder / "csr", group.state)
    add_site(group, SHOP)
    rows = json.loads(group.kms.run_kmsctl("site", "list", "--group", group.name, "--json", check=False).stdout)
    serials = {row["key"]: row.get("serial") for row in rows}
    output = group.renewer(
        "site", "rotate", "--all", "--group", group.name, "--compromised", "--yes", "--force", code=1
    )
    assert "bought.example.com has no certificate yet" in output
    for key in (KEY, SHOP.replace(".", "-")):
        assert pebble.status(int(serials[key], 16))["Status"] == "Revoked"


@only_kmsd
def test_a_served_name_is_not_dropped(group):
    block = group.web.root / "sites" / HOST
    text = block.read_text()
    add_site(group, HOST, SHOP)
    drop = ("site", "renew", HOST, "--drop", SHOP)
    for pattern in ("*.example.com", "shop.*", SHOP):
        block.write_text(text.replace("server_name", f"server_name {pattern}"))
        group.web.nginx.reload()
        group.sync()
        assert f"{SHOP} is still served by {group.web.name}" in group.renewer(*drop, code=1)
    group.renewer(*drop, "--force")
    assert f"lacks the server name {SHOP}" in group.web("sync", code=2)
    add_site(group, HOST, SHOP)
    block.write_text(text)
    group.web.nginx.reload()
    group.sync()
    group.renewer(*drop)
    group.sync()


@only_kmsd
def test_a_broken_renewer_blocks_no_other_group(group):
    group.name = "shop"
    group.set_up_renewer()
    group.admin("app", "update", "shop-renewer", "--disable-login")
    assert "the group shop is left out" in group.renewer("site", "list", HOST)
    assert "there is no site" in group.renewer("site", "rotate", "typo.example.com", code=5)
    group.renewer(*COMPROMISED, "--force")


@only_kmsd
def test_the_command_survives_a_restart_of_kmsd(group, pebble):
    stolen, process = group.web.served(), waiting_rotation(group)
    group.kms.stop()
    assert any("for the KMS" in line for line in process.stderr)
    group.kms.start()
    group.sync()
    assert process.wait(PATIENCE) == 0
    assert pebble.status(stolen.serial_number)["Status"] == "Revoked"


def test_an_upstreams_key_is_not_deleted(group):
    web = group.web
    group.admin("key", "generate", "client", "--type=ec", "--group", group.name)
    reference = web.root / "client.key"
    group.admin("key", "reference", "client", "--output", reference)
    upstream = web.root / "sites/upstream"
    upstream.write_text(f"proxy_ssl_certificate_key {reference};")
    web("sync")
    assert "still use" in group.admin("key", "delete", "client", "--yes", code=1)
    if not isinstance(group.kms, TransitAdmin):
        assert web.name in group.admin("key", "delete", "client", "--after=1d", "--yes")
        group.admin("key", "restore", "client")
    upstream.unlink()
    web("sync")
    group.admin("key", "delete", "client", "--yes")


@only_kmsd
def test_a_served_chain_is_not_deleted(group):
    assert "still use" in group.admin("key", "delete", f"{KEY}-cert", "--yes", code=1)


@only_kmsd
def test_a_restored_kms_knows_nothing_of_its_servers(group):
    group.kms.stop()
    group.web.back_up_kms()
    group.web.restore_kms()
    lists = [("server", "list", group.web.name), ("site", "list"), ("status",)]
    assert all("unknown" in output_of(group.kms.run_kmsctl(*words, check=False)) for words in lists)
    group.sync()
    assert not any("unknown" in group.admin(*words) for words in lists[:2])


def test_a_self_renewing_server_replaces_its_key(hosts, web, pebble):
    web.add_site()
    web.start()
    web.adopt(web.enroll("--group", hosts.name), *web.renewal(pebble))
    adopted = web.served()
    # The chain file has room for four.
    serials = []
    for _ in range(5):
        web("sync", "--site", HOST, "--force")
        serials.append(web.served().serial_number)
    stolen, rotate = web.served(), (*COMPROMISED, "--nginx-conf", web.nginx.configuration)
    assert "needs an administrator" in web.kmsctl(*rotate, code=1)
    assert "--compromised" in web("status", code=2)

    if isinstance(hosts.kms, TransitAdmin):
        web.env |= hosts.kms.variables
    else:
        web.env["KMSCTL_SESSION"] = str(hosts.kms.directory / "session.json")
    with web.traffic():
        # The adopted certificate is from a CA without ACME.
        advice = re.search(r"It is in (\S+), so ask its CA", web.kmsctl(*rotate, code=6))
    assert x509.load_pem_x509_certificate(Path(advice[1]).read_bytes()) == adopted
    assert {pebble.status(serial)["Status"] for serial in serials} == {"Revoked"}
    assert web.served().public_key() != stolen.public_key() and signing_versions(hosts) == 1
    assert web("sync") == "" and web.status()["state"] == "ok"


@only_kmsd
def test_a_self_renewing_server_forgets_a_removed_site(hosts, web, pebble):
    web.add_site()
    web.start()
    web.adopt(web.enroll("--group", hosts.name), *web.renewal(pebble))
    web.env["KMSCTL_SESSION"] = str(hosts.kms.directory / "session.json")
    nginx = ("--nginx-conf", web.nginx.configuration)
    for is_interrupted in (False, True):
        name = f"gone{is_interrupted:d}.example.com"
        web.kmsctl("site", "add", name, *nginx)
        if is_interrupted:
            key = name.replace(".", "-")
            hosts.admin("key", "delete", key, f"{key}-cert", "--yes", "--force")
        web.kmsctl("site", "remove", name, "--yes", "--force", *nginx)
        assert web("sync") == "" and name not in web("status")


def test_no_machine_returns_to_a_revoked_certificate(group):
    revoked = group.web.served()
    group.renew()
    group.sync()
    group.renewer("cert", "revoke", "--site", HOST, "--previous", "--yes")
    group.renew()
    # The administrator's machine lacks the renewer's folder.
    serial = ("--site", HOST, "--serial", f"{revoked.serial_number:X}")
    assert "it is revoked" in group.admin("cert", "rollback", *serial, code=1)
    group.admin("cert", "export", *serial, "--output", group.folder / "old.crt")
    assert "is revoked" in group.admin("cert", "import", "--site", HOST, "--file", group.folder / "old.crt", code=1)
