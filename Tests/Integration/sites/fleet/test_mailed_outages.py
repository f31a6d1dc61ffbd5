"""Each outage is mailed at the first check after the next sync, and fails every command whose scope includes it.

No alarm is set up. A script stands for sendmail, and test_one_machine.py has the real one.
"""

import json
import re
import ssl
from dataclasses import dataclass
from datetime import datetime

import pytest
from cryptography import x509
from managed import pem

from clients.tls_client import both_versions, connect
from guides import Machines
from kmsd_checks.fake_clock import Clock
from pages import code_block
from processes import wait_until
from reader import ENVIRONMENT
from services.data_center import network
from tls_material import DAY, NOW, make_ca

pytestmark = [pytest.mark.slow, pytest.mark.timeout(900)]

# An adopted site, one of `site add`, and one with an engine URI.
WWW, SHOP, OWN = "www.example.com", "shop.example.com", "own.example.com"
# The second name of SHOP.
STORE = "store.example.com"
SENDMAIL = "#!/bin/sh\ncat >>/root/mail\n"
ENGINE_SITE = f"""server {{ listen 443 ssl; server_name {OWN};
    ssl_certificate /etc/nginx/own.crt; ssl_certificate_key engine:pkcs11:label_own; }}
"""
SECOND_PORT = f"""server {{ listen 444 ssl; server_name {SHOP};
    ssl_certificate kms/shop-example-com.pem; ssl_certificate_key kms/shop-example-com.pem; }}
"""
TYPO = "echo 'server { listen 81; server_name new.example.com }' >conf.d/new.conf"
RELOAD, RESTART = "; systemctl reload nginx", "; systemctl restart nginx || :"
NO_CIPHER = "ssl_protocols TLSv1.2; ssl_ciphers PSK-AES128-GCM-SHA256;"
LATE = "[Timer]\nOnActiveSec=\nOnActiveSec=1d\n"
SYNC = "nginx sync"
ALL = ("status", "doctor", "nginx status", "nginx check", SYNC)
# `nginx check` makes only one handshake for each certificate.
SURVEYS = ("status", "doctor", "nginx status", SYNC)


@dataclass
class Outage:
    web: str = ":"
    kms: str = ":"
    undo: str = ":"
    site: str = SHOP
    port: int = 443
    commands: tuple = ALL
    # The TLS version of the clients that fail.
    version: str = "1.3"
    # A server that cannot log in cannot report, so it mails by itself.
    is_reported: bool = True


def key_outage(site: str, verb: str, undo: str, web: str = ":") -> Outage:
    key = {SHOP: "shop-example-com", OWN: "own"}[site]
    return Outage(web, f"kmsctl key {verb} {key} --yes", f"kmsctl key {undo} {key}", site)


def edit(file: str, old: str, new: str) -> str:
    return f"sed -i 's/{old}/{new}/' conf.d/{file}.conf{RELOAD}"


