"""No kmsd command removes or changes an operator's key file or symbolic link, even if it is killed."""

import itertools
import json
import os
import secrets
import shutil
import signal
from pathlib import Path

import pytest

from kmsd_api import Server
from kmsd_checks.small_disk import FaultyDisk, small_disk  # noqa: F401 (a fixture)
from processes import clean_environment, output_of, run

pytestmark = pytest.mark.slow

PASSPHRASES = {"KMSD_PASSPHRASE": "the first passphrase", "KMSD_NEW_PASSPHRASE": "the second passphrase"}
NEW_KEY = "5a" * 32
ENCRYPTED = "kmsd-old-master-key$"
LAYOUTS = ["in the key folder", "elsewhere", "named .new", "behind links"]
# Names that an operator might choose, and names like those of kmsd's temporary files.
DECOYS = [
    "master.key", "master.key.new", "master.key.new.new", "master.key.old", "master.key.tmp", "ca.pem.new",
    "master.key.new-2026-01-01-0123456789ab", "master.key.old-2026-01-01-0123456789ab", "backup.unfinished-abcdef",
]  # fmt: skip


def write_key(path: Path, text: str | None = None):
    path.write_text(text or secrets.token_hex(32) + "\n")
    path.chmod(0o600)


class Site:
    """A data directory, its key folder and a folder `safe`, all full of the operator's other keys."""

    def __init__(self, kms: Server, layout: str):
        self.kms, self.safe = kms, kms.directory / "safe"
        self.safe.mkdir(mode=0o700)
        default = kms.master_key_file
        self.key = {"in the key folder": default, "named .new": self.safe / "master.key.new"}.get(
            layout, self.safe / "master.key"
        )
        default.rename(self.key)
        self.options = ["--master-key-file", self.key] if layout in ("elsewhere", "named .new") else []
        if layout == "behind links":
            default.symlink_to("../safe/current")
            (self.safe / "current").symlink_to(self.key)
        self.files = []
        for folder in (kms.data, default.parent, self.safe):
            # kmsd encrypts the old keys in its own folders.
            decoys = [name for name in DECOYS if folder == self.safe or ".old-" not in name]
            for name in decoys:
                if not (folder / name).exists():
                    write_key(folder / name)
            (folder / "link.new").symlink_to(self.key)
            (folder / "dangling").symlink_to("nowhere")
            self.files += [folder / name for name in [*decoys, "link.new", "dangling"]]
        self.files = [file for file in [*self.files, *self.safe.glob("current")] if file != self.key]
        self.old_key = self.key.read_text()
        self.before = self.state()

    def state(self) -> dict:
        return {
            file: (file.lstat().st_mode, os.readlink(file) if file.is_symlink() else file.read_text())
            for file in self.files
        }

    def kmsd(self, command: str, *arguments, code: int | None = 0, data: Path | None = None, **environment):
        line = [self.kms.program, command, "--data", data or self.kms.data, *arguments]
        result = run(*line, env=clean_environment(**PASSPHRASES | environment), check=False)
        assert code in (None, result.returncode), output_of(result)
        assert self.state() == self.before
        return result

    def added(self, pattern: str) -> list[Path]:
        """The files that kmsd has put beside the key."""
        return [file for file in self.key.parent.glob(f"{self.key.name}.{pattern}") if file not in self.files]

    def has_old_key(self) -> bool:
        texts = [file.read_text() for file in [self.key, *self.added("old-*")] if file.exists()]
        return any(text == self.old_key or text.startswith(ENCRYPTED) for text in texts)


def init(site):
    site.kmsd("init", "--master-key-file", site.key, data=site.safe / "data", code=73)
    site.kmsd("init", "--master-key-file", site.safe / "dangling", data=site.safe / "data", code=73)
    site.kmsd("init", "--master-key-file", site.safe / "link", data=site.safe / "data")
    site.kmsd("init", data=site.safe, code=73)


def serve(site):
    site.kms.ca_file.unlink()
    site.kms.arguments = site.options
    site.kms.start()
    assert site.kms.stop() == 0 and site.kms.ca_file.exists()


def backup(site):
    site.kmsd("backup", site.safe / "backup")
    site.kmsd("backup", "--force", site.safe / "backup")
    for key in (site.key, site.safe / "link.new", site.safe / "master.key.old"):
        assert "was not changed" in output_of(site.kmsd("backup", "--force", key, code=73))


def restore(site):
    site.kmsd("backup", site.safe / "backup")
    site.kmsd("restore", "--master-key-file", site.key, site.safe / "backup", data=site.safe / "data")
    site.kmsd("restore", "--master-key-file", site.key, site.safe / "backup", data=site.safe, code=73)
    # An old backup is tried with its key, beside a newer key.
    site.kmsd("rotate-master-key", data=site.safe / "data")


