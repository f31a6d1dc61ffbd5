"""NGINX in the recommended set-up: the NGINX module, key references and an API key in a file."""

import os
import re
import shutil
import signal
from contextlib import contextmanager, suppress
from pathlib import Path

from certificates import Authority, public_half
from kms import KMS, P256_KEY, Binaries, write_configuration
from processes import NEVER, clean_environment, free_port, run, wait_until
from services.custom_nginx import CustomNginx, http, server

# The workers' default user.
WORKER = "nobody" if os.geteuid() == 0 else os.geteuid()


class PausingNginx(CustomNginx):
    """The workers run as `nobody`, who must be able to enter the parent of `directory`."""

    def __init__(self, directory: Path, binaries: Binaries, module: Path, kms: KMS, url: str, authority: Authority):
        environment = clean_environment(
            OPENSSL_ENGINES=str(directory),
            OPENSSL_MODULES=str(directory),
            KMS_PKCS11_CONF=str(directory / "kms-pkcs11.conf"),
            KMS_PKCS11_MODULE=str(shutil.copy(binaries.module, directory.parent)),
        )
        super().__init__(directory, environment, module)
        self.kms, self.url, self.authority = kms, url, authority
        self.file_port = free_port()
        self.provider = directory / "kms.so"
        shutil.copy(binaries.module.with_name("libkms_openssl.so"), self.provider)
        shutil.copy(kms.ca_file, directory / "kms-ca.pem")
        shutil.chown(shutil.copy(kms.api_key_file, directory / "api-key"), WORKER)
        self.configure_kms()

    def configure_kms(self, **values):
        """Writes kms-pkcs11.conf. By default, only signatures are sent, and they wait without a timeout."""
        defaults = {
            "endpoints": [self.url],
            "api_key": f"file:{self.directory}/api-key",
            "retry_timeout_millis": NEVER * 1000,
            "failover_timeout_millis": 600_000,
            "keep_ready_interval": 0,
        }
        path = write_configuration(
            self.directory / "kms-pkcs11.conf", self.directory / "kms-ca.pem", **defaults | values
        )
        shutil.chown(path, WORKER)

    def kms_key(self, name: str = P256_KEY) -> tuple[Path, Path]:
        """The key reference and the certificate of a key in the KMS."""
        key, certificate = self.directory / f"{name}.key", self.directory / f"{name}.crt"
        if not key.exists():
            key.write_bytes(self.kms.run_kmsctl("key", "reference", name).stdout)
            shutil.copy(self.kms.certificates[name], certificate)
        return key, certificate

    def file_key(self, name: str = "file", usage: str = "serverAuth") -> tuple[Path, Path]:
        """An ordinary key file and its certificate."""
        key = self.directory / f"{name}.key"
        run("openssl", "genpkey", "-algorithm", "EC", "-pkeyopt", "ec_paramgen_curve:P-256", "-out", key)
        return key, self.authority.issue(public_half(key), name, usage=usage)

    def site(self, more: str = "", listen: str = "", key: str = P256_KEY) -> str:
        """A server on `port` whose key is in the KMS."""
        return server(self.port, *self.kms_key(key), more, listen)

    def file_site(self, more: str = "") -> str:
        """A server on `file_port` whose key is in a file."""
        return server(self.file_port, *self.file_key(), more)

    def quic_site(self, more: str = "") -> str:
        """Like `site`, also with HTTP/3."""
        return self.site(f"listen 127.0.0.1:{self.port} quic; {more}")

    def upstream_key(self, prefix: str = "proxy") -> str:
        """Directives with which each connection to an upstream signs with a key in the KMS."""
        certificate = self.authority.issue(self.kms.public_key_file(P256_KEY), "proxy", usage="clientAuth")
        return f"""{prefix}_ssl_certificate {certificate}; {prefix}_ssl_certificate_key {self.kms_key()[0]};
            {prefix}_ssl_session_reuse off;"""

    def upstream_site(self) -> str:
        """Like `file_site`, but it requires a client certificate."""
        return self.file_site(f"ssl_verify_client on; ssl_client_certificate {self.authority.certificate};")

    def serve(self, *blocks: str, main: str = "", workers: int = 1, events: str = "", engine: str = ""):
        """Starts NGINX with `blocks` in `http`. `main` comes first in the main context."""
        ssl_engine = f"ssl_engine {engine};" if engine else ""
        text = f"{main}\nuser nobody nogroup;\n{ssl_engine}\n{http(*blocks)}"
        self.configure(text, workers, events).start()

    def keep_environment(self) -> str:
        """Directives that pass the paths of this test on to workers and to a new binary."""
        return "".join(f"env {name};" for name in self.environment)

    @contextmanager
    def suspended(self):
        """The only worker finds all clients of this block at the same time."""
        (worker,) = self.workers()
        os.kill(worker, signal.SIGSTOP)
        try:
            wait_until(lambda: "State:\tT" in Path(f"/proc/{worker}/status").read_text(), "the worker's stop")
            yield
        finally:
            os.kill(worker, signal.SIGCONT)

    def descriptors(self) -> list[str]:
        """The open files of the only worker."""
        (worker,) = self.workers()
        targets = []
        for link in Path(f"/proc/{worker}/fd").iterdir():
            with suppress(FileNotFoundError):
                targets.append(re.sub(r":\[\d+\]", "", os.readlink(link)))
        return sorted(targets)

    def eventfds(self) -> int:
        """Each paused handshake has one. NGINX and the PKCS#11 module have a few of their own."""
        return self.descriptors().count("anon_inode:[eventfd]")

    def wait_for_log(self, text: str, count: int = 1):
        wait_until(lambda: self.error_log().count(text) >= count, f"{count} log lines with {text!r}")

    def crashes(self) -> list[str]:
        """The log lines about a worker that failed, or about a bug that NGINX or the module noticed."""
        pattern = (
            r"exited on signal|exited with code [1-9]|exited with fatal|stale global SSL|\[alert\].*kms_pause|left in"
        )
        return [line for line in self.error_log().splitlines() if re.search(pattern, line)]
