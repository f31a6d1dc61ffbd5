"""The systemd units of kmsd, run by a real systemd: in any order, after commands of root, with old settings."""

import re
import time

import pytest

from pages import page_file
from processes import clean_environment, wait_until
from systemd_machine import SystemdMachine

pytestmark = pytest.mark.slow

UNIT = "kmsd.service"
DROP_IN = f"/etc/systemd/system/{UNIT}.d/address.conf"
CONFIGURATION = "/etc/kmsd/kmsd.conf"
DATA = "/var/lib/kmsd/data"
PASSPHRASES = {"/root/first": "a rather long passphrase", "/root/second": "another long passphrase"}
# Seconds after the last start within which everything serves.
SOON = 15


@pytest.fixture(scope="module")
def machine(root, binaries, tmp_path_factory):
    """With the units installed, and their user and folder made as the comments say, but for the data."""
    with SystemdMachine(tmp_path_factory.mktemp("systemd") / "machine", binaries.kmsctl, alone=True) as machine:
        machine.write("/usr/bin/kmsd", binaries.kmsd.read_bytes(), "755")
        for unit in (root / "pkcs11-conf/systemd").glob("kmsd*"):
            machine.write(f"/etc/systemd/system/{unit.name}", unit.read_text())
            if (path := clean_environment().get("LD_LIBRARY_PATH")) and unit.suffix == ".service":
                drop_in = f"[Service]\nEnvironment=LD_LIBRARY_PATH={path}\n"
                machine.write(f"/etc/systemd/system/{unit.name}.d/library.conf", drop_in)
        for name, passphrase in PASSPHRASES.items():
            machine.write(name, passphrase, "600")
        comment = (root / f"pkcs11-conf/systemd/{UNIT}").read_text()
        machine.steps = [line.split() for line in re.findall(r"^#   (\S.*)$", comment, re.MULTILINE)]
        assert [step[0] for step in machine.steps] == ["useradd", "install", "kmsd"]
        for step in machine.steps[:2]:
            machine(*step)
        machine.systemctl("daemon-reload")
        yield machine


@pytest.fixture(autouse=True)
def data(machine):
    """A new data directory; nothing runs afterwards."""
    machine(*machine.steps[2])
    yield
    machine("systemctl", "stop", UNIT)
    machine("systemctl", "reset-failed", UNIT, check=False)
    machine("rm", "-rf", DATA, CONFIGURATION)


def serves(machine, port: int = 8443) -> bool:
    """Whether the KMS is ready for a client that trusts its CA."""
    url = f"https://localhost:{port}/sys/v1/health/ready"
    return machine("curl", "--silent", "--fail", "--cacert", f"{DATA}/ca.pem", url, check=False).returncode == 0


def restarts(machine) -> int:
    return int(machine.property(UNIT, "NRestarts"))


def start_in_vain(machine):
    """For longer than systemd has patience with other units, which is five starts in ten seconds."""
    machine("systemctl", "start", "--no-block", UNIT)
    wait_until(lambda: restarts(machine) >= 7, "the seventh start")


def test_the_service_serves_what_commands_of_root_have_left(machine):
    first, second = PASSPHRASES

    def kmsd(command, *arguments):
        machine("kmsd", command, "--data", DATA, *arguments)

    kmsd("rotate-master-key", "--new-master-key", "passphrase", "--new-passphrase-file", first)
    kmsd("change-passphrase", "--passphrase-file", first, "--new-passphrase-file", second)
    kmsd("backup", "/var/lib/kmsd/backup")
    machine("mv", DATA, "/root/old")
    kmsd("restore", "--master-key-file", "/root/old/master.key", "--passphrase-file", second, "/var/lib/kmsd/backup")
    kmsd("rotate-master-key", "--passphrase-file", second, "--new-master-key", "file")
    kmsd("reset-password")
    machine.systemctl("start", UNIT)
    assert serves(machine)
    owners = machine("find", "/var/lib/kmsd", "-printf", "%u\n").stdout.split()
    assert len(owners) > 6 and set(owners) == {b"kmsd"}
    machine("rm", "-rf", "/root/old", "/var/lib/kmsd/backup")


def test_a_passphrase_from_an_environment_file(machine):
    """As backup.md describes it. The nightly backup needs no passphrase."""
    protect = ("--new-master-key", "passphrase", "--new-passphrase-file", "/root/first")
    machine("kmsd", "rotate-master-key", "--data", DATA, *protect)
    drop_in = f"/etc/systemd/system/{UNIT}.d/override.conf"
    machine.write(drop_in, "[Service]\nEnvironmentFile=/run/kmsd.env\n")
    machine.write("/run/kmsd.env", f"KMSD_PASSPHRASE={PASSPHRASES['/root/first']}\n", "600")
    try:
        machine.systemctl("daemon-reload")
        machine.systemctl("start", UNIT)
        assert serves(machine)
        machine.systemctl("start", "kmsd-backup")
    finally:
        machine("rm", "-rf", drop_in, "/run/kmsd.env", "/var/lib/kmsd-backup")
        machine.systemctl("daemon-reload")


