"""The kmsd process of a test or a benchmark: its data directory, start, signals and resource usage."""

import os
import re
import shutil
import signal
from pathlib import Path

from processes import Service, clean_environment, free_port, output_of, run, wait_until


def key_file_of(data: Path) -> Path:
    """Where `kmsd init` stores the master key of a data directory."""
    return Path(f"{data}-key/master.key")


class KmsdProcess:
    admin = "admin@localhost"
    password = "correct horse battery staple"

    def __init__(self, program: Path, directory: Path, log_level: str | None = None):
        self.program = program
        self.directory = directory
        self.data = directory / "data"
        self.ca_file = self.data / "ca.pem"
        self.log = directory / "kmsd.log"
        self.log_level = log_level
        # Further options and variables of `kmsd serve`.
        self.arguments: list[str | Path] = []
        self.environment: dict[str, str] = {}
        self.port = free_port()
        self._service: Service | None = None

    @property
    def url(self) -> str:
        return f"https://127.0.0.1:{self.port}"

    @property
    def master_key_file(self) -> Path:
        return key_file_of(self.data)

    @property
    def backups(self) -> Path:
        """The folder of the automatic backups."""
        return Path(f"{self.data}-backup")

    @property
    def pid(self) -> int:
        assert self._service and self._service.process, "kmsd is not started"
        return self._service.process.pid

    def initialize(self, *options: str) -> None:
        self.directory.mkdir(exist_ok=True)
        environment = clean_environment(KMSD_ADMIN_PASSWORD=self.password)
        run(self.program, "init", "--data", self.data, *options, env=environment)

    def copy_data_to(self, other: "KmsdProcess") -> None:
        """Gives another kmsd a copy of the data directory and of the master key."""
        shutil.copytree(self.data, other.data)
        shutil.copytree(self.master_key_file.parent, other.master_key_file.parent)

    def prove_copy(self, backup: Path) -> str:
        """Tests a backup as a copy on another machine: kmsd takes a pipe and a variable for that."""
        environment = clean_environment(KMSD_MASTER_KEY=self.master_key_file.read_text().strip())
        command = (self.program, "test-backup", "--data", self.data, "-")
        return output_of(run(*command, env=environment, input=backup.read_bytes()))

    def launch(self) -> None:
        """Starts kmsd and does not wait until it serves."""
        command = [self.program, "serve", "--data", self.data, "--listen", f"127.0.0.1:{self.port}"]
        command += ["--log-level", self.log_level] if self.log_level else []
        self._service = Service(command + self.arguments, clean_environment(**self.environment), self.log)
        self._service.start()

    def start(self) -> None:
        seen = self.log.stat().st_size if self.log.exists() else 0
        self.launch()

        def is_announced() -> bool:
            output = self.log.read_bytes()[seen:].decode(errors="replace")
            assert self.is_running(), f"kmsd exited during its start:\n{self.log.read_text(errors='replace')}"
            return f"kmsd: listening on https://127.0.0.1:{self.port}\n" in output

        wait_until(is_announced, "kmsd's start")

    def is_running(self) -> bool:
        return self._service is not None and self._service.is_running()

    def send_signal(self, signal_number: int) -> None:
        os.kill(self.pid, signal_number)

    def stop(self, signal_number: int = signal.SIGTERM) -> int:
        """Returns the exit code. Signal 0 only waits for it."""
        return self._service.stop(signal_number) if self._service else 0

    def kill9(self) -> None:
        self.stop(signal.SIGKILL)

    def suspend(self) -> None:
        """Returns when all threads have stopped: a busy one would go on responding for a moment."""
        self.send_signal(signal.SIGSTOP)
        os.waitid(os.P_PID, self.pid, os.WSTOPPED)

    def resume(self) -> None:
        self.send_signal(signal.SIGCONT)

    def verify(self) -> str:
        """The output of `kmsd verify`, which also works while the server runs. Any finding fails the test."""
        environment = clean_environment(**self.environment)
        return output_of(run(self.program, "verify", "--data", self.data, env=environment)).strip()

    def resident_bytes(self) -> int:
        return self._memory("VmRSS")

    def peak_bytes(self) -> int:
        """The maximum of resident memory since the start or the last `forget_peak`."""
        return self._memory("VmHWM")

    def forget_peak(self) -> None:
        Path(f"/proc/{self.pid}/clear_refs").write_text("5")

    def _memory(self, name: str) -> int:
        status = Path(f"/proc/{self.pid}/status").read_text()
        (kib,) = re.findall(rf"^{name}:\s+(\d+) kB$", status, re.MULTILINE)
        return int(kib) * 1024

    def cpu_seconds(self) -> float:
        fields = Path(f"/proc/{self.pid}/stat").read_text().rsplit(")", 1)[1].split()
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")

    def open_files(self) -> int:
        return len(os.listdir(f"/proc/{self.pid}/fd"))
