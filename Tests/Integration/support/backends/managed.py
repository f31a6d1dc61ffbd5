"""kmsctl with a slot of any backend."""

import base64
import json
from pathlib import Path
from types import SimpleNamespace

from any_backend import environment
from cryptography.hazmat.primitives.serialization import Encoding, load_der_public_key

from processes import output_of, run

# Each version is a key, and a deleted key keeps its name.
VERSIONED = ("azure", "google")
# kmsctl stores no certificates in these.
CLOUDS = ("aws", *VERSIONED)
UNSUPPORTED = {"aws": {"aes"}, "azure": {"aes", "hmac", "ed25519"}, "google": {"aes", "ec --curve P-521"}}


def supported(backend, *types: str) -> list[str]:
    return [one for one in types if one not in UNSUPPORTED.get(kind(backend), ())]


def kind(backend) -> str:
    return type(backend).__module__.removeprefix("backend_")


def full_access(backend) -> dict:
    """The settings of a credential that can manage all keys."""
    if backend.settings["backend"] == "openbao":
        return {"auth": "token", "api_key": backend.server.root}
    return {"api_key": backend.pin}


def pem(*certificates) -> bytes:
    return b"".join(certificate.public_bytes(Encoding.PEM) for certificate in certificates)


class Manager:
    """Runs kmsctl with the slot's credential. By default, that can manage all keys."""

    def __init__(self, binaries, backend, folder: Path, **settings):
        folder.mkdir()
        self.program, self.folder, self.kind = binaries.kmsctl, folder, kind(backend)
        self.env = environment(backend, folder, **(settings or full_access(backend)))
        self.env["KMSCTL_SESSION"] = str(folder / "no-session")
        # The option that lets this credential change a new object.
        self.manageable = ["--manageable"] if self.kind == "fortanix" else []

    def command(self, group: str, verb: str, *arguments) -> list[str]:
        return [str(word) for word in (self.program, group, verb, "--slot", "Backend", *arguments)]

    def __call__(self, *arguments, code: int = 0) -> str:
        result = run(*self.command(*arguments), env=self.env, check=False)
        assert result.returncode == code, output_of(result)
        return output_of(result)

    def json(self, *arguments):
        return json.loads(run(*self.command(*arguments), "--json", env=self.env).stdout)

    def generate(self, name: str, *options):
        self("key", "generate", name, *(options or ("--type", "ec")), *self.manageable)

    def public_key(self, name: str):
        return load_der_public_key(base64.b64decode(self.json("key", "show", name)["pub_key"]))

    def certificate_name(self, key: str) -> str:
        return f"{key}-cert" if self.kind == "fortanix" else key

    def issue(self, key: str, ca, host: str, **dates) -> Path:
        """A file with a new certificate for the key, and the CA's."""
        holder = SimpleNamespace(public_key=lambda: self.public_key(key))
        path = self.folder / "chain.pem"
        path.write_bytes(pem(ca.issue(host, holder, **dates), ca.certificate))
        return path

    def store(self, key: str, chain: Path, *options):
        self("cert", "import", self.certificate_name(key), "--file", chain, "--replace", *self.manageable, *options)
