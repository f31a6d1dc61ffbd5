"""The rpm packages and the archive, on a Debian that has neither our packages nor their user."""

import pytest

from services.bare_server import bare_server, put_packages

pytestmark = [pytest.mark.slow, pytest.mark.soak]
# Starts the KMS, changes a configuration, and looks at both.
BEGIN = """
kmsd init --data /var/lib/kmsd/data
systemctl enable --now kmsd kmsd-backup@backup.timer
echo 'log.level = "debug"' >>/etc/kmsd/kmsd.conf
"""
LOOK = """
systemctl is-active kmsd
systemctl is-active kmsd-backup@backup.timer
tail -n 1 /etc/kmsd/kmsd.conf | grep debug
curl --fail --cacert /var/lib/kmsd/data/ca.pem https://localhost:8443/sys/v1/health/ready
"""
# The shell ends at a failed `!` only if that stands in parentheses.
END = """
(! systemctl is-active kmsd)
(! systemctl is-active kmsd-backup@backup.timer)
(! find /etc/systemd/system -name 'kmsd-backup@*' | grep .)
test -e /var/lib/kmsd/data/kmsd.sqlite
(! find /usr /opt -name 'kms[-cd_.]*' -o -name cloudhsm.so -o -name fortanix | grep .)
(! ls -d /usr/lib/engines)
"""
ENGINE = "/usr/lib/engines/engine_pkcs11.so"
# The NGINX module comes as source only.
CONTENT = f"""
runuser -u www-data -- test -w /run/kms-pkcs11
runuser -u nobody -- test ! -w /run/kms-pkcs11
test {ENGINE} -ef /usr/lib/kms-pkcs11/kms_openssl.so
find /usr -path '*/kms-pkcs11/nginx/module/config' | grep .
(! find /usr -name 'ngx_kms*.so' | grep .)
"""


@pytest.fixture(params=["rpm", "tarball"])
def kind(request):
    return request.param


COMMANDS = {
    # Debian's packages are not in the database of rpm, so it cannot know that all is there.
    "rpm": (
        "rpm --install --nodeps *.rpm",
        "rpm --upgrade --nodeps *.rpm",
        "rpm --erase kms-pkcs11 kmsctl kmsd kms-openssl-cloudhsm",
    ),
    "tarball": ("rm -rf kms-*/; tar -xzf *.tar.gz; kms-*/install",) * 2 + ("kms-*/install --remove",),
}


def test_install_upgrade_and_remove(kind, pack, tmp_path):
    install, upgrade, remove = COMMANDS[kind]
    with bare_server("bookworm", tmp_path / "machine") as server:
        server.shell("apt-get install rpm curl libhogweed6 libsqlite3-0")
        put_packages(server, pack(kind))
        server.shell(install)
        server.shell(BEGIN + LOOK + CONTENT)
        if kind == "rpm":
            server.shell("test /opt/fortanix/pkcs11/fortanix_pkcs11.so -ef /usr/lib/kms-pkcs11/kms_pkcs11.so")
            server.shell("test /usr/lib64/engines-3/kms.so -ef /usr/lib/kms-pkcs11/kms_openssl.so")
        else:
            server.shell("openssl engine cloudhsm; openssl engine kms")
        began = server.machine.property("kmsd", "ExecMainStartTimestampMonotonic")
        put_packages(server, pack(kind, later=60))
        server.shell(upgrade + LOOK + CONTENT)
        assert server.machine.property("kmsd", "ExecMainStartTimestampMonotonic") > began
        server.shell(remove + END)

        # An existing link stays, even one whose target is missing.
        server.shell(f"mkdir /usr/lib/engines; ln -s /usr/lib/libp11.so {ENGINE}")
        for command in (install, remove):
            server.shell(f"{command}; test $(readlink {ENGINE}) = /usr/lib/libp11.so")


def test_from_the_archive_to_packages(pack, tmp_path):
    with bare_server("bookworm", tmp_path / "machine") as server:
        server.shell("apt-get install curl libhogweed6 libsqlite3-0")
        put_packages(server, pack("tarball"))
        server.shell(COMMANDS["tarball"][0] + BEGIN)
        put_packages(server, pack("deb"))
        server.shell("apt-get install -o Dpkg::Options::=--force-confold ./kms*.deb")
        assert "is from a package" in server.shell("! kms-*/install")
        server.shell("kms-*/install --remove" + LOOK + CONTENT + "openssl engine cloudhsm")
        assert "/usr/lib" not in server.shell("dpkg --verify kms-pkcs11 kms-openssl-cloudhsm")
        server.shell("test -e /etc/systemd/system/multi-user.target.wants/kmsd.service")
        server.shell("test -e /etc/systemd/system/timers.target.wants/kmsd-backup@backup.timer")
        server.shell(f"test /proc/{server.machine.property('kmsd', 'MainPID')}/exe -ef /usr/bin/kmsd")
