"""The page install.md on a bare Debian, from nothing to a page over TLS, to an upgrade, to the end.

The tests build on each other, in the order of this file.
"""

import os
import re
import time
from pathlib import Path

import pytest

from isolated_host import NO_TIMEOUT, IsolatedHost
from pages import examples, page_file
from processes import wait_until
from services.bare_server import add_release, bare_server, offline, put_packages
from tutorial import follow_tutorial

# They take some minutes: `make packaging-tests`.
pytestmark = [pytest.mark.slow, pytest.mark.soak]

PAGE = "The private key of this page is in the KMS."
VISIT = "curl --silent --show-error --fail --max-time 30 --cacert /etc/nginx/internal.crt \
    --resolve www.example.com:443:127.0.0.1 https://www.example.com/"
# One full handshake after the other until the file is there, and what went wrong.
VISITS = f"until [ -e /root/enough ]; do {VISIT} >/dev/null 2>>/root/failures; echo >>/root/visits; done"
OLD_MODULE = "cat /proc/*/maps 2>/dev/null | grep -q 'kms_pkcs11.so.* (deleted)'"
# Nothing that systemd finds worse than its own mark "OK".
EXPOSURE = 20


@pytest.fixture(scope="module", params=["bookworm", pytest.param("trixie", marks=pytest.mark.soak)])
def suite(request):
    return request.param


@pytest.fixture(scope="module")
def server(suite, debs, tmp_path_factory):
    with bare_server(suite, tmp_path_factory.mktemp("server") / "machine") as server:
        # For example those of the commit before.
        put_packages(server, Path(os.environ.get("OLD_PACKAGES") or debs(suite)))
        yield server


def do(server, section: str, page: str = "install.md") -> str:
    steps = examples(page_file(page), section)
    assert steps, section
    return server.shell(offline("".join(step.script for step in steps)))


def test_from_nothing_to_a_page(server, bound, tmp_path):
    began = time.monotonic()
    do(server, "Install on Debian and Ubuntu")
    # The packages of 035805e4 and earlier have their own steps.
    page = tmp_path / "install.md"
    page.write_text(server.machine.read("/usr/share/kms-pkcs11/doc/install.md"))
    if steps := examples(page, "Serve a first page"):
        assert PAGE in server.do(steps)
    else:
        server.shell("apt-get install curl")
        follow_tutorial(server)
    bound(time.monotonic() - began, 120, "seconds from nothing to a page")


def test_the_first_page_does_not_block(server, tmp_path):
    (tmp_path / "www.crt").write_text(server.machine.read("/etc/nginx/internal.crt"))
    settings = "/etc/kms-pkcs11/kms-pkcs11.conf"
    original = server.machine.read(settings)
    host = IsolatedHost(server.machine)
    with host.distant_kms() as distant:
        server.machine.write(settings, original.replace("https://localhost:8443", distant.url) + NO_TIMEOUT)
        server.shell("systemctl restart nginx")
        host.assert_one_worker_overlaps(distant, tmp_path / "www.crt")
    server.machine.write(settings, original)
    server.shell("systemctl restart nginx")


def test_only_the_workers_can_write_counters(server):
    server.shell("runuser -u www-data -- test -w /run/kms-pkcs11; runuser -u nobody -- test ! -w /run/kms-pkcs11")


def test_units(server):
    units = server.shell("dpkg --listfiles kmsd | grep 'systemd/system/kmsd'").split("\n")
    assert len([unit for unit in units if unit.startswith("/")]) == 3
    server.shell("systemd-analyze verify --man=no kmsd.service kmsd-backup@backup.timer")
    server.shell(f"systemd-analyze security --threshold={EXPOSURE} kmsd.service kmsd-backup@backup.service")


def test_the_packages_have_each_file_that_the_manual_names(server):
    manual = server.machine("sh", "-c", "cat /usr/share/kms-pkcs11/doc/*.md").stdout.decode()
    paths = set(re.findall(r"/usr/(?:share|lib)/kms-pkcs11/[\w/.*@-]*[\w*]", manual))
    assert "/usr/share/kms-pkcs11/prometheus/kms-alerts.yml" in paths
    server.shell(f"ls -d {' '.join(paths)}")


def test_the_journal_has_only_the_log_of_kmsd(server):
    server.prove_backup()
    server.shell("systemctl reload kmsd; systemctl start kmsd-backup@backup; systemctl restart kmsd; journalctl --sync")
    journal = server.shell("journalctl --identifier kmsd")
    assert "listening on" in journal and "thread priority" not in journal


def test_service_configtest(server):
    server.shell("service nginx configtest")