def prove_backup(site):
    site.kmsd("backup", site.safe / "backup")
    site.kmsd("test-backup", site.safe / "backup", "--scratch", site.safe, KMSD_MASTER_KEY=site.old_key.strip())


def rotate(site):
    site.kmsd("backup", site.safe / "backup")
    text = output_of(site.kmsd("rotate-master-key", *site.options))
    (old,) = site.added("old-*")
    assert old.name in text and old.stat().st_mode & 0o777 == 0o600
    assert old.read_text().startswith(ENCRYPTED) and site.old_key != site.key.read_text()
    site.kmsd("verify", "--master-key-file", site.key)
    site.kmsd("rotate-master-key", *site.options, "--new-master-key", "environment", KMSD_NEW_MASTER_KEY=NEW_KEY)
    assert not site.key.exists() and [file.read_text()[: len(ENCRYPTED)] for file in site.added("old-*")] == 2 * [
        ENCRYPTED
    ]
    site.kmsd("rotate-master-key", KMSD_MASTER_KEY=NEW_KEY, KMSD_NEW_MASTER_KEY=NEW_KEY[::-1])
    site.kmsd("test-backup", site.safe / "backup", "--scratch", site.safe, KMSD_MASTER_KEY=NEW_KEY[::-1])


def change_passphrase(site):
    first = {"KMSD_NEW_PASSPHRASE": PASSPHRASES["KMSD_PASSPHRASE"]}
    site.kmsd("rotate-master-key", *site.options, "--new-master-key", "passphrase", **first)
    site.kmsd("change-passphrase", *site.options)
    site.kmsd("verify", "--master-key-file", site.key, KMSD_PASSPHRASE=PASSPHRASES["KMSD_NEW_PASSPHRASE"])
    # No copy is left that the old passphrase opens.
    assert [file.read_text()[: len(ENCRYPTED)] for file in site.added("[!f]*")] == [ENCRYPTED]


COMMANDS = {
    "init": init,
    "serve": serve,
    "backup": backup,
    "restore": restore,
    "test-backup": prove_backup,
    "verify": lambda site: site.kmsd("verify", *site.options),
    "rotate-master-key": rotate,
    "change-passphrase": change_passphrase,
    "reset-password": lambda site: site.kmsd("reset-password", *site.options),
    "reset-totp": lambda site: site.kmsd("reset-totp", *site.options),
    "rotate-tls-key": lambda site: site.kmsd("rotate-tls-key", *site.options),
    "archive-log": lambda site: site.kmsd("archive-log", *site.options),
    "allow-export": lambda site: site.kmsd("allow-export", *site.options, "--group", "none", code=66),
}


def test_the_table_has_every_command(binaries):
    commands = json.loads(run(binaries.kmsd, "--experimental-dump-help").stdout)["command"]["subcommands"]
    assert {command["commandName"] for command in commands} - {"help"} == COMMANDS.keys()


@pytest.mark.parametrize("command,layout", list(itertools.product(COMMANDS, LAYOUTS)))
def test_other_keys_and_links_stay(new_kms, command, layout):
    site = Site(new_kms(), layout)
    COMMANDS[command](site)
    assert site.state() == site.before and site.has_old_key() and site.added("new-*") == []


def kills(site, tmp_path, *command, stride: int = 1, **environment):
    """Kills the command at each call that writes, and yields. Every round starts from the same files."""
    faults = FaultyDisk(tmp_path, site.kms.data).environment | environment
    original = shutil.copytree(site.kms.directory, tmp_path / "original", symlinks=True)
    for number in itertools.count(1, stride):
        result = site.kmsd(*command, code=None, **faults, FAULTY_DISK_KILL=str(number))
        if result.returncode != -signal.SIGKILL:
            assert result.returncode == 0 and number > 10, output_of(result)
            return
        yield
        shutil.rmtree(site.kms.directory)
        shutil.copytree(original, site.kms.directory, symlinks=True)


@pytest.mark.parametrize(
    "layout", [pytest.param(one, marks=() if one == "behind links" else pytest.mark.soak) for one in LAYOUTS]
)
def test_rotation_killed_at_every_call(new_kms, tmp_path, layout):
    site, states = Site(new_kms(), layout), set()
    for _ in kills(site, tmp_path, "rotate-master-key", *site.options):
        assert site.key.exists() and site.has_old_key()
        is_pending = b"not in" in site.kmsd("verify", *site.options).stdout
        states.add((bool(site.added("new-*")), is_pending, site.key.read_text() == site.old_key))
        site.kmsd("rotate-master-key", *site.options)
        assert site.has_old_key() and site.added("new-*") == []
        assert b"not in" not in site.kmsd("verify", "--master-key-file", site.key).stdout
    assert states == {(False, False, True), (True, False, True), (True, True, True), (False, False, False)}


