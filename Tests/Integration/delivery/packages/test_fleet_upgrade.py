# SPDX-License-Identifier: Apache-2.0
"""Three servers on the last release's packages upgrade from the signed repository. The tests build on each other.

They have a site of each kind that its manual describes: an adopted one, and one from `kmsctl site add`.
The last release leaves an announced alarm and, if kmsd upgrades first, an unfinished replacement of a stolen key.
"""

import os
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path

import pytest

from certificates import HOST
from clients.tls_client import Traffic, both_versions, connect
from pages import ROOT, code_block
from processes import output_of, run, wait_until
from services.bare_server import add_release, offline
from services.custom_nginx import PAGE
from services.data_center import DataCenter, network

pytestmark = [pytest.mark.slow, pytest.mark.soak, pytest.mark.timeout(5400)]

LAST_RELEASE = "8ca51352"
WWW, SHOP = "www.example.com", "shop.example.com"
DATA = "/var/lib/kmsd/data"
LOGIN = f"kmsctl login --user admin@localhost --endpoint https://kms.example.com:8443 --ca-file {DATA}/ca.pem"
TLS_BLOCK = "server {{\n listen 443 ssl;\n server_name {};\n ssl_certificate {};\n ssl_certificate_key {};\n}}\n"
ENGINE_SETTINGS = """api_endpoint = "https://kms.example.com:8443"
ca_certs_file = "/etc/kms-pkcs11/ca.pem"
api_key = "file:/etc/kms-pkcs11/api-key"
"""


def adopt(center, web):
    center.kms.shell(f"kmsctl server add {web.name} --group web")
    center.hand_over(web)
    web.shell(f"kmsctl nginx adopt {web.name}.kms --yes")


def set_up_adopted_site(center):
    first, *others = center.servers.values()
    for web in center.servers.values():
        web.machine.write("/etc/nginx/conf.d/www.conf", f"server {{\n listen 80;\n server_name {WWW};\n}}\n")
    with center.resolving_to(first):
        first.shell(f"""
            apt-get install python3-certbot-nginx
            systemctl restart nginx
            certbot --nginx -n --agree-tos --register-unsafely-without-email --server {center.directory} -d {WWW}
        """)
    center.kms.shell(
        f"kmsctl renewer setup --group web --acme-email admin@example.com --acme-server {center.directory}"
    )
    adopt(center, first)
    for web in others:
        files = ("fullchain.pem", "privkey.pem")
        for file in files:
            web.machine.write(f"/etc/nginx/{file}", first.machine.read(f"/etc/letsencrypt/live/{WWW}/{file}"), "600")
        web.machine.write("/etc/nginx/conf.d/www-tls.conf", TLS_BLOCK.format(WWW, *files))
        web.shell("systemctl restart nginx")
        adopt(center, web)


def set_up_added_site(center):
    for web in center.servers.values():
        center.balance(web)
    center.kms.shell(f"! kmsctl site add {SHOP} --wait 0s")
    center.run_timers()
    center.kms.shell(f"kmsctl site add {SHOP}")
    for web in center.servers.values():
        web.machine.write("/etc/nginx/conf.d/shop.conf", code_block("nginx.md", "ssl_certificate_key"))
    center.run_timers()


def leave_unfinished_rotation(center) -> str:
    """The command gives up before the servers have synced. Returns the serial of the stolen key's certificate."""
    stolen = center.serial(center.servers["web1"], WWW)
    for web in center.servers.values():
        web.shell("systemctl stop kms-nginx-sync.timer")
    center.kms.shell(f"! kmsctl site rotate {WWW} --compromised --yes --wait 1s")
    for web in center.servers.values():
        web.shell("systemctl start kms-nginx-sync.timer")
    return stolen


def announce_failure(center):
    center.run_timers()
    center.kms.machine.write("/usr/local/bin/alarm", '#!/bin/sh\necho "$1" >/root/verdict\n', "755")
    center.kms.machine.write("/etc/kms-pkcs11/status.conf", "KMSCTL_ALARM=/usr/local/bin/alarm\n")
    center.kms.shell("systemctl stop kms-status.timer; systemctl disable kmsd")
    # A failure that hurts no client is announced only once it has lasted.
    assert verdict(center) == "ok", center.kms.shell("kmsctl status || :")
    center.kms.shell("""sed -Ei 's/"since":[0-9]+/"since":1/g' /{run,var/lib}/kms-status/alarm.json""")
    assert verdict(center) == "failure"


