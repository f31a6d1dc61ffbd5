"""An adopted Debian 12 becomes Debian 13, while our repository stays the one for 12."""

from contextlib import contextmanager
from pathlib import Path

import pytest

from certificates import HOST
from processes import run
from reader import ENVIRONMENT
from services.data_center import DataCenter

pytestmark = [pytest.mark.slow, pytest.mark.soak, pytest.mark.timeout(1800)]


@contextmanager
def mirror_access(web):
    """Yields a function that runs apt-get on the server, with this machine's way to Debian's mirror."""
    hosts = web.machine.read("/etc/hosts")
    web.machine.write("/etc/hosts", hosts + Path("/etc/hosts").read_text())
    web.machine.write("/etc/resolv.conf", Path("/etc/resolv.conf").read_text())
    web.machine.write("/etc/mirror-ca.pem", Path("/etc/ssl/certs/ca-certificates.crt").read_text())
    enter = ("nsenter", "--target", web.machine.pid, "--mount", "--pid", "--root", "--wdns=/")
    yield lambda *words: run(*enter, "apt-get", "-o", "Acquire::https::CaInfo=/etc/mirror-ca.pem", *words, timeout=900)
    web.machine.write("/etc/hosts", hosts)


def test_the_site_survives(root, debs, tmp_path):
    run(root / "pkcs11-conf/packaging/index", packages := debs("bookworm"))
    with DataCenter(tmp_path, packages) as center:
        center.kms.shell("apt-get install kmsctl")
        center.install_kmsd()
        center.kms.shell("kmsctl server add web1 --group web")
        web = center.add_server()
        center.hand_over(web)
        center.balance(web)
        web.shell("apt-get install kms-nginx python3-certbot-nginx")
        center.certify(web, HOST)
        web.shell("kmsctl nginx adopt web1.kms --acme-email admin@example.com --yes")
        serial = center.serial(web, HOST)

        web.shell("sed -i s/bookworm/trixie/g /etc/apt/sources.list")
        with mirror_access(web) as apt:
            apt("update")
            apt("full-upgrade", "--download-only")
        unattended = ENVIRONMENT | {"DEBIAN_FRONTEND": "noninteractive"}
        web.machine("apt-get", "-o", "Dpkg::Options::=--force-confold", "full-upgrade", env=unattended, timeout=900)
        assert "nginx/1.26" in web.shell("nginx -v; test ! -e /usr/lib/nginx/modules/ngx_kms_pause_module.so")
        assert center.serial(web, HOST) == serial

        web.shell("apt-get autoremove")
        center.reboot(web)
        assert "each signature blocks a worker" in web.shell(f"kmsctl site renew {HOST}; kmsctl status; kmsctl doctor")
        assert center.serial(web, HOST) != serial
