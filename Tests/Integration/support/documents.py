"""The tables of docs, read."""

import re
from pathlib import Path

import cryptoki as ck

DOCUMENTS = Path(__file__).parents[3] / "docs/reference"

ROLES = {
    "encrypt": ck.CKF_ENCRYPT,
    "decrypt": ck.CKF_DECRYPT,
    "digest": ck.CKF_DIGEST,
    "sign": ck.CKF_SIGN,
    "sign recover": ck.CKF_SIGN_RECOVER,
    "verify": ck.CKF_VERIFY,
    "verify recover": ck.CKF_VERIFY_RECOVER,
    "generate": ck.CKF_GENERATE,
    "generate pair": ck.CKF_GENERATE_KEY_PAIR,
    "wrap": ck.CKF_WRAP,
    "unwrap": ck.CKF_UNWRAP,
    "derive": ck.CKF_DERIVE,
    "message encrypt": ck.CKF_MESSAGE_ENCRYPT,
    "message decrypt": ck.CKF_MESSAGE_DECRYPT,
    "message sign": ck.CKF_MESSAGE_SIGN,
    "message verify": ck.CKF_MESSAGE_VERIFY,
}
ALL_ROLES = sum(ROLES.values())

# Each operation in the table includes its inverse.
OPERATIONS = {
    "encrypt": ck.CKF_ENCRYPT | ck.CKF_DECRYPT,
    "digest": ck.CKF_DIGEST,
    "sign": ck.CKF_SIGN | ck.CKF_VERIFY | ck.CKF_MESSAGE_SIGN | ck.CKF_MESSAGE_VERIFY,
    "sign recover": ck.CKF_SIGN_RECOVER | ck.CKF_VERIFY_RECOVER,
    "generate": ck.CKF_GENERATE,
    "generate pair": ck.CKF_GENERATE_KEY_PAIR,
    "wrap": ck.CKF_WRAP | ck.CKF_UNWRAP,
    "derive": ck.CKF_DERIVE,
    "message encrypt": ck.CKF_MESSAGE_ENCRYPT | ck.CKF_MESSAGE_DECRYPT,
}


def documented():
    """name: (smallest size, largest, roles, performed by the KMS)"""
    text = (DOCUMENTS / "mechanisms.md").read_text()
    hashes = re.findall(r"SHA\w+", re.search(r"`\{hash\}` is ([^.]+)", text)[1])
    rows = {}
    for line in text.splitlines():
        if not line.startswith("| CKM_"):
            continue
        patterns, keys, operations, _ = (cell.strip() for cell in line.strip("|").split("|"))
        sizes = re.search(r"(\d+)–(\d+)", keys)
        smallest, largest = map(int, sizes.groups()) if sizes else (0, 0)
        roles = sum(OPERATIONS[operation] for operation in operations.split(", "))
        for pattern in patterns.split(", "):
            other_spelling = "SHA_1" if re.search("RSA|ECDSA", pattern) else "SHA1"
            names = [pattern.format(hash=name) for name in hashes if name != other_spelling]
            rows |= dict.fromkeys(names, (smallest, largest, roles, operations != "digest"))
    return rows
