"""NGINX, run as Debian's systemd unit runs it: `nginx -t`, start as a daemon, reload and stop by command."""

import re
import shutil
import subprocess
from contextlib import suppress
from pathlib import Path

from processes import free_port, is_alive, is_listening, run, wait_until
from samples import render

GLOBALS = "daemon on; master_process on;"


class Nginx:
    def __init__(self, directory: Path, environment: dict[str, str], wrapper: list[str] | None = None):
        """`wrapper` is a command that runs the command given to it."""
        directory.mkdir()
        self.directory = directory
        self.environment = environment
        self.configuration = directory / "nginx.conf"
        self.port = free_port()
        self.worker_count = 2
        # Behind `listen ADDRESS ssl`.
        self.listen_options = ""
        self._pid_file = directory / "nginx.pid"
        self._wrapper = wrapper or []

    def configure(self, rsa: tuple[str, Path] | None = None, ec: tuple[str, Path] | None = None):
        """Renders the sample with an RSA and/or EC key as (ssl_certificate_key, certificate)."""
        replacements = {
            "/run/nginx.pid": str(self._pid_file),
            "/var/log/nginx/": f"{self.directory}/",
            "listen 443 ssl;": f"listen 127.0.0.1:{self.port} ssl{self.listen_options};",
            "worker_processes 2;": f"worker_processes {self.worker_count};",
        }
        for key, certificate, chosen in (
            ("engine:pkcs11:label_app.aserracorp.com-key", "/etc/nginx/cert.pem", rsa),
            ("engine:pkcs11:label_app.aserracorp.com-p256", "/etc/nginx/cert-p256.pem", ec),
        ):
            certificate_line = f"ssl_certificate     {certificate};"
            key_line = f"ssl_certificate_key {key};"
            if chosen:
                replacements[certificate_line] = f"ssl_certificate     {chosen[1]};"
                replacements[key_line] = f"ssl_certificate_key {chosen[0]};"
            else:
                replacements[certificate_line] = replacements[key_line] = ""
        render("nginx/nginx.conf", self.configuration, replacements)

    def add_site(self, key: str, certificate: Path) -> int:
        """The server of `configure` once more, with this key alone; its port."""
        text = self.configuration.read_text()
        start = text.index("    server {")
        end = text.index("\n    }\n", start) + 7
        port = free_port()
        site = text[start:end].replace(f":{self.port} ssl", f":{port} ssl")
        site = re.sub(r" *ssl_certificate(_key)? .*;\n", "", site)
        site = site.replace(
            "        ssl_protocols",
            f"        ssl_certificate {certificate};\n        ssl_certificate_key {key};\n        ssl_protocols",
        )
        self.configuration.write_text(text[:end] + site + text[end:])
        return port

    def command(self, *arguments: str, check: bool = True) -> subprocess.CompletedProcess[bytes]:
        """Output goes to files: the daemon inherits them, and a pipe would stay open as long as it lives."""
        assignments = [f"{name}={value}" for name, value in self.environment.items()]
        # In full, or a new binary is not found.
        program = shutil.which("nginx", path=self.environment["PATH"]) or "nginx"
        out, err = self.directory / "command.out", self.directory / "command.err"
        with open(out, "wb") as stdout, open(err, "wb") as stderr:
            result = subprocess.run(
                [*self._wrapper, "env", "-i", *assignments, program,
                 "-c", str(self.configuration), "-g", GLOBALS, *arguments],
                stdin=subprocess.DEVNULL, stdout=stdout, stderr=stderr, timeout=60,
            )  # fmt: skip
        result.stdout, result.stderr = out.read_bytes(), err.read_bytes()
        assert not check or result.returncode == 0, (
            f"nginx {' '.join(arguments)}: exit code {result.returncode}\n"
            f"{result.stdout.decode()}{result.stderr.decode()}{self.error_log()}"
        )
        return result

    def test(self):
        return self.command("-t")

    def start(self):
        self.command()
        wait_until(
            lambda: is_listening(self.port) and len(self.workers()) == self.worker_count,
            f"NGINX's start\n{self.error_log()}",
        )

    def reload(self, by_signal: bool = False):
        """Returns when the new workers are there and the old ones have ended.

        The command loads each key itself before it asks the master for the reload; a signal does not.
        """
        before = set(self.workers())
        if by_signal:
            run("kill", "-HUP", self.master())
        else:
            self.command("-s", "reload")
        wait_until(lambda: len(set(self.workers()) - before) == self.worker_count, f"reload\n{self.error_log()}")
        self._wait_for_old_workers()

    def replace_binary(self):
        """What an upgrade of the package does: a new master and its workers beside the old ones, which then finish."""
        old = self.master()
        run("kill", "-USR2", old)
        wait_until(
            lambda: self.master() not in (None, old) and len(self.workers()) == self.worker_count,
            f"the new binary's start\n{self.error_log()[-3000:]}",
        )
        run("kill", "-QUIT", old)
        wait_until(lambda: not is_alive(old), f"the old master's end\n{self.error_log()[-3000:]}")

    def _wait_for_old_workers(self):
        """Until those of before a reload have ended and the master sleeps again: it closes its sockets to them after it
        has learned of their end.
        """
        wait_until(
            lambda: len(self._children()) == self.worker_count and self._is_master_asleep(),
            f"the old workers' end\n{self.error_log()[-3000:]}",
        )

    def _is_master_asleep(self) -> bool:
        return Path(f"/proc/{self.master()}/stat").read_text().rpartition(")")[2].split()[0] == "S"

    def stop(self):
        """Ends the server gracefully; does nothing when it is not running."""
        pid = self.master()
        if pid is None:
            return
        run("kill", "-QUIT", pid, check=False)
        try:
            # The master removes its pid file before the module logs out.
            wait_until(lambda: not is_alive(pid), f"NGINX's stop\n{self.error_log()}")
        except AssertionError:
            run("sh", "-c", f"pkill -KILL -P {pid}; kill -KILL {pid}", check=False)
            raise

    def master(self) -> int | None:
        """The master's process id, while it runs."""
        try:
            pid = int(self._pid_file.read_text())
        except (FileNotFoundError, ValueError):
            return None
        return pid if is_alive(pid) else None

    def workers(self) -> list[int]:
        """The process ids of the workers that accept connections: they take this title once they are www-data."""
        # qemu hides the titles.
        return [pid for pid, title in self._children().items() if title.endswith("worker process") or "qemu" in title]

    def _children(self) -> dict[int, str]:
        """The titles of the master's children by process id, of those too that are shutting down or have just ended."""
        master, titles = self.master(), {}
        with suppress(FileNotFoundError, ProcessLookupError):
            for pid in Path(f"/proc/{master}/task/{master}/children").read_text().split():
                with suppress(FileNotFoundError, ProcessLookupError):
                    titles[int(pid)] = Path(f"/proc/{pid}/cmdline").read_text().replace("\0", " ").strip()
        return titles

    def error_log(self) -> str:
        path = self.directory / "error.log"
        return path.read_text(errors="replace") if path.exists() else ""
