"""A reader follows cluster.md, with OpenBao and with Vault. The tests of one product build on each other."""

import re
import tomllib
from contextlib import contextmanager

import pytest

from certificates import HOST
from guides import Machines
from pages import code_block
from services.page_cluster import PAGE, PageCluster

pytestmark = [pytest.mark.slow, pytest.mark.timeout(900)]
ADDRESSES = ["10.73.0.101", "10.73.0.102", "10.73.0.103"]


@pytest.fixture(scope="module", params=["bao", "vault"])
def center(request, binaries, tmp_path_factory):
    with Machines(tmp_path_factory.mktemp("cluster"), binaries) as center:
        for address in ADDRESSES:
            center.kms.shell(f"ip address add {address}/24 dev lan")
        center.cluster = PageCluster(center.kms, ADDRESSES, request.param)
        center.cluster.start()
        center.web = center.add_server()
        center.web.shell(f"echo '{center.cluster.hosts}' >>/etc/hosts")
        center.certify(center.web, HOST)
        center.balance(center.web)
        with least_privilege(center):
            ca = {"--acme-email": f"--acme-server {center.directory} --acme-email"}
            assert "warning" not in center.follow(center.kms, "nginx.md", "renewer setup", **ca)
            assert "warning" not in center.follow(center.kms, "nginx.md", "server add")
        center.hand_over(center.web)
        center.web.shell("kmsctl nginx adopt web1.kms --yes")
        center.kms.shell("systemctl start kms-renewer")
        yield center


@contextmanager
def least_privilege(center):
    kms, program, before = center.kms, center.cluster.program, center.kms.variables
    kms.machine.write("/root/administrator.hcl", code_block("openbao.md", "# administrator.hcl"))
    created = kms.shell(f"{program} policy write admin administrator.hcl; {program} token create -policy=admin")
    kms.variables = before | {f"{program.upper()}_TOKEN": re.search(r"(?m)^token +(\S+)", created)[1]}
    try:
        yield
    finally:
        kms.variables = before


def backup_status(machine) -> str:
    return machine.shell("env -u BAO_ADDR -u VAULT_ADDR kmsctl status || :").partition("\nbackup")[2].strip()


def dated_snapshots(machine) -> list[str]:
    return sorted(set(re.findall(r"snapshot-\d{8}T\d{6}Z", machine.shell("ls /var/lib/kms-snapshot"))))


def test_five_leaders_fail(center):
    with center.constant_handshakes(center.web):
        for _ in range(5):
            center.cluster.replace_leader()


def test_a_credential_is_replaced(center):
    kms, web = center.kms, center.web
    web.shell("cp -r /etc/kms-pkcs11 old; sed -i s,/etc/kms-pkcs11,/root/old, old/kms-pkcs11.conf")
    with_old_credential = "KMS_PKCS11_CONF=/root/old/kms-pkcs11.conf kmsctl key list"
    with least_privilege(center), center.constant_handshakes(center.web):
        for command in ("app reset-key web1", "audit"):
            assert "openbao.md" in kms.shell(f"! kmsctl {command}")
        center.follow(kms, "openbao.md", "server add web1-b")
        web.machine.write("/root/web1-b.kms", kms.machine.read("/root/web1-b.kms"), "600")
        center.follow(web, "openbao.md", "--move")
        web.shell(with_old_credential)
        center.follow(kms, "openbao.md", "server remove")
    web.shell(f"! {with_old_credential}")
    assert re.findall(r"(?m)^web1\S*", kms.shell("kmsctl server list")) == ["web1-b"]


def test_a_leaked_credential_is_revoked_first(center):
    kms, web = center.kms, center.web
    assert "can still sign" not in kms.shell("kmsctl server remove web1-b --yes 2>&1")
    kms.shell("kmsctl server add web1-c --group web")
    web.machine.write("/root/web1-c.kms", kms.machine.read("/root/web1-c.kms"), "600")
    move, settings = "kmsctl nginx adopt web1-c.kms --move --yes", "/etc/kms-pkcs11/kms-pkcs11.conf"
    assert "below api_key" in web.shell(f"""sed -i '1i serial_number = "1"' {settings}; ! {move}""")
    web.shell(f"""sed -i -e 1d -e '/^api_key/a serial_number = "1"' {settings}; {move}; kmsctl nginx check""")


def test_a_credential_is_replaced_by_hand(center):
    kms, web = center.kms, center.web
    kms.shell("kmsctl server add web1-d --group web")
    new = tomllib.loads(kms.machine.read("/root/web1-d.kms"))
    with center.constant_handshakes(center.web):
        web.shell(f"""sed -i 's/^auth_mount.*/auth_mount = "{new["auth_mount"]}"/' /etc/kms-pkcs11/kms-pkcs11.conf""")
        web.shell(f"echo {new['api_key']} >/etc/kms-pkcs11/api-key; service nginx upgrade")
        kms.shell("kmsctl server remove web1-c --yes")
    web.shell("kmsctl nginx sync; kmsctl nginx check")


