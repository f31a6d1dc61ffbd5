"""Azure Key Vault, as a mock."""

from pathlib import Path

from services.azure_identity import Principal
from services.azure_key_vault import SIGNER, KeyVault

TYPES: dict[str, str | int] = {"rsa": 2048, "p256": "P-256"}


class Backend:
    def __init__(self, binaries: object, directory: Path) -> None:
        self.server = KeyVault(directory)
        self.settings = self.server.settings
        self.environment = self.server.environment
        self.pin = self.server.pin
        self._principals: dict[Path, Principal] = {}

    def start(self) -> None:
        self.server.start()

    def stop(self) -> None:
        self.server.stop()

    def make_key(self, kind: str, name: str) -> Path:
        return self.server.public_key_file(self.server.make_key(name, TYPES[kind]))

    def certificate_for(self, name: str, certificate: Path) -> bool:
        """Key Vault cannot add a certificate to an existing key."""
        return False

    def signatures(self) -> int:
        return len(self.server.api.matching("^POST .*/sign$"))

    def searches(self) -> int:
        return len(self.server.api.matching("^GET /(keys|certificates)"))

    def issue_credential(self, path: Path) -> dict[str, str]:
        """Writes a new client secret of a web server's application, and returns the settings that use it."""
        principal = Principal(SIGNER)
        principal.client_id = self._principals.get(path, principal).client_id
        self._principals[path] = self.server.register(principal)
        path.touch(0o600)
        path.write_text(f"{principal.secret}\n")
        return self.server.login_settings(principal) | {"client_secret": f"file:{path}"}

    def revoke_credential(self, path: Path) -> None:
        self._principals[path].is_revoked = True

    cannot = {
        "CKM_RSA_X_509 *": "it always pads",
        "CKM_RSA_* *wrap": "the backend does not wrap keys",
        "CKM_SHA1_RSA_PKCS_PSS *sign": "its PSS uses SHA-256, SHA-384 or SHA-512",
        "CKM_SHA224_RSA_PKCS_PSS *sign": "its PSS uses SHA-256, SHA-384 or SHA-512",
        "CKM_SHA3_*_RSA_PKCS_PSS *sign": "its PSS uses SHA-256, SHA-384 or SHA-512",
        "CKM_*_HMAC*": "the backend has no symmetric keys",
        "CKM_GENERIC_SECRET_KEY_GEN *": "the backend has no symmetric keys",
        "CKM_SHA*_KEY_GEN *": "the backend has no symmetric keys",
        "CKM_AES_*": "the backend has no symmetric keys",
        "CKM_DES*": "it has no such keys",
        "CKM_ML_DSA*": "it has no such keys",
        "CKM_EDDSA *": "it has no such keys",
        "CKM_EC_EDWARDS_KEY_PAIR_GEN *": "it has no such keys",
        "CKM_EC_MONTGOMERY_KEY_PAIR_GEN *": "it has no such keys",
        "CKM_ECDH1_*": "it does not derive keys",
        "CKM_HKDF_*": "it does not derive keys",
    }