OUTAGES = {
    "a missing semicolon and a restart": Outage(TYPO + RESTART),
    "an unknown directive and a restart": Outage("echo 'gzipp on;' >conf.d/new.conf" + RESTART),
    "a lost include and a restart": Outage("echo 'include gone.conf;' >conf.d/new.conf" + RESTART),
    "a stopped NGINX": Outage("systemctl stop nginx"),
    # Without the stop, systemd would start it again.
    "a killed NGINX": Outage("systemctl kill --signal=KILL nginx; systemctl stop nginx"),
    "a frozen NGINX": Outage("systemctl kill --signal=STOP nginx"),
    "a lost provider and a restart": Outage("mv /usr/local/lib/ngx_kms_pause_module.so /root" + RESTART),
    "a lost permission": Outage(kms="./permit VERIFY", undo="./permit SIGN"),
    "a lost permission behind a typo": Outage(TYPO, "./permit VERIFY", "./permit SIGN"),
    "a disabled key": key_outage(SHOP, "disable", "enable"),
    "a deleted key": key_outage(SHOP, "delete --force", "restore"),
    "a disabled key behind a damaged list": key_outage(SHOP, "disable", "enable", "echo x >kms/sites.json"),
    "a disabled engine key": key_outage(OWN, "disable", "enable"),
    "a deleted engine key": key_outage(OWN, "delete --force", "restore"),
    "an expired certificate of an engine key": Outage("cp /root/expired.crt own.crt" + RELOAD, site=OWN),
    "another name's certificate of an engine key": Outage("cp /root/other.crt own.crt" + RELOAD, site=OWN),
    "no cipher for the key": Outage(
        f"sed -i '/^ssl_protocols/d; s/^ssl_ciphers.*/{NO_CIPHER}/' ../letsencrypt/options-ssl-nginx.conf"
        + f"; sed -i /ssl_protocols/d nginx.conf; echo '{NO_CIPHER}' >conf.d/new.conf{RELOAD}"
    ),
    "no cipher on a second port": Outage(
        edit("second", "listen 444 ssl;", f"& {NO_CIPHER}"), port=444, commands=SURVEYS
    ),
    "no cipher for TLS 1.2": Outage(
        "sed -i 's/^ssl_ciphers.*/ssl_ciphers ECDHE-RSA-AES128-GCM-SHA256;/' ../letsencrypt/options-ssl-nginx.conf"
        + f"; echo 'ssl_ciphers ECDHE-RSA-AES128-GCM-SHA256;' >conf.d/new.conf{RELOAD}",
        commands=SURVEYS,
        version="1.2",
    ),
    "an earlier block with the second name": Outage(
        f"echo 'server {{ listen 443 ssl; server_name {STORE}; ssl_certificate api.crt;"
        + f" ssl_certificate_key api.key; }}' >conf.d/a.conf{RELOAD}",
        site=STORE,
        commands=SURVEYS,
    ),
    "a deleted block": Outage("rm conf.d/shop.conf conf.d/second.conf" + RELOAD),
    "a deleted block of an adopted site": Outage("rm conf.d/site.conf" + RELOAD, site=WWW),
    "a mistyped server name": Outage(edit("shop", "server_name shop", "server_name shpo")),
    "rejected handshakes": Outage(
        "rm conf.d/second.conf; " + edit("shop", "server_name", "ssl_reject_handshake on; &")
    ),
    "an earlier block with the name": Outage(
        f"echo 'server {{ listen 443 ssl; server_name {OWN}; ssl_certificate api.crt; ssl_certificate_key api.key; }}'"
        + f" >conf.d/a.conf{RELOAD}",
        site=OWN,
    ),
    "a damaged credential and a restart": Outage("echo x >../kms-pkcs11/api-key" + RESTART, is_reported=False),
}
SAVED = "etc/nginx etc/kms-pkcs11 etc/letsencrypt/options-ssl-nginx.conf usr/local/lib/ngx_kms_pause_module.so"


def permit(center) -> str:
    """A script that sets the web server's permission."""
    if not center.cluster:
        return "#!/bin/sh\nkmsctl app update web1 --group web=$1\n"
    with network(center.kms):
        leader = center.cluster.leader()
        (name,) = [
            one for one in leader.ask("LIST", "sys/policies/acl")["data"]["keys"] if one.startswith("kms-server")
        ]
        policy = leader.ask("GET", f"sys/policies/acl/{name}")["data"]["policy"]
    for permission, text in {"SIGN": policy, "VERIFY": policy.replace("/sign/", "/verify/")}.items():
        center.kms.machine.write(f"/root/{permission}.json", json.dumps({"policy": text}))
    return f"""#!/bin/sh
curl --fail --cacert $BAO_CACERT --data @$1.json --header "X-Vault-Token: $(cat .vault-token)" \\
    {leader.url}/v1/sys/policies/acl/{name}
"""


def add_engine_site(center):
    kms, web, ca = center.kms, center.web, center.ca
    kms.shell("kmsctl key generate own --type ec --group web")
    kms.shell(f"kmsctl cert request own --domain {OWN} --output own.csr")
    request = x509.load_pem_x509_csr(kms.machine.read("/root/own.csr").encode())
    web.machine.write("/etc/nginx/own.crt", pem(ca.issue(OWN, request, end=NOW + 200 * DAY)))
    web.machine.write("/root/expired.crt", pem(ca.issue(OWN, request, NOW - 2 * DAY, NOW - DAY)))
    web.machine.write("/root/other.crt", pem(ca.issue("other.example.com", request, end=NOW + 200 * DAY)))
    web.machine.write("/etc/nginx/conf.d/own.conf", ENGINE_SITE)


