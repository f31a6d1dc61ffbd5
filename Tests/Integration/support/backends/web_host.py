"""A machine with NGINX, the provider and kmsctl."""

import json
import re
import shutil
import uuid
from contextlib import ExitStack, contextmanager
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat
from managed import pem

from certificates import HOST
from clients.tls_client import Traffic, both_versions, connect
from processes import clean_environment, free_port, output_of, run, wait_until
from services.custom_nginx import CustomNginx, http, server
from tls_material import DAY, NOW, make_ca, make_key, written


class Host(ExitStack):
    """`ServerGroup.add_host` builds it, without a slot or a site. Calling it runs `kmsctl nginx`."""

    def __init__(self, group, folder: Path):
        super().__init__()
        binaries, backend = group.binaries, group.backend
        self.binaries, self.backend, self.folder, self.kms = binaries, backend, folder, backend.server
        self.name, self.file = f"web-{uuid.uuid4().hex[:8]}", folder / "web.kms"
        shutil.copy(binaries.module.with_name("libkms_openssl.so"), folder / "kms.so")
        (folder / "etc").mkdir()
        self.settings = written(folder / "etc/kms-pkcs11.conf", b"# No KMS yet.\n")
        self.env = clean_environment(
            KMS_PKCS11_CONF=str(self.settings),
            OPENSSL_MODULES=str(folder),
            KMS_PKCS11_MODULE=str(binaries.module),
            HOME=str(folder),
            **backend.environment,
        )
        self.nginx = CustomNginx(folder / "nginx", self.env, group.nginx_module)
        self.root, self.port, self.http_port = self.nginx.directory, self.nginx.port, free_port()
        (self.root / "sites").mkdir()
        self.ca = make_ca()
        self.clients = both_versions(written(folder / "ca.pem", self.ca.pem))

    def pair(self, name: str, hosts: str = "", key=None) -> tuple[Path, Path]:
        key = key or make_key()
        # With a shorter lifetime, kmsctl assumes an ACME client.
        certificate = written(self.root / f"{name}.crt", pem(self.ca.issue(hosts or name, key, end=NOW + 100 * DAY)))
        return written(
            self.root / f"{name}.key", key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
        ), certificate

    def add_site(self, name: str = HOST, files=None, more: str = "") -> Path:
        block = server(self.port, *(files or self.pair(name)), f"server_name {name}; {more}")
        return written(self.root / "sites" / name, block.encode())

    def start(self, more: str = "", main: str = "", workers: int = 1):
        """The workers are root's, because pytest's directories are private."""
        sites = "server_names_hash_max_size 8192; server_names_hash_bucket_size 128; include sites/*;"
        self.enter_context(self.nginx.configure(main + "user root;" + http(sites, more), workers))

    def enroll(self, *options) -> Path:
        self.kms.run_kmsctl("server", "add", self.name, "--output", self.file, *options)
        return self.file

    def renewal(self, pebble) -> list:
        """The options that add renewal. Clients and this machine now trust Pebble."""
        self.env |= {"LEGO_CA_CERTIFICATES": str(pebble.ca_file), "SSL_CERT_FILE": str(pebble.root)}
        for client in self.clients:
            client.load_verify_locations(pebble.root)
        return [
            "--acme-email=admin@example.com",
            f"--http-port={pebble.challenge_port}",
            f"--state={self.folder}/acme",
            "--no-timer",
            f"--acme-server=https://127.0.0.1:{pebble.port}/dir",
        ]

    def kmsctl(self, *arguments, code: int = 0) -> str:
        result = run(self.binaries.kmsctl, *arguments, env=self.env, check=False)
        assert result.returncode == code, output_of(result)
        return output_of(result)

    def command(self, verb: str, *options) -> list:
        return [self.binaries.kmsctl, "nginx", verb, "--nginx-conf", self.nginx.configuration, *options]

    def __call__(self, verb: str, *options, code: int = 0) -> str:
        result = run(*self.command(verb, *options), env=self.env, check=False, timeout=600)
        assert result.returncode == code, output_of(result) + self.nginx.error_log()[-1000:]
        return output_of(result)

    def adopt(self, *options, code: int = 0) -> str:
        return self("adopt", "--yes", *options, code=code)

    def cert(self, verb: str, *options, code: int = 0) -> str:
        site = ("--site", HOST, "--nginx-conf", self.nginx.configuration)
        return self.kmsctl("cert", verb, *site, *options, code=code)

    def status(self) -> dict:
        """The first row."""
        result = run(*self.command("status", "--json"), env=self.env, check=False)
        rows = json.loads(result.stdout)
        assert (result.returncode != 0) == any(row["severity"] == "failure" for row in rows)
        return rows[0]

    def doctor(self):
        return run(self.binaries.kmsctl, "doctor", "--nginx-conf", self.nginx.configuration, env=self.env, check=False)

    def back_up_kms(self):
        run(self.binaries.kmsd, "backup", "--data", self.kms.data, self.folder / "backup")
        shutil.copy(self.kms.master_key_file, self.folder)
        self.prove_backup()

    def prove_backup(self):
        self.kms.prove_copy(self.folder / "backup")

    def restore_kms(self):
        self.kms.stop()
        shutil.rmtree(self.kms.data)
        key = ("--master-key-file", self.folder / "master.key")
        run(self.binaries.kmsd, "restore", "--data", self.kms.data, *key, self.folder / "backup")
        self.kms.start()

    def keys(self) -> list[str]:
        objects = self.kms.json("key", "list", "--group", self.name)
        return [key["name"] for key in objects if key["obj_type"] != "CERTIFICATE"]

    def sites(self) -> list[dict]:
        return json.loads((self.root / "kms/sites.json").read_text())["sites"]

    def served(self, name: str = HOST, port: int = 0) -> x509.Certificate:
        with connect(port or self.port, self.clients[1], name) as connection:
            return x509.load_der_x509_certificate(connection.getpeercert(binary_form=True))

    def uses_kms(self, name: str = HOST, port: int = 0) -> bool:
        before = self.backend.signatures()
        self.served(name, port)
        return self.backend.signatures() > before

    def reloads(self) -> int:
        return self.nginx.error_log().count("(SIGHUP) received")

    def requests(self, route: str = "/(?:sys|crypto)/") -> int:
        text = self.kms.read("GET", "/metrics").decode()
        return sum(map(int, re.findall(rf'(?m)^kmsd_requests_total{{.*"{route}.* (\d+)$', text)))

    def snapshot(self) -> dict:
        """Every configuration file, with its mode and owner."""
        return {
            path: (path.lstat().st_mode, path.lstat().st_uid, path.is_file() and path.read_bytes())
            for path in (*self.root.rglob("*"), *self.settings.parent.rglob("*"))
            if not path.name.startswith(("error.log", "command.", "nginx.pid", ".kmsctl.lock"))
        }

    @contextmanager
    def traffic(self):
        with Traffic(self.port, self.clients, threads=2, pause=0.02) as traffic:
            wait_until(lambda: traffic.visits, "the first handshake")
            yield
        assert not traffic.failures(), traffic.failures()
