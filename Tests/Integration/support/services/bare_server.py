"""A Debian as a new server has it: systemd, apt and little else."""

from contextlib import contextmanager
from pathlib import Path

from pages import ROOT
from processes import clean_environment, run
from reader import Operator
from systemd_machine import SystemdMachine


@contextmanager
def bare_server(suite: str, directory: Path):
    """`suite` is Debian's name of the release."""
    home = clean_environment(HOME=str(Path.home()))
    made = run(ROOT / "Tests/Integration/delivery/packages/make-root", suite, env=home, timeout=900)
    with SystemdMachine(directory, None, alone=True, system=Path(made.stdout.decode().strip())) as machine:
        # Nobody is there to answer.
        machine.write("/etc/apt/apt.conf.d/90yes", 'APT::Get::Assume-Yes "true";\n')
        machine.systemctl("start", "systemd-journald")
        yield Operator(machine)


def put_packages(server: Operator, folder: Path):
    """In the place of those that are there, in the folder in which commands run."""
    server.shell("rm -f *.deb *.rpm *.tar.gz")
    archive = run("tar", "-C", folder, "-c", ".").stdout
    server.machine("tar", "-C", "/root", "--no-same-owner", "-x", input=archive)
