"""The systemd units of kmsd, run by a real systemd: in any order, with old settings, and with the manual's backups."""

import re

import pytest

from machine_disks import hung_mount, mount_disk
from pages import code_block, page_file, procedure, shown_output, shows
from processes import clean_environment, output_of, wait_until
from reader import PASSWORD, Operator
from systemd_machine import SystemdMachine

pytestmark = pytest.mark.slow

UNIT = "kmsd.service"
DROP_IN = f"/etc/systemd/system/{UNIT}.d/address.conf"
CONFIGURATION = "/etc/kmsd/kmsd.conf"
DATA = "/var/lib/kmsd/data"
KEYS, BACKUPS = "/var/lib/kmsd-key", "/var/lib/kmsd-backup"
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
    machine(*machine.steps[1])
    machine(*machine.steps[2], env=clean_environment(KMSD_ADMIN_PASSWORD=PASSWORD))
    yield
    machine("systemctl", "stop", UNIT, "kmsd-backup@*")
    machine("systemctl", "reset-failed")
    machine("umount", BACKUPS, "/safe", "/backup", "/mnt/nas", check=False)
    machine("rm", "-rf", "/var/lib/kmsd", KEYS, BACKUPS, CONFIGURATION)


@pytest.fixture
def operator(machine):
    return Operator(machine)


def serves(machine, port: int = 8443) -> bool:
    """Whether the KMS is ready for a client that trusts its CA."""
    url = f"https://localhost:{port}/sys/v1/health/ready"
    return machine("curl", "--silent", "--fail", "--cacert", f"{DATA}/ca.pem", url, check=False).returncode == 0


def restarts(machine) -> int:
    return int(machine.property(UNIT, "NRestarts"))


def backups(machine) -> str:
    return machine("find", BACKUPS, "-name", "kmsd-*Z", "-printf", "%u %m %f\n").stdout.decode()


def kmsctl(machine, *arguments, check: bool = True) -> str:
    environment = clean_environment(HOME="/root", KMSCTL_PASSWORD=PASSWORD)
    return output_of(machine("kmsctl", *arguments, env=environment, check=check))


def log_in(machine):
    address = ("--endpoint", "https://localhost:8443", "--ca-file", f"{DATA}/ca.pem")
    kmsctl(machine, "login", "--user", "admin@localhost", *address)


def backup_status(machine) -> str:
    return kmsctl(machine, "status", check=False).partition("\nbackup")[2].strip()


def save_master_key(machine):
    mount_disk(machine, "/safe")
    machine("sh", "-ec", code_block("backup.md", "kmsd test-backup"))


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
    machine("mv", f"{KEYS}/master.key", "/root/old")
    kmsd("restore", "--master-key-file", "/root/old/master.key", "--passphrase-file", second, "/var/lib/kmsd/backup")
    kmsd("rotate-master-key", "--passphrase-file", second, "--new-master-key", "file")
    kmsd("reset-password")
    machine.systemctl("start", UNIT)
    assert serves(machine)
    owners = machine("find", "/var/lib/kmsd", KEYS, BACKUPS, "-printf", "%u\n").stdout.split()
    assert len(owners) > 6 and set(owners) == {b"kmsd"}
    machine("rm", "-rf", "/root/old", "/var/lib/kmsd/backup")


def test_a_passphrase_from_an_environment_file(machine):
    """As kmsd-data.md describes it, for the service and for the copy of its backups."""
    protect = ("--new-master-key", "passphrase", "--new-passphrase-file", "/root/first")
    machine("kmsd", "rotate-master-key", "--data", DATA, *protect)
    drop_ins = [f"/etc/systemd/system/{unit}.d/override.conf" for unit in (UNIT, "kmsd-backup@.service")]
    for drop_in in drop_ins:
        machine.write(drop_in, "[Service]\nEnvironmentFile=/run/kmsd.env\n")
    mount_disk(machine, "/backup")
    machine.write("/run/kmsd.env", f"KMSD_PASSPHRASE={PASSPHRASES['/root/first']}\n", "600")
    try:
        machine.systemctl("daemon-reload")
        machine.systemctl("start", UNIT)
        assert serves(machine)
        machine.systemctl("start", "kmsd-backup@backup")
    finally:
        machine("rm", "-rf", *drop_ins, "/run/kmsd.env")
        machine.systemctl("daemon-reload")


def test_what_older_commands_of_root_have_left_is_named(machine):
    """With the command that mends it."""
    verify = ("runuser", "-u", "kmsd", "--", "kmsd", "verify", "--data", DATA)
    for place in (f"{KEYS}/master.key", DATA):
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


