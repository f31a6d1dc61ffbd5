"""A slot that points at the Cloud KMS mock, and the programs that use it."""

import json
from contextlib import ExitStack
from functools import cache
from pathlib import Path

import pytest
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec
from google_host import Host

import cryptoki as ck
from kms import toml
from processes import clean_environment, output_of, run
from services.google_identity import Principal
from services.google_keys import generate, hash_of, padding_of, pkcs8
from services.google_kms import GoogleKMS
from tls_material import written

P256, PSS, PKCS1 = "EC_SIGN_P256_SHA256", "RSA_SIGN_PSS_2048_SHA256", "RSA_SIGN_PKCS1_2048_SHA256"
RAW, OAEP, HMAC = "RSA_SIGN_RAW_PKCS1_2048", "RSA_DECRYPT_OAEP_2048_SHA256", "HMAC_SHA256"
MESSAGE = b"The message to sign."
FLOWS = ["service-account", "user", "metadata", "file", "file-json", "url", "url-json", "file-impersonation"]

cached_key = cache(generate)


def refused(value: str):
    return pytest.raises(ck.Refused, match=f"CKR_({value})$")


def verify(public_key, algorithm: str, signature: bytes, digest: hashes.HashAlgorithm | None = None):
    """Checks a signature of MESSAGE; an ECDSA signature is in DER."""
    digest = digest or hash_of(algorithm)
    if algorithm.startswith("RSA"):
        return public_key.verify(signature, MESSAGE, padding_of(algorithm), digest)
    public_key.verify(signature, MESSAGE, *([ec.ECDSA(digest)] if digest else []))


class Slot(ExitStack):
    """Starts with a token that has all permissions. On exit, it checks that no log or output contains a secret."""

    def __init__(self, binaries, google: GoogleKMS, folder: Path):
        super().__init__()
        self.binaries, self.google, self.folder = binaries, google, folder
        self.log = written(folder / "output.log", b"")
        self.credentials_file, self.subject_file = folder / "credentials.json", folder / "subject"
        self.env = clean_environment(
            KMS_PKCS11_CONF=str(folder / "kms-pkcs11.conf"), KMS_PKCS11_MODULE=str(binaries.module),
            KMSCTL_SESSION=str(folder / "no-session"), HOME=str(folder), **google.environment,
        )  # fmt: skip
        self.settings = google.settings | {"api_key": google.pin}
        self.secrets: list[str] = []
        self.configure()
        self.callback(self._check_output)

    def _check_output(self):
        text, bearers = self.log.read_text(), {call.bearer for call in self.google.api.calls} - {""}
        assert [secret for secret in (*self.secrets, *self.google.tokens, *bearers) if secret[-20:] in text] == []

    def configure(self, **settings):
        """Changes settings; None removes one."""
        self.settings = {name: value for name, value in (self.settings | settings).items() if value is not None}
        assert self.settings["api_endpoint"] == self.google.url
        written(Path(self.env["KMS_PKCS11_CONF"]), toml(self.settings).encode())

    def restrict(self, permissions: set[str], only_key: str | None = None, **settings):
        self.configure(api_key=self.google.ready_token(Principal(permissions, only_key)), **settings)

    def use(self, flow: str, principal: Principal | None = None, **changes) -> dict:
        """Switches to a new credential of one of FLOWS; returns the content of its file."""
        principal = principal or Principal()
        if flow == "metadata":
            self.google.machine = principal
            self.configure(api_key=None, metadata_server=None)
            return {}
        if flow == "service-account":
            content = self.google.service_account(principal)
            self.secrets += content["private_key"].splitlines()[1:-2]
        elif flow == "user":
            content = self.google.authorized_user(principal)
            self.secrets += [content["client_secret"], content["refresh_token"]]
        else:
            content = self.google.external_account(self._source(flow, principal), "impersonation" in flow)
        content |= changes
        written(self.credentials_file, json.dumps(content, indent=2).encode() + b"\n")
        self.configure(api_key=None, credentials_file=str(self.credentials_file))
        return content

    def _source(self, flow: str, principal: Principal) -> dict:
        text, source = self.google.subject_token(principal), {}
        self.secrets.append(text)
        if "json" in flow:
            text, source = (
                json.dumps({"value": text}),
                {"format": {"type": "json", "subject_token_field_name": "value"}},
            )
        if "file" in flow:
            return source | {"file": str(written(self.subject_file, text.encode()))}
        self.google.subject_document = text.encode()
        return source | {
            "url": f"{self.google.metadata.url}/subject?aud=a%2Fb",
            "headers": {"Metadata-Flavor": "Google"},
        }

    def host(self, pin: str | None = "") -> Host:
        """A program with the module. It logs in unless `pin` is None."""
        host = Host(self.binaries.module, self.env | {"KMS_PKCS11_LOG": "debug"}, self.log)
        self.callback(host.close)
        if pin is not None:
            host.login(pin)
        return host

    def kmsctl(self, *arguments, fails: bool = False) -> str:
        result = run(self.binaries.kmsctl, *arguments, env=self.env, check=False, cwd=self.folder)
        with self.log.open("a") as log:
            log.write(output_of(result))
        assert result.returncode >= 0 and bool(result.returncode) == fails, output_of(result)
        return result.stdout.decode() if "--json" in arguments else output_of(result)

    def show(self, name: str) -> dict:
        return json.loads(self.kmsctl("key", "show", name, "--json"))

    def diagnosis(self) -> str:
        """The output of a failing `kmsctl doctor`, on one line."""
        return " ".join(self.kmsctl("doctor", fails=True).replace(str(self.folder), "").split())

    def import_key(self, name: str, key, *options, fails: bool = False) -> str:
        content, kind = (key, ["--type", "hmac"]) if isinstance(key, bytes) else (pkcs8(key), [])
        file = written(self.folder / "import.key", content)
        return self.kmsctl("key", "import", name, "--file", file, *kind, *options, fails=fails)
