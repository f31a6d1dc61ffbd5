"""Where output goes: devices and pipes stay what they are, and what is lost is an error."""

import contextlib
import fcntl
import os
import stat
import struct
import subprocess
import termios
import threading

import pytest
from processes import PATIENCE, as_root, clean_environment, output_of, run

pytestmark = pytest.mark.slow


def mode(path) -> int:
    return stat.S_IMODE(os.stat(path).st_mode)


def shell(kmsctl, line: str) -> subprocess.CompletedProcess[str]:
    """A command of the shell in which $kmsctl is the program."""
    environment = clean_environment(**kmsctl.environment) | {"kmsctl": str(kmsctl.binary)}
    return subprocess.run(["sh", "-c", line], env=environment, capture_output=True, text=True, timeout=PATIENCE)


def read_in_background(path) -> tuple[threading.Thread, list[bytes]]:
    seen: list[bytes] = []
    thread = threading.Thread(target=lambda: seen.append(path.read_bytes()), daemon=True)
    thread.start()
    return thread, seen


def test_pipe_stays_a_pipe(admin, kms, tmp_path):
    pipe, link = tmp_path / "pipe", tmp_path / "link"
    os.mkfifo(pipe)
    link.symlink_to(pipe)
    for path in (pipe, link):
        thread, seen = read_in_background(pipe)
        admin.done("app", "show-key", kms.app, "--output", path)
        thread.join(PATIENCE)
        assert seen == [kms.api_key.encode() + b"\n"]
    assert stat.S_ISFIFO(os.lstat(pipe).st_mode) and link.is_symlink()
    assert sorted(entry.name for entry in tmp_path.iterdir() if entry.name != "kmsctl") == ["link", "pipe"]


def test_device_stays_a_device(admin, kms, tmp_path):
    device = tmp_path / "null"
    os.mknod(device, 0o666 | stat.S_IFCHR, os.makedev(1, 3))
    link = tmp_path / "link"
    link.symlink_to("null")
    for path in (device, link):
        admin.done("app", "show-key", kms.app, "--output", path)
    assert stat.S_ISCHR(os.lstat(device).st_mode) and link.is_symlink()


def test_links_to_files(admin, kms, tmp_path):
    folder = tmp_path / "folder"
    folder.mkdir()
    (folder / "old").write_text("old")
    (folder / "old").chmod(0o644)
    for target in ("folder/old", "folder/new"):
        link = tmp_path / "link"
        link.symlink_to(target)
        admin.done("app", "show-key", kms.app, "--output", link)
        assert link.is_symlink() and (tmp_path / target).read_text() == kms.api_key + "\n"
        assert mode(tmp_path / target) == 0o600
        link.unlink()
    loop = tmp_path / "loop"
    loop.symlink_to("loop")
    outcome = admin("app", "show-key", kms.app, "--output", loop)
    assert outcome.code == 2 and "symbolic links" in outcome.err


def test_folder_is_refused(admin, kms, tmp_path):
    outcome = admin("app", "show-key", kms.app, "--output", tmp_path)
    assert outcome.code == 2 and "it is a directory" in outcome.err and tmp_path.is_dir()


def test_names_of_standard_output(admin, kms, tmp_path):
    for name in ("-", "/dev/stdout", "/proc/self/fd/1"):
        result = shell(admin, f"$kmsctl app show-key {kms.app} --output {name} | cat")
        assert (result.stdout, result.stderr) == (kms.api_key + "\n", "")
        # Appended, as the shell was told, not replaced.
        result = shell(admin, f"cd {tmp_path}; echo first >log; $kmsctl app show-key {kms.app} --output {name} >>log; cat log")
        assert result.stdout == f"first\n{kms.api_key}\n"


def test_standard_error(admin, kms, tmp_path):
    result = shell(admin, f"cd {tmp_path}; echo first >log; $kmsctl app show-key {kms.app} --output /dev/stderr 2>>log; cat log")
    assert result.stdout.endswith(f"first\n{kms.api_key}\n")


