"""A fleet with a standby loses the machine of kmsd and renewer. The tests build on each other."""

import pytest

from pages import code_block
from processes import run
from services.data_center import DataCenter

pytestmark = [pytest.mark.slow, pytest.mark.soak, pytest.mark.timeout(1800)]

WWW, SHOP = "www.example.com", "shop.example.com"
STANDBY = "https://kms2.example.com:8443"


@pytest.fixture(scope="module")
def center(root, debs, tmp_path_factory):
    run(root / "pkcs11-conf/packaging/index", packages := debs("bookworm"))
    with DataCenter(tmp_path_factory.mktemp("loss"), packages) as center:
        center.kms.shell("apt-get install kmsctl lego ca-certificates")
        center.install_kmsd()
        center.kms.shell(code_block("nginx.md", "renewer setup").strip() + f" --acme-server {center.directory}")
        web = center.add_server()
        web.shell("apt-get install kms-nginx python3-certbot-nginx")
        center.certify(web, WWW)
        center.balance(web)
        join(center, web)
        center.run_timers()
        center.second = center.add_server()
        del center.servers[center.second.name]
        for machine in (center.kms, web, center.second):
            machine.shell(f"echo {center.second.address} kms2.example.com >>/etc/hosts")
        yield center


def join(center, web, options: str = "") -> str:
    center.kms.shell(f"kmsctl server add web1 --group web {options}")
    center.hand_over(web)
    return web.shell("kmsctl nginx adopt web1.kms --yes")


def take_copies(center) -> bytes:
    """What backup.md says to keep."""
    center.kms.prove_backup()
    center.kms.shell("systemctl stop 'kmsd-backup@*'\n" + code_block("backup.md", "tar -c"))
    return center.kms.machine("tar", "-c", "/safe", "/backup").stdout


def test_a_standby(center):
    web, second = center.servers["web1"], center.second

    def refresh():
        second.machine("tar", "-x", input=take_copies(center))
        second.shell(code_block("backup.md", "kmsd restore"))
        second.shell("systemctl enable --now kmsd")

    second.shell("apt-get install kmsd kmsctl")
    second.machine.write("/etc/kmsd/kmsd.conf", code_block("failover.md", "standby = true"))
    refresh()
    endpoints = code_block("failover.md", "--server-endpoint").partition("--group web")[2].strip()
    assert "NGINX has restarted" in join(center, web, endpoints)
    second.shell(code_block("nginx.md", "kmsctl login").replace("//kms.", "//kms2."))
    for change in ("key rotate www-example-com --yes", "server remove web1 --yes", "group create other"):
        assert "is a standby" in second.shell(f"kmsctl key list; ! kmsctl {change}")

    center.kms.shell(f"kmsctl site rotate {WWW}")
    center.run_timers()
    assert f"{STANDBY}: it cannot sign for {WWW}" in center.kms.shell("! kmsctl site list")
    refresh()
    center.run_timers()
    center.kms.shell("kmsctl status; systemctl stop kmsd")
    center.serial(web, WWW)
    center.kms.shell("systemctl start kmsd")
    center.log_in()
    assert f"web1 can still sign at {STANDBY}" in center.kms.shell("kmsctl server remove web1 --yes")
    web.shell("sed -i '/^endpoint/d' /etc/kms-pkcs11/kms-pkcs11.conf")
    join(center, web)


def test_a_copy_to_a_second_kmsd(center):
    second = center.second
    second.shell("systemctl stop kmsd; rm -r /var/lib/kmsd/data /etc/kmsd/kmsd.conf")
    for words in ("kmsd init", "kmsctl login"):
        second.shell(code_block("nginx.md", words).replace("kms.example", "kms2.example"))
    second.shell(code_block("failover.md", "app show-key"))
    center.kms.machine.write("/root/second.key", second.machine.read("/root/second.key"), "600")
    center.kms.machine.write("/root/second-ca.pem", second.machine.read("/var/lib/kmsd/data/ca.pem"))
    center.kms.machine.write("/root/second.conf", code_block("failover.md", "# second.conf"))
    center.kms.shell(code_block("failover.md", "--to second"))
    assert "www-example-com" in second.shell("kmsctl key list")


def test_a_lost_machine(center):
    web = center.servers["web1"]
    copies, old = take_copies(center), center.serial(web, WWW)
    center.kms.shell(f"kmsctl site rotate {WWW}; ! kmsctl site add {SHOP} --wait 0s")
    center.run_timers()
    center.kms.shell(f"kmsctl site add {SHOP}")
    web.machine.write("/etc/nginx/conf.d/shop.conf", code_block("nginx.md", "ssl_certificate_key"))
    center.run_timers()

    center.replace_kms_machine()
    center.kms.mount_backup_disks()
    center.kms.machine("tar", "-x", input=copies)
    for words in ("tar -x", "kmsd restore", "kmsctl login", "renewer setup"):
        center.kms.shell(code_block("backup.md", words))
    center.reboot(center.kms)
    assert "returned to a replaced key" in web.shell("! kmsctl nginx sync") and center.serial(web, WWW) == old
    center.reboot(web)
    for machine in (web, center.kms):
        newer = machine.shell("! kmsctl status")
        assert f"{WWW}: the site has returned" in newer and f"{SHOP}: the KMS does not show" in newer

    center.kms.shell(f"kmsctl site rotate {WWW}; ! kmsctl site add {SHOP} --wait 0s")
    for _ in range(2):
        center.run_timers()
    assert center.serial(web, WWW) != old and center.serial(web, SHOP)
    center.kms.prove_backup()
    web.shell("kmsctl nginx delete-key-files --yes")
    for machine in (web, center.kms):
        machine.set_alarm()
    center.run_timers()
    for machine in (web, center.kms):
        assert "warning" not in machine.shell("kmsctl status")
