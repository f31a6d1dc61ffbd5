"""The demo and its package step, on machines that already have other work."""

import pytest

from pages import ROOT
from processes import output_of, run
from services.bare_server import bare_server
from systemd_machine import SystemdMachine

pytestmark = pytest.mark.slow

# An upload of this size goes through NGINX's temporary directory.
UPLOAD = "head -c 100000 /dev/zero | curl --silent --data-binary @- http://127.0.0.1:8443/"
OTHER_NGINX = """user daemon;
pid /run/nginx.pid;
events {}
http {
    access_log off;
    server { listen 8443; location / { proxy_pass http://127.0.0.1:81; } }
    server { listen 81; return 200 "uploaded"; }
}
"""
FAILING_RENEWAL = "KMSCTL_OPTIONS=--domain shop.example.com\nLEGO_OPTIONS=--server https://127.0.0.1:1/dir\n"
RIVAL = "Package: rival\nVersion: 1\nArchitecture: all\nMaintainer: root\nConflicts: nginx\nDescription: rival\n"


def shell(machine, script: str) -> str:
    return machine("bash", "-ec", f"cd /root; {script}", timeout=300).stdout.decode()


def copy_in(machine, target: str, folder, *names):
    machine("mkdir", "-p", target)
    machine("tar", "-C", target, "-x", input=run("tar", "-C", folder, "-c", *names).stdout)


@pytest.mark.parametrize("user", ["root", "nobody"])
def test_nothing_changes_outside_its_folder(binaries, nginx_module, tmp_path, user):
    """The machine has no www-data and no sudo. Its NGINX has the demo's port, and its settings are unusable."""
    with SystemdMachine(tmp_path / "machine", None, alone=True) as machine:
        sources = [f"pkcs11-conf/{name}" for name in ("demo", "nginx", "openssl.cnf", "kms-pkcs11.conf")]
        copy_in(machine, "/srv/clone", ROOT, *sources, nginx_module.relative_to(ROOT))
        products = ("kmsd", "kmsctl", "libkms_pkcs11.so", "libkms_openssl.so")
        copy_in(machine, "/srv/clone/.build-quick/debug", binaries.kmsd.parent, *products)
        machine.write("/etc/nginx/nginx.conf", OTHER_NGINX)
        for file in ("/etc/kmsd/kmsd.conf", "/etc/kms-pkcs11/kms-pkcs11.conf", "/srv/home/.curlrc"):
            machine.write(file, "not for the demo\n")
        machine.write("/etc/kms-pkcs11/renew/shop.conf", FAILING_RENEWAL)
        shell(
            machine,
            f"userdel www-data; rm -f /usr/bin/sudo; chown -R {user} /srv/clone /srv/home; systemctl start nginx",
        )
        assert shell(machine, UPLOAD) == "uploaded"

        shell(machine, "touch /srv/before")
        as_user = ("setpriv", f"--reuid={user}", "env", "HOME=/srv/home", "PATH=/usr/bin", "CHECK=1")
        demo = machine(*as_user, "/srv/clone/pkcs11-conf/demo/demo", timeout=300)
        assert "All checks passed." in output_of(demo)
        places = "/dev/shm /etc /run /srv /tmp /var/cache /var/lib /var/log"
        changed = shell(machine, f"find {places} -mindepth 1 -name .demo -prune -o -cnewer /srv/before -print")
        assert changed.split() == ["/srv/clone"]
        assert shell(machine, UPLOAD) == "uploaded"


@pytest.fixture
def server(tmp_path):
    with bare_server("bookworm", tmp_path / "server") as server:
        copy_in(server.machine, "/root", ROOT, ".ci")
        server.machine.write("/etc/apt/apt.conf.d/91offline", 'Acquire::Retries "0";\n')
        yield server.machine


def test_a_new_service_is_neither_started_nor_enabled(server):
    def state():
        return [server.property("nginx", name) for name in ("ActiveState", "UnitFileState")]

    advice = shell(server, ".ci/apt-install nginx; systemctl daemon-reload").partition("run: ")[2]
    assert state() == ["inactive", "disabled"]
    assert shell(server, "find /etc/rc?.d /usr/sbin -name 'S*nginx' -o -name policy-rc.d") == ""
    shell(server, "apt-get install --reinstall nginx-common; systemctl daemon-reload")
    assert state() == ["inactive", "disabled"]

    shell(server, advice)
    shell(server, ".ci/apt-install curl; systemctl daemon-reload")
    assert state() == ["active", "enabled"]


def test_no_package_is_removed(server):
    server.write("/root/rival/DEBIAN/control", RIVAL)
    shell(server, "dpkg-deb --build rival; dpkg --install rival.deb")
    before = shell(server, "dpkg --list")
    result = server("/root/.ci/apt-install", "nginx", check=False)
    assert result.returncode == 1 and "rival" in output_of(result) and "apt-get install nginx" in output_of(result)
    assert shell(server, "dpkg --list") == before