def verdict(center) -> str:
    center.kms.shell("rm -f verdict; systemctl reset-failed; systemctl start kms-status || :")
    return center.kms.machine.read("/root/verdict").strip()


def start(machine, unit: str):
    """The first call can join a run that a timer has started earlier."""
    machine.shell(f"""
        systemctl reset-failed
        systemctl start {unit} && systemctl start {unit} || {{ journalctl --identifier kmsctl --lines 30; false; }}
    """)


@pytest.fixture(scope="module")
def old_packages() -> Path:
    made = run(Path(__file__).with_name("make-released"), LAST_RELEASE, env=dict(os.environ), timeout=3600)
    return Path(made.stdout.decode().strip())


@pytest.fixture(scope="module", params=["kmsd first", "kmsd last"])
def center(request, old_packages, tmp_path_factory):
    with DataCenter(tmp_path_factory.mktemp("upgrade"), old_packages) as center:
        center.kms.shell(f"""
            apt-get install kmsd kmsctl lego ca-certificates
            kmsd init --data {DATA} --host kms.example.com
            systemctl enable --now kmsd kmsd-backup.timer
            {LOGIN}
        """)
        servers = [center.add_server() for _ in range(3)]
        for web in servers:
            web.shell("apt-get install kms-nginx ca-certificates")
        set_up_adopted_site(center)
        set_up_added_site(center)
        is_first = request.param == "kmsd first"
        center.stolen = leave_unfinished_rotation(center) if is_first else None
        announce_failure(center)
        center.fleet = servers
        center.order = [center.kms, *servers] if is_first else [*servers, center.kms]
        yield center


