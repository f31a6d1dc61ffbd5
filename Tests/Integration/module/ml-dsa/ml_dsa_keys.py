"""Key material, encodings and PKCS#11 templates."""

import base64
import hashlib

from cryptography.hazmat.primitives.asymmetric import mldsa
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat, PublicFormat

import cryptoki as ck

SETS = {44: ck.CKP_ML_DSA_44, 65: ck.CKP_ML_DSA_65, 87: ck.CKP_ML_DSA_87}
SEED = bytes(range(32))
MESSAGE = b"release-1.0.tar.gz"
PRIVATE = {ck.CKA_CLASS: ck.CKO_PRIVATE_KEY, ck.CKA_KEY_TYPE: ck.CKK_ML_DSA}
PUBLIC = PRIVATE | {ck.CKA_CLASS: ck.CKO_PUBLIC_KEY}


def private_key(size: int = 65, seed: bytes = SEED):
    return getattr(mldsa, f"MLDSA{size}PrivateKey").from_seed_bytes(seed)


def pkcs8(key) -> bytes:
    return key.private_bytes(Encoding.DER, PrivateFormat.PKCS8, NoEncryption())


def spki(public_key) -> bytes:
    return public_key.public_bytes(Encoding.DER, PublicFormat.SubjectPublicKeyInfo)


def b64(data: bytes) -> str:
    return base64.b64encode(data).decode()


def mu(public_key, message: bytes, context: bytes = b"") -> bytes:
    """The message representative of FIPS 204."""
    key_hash = hashlib.shake_256(public_key.public_bytes_raw()).digest(64)
    return hashlib.shake_256(key_hash + bytes([0, len(context)]) + context + message).digest(64)


def flipped(data: bytes, index: int = 0) -> bytes:
    changed = bytearray(data)
    changed[index] ^= 1
    return bytes(changed)


def private_template(size: int = 65, seed: bytes = SEED) -> dict:
    return PRIVATE | {ck.CKA_PARAMETER_SET: SETS[size], ck.CKA_SEED: seed}


def public_template(size: int = 65, value: bytes | None = None) -> dict:
    value = value or private_key(size).public_key().public_bytes_raw()
    return PUBLIC | {ck.CKA_PARAMETER_SET: SETS[size], ck.CKA_VALUE: value}


def stored(label: str) -> dict:
    return {ck.CKA_TOKEN: True, ck.CKA_LABEL: label}