def test_session_file_is_no_device(kmsctl, kms, tmp_path):
    pipe = tmp_path / "pipe"
    os.mkfifo(pipe)
    thread, seen = read_in_background(pipe)
    login = ("login", "--user", kms.admin, "--password-file", kms.password_file)
    kmsctl.done(*login, KMSCTL_SESSION=pipe)
    thread.join(PATIENCE)
    assert b"access_token" in seen[0]
    outcome = kmsctl("logout", KMSCTL_SESSION=pipe)
    assert outcome.code == 2 and stat.S_ISFIFO(os.lstat(pipe).st_mode)
    outcome = kmsctl(*login, KMSCTL_SESSION=tmp_path)
    assert outcome.code == 2 and "it is a directory" in outcome.err


@pytest.mark.parametrize("command", ["app show-key app.aserracorp.com", "key list --json", "--help", "--version",
                                     "doctor --key p256-key"])  # fmt: skip
def test_lost_output_is_an_error(admin, kms, command):
    admin.environment["FORTANIX_API_KEY"] = kms.api_key if command.startswith("doctor") else ""
    for redirection, reason in ((">/dev/full", "No space left"), (">&-", "Bad file descriptor")):
        result = shell(admin, f"$kmsctl {command} {redirection}")
        assert result.returncode == 2, result.stderr
        assert "cannot write the output: " + reason in result.stderr and result.stdout == ""


def test_no_standard_streams(admin):
    """A connection must not get the number of a stream that the caller has closed."""
    assert shell(admin, "$kmsctl group list <&- >&- 2>&-").returncode == 2
    assert shell(admin, "$kmsctl group list <&- 2>&-").returncode == 0


def on_a_terminal(admin, columns: int, *command) -> list[str]:
    """What a command prints on a terminal of so many columns."""
    ours, theirs = os.openpty()
    fcntl.ioctl(theirs, termios.TIOCSWINSZ, struct.pack("HHHH", 24, columns, 0, 0))
    environment = clean_environment(**admin.environment)
    process = subprocess.Popen([admin.binary, *command], env=environment, stdin=theirs, stdout=theirs, stderr=theirs)
    os.close(theirs)
    text = b""
    # The read fails when the other end is closed.
    with contextlib.suppress(OSError):
        while part := os.read(ours, 4096):
            text += part
    os.close(ours)
    assert process.wait(PATIENCE) == 0, text
    return text.decode().splitlines()


def test_tables_fit_the_terminal(admin, kms):
    wide = on_a_terminal(admin, 400, "group", "list")
    assert wide[0].split() == ["NAME", "ID", "APPROVAL", "CREATED"]
    narrow = on_a_terminal(admin, 60, "group", "list")
    assert max(map(len, narrow)) <= 60 and narrow[0].split()[0] == "NAME"
    assert [line.split()[-1] for line in narrow if line.startswith("NAME ")] == [row.split()[0] for row in wide[1:]]


def test_arguments_without_proc(binaries):
    """As in a chroot."""
    for program, words in ((binaries.kmsctl, "key list"), (binaries.kmsd, "verify --data none")):
        script = f"umount -l /proc && exec {program} {words} --no-such-option"
        result = run(*as_root(), "unshare", "--mount", "sh", "-c", script, check=False)
        assert result.returncode == 64 and "--no-such-option" in output_of(result)


def test_version(kmsctl, binaries):
    version = kmsctl.done("--version").out
    assert version == subprocess.run([binaries.kmsd, "--version"], capture_output=True, text=True, check=True).stdout


def test_version_names_the_commit(kmsctl, root):
    release, _, commit = kmsctl.done("--version").out.strip().removesuffix(".modified").partition("+")
    assert [part.isdigit() for part in release.split(".")] == [True] * 3
    if (root / ".git").exists():
        # The build can be older than HEAD.
        subprocess.run(["git", f"--git-dir={root}/.git", "merge-base", "--is-ancestor", commit, "HEAD"], check=True)
    else:
        assert commit == ""


def test_json_escapes_what_controls_a_terminal(admin, name):
    description = "a\x9b31m\u202eb\x7f é"
    admin.done("key", "generate", name, "--type", "ec", "--group", "web", "--description", description)
    outcome = admin.done("key", "show", name, "--json")
    assert outcome.json["description"] == description
    assert r"a\u009b31m\u202eb\u007f é" in outcome.out
