"""Google Cloud KMS, as a mock."""

import json
from pathlib import Path

from services.google_identity import Principal
from services.google_kms import LISTING, SIGNER_VERIFIER, GoogleKMS
from tls_material import written

ALGORITHMS = {
    "rsa": "RSA_SIGN_PSS_2048_SHA256",
    "rsa-pkcs1": "RSA_SIGN_PKCS1_2048_SHA256",
    "p256": "EC_SIGN_P256_SHA256",
    "ed25519": "EC_SIGN_ED25519",
}


class Backend:
    def __init__(self, binaries, directory: Path):
        self.server = GoogleKMS(directory)
        self.settings, self.environment, self.pin = self.server.settings, self.server.environment, self.server.pin
        self._principals: dict[str, Principal] = {}

    def start(self):
        self.server.start()

    def stop(self):
        self.server.stop()

    def make_key(self, kind: str, name: str) -> Path:
        self.server.make_key(name, ALGORITHMS[kind])
        return self.server.public_key_file(name)

    def certificate_for(self, name: str, certificate: Path) -> bool:
        return False

    def signatures(self) -> int:
        return self.server.operations["AsymmetricSign"]

    def searches(self) -> int:
        reads = ("GetCryptoKey", "GetCryptoKeyVersion", "GetPublicKey")
        return self.server.listings() + sum(self.server.operations[name] for name in reads)

    def issue_credential(self, path: Path) -> dict:
        """Writes a new credential that can sign and list; returns the settings that use it."""
        principal = Principal(SIGNER_VERIFIER | LISTING)
        text = json.dumps(self.server.authorized_user(principal))
        self._principals[text] = principal
        return {"credentials_file": str(written(path, text.encode()))}

    def revoke_credential(self, path: Path):
        """Revokes the credential that the file contains now."""
        self._principals[path.read_text()].is_revoked = True

    cannot = {
        "CKM_RSA_PKCS decrypt": "it decrypts OAEP only",
        "CKM_RSA_X_509 *": "it always pads",
        "CKM_RSA_* *wrap": "keys are imported through import jobs, and never exported",
        "CKM_SHA1_RSA_PKCS_PSS *sign": "its PSS keys use SHA-256 or SHA-512",
        "CKM_SHA224_RSA_PKCS_PSS *sign": "its PSS keys use SHA-256 or SHA-512",
        "CKM_SHA3_*_RSA_PKCS_PSS *sign": "its PSS keys use SHA-256 or SHA-512",
        "CKM_SHA3_*_HMAC*": "its HMAC keys use SHA-1 or SHA-2",
        "CKM_AES_*": "the backend does not use its AES keys",
        "CKM_DES*": "it has no such keys",
        "CKM_EC_MONTGOMERY_KEY_PAIR_GEN *": "it has no such keys",
        "CKM_ECDH1_*": "it has no key agreement",
        "CKM_HKDF_*": "it does not derive keys",
    }