def test_the_service_backs_up_in_its_sandbox(machine):
    """The unit creates the folder, and kmsd checks the backup as a restore would."""
    machine("rm", "-rf", BACKUPS)
    machine.systemctl("start", UNIT)
    wait_until(lambda: backups(machine), "the first backup")
    assert re.fullmatch(r"kmsd 600 kmsd-\d{8}T\d{6}Z\n", backups(machine))
    mount_disk(machine, "/backup")
    # The copy writes a backup of its own unless a checked one is there.
    copied = output_of(machine("kmsd", "backup", "--copy-to", "/backup"))
    assert copied.startswith("tested copy:") and backups(machine).split()[-1] in copied


@pytest.mark.parametrize("folder", ["/backup", "/mnt/nas"])
def test_the_timer_makes_the_status_ok_after_a_new_key(machine, folder):
    timer = f"kmsd-backup@{folder[1:].replace('/', '-')}.timer"
    machine.systemctl("start", UNIT)
    mount_disk(machine, folder)
    machine("chown", "nobody:", folder)
    save_master_key(machine)
    log_in(machine)
    kmsctl(machine, "group", "create", "web")
    fast = "[Timer]\nOnActiveSec=1s\nOnUnitInactiveSec=2s\nAccuracySec=1ms\n"
    machine.write("/run/systemd/system/kmsd-backup@.timer.d/test.conf", fast)
    machine.systemctl("daemon-reload")
    for name in ("first", "second"):
        kmsctl(machine, "key", "generate", name, "--type", "ec", "--group", "web")
        assert backup_status(machine).startswith("warning")
        machine.systemctl("enable", "--now", timer)
        wait_until(lambda: backup_status(machine).startswith("ok"), "the timer's copy", interval=1)
        machine.systemctl("disable", "--now", timer)
        machine.systemctl("start", timer.replace(".timer", ".service"))
    assert set(machine("find", "/var/lib/kmsd", BACKUPS, "-printf", "%u\n").stdout.split()) == {b"kmsd"}
    restored = machine("kmsd", "test-backup", "--master-key-file", "/safe/master.key", folder)
    assert "verified 2 objects" in output_of(restored)


def test_a_copy_without_its_disk_fails(machine):
    machine.systemctl("start", UNIT)
    machine("mkdir", "-p", "/backup")
    assert machine("systemctl", "start", "kmsd-backup@backup", check=False).returncode != 0
    assert machine("ls", "/backup").stdout == b""
    log_in(machine)
    assert "the last copy of the backups has failed" in backup_status(machine)


def test_removing_the_package_ends_the_timers(machine, root):
    """The script of the Debian package. The others use systemctl."""
    timers = ("kmsd-backup@backup.timer", "kmsd-backup@mnt-nas.timer")
    machine.write("/root/prerm", (root / "pkcs11-conf/packaging/deb/kmsd.prerm").read_text(), "755")
    # That of a container's image forbids every stop.
    machine("rm", "-f", "/usr/sbin/policy-rc.d")
    machine.systemctl("enable", "--now", *timers)
    for action, states in (("upgrade", ("active", "enabled")), ("remove", ("inactive", "disabled"))):
        machine("/root/prerm", action)
        for timer in timers:
            found = [machine("systemctl", question, timer, check=False) for question in ("is-active", "is-enabled")]
            assert tuple(output_of(result).strip() for result in found) == states


def test_it_starts_while_the_backup_disk_hangs(machine):
    with hung_mount(machine, BACKUPS):
        assert machine("timeout", "--signal=KILL", "1", "ls", BACKUPS, check=False).returncode != 0
        for action in ("start", "restart"):
            machine.systemctl(action, UNIT)
            assert serves(machine) and restarts(machine) == 0
        log_in(machine)
        kmsctl(machine, "group", "create", "web")
        kmsctl(machine, "key", "generate", "www", "--type", "ec", "--group", "web")
        wait_until(lambda: "does not respond" in backup_status(machine), "the finding", interval=1)
        machine.systemctl("stop", UNIT)
        assert machine.property(UNIT, "Result") == "success"


def test_a_new_disk_for_the_backups_works_after_a_restart(machine):
    """Its root folder belongs to root. That disk needs no timer."""
    machine.systemctl("start", UNIT)
    wait_until(lambda: backups(machine), "the first backup")
    mount_disk(machine, BACKUPS)
    assert machine("stat", "--format=%U", BACKUPS).stdout == b"root\n"
    machine.systemctl("restart", UNIT)
    wait_until(lambda: backups(machine), "a backup on the new disk")
    save_master_key(machine)
    log_in(machine)
    wait_until(lambda: backup_status(machine).startswith("ok"), "the status", interval=1)


def start_with_copies(operator):
    operator.shell("systemctl start kmsd")
    log_in(operator.machine)
    operator.shell("kmsctl group create web; kmsctl key generate old-key --type ec --group web")
    operator.prove_backup()
    operator.shell("systemctl disable --now kmsd-backup@backup.timer")
    assert backup_status(operator.machine).startswith("ok")


