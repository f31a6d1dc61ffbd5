"""Machines on which a reader follows the guides, and compares each command's output with the page."""

import re
from contextlib import contextmanager
from pathlib import Path

from clients.tls_client import Traffic, both_versions
from kms import Binaries
from pages import SHELL, blocks, page_file, shown_output, shows
from processes import wait_until
from reader import ENVIRONMENT, Operator, reader_of_the_pages
from services.data_center import KMS_ADDRESS, DataCenter, network

# The reader confirms these on a terminal.
ASKS = r"(?m)^kmsctl (nginx adopt|\w+ (remove|revoke|delete)|key rotate|site .*--compromised).*"
FAST_TIMER = "/etc/systemd/system/kms-nginx-sync.timer.d/test.conf"


class Machines(DataCenter):
    """They have what `make install` installs, so they need no packages. `kms` is also the administrator's machine."""

    def __init__(self, folder: Path, binaries: Binaries):
        super().__init__(folder, packages=None)
        self._binaries = binaries
        self.followed: set[str] = set()

    def _boot(self, name: str) -> Operator:
        (self.folder / name).mkdir()
        machine = self.enter_context(reader_of_the_pages(self._binaries, self.folder / name))
        machine.name = name
        machine.install_for_nginx()
        machine.machine.write("/etc/hosts", f"127.0.0.1 localhost {name}\n{KMS_ADDRESS} kms.example.com\n")
        machine.shell(f"hostname {name}; rm /etc/systemd/system/kmsd.service.d/listen.conf; systemctl daemon-reload")
        machine.shell("systemctl enable nginx")
        return machine

    def _trust_pebble(self, machine: Operator):
        super()._trust_pebble(machine)
        machine.shell("update-ca-certificates")

    def follow(self, machine: Operator, page: str, words: str, fails: bool = False, **changes: str) -> str:
        """Runs the one `sh` block with these words. If the page has several, begin `words` with "Heading: ".

        The output must match the block right after it, if that has no language. There, `…` stands for any text.
        `changes` replaces the page's example values, in both blocks.
        """
        section, _, words = words.rpartition(": ")
        found = blocks(page_file(page))
        (step,) = [
            block
            for block in found
            if block.language == SHELL and words in block.text and section in ("", block.section)
        ]
        shown = shown_output(step)
        script = re.sub(ASKS, r"\g<0> --yes", step.text.replace(" --yes", ""))
        for old, new in changes.items():
            script, shown = script.replace(old, new), shown.replace(old, new)
        result = machine.machine(
            "bash",
            "-ec",
            f"exec 2>&1; cd /root\n{script}",
            env=ENVIRONMENT | machine.variables,
            check=False,
            timeout=300,
        )
        output = result.stdout.decode()
        print(f"{step.place} on {machine.name}:\n{script}{output}")
        assert (result.returncode != 0) == fails, f"{step.place} exited with {result.returncode}:\n{output}"
        assert shows(output, shown), f"{step.place} printed:\n{output}"
        self.followed.add(step.place)
        return output

    def stop_timers(self):
        """A timer could do a step before the reader does, whose command would then print nothing."""
        for machine in (self.kms, *self.servers.values()):
            machine.shell("systemctl stop 'kms-*.timer' 'kmsd-backup@*.timer'")
            jobs = ("systemctl", "list-units", "--state=activating", "--no-legend", "kms-*", "kmsd-backup@*")
            wait_until(lambda machine=machine: not machine.machine(*jobs).stdout, "the end of the timers' runs")

    @contextmanager
    def syncing(self):
        """Each server's timer runs every two seconds, for commands that wait for the servers."""
        for web in self.servers.values():
            web.machine.write(FAST_TIMER, "[Timer]\nOnActiveSec=1s\nOnUnitInactiveSec=2s\n")
            web.shell("systemctl daemon-reload; systemctl restart kms-nginx-sync.timer")
        yield
        self.stop_timers()
        for web in self.servers.values():
            web.shell(f"rm {FAST_TIMER}; systemctl daemon-reload")

    @contextmanager
    def constant_handshakes(self, web: Operator):
        """No handshake with this server may fail meanwhile."""
        with network(web):
            traffic = Traffic(443, both_versions(self.pebble.root), threads=4, pause=0.1).__enter__()
        try:
            wait_until(lambda: traffic.visits, "the first handshake")
            yield
            count = len(traffic.visits)
            wait_until(lambda: len(traffic.visits) > count + 8, "further handshakes")
        finally:
            traffic.__exit__(None, None, None)
        print(len(traffic.visits), "handshakes")
        assert [visit for visit in traffic.visits if visit.error] == []
