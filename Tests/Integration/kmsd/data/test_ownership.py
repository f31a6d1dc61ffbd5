"""Root runs the commands, another user serves: what they leave belongs to that user."""

import os

import pytest

from kmsd_checks.small_disk import small_disk  # noqa: F401 (a fixture)
from processes import output_of, run

pytestmark = pytest.mark.slow

# Nobody's on this machine.
USER = 54321
PASSPHRASE = "a rather long passphrase"


@pytest.fixture
def home(tmp_path):
    """Like /var/lib/kmsd: of the service's user."""
    assert os.geteuid() == 0, "This test gives files to another user, so run the integration tests as root."
    directory = tmp_path / "home"
    directory.mkdir(mode=0o700)
    os.chown(directory, USER, USER)
    return directory


def foreign(directory) -> dict[str, int]:
    """What belongs to somebody else than the user."""
    paths = [directory, *directory.rglob("*")]
    return {str(path): path.stat().st_uid for path in paths if path.stat().st_uid != USER}


def test_every_command_leaves_files_of_the_directorys_owner(binaries, home, tmp_path):
    def kmsd(command, *arguments, data=home / "data"):
        text = output_of(run(binaries.kmsd, command, "--data", data, *arguments))
        assert foreign(home) == {}, command
        return text

    secret = tmp_path / "passphrase"
    secret.write_text(PASSPHRASE)
    secret.chmod(0o600)
    elsewhere = tmp_path / "master.key"
    kmsd("init", "--master-key-file", elsewhere)
    assert elsewhere.stat().st_uid == USER
    kmsd("backup", home / "first")
    kmsd("verify", "--master-key-file", elsewhere)
    # Whoever has the key in a place of its own, has it there for a reason.
    os.chown(elsewhere, 0, 0)
    kmsd("rotate-master-key", "--master-key-file", elsewhere)
    assert elsewhere.stat().st_uid == 0
    kmsd("reset-password", "--master-key-file", elsewhere)
    kmsd("reset-totp", "--master-key-file", elsewhere)
    kmsd("backup", home / "second")

    empty = home / "empty"
    empty.mkdir(mode=0o700)
    os.chown(empty, USER, USER)
    for data in (home / "restored", empty):
        kmsd("restore", "--master-key-file", elsewhere, home / "second", data=data)
        assert data.stat().st_mode & 0o777 == 0o700
    new = ("--new-master-key", "passphrase", "--new-passphrase-file", secret)
    kmsd("rotate-master-key", *new, data=empty)
    secret.write_text(PASSPHRASE + " of mine")
    old = tmp_path / "old"
    old.write_text(PASSPHRASE)
    old.chmod(0o600)
    kmsd("change-passphrase", "--passphrase-file", old, "--new-passphrase-file", secret, data=empty)
    assert "all is well" in kmsd("verify", "--passphrase-file", secret, data=empty)


def test_a_server_of_root_leaves_what_the_user_can_serve(new_kms, home):
    kms = new_kms()
    kms.stop()
    kms.data = home / "data"
    run(kms.program, "init", "--data", kms.data)
    kms.start()
    kms.stop()
    assert foreign(home) == {}
    assert {"kmsd.lock", "audit.journal-0"} <= {path.name for path in kms.data.iterdir()}


def test_allow_export_leaves_files_of_the_directorys_owner(new_kms, home):
    kms = new_kms(home.name)
    kms.start()
    app = kms.connect(f"Basic {kms.make_app('web')}")
    app.expect(201, "POST", "/crypto/v1/keys", {"name": "key", "obj_type": "AES", "key_size": 256})
    app.close()
    command = (kms.program, "allow-export", "--data", kms.data, "--group", "web")
    assert "1 changed" in output_of(run(*command))
    assert foreign(kms.data) == {}
    kms.stop()
    assert "1 changed" in output_of(run(*command, "--undo"))
    assert foreign(kms.data) == {}


def test_backup_names_the_full_disk(new_kms, small_disk, tmp_path):  # noqa: F811
    kms = new_kms()
    small_disk.fill()
    result = run(kms.program, "backup", "--data", kms.data, small_disk.directory / "backup", check=False)
    assert result.returncode == 74
    text = output_of(result).strip()
    assert text.endswith(f"the disk that is mounted at {small_disk.directory} is full; free up disk space"), text
    assert [path.name for path in small_disk.directory.iterdir()] == ["filler"]