def assert_opens_nothing(operator, key: str, *folders: str):
    machine = operator.machine
    machine("kmsd", "verify")
    files = [file for folder in folders for file in machine("sh", "-c", f"ls {folder}/kmsd-*").stdout.decode().split()]
    for command in (["verify"], *(["restore", "--data=/root/other", file] for file in files)):
        refused = machine("kmsd", *command, "--master-key-file", key, check=False)
        assert refused.returncode != 0 and "master key" in output_of(refused)


def test_an_erased_key_comes_back_beside_a_newer_one(machine, operator):
    """As backup.md fetches it. The key was never exportable, and its key reference stays valid."""
    start_with_copies(operator)
    operator.shell(f"""
        kmsctl key reference old-key >old.ref
        {code_block("kmsd-data.md", "kmsd-monday")}
        kmsctl key delete old-key --now --yes
        kmsctl key generate newer --type ec --group web
        kmsd backup --copy-to /backup
    """)

    def inventory():
        return machine("ls", "/var/tmp", "/var/lib/kmsd", KEYS).stdout, kmsctl(machine, "app", "list")

    before = inventory()
    assert "old-key: copied: verified" in operator.do(procedure("backup.md", "kmsd-old"))
    assert inventory() == before and machine.property("kmsd-old", "LoadState") == "not-found"
    assert re.search("Exportable +never", kmsctl(machine, "key", "show", "old-key"))
    operator.shell("kmsctl key reference old-key | cmp - old.ref; kmsctl key show newer; kmsd backup --copy-to /backup")
    assert backup_status(machine).startswith("ok")


def test_a_copy_with_other_tools(machine, operator):
    """The two other machines of kmsd-data.md are folders here."""
    start_with_copies(operator)
    operator.shell("kmsctl key generate newer --type ec --group web; kmsd backup; mkdir -p vault")
    assert "no tested copy of the backups has this key" in backup_status(machine)
    mocks = """
        rsync() { cp -a "$2" "${3/://}"; }
        ssh() { (cd "${1/safe//safe}"; shift; eval "$*"); }
    """
    assert "is the current master key" in operator.shell(mocks + code_block("kmsd-data.md", "rsync"))
    assert backup_status(machine).startswith("ok")


def test_a_restore_and_a_rotation_keep_the_service_and_its_copies(machine, operator):
    """As backup.md does both, and as emergencies.md then destroys the old key."""
    start_with_copies(operator)
    operator.shell("cp /safe/master.key old.key; cp $(ls /backup/kmsd-*Z | tail -n 1) stolen")
    for words in ("kmsd restore --replace", "rotate-master-key"):
        step = next(block for block in procedure("backup.md", words) if words in block.text)
        assert shows(operator.do([step]), shown_output(step))
        assert serves(machine)
    log_in(machine)
    assert f"{DATA}-before: an old master key still opens this" in backup_status(machine)
    machine("rm", "-r", f"{DATA}-before")
    wait_until(lambda: backup_status(machine).startswith("ok"), "the end of that warning", interval=1)
    assert_opens_nothing(operator, "/root/old.key", BACKUPS, "/backup")
    test = "kmsd test-backup --master-key-file /safe/master.key"
    operator.shell(f"mv stolen /backup/stolen; {test} /backup/stolen")
    operator.shell(code_block("emergencies.md", "master.key.old"))
    operator.shell(f"kmsd backup; kmsd backup --copy-to /backup; {test} /backup; ! {test} /backup/stolen")
    assert backup_status(machine).startswith("ok")


def test_a_trials_master_key_does_not_become_the_services(machine, operator):
    """The first step of "Make it permanent" in pkcs11.md, after another user's trial."""
    operator.shell(f"""
        rm -r {DATA} {KEYS}/*
        install -d -o nobody /home/trial; cd /home/trial
        runuser -u nobody -- kmsd init --data kms
        systemd-run --unit trial --uid nobody --service-type notify kmsd serve --data $PWD/kms
        kmsctl login --user admin@localhost --endpoint https://localhost:8443 --ca-file kms/ca.pem
        kmsctl group create web; kmsctl key generate www --type ec --group web
        systemctl stop trial
        cp kms-key/master.key /root/trial.key
    """)
    operator.shell(code_block("pkcs11.md", "rotate-master-key"), "/home/trial")
    log_in(machine)
    kmsctl(machine, "key", "show", "www")
    assert machine("ls", "-A", "/home/trial").stdout == b""
    digits = re.search("[0-9a-f]{64}", machine.read("/root/trial.key"))[0]
    assert machine("grep", "-rl", digits, "/var/lib/kmsd", KEYS, BACKUPS, "/var/tmp", check=False).returncode == 1
    assert_opens_nothing(operator, "/root/trial.key", BACKUPS)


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
