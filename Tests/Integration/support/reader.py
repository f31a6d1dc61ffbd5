"""A machine on which a reader follows the pages: Debian with systemd, the product installed, and a site's files."""

import os
import shutil
from contextlib import contextmanager
from pathlib import Path

from certificates import Authority, make_rsa_key, public_half
from kms import Binaries
from machine_disks import mount_disk
from pages import ROOT, Block, code_block, examples, page_file, procedure
from processes import clean_environment, output_of, run
from systemd_machine import SystemdMachine

PASSWORD = "correct horse battery staple"
# kmsd has an address of its own, because the API of NGINX Plus takes the same port.
HOSTS = """127.0.0.1 localhost www.example.com api.example.com
127.0.0.2 kms.example.com kms2.example.com
::1 localhost
"""
LISTEN = "[Service]\nEnvironment=KMSD_LISTEN=127.0.0.2:8443\n"
# What a person types, or has in the shell already.
ENVIRONMENT = {
    "HOME": "/root",
    "KMSCTL_PASSWORD": PASSWORD,
    "KMSD_ADMIN_PASSWORD": PASSWORD,
    "PATH": "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin",
    "SSH_ASKPASS": "/root/askpass",
    "SSH_ASKPASS_REQUIRE": "force",
}


class Operator:
    """Types commands into a machine, as root."""

    variables: dict[str, str] = {}

    def __init__(self, machine: SystemdMachine):
        self.machine = machine

    def shell(self, script: str, folder: str = "/root", **environment: str) -> str:
        """Runs a script in the machine; returns all that it printed, with the commands."""
        # What a page leaves in the background ends with it.
        script = f"trap 'kill $(jobs -p) 2>/dev/null || :' EXIT\ncd {folder}\n{script}"
        environment = self.variables | environment
        result = self.machine(
            "bash", "-x", "-e", "-o", "pipefail", "-c", script, env=ENVIRONMENT | environment, check=False, timeout=300
        )
        assert result.returncode == 0, output_of(result) + self.journal()
        return output_of(result)

    def journal(self) -> str:
        """The last lines, because systemctl does not say why a service has failed."""
        return output_of(self.machine("journalctl", "--lines=30", check=False))

    def do(self, examples: list[Block], folder: str = "/root", **environment: str) -> str:
        """Does what examples of a page say."""
        return self.shell("\n".join(f": {block.place}\n{block.script}" for block in examples), folder, **environment)

    def set_alarm(self):
        """These machines have no mail server. Status warns until then."""
        self.machine.write("/etc/kms-pkcs11/status.conf", "KMSCTL_ALARM=/bin/true\n")

    def mount_backup_disks(self):
        """The storage that backup.md calls /safe and /backup."""
        for folder in ("/safe", "/backup"):
            mount_disk(self.machine, folder)

    def prove_backup(self) -> str:
        """Saves the master key, tests that copy, and copies the backups, as backup.md says. Status warns until then."""
        self.mount_backup_disks()
        return self.shell("".join(code_block("backup.md", words) for words in ("kmsd test-backup", "kmsd-backup@")))