def test_status_knows_the_snapshots(center):
    kms = center.kms
    assert re.match(r"(?s)unknown.*cluster.md", backup_status(kms))
    assert "exited with error code" in kms.shell("! systemctl start kms-snapshot")
    assert "Write /etc/kms-pkcs11/snapshot.conf" in kms.shell("! /usr/share/kms-pkcs11/cluster/snapshot")
    center.cluster.administer("snapshot.hcl")
    center.follow(kms, PAGE, "kms-snapshot.timer")
    kms.shell(f"kmsctl site rotate {HOST}")
    center.web.shell("kmsctl nginx sync")
    for machine in (kms, center.web):
        assert re.match(r"warning +app-aserracorp-com", backup_status(machine))
    assert "start kms-snapshot" in center.web.shell("! kmsctl nginx delete-key-files --yes")
    kms.shell("mkdir /var/lib/kms-snapshot/snapshot.unfinished; ! systemctl start kms-snapshot")
    assert backup_status(center.web).startswith("failure")
    assert "renewal   failure" not in kms.shell("kmsctl renewer run; ! kmsctl status")
    kms.shell("rmdir /var/lib/kms-snapshot/*.unfinished; " + re.search("`(.*?)`", backup_status(kms))[1])
    assert backup_status(kms).startswith("ok")


def test_all_nodes_are_lost(center):
    kms, web = center.kms, center.web
    saved = center.serial(web, HOST)
    kms.shell(f"kmsctl site rotate {HOST}")
    web.shell("kmsctl nginx sync")
    assert center.serial(web, HOST) != saved
    kms.shell("systemctl kill --signal=KILL bao1 bao2 bao3; rm -r /opt/openbao /etc/openbao/*.hcl")
    center.cluster.start_nodes()
    snapshots = dated_snapshots(kms)
    center.cluster.restore(snapshots[-1])
    assert "before the restore" in kms.shell("kmsctl status || :")
    center.follow(web, PAGE, "nginx sync", fails=True)
    assert center.serial(web, HOST) == saved
    assert "returned to a replaced key" in kms.shell("! kmsctl status")
    kms.shell(re.search("`(kmsctl site rotate .*?)`", web.shell("! kmsctl status"))[1])
    kms.shell("systemctl start kms-snapshot")
    assert dated_snapshots(kms)[:-1] == snapshots
    web.shell("kmsctl nginx sync")
    assert "before the restore" not in kms.shell("kmsctl status || :")
    rotated = center.serial(web, HOST)
    kms.shell(f"env -u BAO_ADDR -u VAULT_ADDR kmsctl site renew {HOST}")
    web.shell("kmsctl nginx sync")
    assert center.serial(web, HOST) not in (saved, rotated) and backup_status(kms).startswith("ok")


def test_only_old_snapshots_of_the_script_are_pruned(center):
    kms, old = center.kms, [f"snapshot-2020010{day}T000000Z" for day in range(1, 10)]
    recent = dated_snapshots(kms)
    kms.shell(f"touch {' '.join(old)} snapshot-2020-mine snapshot-Mon.until-20200101T000000Z", "/var/lib/kms-snapshot")
    # A released script has left the weekday's file as the only copy.
    kms.shell("rm snapshot-$(date +%a); echo released >snapshot-$(date +%a)", "/var/lib/kms-snapshot")
    kms.shell("systemctl start kms-snapshot")
    assert dated_snapshots(kms)[:-1] == (old + recent)[-6:]
    kms.shell(
        f"""
        test -e snapshot-2020-mine; test ! -e snapshot-Mon.until-20200101T000000Z
        grep -x released snapshot-$(date +%a).until-*; cmp snapshot-$(date +%a) {dated_snapshots(kms)[-1]}
        """,
        "/var/lib/kms-snapshot",
    )


def test_a_group_in_a_namespace_learns_of_the_snapshot(center):
    kms = center.kms
    if center.cluster.program == "vault":
        assert "enterprise-only" in kms.shell("! vault namespace create team")
        return
    kms.shell("bao namespace create team")
    kms.shell(f"""
        export BAO_NAMESPACE=team
        kmsctl renewer setup --group shop --acme-server {center.directory} --acme-email admin@example.com \\
            --state team --no-timer
    """)
    kms.shell("""
        sed s,kms-reports,team/kms-reports, /usr/share/kms-pkcs11/cluster/snapshot.hcl | bao policy write kms-snapshot -
        echo REPORT_MOUNTS=team/kms-reports >>/etc/kms-pkcs11/snapshot.conf
        systemctl start kms-snapshot
    """)
    assert "started" in kms.shell("bao read -namespace=team kms-reports/shop/snapshot")
