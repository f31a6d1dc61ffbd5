"""`make nginx-deb` on Debian testing, and the tutorial with its package."""

import pytest

from debian_roots import root_folder
from isolated_host import NO_TIMEOUT, IsolatedHost
from reader import Operator
from services.bare_server import put_packages
from systemd_machine import SystemdMachine
from tutorial import follow_tutorial

pytestmark = [pytest.mark.slow, pytest.mark.timeout(1200)]

SETTINGS = "/etc/kms-pkcs11/kms-pkcs11.conf"
REPOSITORY = """
dpkg-scanpackages . >Packages
echo 'deb [trusted=yes] file:/root ./' >/etc/apt/sources.list
apt-get update
"""


def test_the_package_brings_the_provider_and_pauses(debs, tmp_path):
    with SystemdMachine(tmp_path / "machine", None, alone=True, system=root_folder("debian-testing")) as machine:
        server, host = Operator(machine), IsolatedHost(machine)
        put_packages(server, debs("testing"))
        server.shell(f"{REPOSITORY}apt-get install --yes --no-install-recommends libnginx-mod-kms-pause kmsctl kmsd")
        assert b"nginx-abi-" in machine("dpkg", "--status", "libnginx-mod-kms-pause").stdout
        # The machine boots without the units that the root's packages have enabled.
        machine.systemctl("enable", "nginx")
        follow_tutorial(server)

        (tmp_path / "www.crt").write_text(machine.read("/etc/nginx/internal.crt"))
        with host.distant_kms() as distant:
            machine.write(SETTINGS, machine.read(SETTINGS).replace("https://localhost:8443", distant.url) + NO_TIMEOUT)
            machine.systemctl("restart", "nginx")
            host.assert_one_worker_overlaps(distant, tmp_path / "www.crt")