@pytest.mark.soak
def test_rotation_to_a_variable_killed_at_every_call(new_kms, tmp_path):
    site, codes = Site(new_kms(), "behind links"), set()
    for _ in kills(site, tmp_path, "rotate-master-key", "--new-master-key", "environment", KMSD_NEW_MASTER_KEY=NEW_KEY):
        assert site.has_old_key()
        codes.add(code := site.kmsd("verify", code=None, KMSD_MASTER_KEY=NEW_KEY).returncode)
        if code:
            site.kmsd("verify")
    assert codes == {0, 78}


def test_change_of_passphrase_killed(new_kms, tmp_path, size):
    site = Site(new_kms(), "behind links")
    first = PASSPHRASES["KMSD_PASSPHRASE"]
    site.kmsd("rotate-master-key", "--new-master-key", "passphrase", KMSD_NEW_PASSPHRASE=first)
    wrapped = site.key.read_text()
    for _ in kills(site, tmp_path, "change-passphrase", stride=size(short=12, whole=4)):
        passphrase = first if site.key.read_text() == wrapped else PASSPHRASES["KMSD_NEW_PASSPHRASE"]
        site.kmsd("rotate-master-key", "--new-master-key", "file", KMSD_PASSPHRASE=passphrase)
        assert site.added("new-*") == []


@pytest.mark.parametrize("has_old_key", [True, False])
def test_rotation_that_an_earlier_version_left_interrupted(new_kms, has_old_key):
    """The database has the key of master.key.new. Nothing proves who wrote that file, so it is used where it is."""
    kms = new_kms()
    key, new = kms.data / "master.key", kms.data / "master.key.new"
    kms.master_key_file.rename(new)
    if has_old_key:
        write_key(key)
    before = {file: file.read_text() for file in kms.data.glob("master.key*")}
    kms.start()
    assert kms.stop() == 0
    for text in (kms.log.read_text(), kms.verify()):
        assert f"is in {new}, not in {key}" in text
    assert {file: file.read_text() for file in kms.data.glob("master.key*")} == before
    run(kms.program, "rotate-master-key", "--data", kms.data)
    assert kms.verify().endswith("all is well")
    new.rename(key)
    assert "not in" not in kms.verify()


def test_restore_after_one_that_was_killed(new_kms, tmp_path):
    """It removes what is provably kmsd's and has no key, and names the rest."""
    site, removed = Site(new_kms(), "elsewhere"), 0
    data, command = site.safe / "data", ("restore", *site.options, site.safe / "backup")
    site.kmsd("backup", site.safe / "backup")
    with_key, unmarked = site.safe / "data.unfinished-key", site.safe / "data.unfinished-old"
    for folder, names in ((with_key, ["restore.unfinished", "master.key"]), (unmarked, ["kmsd.sqlite"])):
        folder.mkdir()
        for name in names:
            write_key(folder / name)
            site.files.append(folder / name)
    site.before = site.state()
    for _ in kills(site, tmp_path, *command, stride=5, data=data):
        if data.exists():
            continue
        before = set(site.safe.glob("data.unfinished-*"))
        text = output_of(site.kmsd(*command, data=data))
        after = set(site.safe.glob("data.unfinished-*"))
        assert all(f"{folder}, from an interrupted restore" in text for folder in after)
        removed += len(before - after)
    assert removed > 5


def test_restore_into_a_mount_point(new_kms, small_disk, tmp_path):  # noqa: F811
    """If it is killed, nothing opens the directory, and the next restore starts over."""
    site, data = Site(new_kms(), "elsewhere"), small_disk.directory
    command = ("restore", *site.options, site.safe / "backup")
    site.kmsd("backup", site.safe / "backup")
    (data / "lost+found").mkdir()
    site.kmsd(
        *command, data=data, code=-signal.SIGKILL, **FaultyDisk(tmp_path, data).environment, FAULTY_DISK_KILL="20"
    )
    assert "restore did not finish" in output_of(site.kmsd("verify", *site.options, data=data, code=65))
    write_key(data / "master.key")
    assert f"{data}/master.key" in output_of(site.kmsd(*command, data=data, code=73))
    (data / "master.key").unlink()
    site.kmsd(*command, data=data)
    site.kmsd("verify", data=data)
    assert "not an empty directory" in output_of(site.kmsd(*command, data=data, code=73))
