"""AWS KMS, as ministack has it."""

from pathlib import Path

from services.aws_kms import ACCESS_KEY, AWSKMS, NO_METADATA

TYPES = {"rsa": "RSA_2048", "p256": "ECC_NIST_P256", "ed25519": "ECC_NIST_EDWARDS25519"}


class Backend:
    environment = NO_METADATA
    pin = ":".join(ACCESS_KEY)

    def __init__(self, binaries, directory: Path):
        self.server = AWSKMS(directory)
        self.settings = self.server.settings

    def start(self):
        self.server.start()

    def stop(self):
        self.server.stop()
        assert not self.server.problems

    def make_key(self, kind: str, name: str) -> Path:
        return self.server.public_key_file(self.server.make_key(TYPES[kind], name))

    def certificate_for(self, name: str, certificate: Path) -> bool:
        return False

    def signatures(self) -> int:
        return self.server.operations["Sign"]

    def searches(self) -> int:
        return sum(self.server.operations[name] for name in ("ListKeys", "DescribeKey", "GetPublicKey"))

    cannot = {
        "CKM_RSA_PKCS decrypt": "it decrypts OAEP only",
        "CKM_RSA_X_509 *": "it always pads",
        "CKM_RSA_* *wrap": "keys come and go another way",
        "CKM_SHA1_RSA_* *sign": "it signs with SHA-256, SHA-384 and SHA-512",
        "CKM_SHA224_RSA_* *sign": "it signs with SHA-256, SHA-384 and SHA-512",
        "CKM_SHA3_*_RSA_* *sign": "it signs with SHA-256, SHA-384 and SHA-512",
        "CKM_SHA_1_HMAC*": "its keys are for SHA-2",
        "CKM_SHA3_*_HMAC*": "its keys are for SHA-2",
        "CKM_AES_*": "it has no key whose ciphertext others could read",
        "CKM_DES*": "it has no such keys",
        "CKM_EC_MONTGOMERY_KEY_PAIR_GEN *": "it has no such keys",
        "CKM_HKDF_*": "it does not derive keys",
    }
