"""OpenBao, with a role that has only the rights of the documentation."""

import base64
from pathlib import Path

from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PublicKey
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

from pages import code_block
from services.openbao import OpenBao, Transit

TYPES = {"rsa": "rsa-2048", "p256": "ecdsa-p256", "ed25519": "ed25519"}


class Backend:
    environment: dict[str, str] = {}
    server_class: type[Transit] = OpenBao

    def __init__(self, binaries, directory: Path):
        self.server = self.server_class(directory)
        self.settings = {
            "backend": "openbao",
            "api_endpoint": self.server.url,
            "ca_certs_file": str(self.server.ca_file),
            "auth": "approle",
        }
        self.pin = ""

    def start(self):
        self.server.start()
        if not self.pin:
            self.pin = make_role(self.server)

    def stop(self):
        self.server.stop()

    def make_key(self, kind: str, name: str) -> Path:
        self.server.ask("POST", f"transit/keys/{name}", {"type": TYPES[kind]})
        return public_key_file(self.server, name)

    def certificate_for(self, name: str, certificate: Path) -> bool:
        self.server.ask("POST", f"transit/keys/{name}/set-certificate", {"certificate_chain": certificate.read_text()})
        return True

    def signatures(self) -> int:
        return self.server.requests("transit/sign/")

    def searches(self) -> int:
        return self.server.requests("transit/keys")

    cannot = {
        "CKM_RSA_PKCS decrypt": "it decrypts OAEP only",
        "CKM_RSA_X_509 *": "it always pads",
        "CKM_RSA_* *wrap": "keys come and go another way",
        "CKM_AES_GCM encrypt": "it chooses the IV",
        "CKM_AES_GCM message encrypt": "it chooses the IV",
        "CKM_AES_GCM *wrap": "keys come and go another way",
        "CKM_AES_[CEK]* *": "it has no mode but GCM",
        "CKM_DES*": "it has no such keys",
        "CKM_EC_MONTGOMERY_KEY_PAIR_GEN *": "it has no such keys",
        "CKM_ECDH1_*": "it does not give the shared secret",
        "CKM_HKDF_*": "it does not derive keys",
    }


def public_key_file(server: Transit, name: str) -> Path:
    """Of the latest version, in PEM; of Ed25519 OpenBao shows the bare bytes."""
    key = server.ask("GET", f"transit/keys/{name}")["data"]
    text = key["keys"][str(key["latest_version"])]["public_key"]
    path = server.folder / f"{name}.pub"
    if text.startswith("-----"):
        path.write_text(text)
    else:
        key = Ed25519PublicKey.from_public_bytes(base64.b64decode(text))
        path.write_bytes(key.public_bytes(Encoding.PEM, PublicFormat.SubjectPublicKeyInfo))
    return path


def documented_policy() -> str:
    """The manual's policy for signing, with its additions for decryption and HMAC."""
    return code_block("openbao.md", "# kms-pkcs11.hcl") + code_block("openbao.md", "transit/decrypt/+")


def make_role(server: Transit) -> str:
    """Follows the documentation; the credential."""
    policy = documented_policy()
    server.ask("POST", "sys/auth/approle", {"type": "approle"})
    server.ask("POST", "sys/policies/acl/kms-pkcs11", {"policy": policy})
    role = {"token_policies": "kms-pkcs11", "token_no_default_policy": True, "token_ttl": "1h"}
    server.ask("POST", "auth/approle/role/www", role)
    role_id = server.ask("GET", "auth/approle/role/www/role-id")["data"]["role_id"]
    return f"{role_id}:{server.ask('POST', 'auth/approle/role/www/secret-id')['data']['secret_id']}"
