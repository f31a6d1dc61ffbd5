"""A running NGINX whose sites are adopted with renewal. Each has a P-256 key, a certificate and an intermediate."""

import os
import signal
from contextlib import ExitStack
from pathlib import Path

from cryptography.hazmat.primitives.serialization import Encoding

from processes import Service, clean_environment, free_port, is_listening, output_of, run, wait_until
from services.pebble import Pebble
from tls_material import key_der, make_ca, make_key, written


class AdoptedServer(ExitStack):
    def __init__(self, kmsctl: Path, module: Path, folder: Path):
        super().__init__()
        folder.mkdir()
        (folder / "kms.so").symlink_to(module.with_name("libkms_openssl.so"))
        self.kmsctl_program = kmsctl
        self.folder = folder
        self.configuration = folder / "nginx.conf"
        self.pebble = Pebble(folder / "pebble")
        self.environment = clean_environment(
            KMS_PKCS11_CONF=str(written(folder / "kms-pkcs11.conf", b"")),
            KMS_PKCS11_MODULE=str(module),
            OPENSSL_MODULES=str(folder),
            LEGO_CA_CERTIFICATES=str(self.pebble.ca_file),
            SSL_CERT_FILE=str(self.pebble.root),
        )

    def adopt(self, count: int, server_file: Path, nginx_modules: Path) -> None:
        """`nginx_modules` has a folder with the NGINX module for each version of NGINX."""
        port = free_port()
        self._configure(count, port, nginx_modules)
        self.enter_context(self.pebble)
        nginx = Service(["nginx", "-c", self.configuration, "-g", "daemon off;"], self.environment, self.folder / "log")
        nginx.start()
        self.callback(nginx.stop, signal.SIGTERM)
        wait_until(lambda: is_listening(port) and (self.folder / "pid").exists(), "NGINX's start")
        account = ["--acme-email=admin@example.com", f"--acme-server=https://127.0.0.1:{self.pebble.port}/dir"]
        places = [f"--http-port={self.pebble.challenge_port}", f"--state={self.folder}/acme"]
        self.kmsctl("adopt", str(server_file), "--yes", "--no-timer", *account, *places)

    def kmsctl(self, verb: str, *options: str) -> str:
        command = [self.kmsctl_program, "nginx", verb, "--nginx-conf", self.configuration, *options]
        return output_of(run(*command, env=self.environment, timeout=1800))

    def status(self, *options: str) -> str:
        command = [self.kmsctl_program, "status", "--nginx-conf", self.configuration, *options]
        return output_of(run(*command, env=self.environment, timeout=1800))

    def _configure(self, count: int, port: int, nginx_modules: Path) -> None:
        ca = make_ca().intermediate("Intermediate")
        blocks = []
        for number in range(count):
            name = f"s{number}.{self.folder.name}.example.com"
            key = make_key()
            written(self.folder / f"{name}.key", key_der(key, Encoding.PEM))
            written(self.folder / f"{name}.crt", ca.issue(name, key).public_bytes(Encoding.PEM) + ca.pem)
            files = f"ssl_certificate {name}.crt; ssl_certificate_key {name}.key;"
            blocks.append(f"server {{ listen 127.0.0.1:{port} ssl; server_name {name}; {files} }}")
        version = output_of(run("nginx", "-v")).partition("nginx/")[2].split()[0]
        self.configuration.write_text(f"""
            load_module {nginx_modules}/{version}/ngx_kms_pause_module.so;
            pid {self.folder}/pid; error_log stderr; events {{}}
            http {{
                access_log off; server_names_hash_max_size 8192; server_names_hash_bucket_size 128;
                server {{ listen 127.0.0.1:{self.pebble.challenge_port}; }}
                {os.linesep.join(blocks)}
            }}""")