@pytest.fixture(scope="module", params=["kmsd", "openbao"])
def center(request, binaries, tmp_path_factory):
    with Machines(tmp_path_factory.mktemp("outages"), binaries) as center:
        kms, web = center.kms, center.add_server()
        center.web, center.ca = web, make_ca(end=NOW + 400 * DAY)
        center.certify(web, WWW)
        center.balance(web)
        if request.param == "openbao":
            center.start_cluster()
        else:
            center.follow(kms, "nginx.md", "kmsd init")
            center.log_in()
        kms.shell(f"kmsctl renewer setup --group web --acme-email a@example.com --acme-server {center.directory}")
        kms.shell("kmsctl server add web1 --group web")
        center.hand_over(web)
        web.shell("kmsctl nginx adopt web1.kms --yes")
        with center.syncing():
            kms.shell(f"kmsctl site add {SHOP} {STORE}")
        web.machine.write("/etc/nginx/conf.d/shop.conf", code_block("nginx.md", "ssl_certificate_key"))
        web.shell(f"sed -i 's/server_name {SHOP}/& {STORE}/' /etc/nginx/conf.d/shop.conf")
        web.machine.write("/etc/nginx/conf.d/second.conf", SECOND_PORT)
        add_engine_site(center)
        web.shell(f"kmsctl nginx sync; systemctl restart nginx; kmsctl nginx sync; tar -C / -cf saved.tar {SAVED}")
        for machine in (kms, web):
            # No timer elapses during the tests.
            machine.machine.write("/etc/systemd/system/kms-.timer.d/test.conf", LATE)
            machine.shell("systemctl daemon-reload; cd /etc/systemd/system/timers.target.wants; systemctl start kms-*")
        kms.machine.write("/root/permit", permit(center), "755")
        assert "a failure would reach nobody" in kms.shell("kmsctl status || :")
        assert "would reach nobody" not in web.shell("kmsctl status || :")
        for machine in (kms, web):
            machine.machine.write("/usr/local/sbin/sendmail", SENDMAIL, "755")
        yield center


def fire(machine, unit: str):
    machine.shell(f"systemctl reset-failed; systemctl start {unit} || :")


def mail(machine) -> str:
    machine.shell(": >mail")
    fire(machine, "kms-status")
    return machine.machine.read("/root/mail")


def works(center, name: str, port: int = 443, version: str = "1.3") -> bool:
    client = both_versions(center.pebble.root)[version == "1.3"]
    client.load_verify_locations(cadata=center.ca.pem.decode())
    try:
        with network(center.web), connect(port, client, name) as connection:
            return bool(connection.getpeercert())
    except (OSError, ssl.SSLError):
        return False


def fails(web, command: str) -> bool:
    result = web.machine("kmsctl", *command.split(), env=ENVIRONMENT, check=False, timeout=300)
    print(command, result.returncode, result.stdout.decode(), result.stderr.decode())
    return result.returncode != 0


@pytest.fixture
def healthy(center):
    """Afterwards, the sites are up, and the alarms have forgotten this test's failures."""
    kms, web = center.kms, center.web
    fire(kms, "kms-renewer")
    yield center
    web.shell("""systemctl kill --signal=KILL nginx || :
        rm -r /etc/nginx; tar -C / -xf saved.tar; systemctl reset-failed; systemctl restart nginx""")
    wait_until(lambda: works(center, SHOP) and works(center, OWN), "the repair")
    fire(web, "kms-nginx-sync")
    for machine in (kms, web):
        machine.shell("rm -rf /run/kms-status /var/lib/kms-status")


@pytest.mark.parametrize("name", OUTAGES)
def test_an_outage(healthy, name):
    kms, web, outage = healthy.kms, healthy.web, OUTAGES[name]
    assert works(healthy, outage.site, outage.port, outage.version) and mail(kms) == ""
    try:
        kms.shell(outage.kms)
        web.shell(outage.web, "/etc/nginx")
        wait_until(lambda: not works(healthy, outage.site, outage.port, outage.version), "the outage")
        fire(web, "kms-nginx-sync")
        text = mail(kms if outage.is_reported else web)
        assert re.search(r"(?m)^To: root\nSubject: .* action needed: Sites (are|may be|are probably) down", text)
        # Sync answers only for the sites that it manages.
        commands = [command for command in outage.commands if command != SYNC or outage.site != OWN]
        assert [command for command in commands if not fails(web, command)] == []
    finally:
        kms.shell(outage.undo)


