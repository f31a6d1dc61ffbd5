"""A slot on the mock, its credentials, and the programs that use it."""

import json
import re
import secrets
from contextlib import ExitStack
from functools import cache
from pathlib import Path

import pytest
from azure_host import SessionHost
from cryptography.hazmat.primitives.asymmetric import ec, utils
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.serialization import BestAvailableEncryption, Encoding, pkcs12

import cryptoki as ck
from kms import toml
from processes import PATIENCE, clean_environment, output_of, run
from services.azure_identity import Principal, encode
from services.azure_key_vault import SIGNER, KeyVault, KeyVersion, generate
from tls_material import key_der, make_ca, written

FLOWS = ["secret", "pem", "pfx", "workload", "vm", "vm-user-assigned", "app-service", "app-service-user-assigned"]
PASSWORD = "pfx-passw0rd"
client_key = cache(lambda: generate(2048))


def refused(value: str):
    return pytest.raises(ck.Refused, match=f"CKR_({value})")


def verify_ecdsa(key: KeyVersion, signature: bytes, data: bytes, digest):
    assert len(signature) == 2 * key.length
    halves = map(int.from_bytes, (signature[: key.length], signature[key.length :]))
    key.key.public_key().verify(utils.encode_dss_signature(*halves), data, ec.ECDSA(digest))


def assert_signs(host: SessionHost, key: KeyVersion, label: str = ""):
    signature = host.sign(key=host.key(label or key.name))
    verify_ecdsa(key, bytes.fromhex(signature), bytes(32), utils.Prehashed(SHA256()))


class Slot:
    """It starts with an access token that allows everything. Programs log at the level `debug`."""

    def __init__(self, binaries, vault: KeyVault, folder: Path, cleanup: ExitStack):
        self.binaries, self.vault, self.folder, self._cleanup = binaries, vault, folder, cleanup
        self.settings = vault.settings | {"api_key": vault.pin, "retry_timeout_millis": int(PATIENCE * 1000)}
        self.variables = vault.environment | {"KMS_PKCS11_LOG": "debug"}
        self.credential_file = folder / "credential"
        self._log = written(folder / "programs.log", b"")

    def use(self, flow: str, actions: list[str] = SIGNER, scope: str = "") -> Principal:
        """Replaces the access token with one of `FLOWS`."""
        principal = Principal(actions, scope)
        del self.settings["api_key"], self.settings["managed_identity"]
        if flow.startswith(("vm", "app-service")):
            self.vault.managed_identities = [principal]
            if flow.endswith("user-assigned"):
                self.vault.managed_identities.insert(0, Principal([]))
                self.settings["client_id"] = principal.client_id
            if flow.startswith("vm"):
                del self.variables["IDENTITY_ENDPOINT"], self.variables["IDENTITY_HEADER"]
        else:
            self.settings |= self.vault.login_settings(self.vault.register(principal))
            self.write_credential(flow, principal)
        return principal

    def write_credential(self, flow: str, principal: Principal):
        """Gives the application a new credential. The old one becomes invalid."""
        path = str(self.credential_file)
        if flow == "secret":
            principal.secret = Principal([]).secret
            content, self.settings["client_secret"] = principal.secret.encode(), f"file:{path}"
        elif flow == "workload":
            parts = [encode(b'{"alg":"RS256"}'), encode(b'{"sub":"system:serviceaccount:web:www"}')]
            principal.federated_token = ".".join([*parts, secrets.token_hex(32)])
            content, self.settings["federated_token_file"] = principal.federated_token.encode(), path
        else:
            key, self.settings["client_certificate"] = client_key(), path
            principal.certificate = make_ca().issue("www", key)
            content = key_der(key, Encoding.PEM) + principal.certificate.public_bytes(Encoding.PEM)
            if flow == "pfx":
                encryption = BestAvailableEncryption(PASSWORD.encode())
                content = pkcs12.serialize_key_and_certificates(None, key, principal.certificate, [], encryption)
                self.settings["client_certificate_password"] = PASSWORD
        written(self.credential_file, content)

    def move_settings_to_variables(self):
        names = "tenant_id client_id client_secret client_certificate_password federated_token_file authority_host"
        variables = {name: f"AZURE_{name.upper()}" for name in names.split()}
        variables |= {"api_endpoint": "AZURE_KEYVAULT_URL", "client_certificate": "AZURE_CLIENT_CERTIFICATE_PATH"}
        if "client_secret" in self.settings:
            self.settings["client_secret"] = self.credential_file.read_text()
        for name in variables.keys() & self.settings.keys():
            self.variables[variables[name]] = self.settings.pop(name)

    def environment(self, **settings) -> dict[str, str]:
        file = written(self.folder / "kms-pkcs11.conf", toml(self.settings | settings).encode())
        return clean_environment(KMS_PKCS11_CONF=str(file), HOME=str(self.folder), **self.variables)

    def host(self, **settings) -> SessionHost:
        """A program with the module, logged in."""
        host = self._cleanup.enter_context(SessionHost(self.binaries.module, self.environment(**settings), self._log))
        host.login()
        return host

    def kmsctl(self, *words, fails: bool = False, **settings) -> str:
        """Standard output, and after a failure standard error too. The first word is split at spaces."""
        result = run(self.binaries.kmsctl, *words[0].split(), *words[1:], env=self.environment(**settings), check=False)
        with self._log.open("a") as log:
            log.write(output_of(result))
        assert result.returncode >= 0 and bool(result.returncode) == fails, output_of(result)
        return output_of(result) if fails else result.stdout.decode()

    def json(self, *words):
        return json.loads(self.kmsctl(*words, "--json"))

    def diagnosis(self, **settings) -> str:
        """The report of a doctor that fails, from the failed step on, as one line without the log."""
        text = self.kmsctl("doctor --key www", fails=True, **settings)
        found = re.search(r"(?m)^✗.*(\n +.*)*", text)
        assert found, text
        return " ".join(found[0].split())

    def leaked_secrets(self) -> list[str]:
        """The parts of tokens, credentials and imported keys that any program has printed."""
        vault, log = self.vault, self._log.read_text(errors="replace")
        parts = [PASSWORD, vault.identity_header, *(token[-40:-8] for token in vault.tokens)]
        parts += [one.secret[2:34] for one in vault.applications.values()]
        parts += [call.fields.get("client_assertion", "")[-32:] for call in vault.authority.calls]
        parts += [call.fields["key"]["d"][:32] for call in vault.api.matching("^PUT")]
        return [part for part in parts if part and part in log]
