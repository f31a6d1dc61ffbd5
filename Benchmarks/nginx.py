"""NGINX with a private key in a file or in a token."""

import os
import shutil
import socket
import subprocess
import time
from pathlib import Path

from debian_roots import program_of
from processes import free_port
from servers import Failure, Program, run
from tokens import Token

PATH = f"{os.environ['PATH']}:/usr/sbin"

CONFIGURATION = """
daemon off;
user root;
worker_processes {workers};
pid {directory}/nginx.pid;
error_log {directory}/error.log;
env SOFTHSM2_CONF;
env P11_KIT_SERVER_ADDRESS;
events {{ worker_connections 4096; }}
http {{
    access_log off;
    server {{
        listen 127.0.0.1:{port} ssl reuseport backlog=4096;
        {quic}
        ssl_certificate {certificate};
        ssl_certificate_key {key};
        ssl_protocols TLSv1.3;
        ssl_session_cache off;
        ssl_session_tickets off;
        return 204;
    }}
}}
"""

# The buffer holds the first datagrams of all clients. The load generator has only this cipher.
QUIC = "listen 127.0.0.1:{port} quic reuseport rcvbuf=4m; ssl_conf_command Ciphersuites TLS_AES_128_GCM_SHA256;"
# Debian 12 has neither HTTP/3 nor OpenSSL 3.5.
NEWER_ROOT = "debian13"

OPENSSL = """
openssl_conf = settings
[settings]
engines = engines
[engines]
pkcs11 = pkcs11
[pkcs11]
engine_id = pkcs11
dynamic_path = {engine}
MODULE_PATH = {module}
PIN = {pin}
init = 1
"""

PROVIDER = """
openssl_conf = settings
[settings]
providers = providers
[providers]
default = active
kms = kms
[active]
activate = 1
[kms]
module = {provider}
activate = 1
"""


class Server(Program):
    """Listens at `port` when it is made. `openssl` is the text of its openssl.cnf."""

    def __init__(
        self, command: list[str | Path], directory: Path, port: int, openssl: str | None = None,
        environment: dict[str, str] | None = None,
    ):  # fmt: skip
        self._name = str(command[0])
        if not shutil.which(self._name, path=PATH):
            raise Failure(f"{self._name} is missing: run `make bench-packages`.")
        environment = {"PATH": PATH} | (environment or {})
        if openssl:
            openssl_cnf = directory / "openssl.cnf"
            openssl_cnf.write_text(openssl)
            openssl_cnf.chmod(0o600)
            environment["OPENSSL_CONF"] = str(openssl_cnf)
        self.port = port
        super().__init__(command, directory / "output", environment)
        self._wait_for_port(directory / "error.log")

    def _wait_for_port(self, log: Path) -> None:
        end = time.monotonic() + 60
        while time.monotonic() < end and self._process.poll() is None:
            with socket.socket() as probe:
                if probe.connect_ex(("127.0.0.1", self.port)) == 0:
                    return
            time.sleep(0.05)
        said = self.log.read_text() + (log.read_text() if log.exists() else "")
        raise Failure(f"{self._name} does not start:\n{said}")


class Nginx(Server):
    """Full handshakes only: no resumption. `user root`, because SoftHSM's workers must read its tokens.

    `main` has the first directives of the configuration. `root` names a newer Debian, whose NGINX then runs.
    """

    def __init__(
        self, directory: Path, workers: int, key: str | Path, certificate: Path, main: str,
        openssl: str | None = None, environment: dict[str, str] | None = None, http3: bool = False,
        root: str | None = None,
    ):  # fmt: skip
        port = free_port()
        configuration = directory / "nginx.conf"
        quic = QUIC.format(port=port) if http3 else ""
        text = CONFIGURATION.format(
            workers=workers, directory=directory, port=port, certificate=certificate, key=key, quic=quic
        )
        configuration.write_text(main + text)
        program = program_of(root, "/usr/sbin/nginx") if root else ["nginx"]
        super().__init__([*program, "-c", configuration, "-p", directory], directory, port, openssl, environment)


def engine() -> Path:
    """libp11's engine."""
    directory = run(["openssl", "version", "-e"]).split('"')[1]
    path = Path(directory) / "pkcs11.so"
    if not path.exists():
        raise Failure(f"{path} is missing: run `make bench-packages`, which installs libengine-pkcs11-openssl.")
    return path


def libp11(token: Token) -> str:
    """The text of openssl.cnf."""
    return OPENSSL.format(engine=engine(), module=token.module, pin=token.pin)


def version() -> str:
    output = subprocess.run(["nginx", "-v"], capture_output=True, text=True, env=os.environ | {"PATH": PATH})
    return output.stderr.split("/")[1].split()[0]


def provider(token: Token) -> tuple[str, dict[str, str]]:
    """The text of openssl.cnf and the environment for this project's provider, beside the module."""
    environment = {"CLOUDHSM_PIN": token.pin, "KMS_PKCS11_MODULE": str(token.module)} | token.environment
    return PROVIDER.format(provider=token.module.with_name("libkms_openssl.so")), environment


def kms_setup(token: Token, directory: Path, module: Path | None) -> tuple[str, dict[str, str]]:
    """The first directives and the environment of an NGINX with key references. `module` is the NGINX module."""
    (directory / "kms.so").symlink_to(token.module.with_name("libkms_openssl.so"))
    main = f"load_module {module};" if module else ""
    # The module of a baseline can be too old to load the provider.
    if not module or b"OSSL_PROVIDER_" not in module.read_bytes():
        main += "ssl_engine kms;"
    return main, provider(token)[1] | {"OPENSSL_ENGINES": str(directory), "OPENSSL_MODULES": str(directory)}
