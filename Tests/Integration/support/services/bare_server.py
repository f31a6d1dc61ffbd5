"""A Debian as a new server has it: systemd, apt and little else."""

from contextlib import contextmanager
from pathlib import Path

from pages import ROOT, code_block
from processes import clean_environment, run
from reader import Operator
from systemd_machine import SystemdMachine

# The GnuPG key of the tests' release.
RELEASE_KEY = "release@example.com"


@contextmanager
def bare_server(suite: str, directory: Path, joins_network: bool = False):
    """`suite` is Debian's name of the release."""
    home = clean_environment(HOME=str(Path.home()))
    made = run(ROOT / "Tests/Integration/delivery/packages/make-root", suite, env=home, timeout=900)
    machine = SystemdMachine(directory, None, alone=True, system=Path(made.stdout.decode().strip()))
    machine.joins_network = joins_network
    with machine:
        # Nobody is there to answer.
        machine.write("/etc/apt/apt.conf.d/90yes", 'APT::Get::Assume-Yes "true";\n')
        machine.systemctl("start", "systemd-journald")
        yield Operator(machine)


def put_packages(server: Operator, folder: Path):
    """In the place of those that are there, in the folder in which commands run."""
    server.shell("rm -f *.deb *.rpm *.tar.gz")
    archive = run("tar", "-C", folder, "-c", ".").stdout
    server.machine("tar", "-C", "/root", "--no-same-owner", "-x", input=archive)


def offline(script: str) -> str:
    """The script with an `apt-get update` of only our repository, because the server cannot reach Debian's mirror."""
    options = "--no-list-cleanup -o Dir::Etc::SourceList=sources.list.d/kms.list -o Dir::Etc::SourceParts=-"
    return script.replace("apt-get update", f"apt-get update {options}")


def add_release(server: Operator, release: Path):
    """Copies the folder of `make release`, and follows install.md up to its `apt-get update`."""
    server.shell("rm -rf /srv/kms-packages; mkdir /srv/kms-packages")
    archive = run("tar", "-C", release, "--exclude=*.rpm", "--exclude=*.tar.gz", "-c", ".").stdout
    server.machine("tar", "-C", "/srv/kms-packages", "-x", input=archive)
    server.shell(code_block("install.md", "signed-by").partition("apt-get update")[0])
