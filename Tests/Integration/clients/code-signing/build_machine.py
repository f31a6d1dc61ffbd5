"""A machine that has completed the setup of code-signing.md, with kmsd or with any other backend."""

import tomllib
from contextlib import contextmanager
from pathlib import Path

from any_backend import make_backend

from certificates import Authority
from kms import Binaries, toml
from pages import examples, page_file
from processes import run
from reader import Reader, reader_of_the_pages
from systemd_machine import SystemdMachine

PAGE = page_file("code-signing.md")
PROJECT = "/root/project"
CREDENTIAL = "/etc/kms-pkcs11/build-key"
UNSIGNED_FILES = """
    cp /usr/lib/systemd/boot/efi/systemd-boot*64.efi boot.efi
    echo 'const char text[] = "ORIGINAL"; int start(void) { return 0; }' > app.c
    gcc -c -fno-ident -fno-asynchronous-unwind-tables app.c
    ld -m i386pep --subsystem console --entry start --strip-all -o app.exe app.o
    printf 'license=GPL\\0' > info
    objcopy --add-section .modinfo=info app.o driver.ko
    jar --create --file app.jar app.c
    tar -cf app.tar app.c
    git init
    git config user.name 'Example Releases'
    git config user.email releases@example.com
"""


def commands(section: str) -> str:
    found = examples(PAGE, section)
    assert found, f"{PAGE.name} has no examples under {section}"
    return "".join(block.script for block in found)


class BuildMachine:
    def __init__(self, reader: Reader, directory: Path, environment: dict[str, str]):
        self.reader = reader
        self.directory = directory
        self.environment = environment
        self.ca = Authority(directory / "ca")
        self.certificate = directory / "release.crt"
        reader.machine.write(f"{PROJECT}/ca.crt", self.ca.certificate.read_bytes())
        reader.machine.write("/root/askpass", "#!/bin/sh\necho configured\n", "755")
        reader.shell(UNSIGNED_FILES, PROJECT)

    def shell(self, script: str, **environment: str) -> str:
        """Runs a script in the page's environment, without the administrator's session."""
        environment = self.environment | {"KMSCTL_SESSION": "/root/no-session"} | environment
        trace = self.reader.shell(commands("Set the environment") + script, PROJECT, **environment)
        credential = tomllib.loads(self.reader.machine.read("/etc/kms-pkcs11/signing.conf")).get("api_key", "")
        if credential.startswith("file:"):
            credential = self.reader.machine.read(CREDENTIAL).strip()
        assert not credential or credential not in trace
        return trace

    def run_section(self, section: str) -> str:
        return self.shell(commands(section))

    def read(self, name: str) -> bytes:
        return self.reader.machine("cat", Path(PROJECT, name)).stdout

    def git_object(self, name: str) -> bytes:
        return self.reader.machine("git", "-C", PROJECT, "cat-file", "-p", name).stdout

    def obtain_certificate(self):
        """Creates the page's CSR, which the test CA verifies and signs."""
        self.run_section("Request a certificate")
        extensions = self.directory / "extensions"
        extensions.write_text("keyUsage=critical,digitalSignature\nextendedKeyUsage=codeSigning\n")
        issuer = ("-CA", self.ca.certificate, "-CAkey", self.ca.directory / "ca.key", "-extfile", extensions)
        run("openssl", "x509", "-req", *issuer, "-out", self.certificate, input=self.read("release.csr"))
        self.reader.machine.write(f"{PROJECT}/release.crt", self.certificate.read_bytes())


@contextmanager
def with_kmsd(binaries: Binaries, directory: Path):
    """Follows the whole setup as it is written."""
    with reader_of_the_pages(binaries, directory) as reader:
        reader.start_kmsd()
        build = BuildMachine(reader, directory, {})
        reader.shell(commands("Create the keys") + commands("Configure the credential"), PROJECT)
        build.obtain_certificate()
        reader.shell(commands("Store the certificate"), PROJECT)
        yield build


@contextmanager
def with_backend(name: str, rsa_kind: str, binaries: Binaries, directory: Path):
    """Takes the keys and settings from `backends/backend_NAME.py`, whose server runs outside the machine."""
    backend = make_backend(name, binaries, directory / "kms")
    backend.start()
    try:
        backend.make_key(rsa_kind, "release")
        backend.make_key("p256", "commits")
        with SystemdMachine(directory / "machine", binaries.kmsctl) as machine:
            reader = Reader(machine, binaries, directory)
            build = BuildMachine(reader, directory, backend.environment)
            configure(machine, backend)
            build.obtain_certificate()
            if not backend.certificate_for("release", build.certificate):
                configure(machine, backend, certificates=f"{PROJECT}/release.crt")
            yield build
    finally:
        backend.stop()


def configure(machine: SystemdMachine, backend, **settings: str):
    """Writes the backend's configuration, and copies the files that it names into the machine."""
    for value in map(str, [*backend.settings.values(), *backend.environment.values()]):
        path = Path(value.removeprefix("file:"))
        if path.is_absolute() and path.is_file():
            machine.write(str(path), path.read_bytes(), "600")
    machine.write(CREDENTIAL, backend.pin, "600")
    if backend.pin:
        settings["api_key"] = f"file:{CREDENTIAL}"
    machine.write("/etc/kms-pkcs11/signing.conf", toml(backend.settings | settings), "600")
