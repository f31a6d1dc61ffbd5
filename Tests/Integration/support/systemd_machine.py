"""A systemd of its own, in namespaces, on a copy of a file system that vanishes with it."""

import os
import signal
import subprocess
from contextlib import suppress
from itertools import count
from pathlib import Path

from processes import PATIENCE, clean_environment, output_of, run, wait_until

SCRIPT = Path(__file__).with_suffix(".sh")
SYSTEMD = Path("/lib/systemd/systemd")
# With these, what runs in there could change the machine's clock, kernel or power.
DENIED = "-sys_time,-sys_module,-sys_boot,-syslog,-sys_rawio"

NAMESPACES = ["--mount", "--pid", "--fork", "--kill-child", "--ipc", "--uts", "--cgroup"]
_NUMBERS = count()


class SystemdMachine:
    """Usable with `with`. /usr/bin/kmsctl is the program under test, if one is given.

    It has this machine's network, or with `alone` only a loopback device of its own, on which every port is free.
    `system` is the file system that it begins with: this machine's, or that of another Debian.
    """

    def __init__(self, directory: Path, kmsctl: Path | None, alone: bool = False, system: Path = Path("/")):
        self.directory = directory
        self.kmsctl = kmsctl
        self.system = system
        self._network = ["--net"] if alone else []
        # Whether its own network is the one that the caller has entered.
        self.joins_network = False
        # Version 2 of control groups comes first: systemd 258 and newer need it.
        hierarchies = (Path("/sys/fs/cgroup", name) for name in ("unified", "systemd", ""))
        self._groups = next(path for path in hierarchies if path.is_dir())
        self._group = self._groups / f"kms-test-{os.getpid()}-{next(_NUMBERS)}"
        self._starter: subprocess.Popen | None = None
        self._init = 0

    def __enter__(self):
        assert SYSTEMD.exists(), "systemd is missing: run `make test-all-packages`."
        assert os.geteuid() == 0, "This test starts a systemd in namespaces, so run the integration tests as root."
        refused = run("unshare", *NAMESPACES, *self._network, "true", check=False)
        assert refused.returncode == 0, f"The machine allows no namespaces for a systemd: {output_of(refused)}"
        self.directory.mkdir()
        self._group.mkdir()
        log = self.directory.with_suffix(".log")
        # From its own control group on, so that the namespace begins there.
        self._starter = subprocess.Popen(
            ["sh", "-c", 'echo $$ >"$0/cgroup.procs" && exec "$@"', self._group, "setpriv", "--pdeathsig", "KILL",
             "unshare", *NAMESPACES, *([] if self.joins_network else self._network),
             "setpriv", "--bounding-set", DENIED, SCRIPT, self.directory, self.kmsctl or "", self.system],
            env=clean_environment(), stdin=subprocess.DEVNULL, stdout=open(log, "wb"), stderr=subprocess.STDOUT,
        )  # fmt: skip
        try:
            children = Path(f"/proc/{self._starter.pid}/task/{self._starter.pid}/children")
            wait_until(lambda: self._lives(log) and children.read_text().split(), "the start in namespaces")
            self._init = int(children.read_text().split()[0])
            wait_until(lambda: self._lives(log) and self._is_ready(), "systemd's start")
            if self._network:
                self("ip", "link", "set", "lo", "up")
        except BaseException:
            self.__exit__()
            raise
        return self

    @property
    def pid(self) -> int:
        """The process ID of its systemd, as this machine sees it."""
        return self._init

    def _lives(self, log: Path) -> bool:
        assert self._starter.poll() is None, f"systemd cannot be started in namespaces: {log.read_text()}"
        return True

    def _is_ready(self) -> bool:
        # Before systemd there is the script, which has other files around it.
        if Path(f"/proc/{self._init}/comm").read_text() != "systemd\n":
            return False
        return self("systemctl", "is-system-running", check=False).stdout == b"running\n"

    def __exit__(self, *_):
        self.power_off()

    def power_off(self):
        if self._init:
            with suppress(ProcessLookupError):
                os.kill(self._init, signal.SIGKILL)
        self._init = 0
        self._starter.kill()
        self._starter.wait(timeout=PATIENCE)
        wait_until(self._remove_group, "the end of all in the control group")

    def _remove_group(self) -> bool:
        try:
            for path, _, _ in os.walk(self._group, topdown=False):
                os.rmdir(path)
        except OSError:
            return False
        return True

    def __call__(self, *command, **options) -> subprocess.CompletedProcess[bytes]:
        """Runs a command in there, as root."""
        namespaces = ["--mount", "--pid", "--ipc", "--uts", "--cgroup", *self._network]
        return run("nsenter", "--target", self._init, *namespaces, "--root", "--wdns=/", *command, **options)

    def run_host_program(self, *command, **options) -> subprocess.CompletedProcess[bytes]:
        """Runs a command with the host's files, in the machine's network."""
        return run("nsenter", "--target", self._init, "--net", *command, **options)

    def read(self, path: str) -> str:
        return self("cat", path).stdout.decode()

    def write(self, path: str, content: str | bytes, mode: str = "644"):
        content = content.encode() if isinstance(content, str) else content
        self("install", "-D", "-m", mode, "/dev/stdin", path, input=content)

    def systemctl(self, *arguments):
        """With what systemd and the unit said, when it fails."""
        result = self("systemctl", *arguments, check=False)
        if result.returncode != 0:
            status = output_of(self("systemctl", "status", "--no-pager", "--full", arguments[-1], check=False))
            raise AssertionError(f"systemctl {arguments}: {output_of(result)}\n{status}")

    def property(self, unit: str, name: str) -> str:
        return self("systemctl", "show", "--value", "--property", name, unit).stdout.decode().strip()