def test_the_vendors_path(server):
    module = server.machine("readlink", "--canonicalize", "/opt/fortanix/pkcs11/fortanix_pkcs11.so").stdout
    assert module == b"/usr/lib/kms-pkcs11/kms_pkcs11.so\n"


# The timeout includes the fixture, which packs a whole release.
@pytest.mark.timeout(1800)
@pytest.mark.soak
def test_upgrade_without_a_failed_handshake(server, release):
    before = server.machine.read("/etc/kms-pkcs11/kms-pkcs11.conf")
    version = version_of_kmsd(server)
    add_release(server, release)
    server.machine("systemd-run", "--unit=visits", "sh", "-c", VISITS)
    visits = count_visits(server)
    master = server.machine.read("/run/nginx.pid")
    do(server, "", "upgrade.md")
    assert server.machine.read("/run/nginx.pid") != master
    wait_until(lambda: server.machine("sh", "-c", OLD_MODULE, check=False).returncode == 1, "the old NGINX's end")
    assert server.machine.property("nginx", "ActiveState") == "active"
    after = count_visits(server)
    wait_until(lambda: count_visits(server) > after + 3, "further visits")
    server.shell("touch enough")
    wait_until(lambda: server.machine.property("visits", "ActiveState") == "inactive", "the end of the last visit")
    assert version_of_kmsd(server) > version
    assert after > visits + 10
    assert server.machine.read("/root/failures") == ""
    assert server.machine.read("/etc/kms-pkcs11/kms-pkcs11.conf") == before


@pytest.mark.soak
@pytest.mark.parametrize("name", ["cloudhsm", "kms"])
def test_openssl_finds_engine_and_provider(server, name):
    assert f"({name})" in server.shell(f"openssl engine {name}")
    assert "status: active" in server.shell(f"openssl list -providers -provider {name}")


def test_who_has_no_data_is_told_what_to_do(server):
    server.shell("systemctl stop kmsd; mv /var/lib/kmsd/data /var/lib/kmsd/away; systemctl start --no-block kmsd")
    remedy = "kmsd restore; for a new KMS, create it with: kmsd init --data /var/lib/kmsd/data"
    wait_until(lambda: remedy in server.shell("journalctl --identifier kmsd"), "the remedy")
    wait_until(lambda: remedy in server.machine.property("kmsd", "StatusText"), "the remedy in the status")
    refused = server.shell("! runuser -u nobody -- kmsd init --data /var/lib/kmsd/data")
    assert "Permission denied; run this as root" in refused
    server.shell("mv /var/lib/kmsd/away /var/lib/kmsd/data")
    wait_until(lambda: server.machine.property("kmsd", "ActiveState") == "active", "the start of kmsd")


def version_of_kmsd(server) -> bytes:
    return server.machine("dpkg-query", "--show", "kmsd").stdout


def count_visits(server) -> int:
    return len(server.machine("cat", "/root/visits", check=False).stdout)


def left(server) -> set[str]:
    """The files of ours that are there, but for data."""
    places = "/etc/kms* /opt/fortanix /usr/bin/kms* /usr/lib/kms* /usr/share/kms* /lib/systemd/system/kms*"
    places += " /usr/lib/engines /usr/lib/*/*/kms.so /usr/lib/nginx/modules/*kms*"
    found = server.machine("sh", "-c", f"find {places} ! -type d 2>/dev/null || :")
    return set(found.stdout.decode().split())


def test_remove_and_purge(server):
    server.machine.write("/etc/ssl/mine.cnf", "MODULE_PATH = /usr/lib/kms-pkcs11/kms_pkcs11.so\n")
    # The tutorial's site, which still needs the KMS.
    server.shell("rm /etc/nginx/conf.d/www.conf; systemctl enable --now kmsd-backup@backup.timer")
    do(server, "Remove")
    assert "/etc/ssl/mine.cnf:1: kms_pkcs11.so" in server.machine.read("/var/log/apt/term.log")
    for unit in ("kmsd", "kmsd-backup@backup.timer"):
        assert server.machine("systemctl", "is-active", unit, check=False).stdout == b"inactive\n"
    assert server.machine("find", "/etc/systemd/system", "-name", "kmsd-backup@*").stdout == b""
    own = {"/etc/kms-pkcs11/api-key", "/etc/kms-pkcs11/ca.pem"}
    conffiles = {"/etc/kms-pkcs11/kms-pkcs11.conf", "/etc/kms-pkcs11/openssl.cnf", "/etc/kmsd/kmsd.conf"}
    assert left(server) == own | conffiles
    # apt does not know the other two any more.
    server.shell("apt-get purge kms-pkcs11 kmsd")
    assert left(server) == own
    server.shell("getent passwd kmsd; test -e /var/lib/kmsd/data/kmsd.sqlite")