def test_what_older_commands_of_root_have_left_is_named(machine):
    """With the command that mends it."""
    verify = ("runuser", "-u", "kmsd", "--", "kmsd", "verify", "--data", DATA)
    for place in (machine("realpath", f"{DATA}/master.key").stdout.decode().strip(), DATA):
        machine("chown", "-R", "root:", place)
        refused = machine(*verify, check=False)
        remedy = re.search(r"belongs to root; run as root: (chown .*)", refused.stderr.decode())
        assert refused.returncode == 77 and remedy[1] == f"chown -R kmsd: {place}"
        machine(*remedy[1].split())
        machine(*verify)


def test_it_starts_by_itself_when_its_port_is_free(machine):
    machine("systemd-run", "--unit=other", "python3", "-m", "http.server", "8443")
    wait_until(lambda: machine("curl", "--silent", "http://localhost:8443", check=False).returncode == 0, "the other")
    start_in_vain(machine)
    machine.systemctl("stop", "other")
    wait_until(lambda: serves(machine), "serving", timeout=SOON)
    before = restarts(machine)
    machine("systemctl", "kill", "--signal=KILL", UNIT)
    wait_until(lambda: restarts(machine) > before and serves(machine), "serving after a crash", timeout=SOON)


def test_it_starts_by_itself_when_the_data_is_there(machine):
    """A disk that is mounted late, or kmsd init after the start."""
    machine("mv", DATA, "/var/lib/kmsd/late")
    start_in_vain(machine)
    machine("mv", "/var/lib/kmsd/late", DATA)
    wait_until(lambda: serves(machine), "serving", timeout=SOON)


def test_a_mistake_in_the_configuration_is_not_tried_again(machine):
    machine.write(CONFIGURATION, "listen = 5\n")
    machine("systemctl", "start", UNIT, check=False)
    wait_until(lambda: machine.property(UNIT, "ActiveState") == "failed", "the end")
    assert (machine.property(UNIT, "ExecMainStatus"), restarts(machine)) == ("78", 0)


def test_the_address_of_the_configuration_holds(machine):
    """Without it there is the one that every unit has had. The first unit's variable came before the file, and does."""

    def address() -> str:
        machine.systemctl("restart", UNIT)
        return re.fullmatch(r"Serving on https://(\S+)", machine.property(UNIT, "StatusText"))[1]

    assert address() == "0.0.0.0:8443"
    machine.write(CONFIGURATION, 'listen = "127.0.0.1:9443"\n')
    assert address() == "127.0.0.1:9443" and serves(machine, 9443)
    machine.write(DROP_IN, "[Service]\nEnvironment=KMSD_LISTEN=0.0.0.0:8443\n")
    machine.systemctl("daemon-reload")
    assert address() == "0.0.0.0:8443"
    machine("rm", DROP_IN)
    machine.systemctl("daemon-reload")


def test_backups(machine):
    """kmsd writes the first one itself, and the unit adds more."""
    machine("rm", "-rf", "/var/lib/kmsd-backup")
    machine.systemctl("start", UNIT)

    def backups():
        return machine("find", "/var/lib/kmsd-backup", "-name", "kmsd-*Z", "-printf", "%u %m %f\n").stdout.decode()

    wait_until(backups, "the first backup")
    first = backups()
    assert re.fullmatch(r"kmsd 600 kmsd-\d{8}T\d{6}Z\n", first)
    machine.systemctl("start", "kmsd-backup.service")
    assert set(backups().splitlines()) - set(first.splitlines())
    assert serves(machine)
    machine.systemctl("start", "kmsd-backup.timer")
    following = machine.property("kmsd-backup.timer", "NextElapseUSecRealtime")
    seconds = int(machine("date", "--date", following, "+%s").stdout) - time.time()
    assert 0 < seconds < 25.5 * 3600
    machine.systemctl("stop", "kmsd-backup.timer")


def test_the_audit_log_reaches_the_manuals_targets(machine):
    """In the unit's sandbox, with the manual's setting and its rules for logrotate."""
    section = page_file("kmsd.md").read_text().partition("### Forward to a SIEM")[2]
    setting, rules = re.findall(r"^```\w*\n(.*?)^```", section, re.MULTILINE | re.DOTALL)[:2]
    file = "/var/log/kmsd/audit.jsonl"

    def has_failed_login(*reader: str) -> bool:
        return b'"message":"Login failed' in machine(*reader, check=False).stdout

    def fail_login(name: str):
        url = "https://localhost:8443/sys/v1/session/auth"
        machine(
            "curl", "--silent", "--cacert", f"{DATA}/ca.pem", "--user", f"{name}@localhost:wrong", "--data", "", url
        )

    machine.write(CONFIGURATION, setting)
    machine.write("/etc/logrotate.d/kmsd", rules)
    machine.systemctl("start", UNIT)
    wait_until(lambda: b'"sequence":1,' in machine("cat", file, check=False).stdout, "the first record")
    machine("logrotate", "--force", "--state", "/run/logrotate.state", "/etc/logrotate.d/kmsd")
    fail_login("first")
    wait_until(lambda: has_failed_login("cat", file), "the record in the new file")
    assert machine("stat", "--format=%G %a", file, f"{file}.1").stdout == b"kmsd 640\n" * 2
    machine.systemctl("start", "systemd-journald")
    machine.write(CONFIGURATION, setting.replace(file, "journal"))
    machine.systemctl("restart", UNIT)
    fail_login("second")
    wait_until(lambda: has_failed_login("journalctl", "-t", "kmsd-audit", "-o", "cat"), "the record in the journal")
