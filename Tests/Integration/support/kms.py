"""A running kmsd with the group, app, keys and certificates that the tests share."""

import base64
import json
import secrets
import shutil
import signal
from contextlib import closing, contextmanager, nullcontext
from dataclasses import dataclass
from pathlib import Path

from certificates import Authority, make_rsa_key, public_half
from kmsd_api import Server, sum_metric
from processes import PATIENCE, clean_environment, run

RSA_KEY = "app.aserracorp.com-key"
P256_KEY = "p256-key"
GENERATED = {
    P256_KEY: ("--type", "ec", "--curve", "P-256"),
    "p384-key": ("--type", "ec", "--curve", "P-384"),
    "p521-key": ("--type", "ec", "--curve", "P-521"),
    "rsa3072-key": ("--type", "rsa", "--size", "3072"),
    "rsa4096-key": ("--type", "rsa", "--size", "4096"),
}


@dataclass(frozen=True)
class Binaries:
    module: Path
    kmsd: Path
    kmsctl: Path


class KMS(Server):
    """A kmsd that its administrator uses with kmsctl."""

    group = "web"
    app = "app.aserracorp.com"

    def __init__(self, binaries: Binaries, directory: Path, log_level: str | None = None):
        super().__init__(binaries.kmsd, directory, log_level)
        self.binaries = binaries
        self.password_file = directory / "admin-password"
        self.api_key_file = directory / "api-key"
        self.proxy = self.make_proxy()

    def make_proxy(self):
        """The proxy that `url` leads to; `pytest --dsm` sets one. `port` is always kmsd's own."""
        return None

    @property
    def url(self) -> str:
        return self.proxy.url if self.proxy else super().url

    def allowing(self, arguments):
        """The context in which a test runs kmsctl with these arguments."""
        return self.proxy.allowing(arguments) if self.proxy else nullcontext()

    @property
    def api_key(self) -> str:
        return self.api_key_file.read_text().strip()

    # Life and death

    def initialize(self):
        super().initialize("--account", "Test")
        self.password_file.write_text(f"{self.password}\n")
        self.password_file.chmod(0o600)

    def start(self):
        """Logs the administrator in again, because bearer tokens end with the server that gave them."""
        super().start()
        if self.proxy:
            self.proxy.__enter__()
        self.run_kmsctl("login", "--user", self.admin, "--password-file", self.password_file)

    def stop(self, signal_number: int = signal.SIGTERM) -> int:
        if self.proxy:
            self.proxy.__exit__()
        return super().stop(signal_number)

    def twin(self, directory: Path) -> "KMS":
        """Another node with the same content, from a backup; not started. It shares no session with this one."""
        other = KMS(self.binaries, directory)
        directory.mkdir()
        backup = directory / "backup"
        run(self.binaries.kmsd, "backup", "--data", self.data, backup)
        run(self.binaries.kmsd, "restore", "--data", other.data, "--master-key-file", self.master_key_file, backup)
        shutil.copy(self.password_file, other.password_file)
        return other

    def copy(self, directory: Path) -> "KMS":
        """The same KMS, while this one is stopped, for tests that change what is in it. Not started."""
        other = KMS(self.binaries, directory, self.log_level)
        shutil.copytree(self.directory, directory)
        other.certificates = self.certificates
        other.rsa_private_key = directory / self.rsa_private_key.name
        return other

    # What is in it

    def populate(self, authority: Authority):
        self.run_kmsctl("group", "create", self.group)
        self.run_kmsctl("app", "create", self.app, "--group", f"{self.group}=ALL")
        self.run_kmsctl("app", "show-key", self.app, "--output", self.api_key_file)
        self.rsa_private_key = make_rsa_key(self.directory / "rsa.pem")
        self.run_kmsctl("key", "import", RSA_KEY, "--file", self.rsa_private_key, "--group", self.group)
        for name, kind in GENERATED.items():
            # Under emulation, RSA-4096 can take minutes.
            self.run_kmsctl("key", "generate", name, *kind, "--group", self.group, "--timeout", "300", timeout=300)
        # The authority keeps the certificates of all KMSs in one folder.
        own = secrets.token_hex(4)
        self.certificates = {
            RSA_KEY: authority.issue(public_half(self.rsa_private_key), f"rsa-{own}"),
            P256_KEY: authority.issue(self.public_key_file(P256_KEY), f"p256-{own}"),
        }
        for key, certificate in self.certificates.items():
            name = key.removesuffix("-key") + "-cert"
            self.run_kmsctl("cert", "import", name, "--file", certificate, "--group", self.group)

    def run_kmsctl(self, *args, check: bool = True, timeout: float = PATIENCE, input: bytes | None = None, **environment: str):
        """kmsctl as the administrator who logged in; the result's `stdout` and `stderr` are bytes."""
        env = clean_environment(
            KMSCTL_ENDPOINT=self.url,
            KMSCTL_CA_FILE=str(self.ca_file),
            KMSCTL_SESSION=str(self.directory / "session.json"),
        )
        env |= environment
        with self.allowing(args):
            return run(self.binaries.kmsctl, *args, env=env, check=check, input=input, timeout=timeout)

    def json(self, *args):
        return json.loads(self.run_kmsctl(*args, "--json").stdout)

    @property
    def group_id(self) -> str:
        """The id of the group of `populate`, whatever other groups a test has made."""
        return next(group["group_id"] for group in self.json("group", "list") if group["name"] == self.group)

    def ask(self, method: str, path: str, body=None, authorization: str | None = None):
        """The JSON that the REST API answers, to the administrator unless `authorization` says otherwise."""
        return json.loads(self.read(method, path, body, authorization) or b"null")

    def read(self, method: str, path: str, body=None, authorization: str | None = None) -> bytes:
        """The same, as it comes."""
        status, text = self.send(method, path, body, authorization)
        assert status < 300, f"{method} {path}: {status} {text[:300]}"
        return text

    def send(self, method: str, path: str, body=None, authorization: str | None = None) -> tuple[int, bytes]:
        """The same, with the status, which may be a refusal."""
        token = authorization or "Bearer " + json.loads((self.directory / "session.json").read_text())["access_token"]
        with closing(self.connect(token)) as rest:
            text = None if body is None else json.dumps(body).encode()
            answer = rest.ask(method, path, text, {"Content-Type": "application/json"})
        return answer.status, answer.text.encode()

    def fail_a_backup(self):
        """Runs `kmsd backup` with too little room for its file."""
        limited = ("sh", "-c", 'trap "" XFSZ; ulimit -f 128; exec "$@"', "sh")
        assert run(*limited, self.binaries.kmsd, "backup", "--data", self.data, check=False).returncode != 0

    def backup_findings(self) -> set[str]:
        """The kinds of status's findings about the backups, or "ok"."""
        return {finding.get("kind", "ok") for finding in self.ask("GET", "/sys/v1/backup")["findings"]}

    def sessions(self) -> int:
        """Sessions that are alive, the administrator's own included."""
        return sum_metric(self.read("GET", "/metrics").decode(), "kmsd_sessions ")

    def signatures(self) -> int:
        """The number of signatures since the server started."""
        return sum_metric(self.read("GET", "/metrics").decode(), 'kmsd_crypto_operations_total{operation="sign"')

    def public_key_pem(self, name: str) -> str:
        """The public key of a security object, as SubjectPublicKeyInfo in PEM, taken from the KMS itself."""
        encoded = self.json("key", "show", name)["pub_key"]
        lines = [encoded[start : start + 64] for start in range(0, len(encoded), 64)]
        return "\n".join(["-----BEGIN PUBLIC KEY-----", *lines, "-----END PUBLIC KEY-----", ""])

    def public_key_file(self, name: str) -> Path:
        path = self.directory / f"{name}.pub"
        path.write_text(self.public_key_pem(name))
        return path


@contextmanager
def running_kms(binaries: Binaries, directory: Path, log_level: str | None = None):
    """A KMS with nothing in it, stopped at the end."""
    server = KMS(binaries, directory, log_level)
    server.initialize()
    server.start()
    try:
        yield server
    finally:
        server.stop()


def wrong_secret(api_key: str) -> str:
    """The right app with another secret: what a mistyped or revoked key looks like."""
    app, secret = base64.b64decode(api_key).split(b":")
    return base64.b64encode(app + b":" + secret[::-1]).decode()


def toml(values: dict) -> str:
    """Numbers, strings, booleans and arrays of strings as the lines of a TOML file."""
    return "".join(f"{key} = {json.dumps(value)}\n" for key, value in values.items())


def write_configuration(path: Path, ca_file: Path, **values) -> Path:
    """A configuration file for the module that trusts `ca_file`; values are numbers or strings."""
    path.write_text(toml({"ca_certs_file": str(ca_file)} | values))
    path.chmod(0o600)
    return path