class Reader(Operator):
    def __init__(self, machine: SystemdMachine, binaries: Binaries, directory: Path):
        super().__init__(machine)
        self._built = binaries.kmsd.parent
        self._install(binaries, directory / "installed")
        self.site = directory / "site"
        self._make_site()
        # Without the lists apt takes the installed packages for the newest ones, so it needs no network.
        machine("rm", "-rf", "/var/lib/apt/lists")
        machine.write("/etc/hosts", HOSTS)
        machine.write("/etc/systemd/system/kmsd.service.d/listen.conf", LISTEN)
        machine.write("/root/askpass", "#!/bin/sh\necho configured\n", "755")

    def _install(self, binaries: Binaries, target: Path):
        run("make", "install", f"DESTDIR={target}", f"BUILT={binaries.kmsd.parent}", cwd=ROOT, env=clean_environment())
        self._copy(target, "/")
        self.machine("ln", "-sfn", "/usr/local/share/kms-pkcs11", "/usr/share/kms-pkcs11")
        self.do(procedure("install.md", "useradd --system"))

    def _copy(self, folder: Path, place: str):
        archive = run("tar", "-C", folder, "--owner=0", "--group=0", "--no-overwrite-dir", "-c", ".").stdout
        self.machine("tar", "-C", place, "--no-overwrite-dir", "-x", input=archive)

    def _make_site(self):
        """What the owner of a site has: key, certificate and their authority, the same as PFX, and a Java program.

        api.example.com is another server, whose key is in a file.
        """
        self.site.mkdir()
        authority = Authority(self.site.parent / "site-ca")
        key = make_rsa_key(self.site / "www.key")
        certificate = authority.issue(public_half(key), "www", "www.example.com", "serverAuth,clientAuth,codeSigning")
        other = authority.issue(public_half(key), "api", "api.example.com")
        self.machine.write("/etc/nginx/api.crt", other.read_text())
        self.machine.write("/etc/nginx/api.key", key.read_text(), "600")
        shutil.copy(certificate, self.site / "www.crt")
        shutil.copy(authority.certificate, self.site / "ca.crt")
        (self.site / "pfx-password").write_text("secret\n")
        pfx = ("-export", "-inkey", key, "-in", certificate, "-passout", f"file:{self.site}/pfx-password")
        run("openssl", "pkcs12", *pfx, "-out", self.site / "site.pfx")

    def install_for_nginx(self):
        """What the packages add to `make install`: the NGINX module and kmsctl's units."""
        staged = self.site.parent / "staged"
        settings = ("PREFIX=/usr/local", "UNITS=/usr/local/lib/systemd/system", f"BUILT={self._built}")
        for part in ("kmsctl", "kms-openssl-cloudhsm"):
            run(ROOT / "pkcs11-conf/packaging/stage", part, staged, *settings, env=clean_environment())
        self._copy(staged, "/")
        version = output_of(self.machine("nginx", "-v")).strip().rpartition("/")[2]
        module = "/usr/local/lib/ngx_kms_pause_module.so"
        self.machine.write(module, (ROOT / ".build/nginx" / version / Path(module).name).read_bytes())
        self.machine.write("/etc/nginx/modules-enabled/50-mod-kms-pause.conf", f"load_module {module};\n")

    def follow(self, page: str, without: tuple[str, ...] = (), **environment: str) -> str:
        """Follows a page in a folder with the site's files. `without` names headings to skip."""
        steps = [step for step in examples(page_file(f"{page}.md")) if step.section not in without]
        assert steps, f"{page}.md has no examples"
        return self._do_with_site(steps, f"/root/{page}", **environment)

    def start_kmsd(self) -> str:
        """Installs the package's settings, and logs in with the copy of its CA that the manual setup needs."""
        self.shell("install -D -m 0644 -t /etc/kmsd /usr/share/kms-pkcs11/kmsd.conf")
        start, login = (step.text for step in procedure("nginx.md", "kmsd init"))
        original, copy = "/var/lib/kmsd/data/ca.pem", "/etc/kms-pkcs11/ca.pem"
        return self.shell(f"{start}install -D -m 0644 {original} {copy}\n{login.replace(original, copy)}")

    def set_up_nginx(self) -> str:
        """Does the manual setup in /root/nginx, from which the pages for other programs continue."""
        first_words = ("kmsctl key import", "--domain example.com", "two-sites.conf")
        steps = [step for words in first_words for step in procedure("manual-setup.md", words)]
        return self._do_with_site(steps, "/root/nginx")

    def adopt_site(self) -> str:
        """Serves the site from its key file, and adopts it into the group `web`. Its files stay in /root/nginx."""
        self._do_with_site(procedure("tutorial.md", "# /etc/nginx/conf.d/www.conf")[:1], "/root/nginx")
        script = """install -m 0600 www.key www.crt /etc/nginx; systemctl restart nginx
            kmsctl server add web1 --group web; kmsctl nginx adopt web1.kms --no-renewal --yes"""
        return self.shell(script, "/root/nginx")

    def _do_with_site(self, steps: list[Block], folder: str, **environment: str) -> str:
        self.machine("mkdir", folder)
        self._copy(self.site, folder)
        return self.do(steps, folder, **environment)


@contextmanager
def reader_of_the_pages(binaries: Binaries, directory: Path):
    """The machine begins with this one's file system, or with that of Debian 13 (`make debian13`)."""
    system = Path(os.environ.get("DEBIAN13_ROOT", "/"))
    with SystemdMachine(directory / "machine", binaries.kmsctl, alone=True, system=system) as machine:
        yield Reader(machine, binaries, directory)