HARMLESS = {
    "TLS 1.2 is turned off": "sed -i 's/ssl_protocols.*;/ssl_protocols TLSv1.3;/' "
    + f" nginx.conf ../letsencrypt/options-ssl-nginx.conf{RELOAD}",
    "a restart during the sync": "systemctl stop nginx"
    + "; systemd-run --on-active=2 --timer-property=AccuracySec=1ms systemctl start nginx",
    # It takes longer than sync waits for a stopped server.
    "a slow start at a boot": "systemctl stop nginx; rm /run/nginx*; mkdir -p /run/systemd/system/nginx.service.d"
    + "; printf '[Service]\\nExecStartPre=/bin/sleep 9\\n' >/run/systemd/system/nginx.service.d/slow.conf"
    + "; systemctl daemon-reload; systemctl start --no-block nginx",
}


@pytest.mark.parametrize("name", HARMLESS)
def test_a_harmless_event(healthy, name):
    web = healthy.web
    try:
        web.shell(HARMLESS[name], "/etc/nginx")
        assert not fails(web, SYNC) and mail(healthy.kms) == mail(web) == ""
    finally:
        web.shell("rm -rf /run/systemd/system/nginx.service.d; systemctl daemon-reload")


@pytest.mark.parametrize("center", ["kmsd"], indirect=True)
def test_systemd_retries_only_a_start_that_lacks_the_kms(healthy):
    kms, web = healthy.kms, healthy.web
    kms.shell("systemctl stop kmsd")
    try:
        web.shell("systemctl restart nginx || :; sleep 100; ! systemctl is-failed nginx")
    finally:
        kms.shell("systemctl start kmsd")
        healthy.log_in()
    wait_until(lambda: works(healthy, OWN), "NGINX's start")
    web.shell(
        TYPO + RESTART + "; for _ in $(seq 90); do systemctl is-failed nginx && exit; sleep 1; done; false",
        "/etc/nginx",
    )


def test_a_typo_has_its_grace_while_nginx_serves(healthy):
    healthy.web.shell(TYPO, "/etc/nginx")
    fire(healthy.web, "kms-nginx-sync")
    assert mail(healthy.kms) == mail(healthy.web) == ""
    assert "new.conf" in healthy.kms.shell("! kmsctl status")


def test_a_vanished_site_ends_with_the_printed_advice(healthy):
    kms, web = healthy.kms, healthy.web
    web.shell("rm conf.d/shop.conf conf.d/second.conf; kmsctl nginx sync", "/etc/nginx")
    assert works(healthy, SHOP) and mail(kms) == ""
    web.shell("systemctl reload nginx")
    wait_until(lambda: not works(healthy, SHOP), "the reload")
    advice = re.search("`(kmsctl site remove .*?)`", web.shell("! kmsctl nginx sync"))[1]
    assert "down" in mail(kms)
    if healthy.cluster:
        # There, the removal is final.
        web.shell("rm /etc/nginx/kms/shop-example-com.pem; kmsctl nginx sync")
        assert "recovered" in mail(kms)
        return
    undo = re.findall(r"(?m)^  (kmsctl key restore .*)", kms.shell(advice + " --yes"))
    web.shell("kmsctl nginx sync; test ! -e /etc/nginx/kms/shop-example-com.pem")
    text = mail(kms)
    kms.shell("\n".join(undo))
    assert "recovered" in text


def test_a_key_in_a_file_and_the_users_of_an_engine_key(healthy):
    kms, web = healthy.kms, healthy.web
    for machine in (kms, web):
        assert f"{WWW}/privkey1.pem: this file still has a site's key" in machine.shell("kmsctl status || :")
    warning = kms.shell("kmsctl key disable own --yes; kmsctl key enable own")
    assert re.search("these servers still use .own.*web1", warning)


@pytest.mark.parametrize("offset", [-1_800, 86_400])
def test_a_servers_clock_neither_causes_nor_hides_an_alarm(healthy, tmp_path, offset):
    kms, web, clock = healthy.kms, healthy.web, Clock(tmp_path / "clock")
    web.machine.write("/root/clock.so", (tmp_path / "clock.so").read_bytes())
    web.machine.write("/root/clock", f"{offset:+d}\n")
    web.shell("LD_PRELOAD=/root/clock.so FAKE_CLOCK=/root/clock kmsctl nginx sync || :")
    (report,) = re.findall(r"(?m)^web1 .* web1 +(\S+)", kms.shell("kmsctl server list"))
    assert abs(datetime.fromisoformat(report).timestamp() - clock.now()) < 120
    assert "clock" not in kms.shell("kmsctl status || :") and mail(kms) == ""