@pytest.fixture(autouse=True)
def no_handshake_fails(center):
    """The clients connect to each server directly, because the balancer would retry a refused connection."""
    is_over = threading.Event()

    def handshakes(web) -> int:
        contexts = both_versions(center.pebble.root)
        count = 0
        with network(web):
            while not is_over.wait(0.05):
                connect(443, contexts[count % 2], (WWW, SHOP)[count // 2 % 2]).close()
                count += 1
        return count

    with ThreadPoolExecutor(len(center.fleet)) as pool:
        counts = pool.map(handshakes, center.fleet)
        yield
        is_over.set()
        counts = list(counts)
    print("handshakes:", counts)
    assert min(counts) >= 4


def wait_for_new_certificate(center, name: str, old: str):
    def has_arrived() -> bool:
        serials = {center.serial(web, name) for web in center.servers.values()}
        return len(serials) == 1 and old not in serials

    wait_until(has_arrived, f"the new certificate of {name} on all servers")


def renew_both_sites(center):
    first = center.servers["web1"]
    old = {name: center.serial(first, name) for name in (WWW, SHOP)}
    center.kms.shell(f"{LOGIN}; kmsctl site rotate {SHOP}; kmsctl renewer run --site {WWW} --force")
    center.run_timers()
    for name, serial in old.items():
        wait_for_new_certificate(center, name, serial)


def finish_rotation(center):
    """The command that gave up finishes with the new release."""
    center.kms.shell(f"{LOGIN}; kmsctl site rotate {WWW} --compromised --yes --wait 30s")
    assert center.is_revoked(center.stolen) and "stolen" not in center.kms.shell("! kmsctl status")


def test_sites_renew_after_each_machines_upgrade(center, release):
    version = output_of(run(ROOT / ".ci/version")).strip()
    for machine in center.order:
        assert LAST_RELEASE in machine.shell("dpkg-query --show kmsctl")
        add_release(machine, release)
        machine.shell(offline(code_block("upgrade.md", "--only-upgrade")))
        assert machine.shell("kmsctl --version").startswith(version)
        assert LAST_RELEASE not in machine.shell("dpkg-query --show '*kms*'")
        if machine is not center.kms:
            machine.shell(code_block("upgrade.md", "service nginx upgrade"))
            machine.shell("kmsctl nginx sync; systemctl is-active kms-nginx-sync.timer")
        assert verdict(center) == "still-failing"
        if machine is center.kms:
            # The link to the master key is gone.
            machine.shell(f"test -f /var/lib/kmsd-key/master.key -a ! -e {DATA}/master.key -a ! -L {DATA}/master.key")
            if center.stolen:
                finish_rotation(center)
        renew_both_sites(center)
    center.servers["web1"].shell("systemctl is-active kms-nginx-sync.timer; systemctl is-enabled kms-nginx-files")
    for web in center.servers.values():
        assert "kms_pkcs11.so (deleted)" not in web.shell("cat /proc/$(cat /run/nginx.pid)/maps")
    assert "all is well" in center.kms.shell(f"kmsd verify --data {DATA}")


def test_the_further_steps_leave_no_warning(center):
    center.kms.shell("systemctl enable kmsd; systemctl start kms-status.timer; systemctl disable kmsd-backup.timer")
    center.kms.prove_backup()
    for web in center.servers.values():
        web.shell("kmsctl nginx delete-key-files --yes")
    center.run_timers()
    assert "3 current" in center.kms.shell(f"kmsctl site list {WWW}") and verdict(center) == "recovered"
    for machine in center.order:
        assert "warning" not in machine.shell("kmsctl status")


def test_a_server_that_renews_for_itself(center, release):
    """The fleet's clients keep running. This server has clients of its own."""
    web, name = center.add_server(), HOST
    web.shell("apt-get install kms-nginx python3-certbot-nginx")
    assert LAST_RELEASE in web.shell("dpkg-query --show kmsctl")
    center.certify(web, name)
    center.kms.shell(f"kmsctl server add {web.name}")
    center.hand_over(web)
    with center.resolving_to(web), ExitStack() as clients:
        web.shell(f"kmsctl nginx adopt {web.name}.kms --acme-email admin@example.com --yes; kmsctl site renew {name}")
        old = center.serial(web, name)
        with network(web):
            traffic = clients.enter_context(Traffic(443, both_versions(center.pebble.root), threads=1, pause=0.05))
        accounts = "find /var/lib/kms-renew -name '*.key' -exec sha256sum {} + | sort | grep ."
        account = web.shell(accounts)
        add_release(web, release)
        web.shell(offline(code_block("upgrade.md", "--only-upgrade")) + code_block("upgrade.md", "nginx upgrade"))
        start(web, "kms-nginx-sync")
        assert center.serial(web, name) == old
        web.shell(f"kmsctl site renew {name}; kmsctl status")
        assert center.serial(web, name) != old
        assert web.shell(accounts) == account
    assert traffic.successes() and traffic.failures() == []


def test_a_site_with_an_engine_uri(center, release, tmp_path):
    """As the last release's pkcs11.md makes it permanent."""
    web = center.add_server()
    web.shell("apt-get install kms-nginx")
    assert LAST_RELEASE in web.shell("dpkg-query --show kmsctl")
    center.kms.shell("""
        kmsctl group create engine
        kmsctl key generate engine --type ec --group engine
        kmsctl app create engine --group engine=SIGN
        kmsctl app show-key engine --output engine-key
    """)
    web.machine.write("/etc/kms-pkcs11/api-key", center.kms.machine.read("/root/engine-key"), "600")
    web.machine.write("/etc/kms-pkcs11/ca.pem", center.kms.machine.read(f"{DATA}/ca.pem"))
    web.machine.write("/etc/kms-pkcs11/kms-pkcs11.conf", ENGINE_SETTINGS)
    block = TLS_BLOCK.format(HOST, "www.crt", "engine:pkcs11:label_engine")
    web.machine.write("/etc/nginx/conf.d/www.conf", block.replace("}", f' return 200 "{PAGE}";\n}}'))
    web.shell(f"""
        openssl req -x509 -provider default -provider kms -key kms:engine -subj /CN={HOST} \\
            -addext subjectAltName=DNS:{HOST} -out /etc/nginx/www.crt
        systemctl restart nginx
    """)
    (tmp_path / "www.crt").write_text(web.machine.read("/etc/nginx/www.crt"))
    with ExitStack() as clients:
        with network(web):
            traffic = clients.enter_context(Traffic(443, both_versions(tmp_path / "www.crt"), threads=1, pause=0.05))
        add_release(web, release)
        web.shell(offline(code_block("upgrade.md", "--only-upgrade")) + code_block("upgrade.md", "nginx upgrade"))
        assert "kms_pkcs11.so (deleted)" not in web.shell("cat /proc/$(cat /run/nginx.pid)/maps")
        before = len(traffic.visits)
        wait_until(lambda: len(traffic.visits) > before + 4, "handshakes with the new module")
    assert traffic.failures() == []
