# SPDX-License-Identifier: Apache-2.0
"""The attributes that real programs put into their templates, apart from the key's size or value.

They follow the calls of OpenSC 0.23, GnuTLS 3.7, NSS 3.87 and OpenJDK 17 under pkcs11-spy, and the source of
libp11 0.4.12. `NAME` is true, `!NAME` is false, and LABEL and ID get a value from the test.
"""

import cryptoki as ck

GENERATED_SECRETS = {
    "pkcs11-tool": "TOKEN !SENSITIVE !EXTRACTABLE !PRIVATE ENCRYPT DECRYPT LABEL ID",
    "pkcs11-tool without an ID": "TOKEN !SENSITIVE !EXTRACTABLE !PRIVATE ENCRYPT DECRYPT LABEL",
    "pkcs11-tool --usage-wrap": "TOKEN !SENSITIVE EXTRACTABLE !PRIVATE WRAP UNWRAP LABEL ID",
    "NSS": "TOKEN PRIVATE ENCRYPT SIGN",
    "NSS's session": "ENCRYPT SIGN",
}
IMPORTED_SECRETS = {
    "pkcs11-tool": "TOKEN !PRIVATE !SENSITIVE !EXTRACTABLE ENCRYPT DECRYPT LABEL ID",
    "p11tool": "TOKEN PRIVATE SENSITIVE LABEL ID",
    "NSS": "UNWRAP",
    "Java": "TOKEN PRIVATE LABEL",
}
UNWRAPPED_SECRETS = {
    "pkcs11-tool": "TOKEN !SENSITIVE ENCRYPT DECRYPT !EXTRACTABLE LABEL ID",
    "NSS": "DECRYPT",
    "Java": "",
}
DERIVED_SECRETS = {
    "pkcs11-tool": "!TOKEN !SENSITIVE EXTRACTABLE ENCRYPT DECRYPT WRAP UNWRAP",
    "NSS": "ENCRYPT",
    "NSS's token": "TOKEN ENCRYPT ID",
    "Java": "",
}
# The kind, and the templates of the public and the private key.
GENERATED_PAIRS = {
    "pkcs11-tool": ("EC", "TOKEN VERIFY DERIVE LABEL ID !PRIVATE", "TOKEN PRIVATE SENSITIVE SIGN DERIVE LABEL ID"),
    "pkcs11-tool --usage-sign": ("RSA", "TOKEN VERIFY LABEL ID !PRIVATE", "TOKEN PRIVATE SENSITIVE SIGN LABEL ID"),
    "p11tool": ("EC", "TOKEN !PRIVATE VERIFY LABEL ID", "TOKEN PRIVATE SENSITIVE SIGN LABEL ID"),
    "NSS": (
        "EC",
        "TOKEN DERIVE !WRAP VERIFY !VERIFY_RECOVER !ENCRYPT",
        "TOKEN PRIVATE SENSITIVE DERIVE !UNWRAP SIGN !DECRYPT",
    ),
    "Java": ("EC", "", ""),
    "libp11": ("RSA", "TOKEN ENCRYPT VERIFY WRAP LABEL ID", "TOKEN PRIVATE SENSITIVE DECRYPT SIGN UNWRAP LABEL ID"),
}
IMPORTED_PRIVATE_KEYS = {
    "pkcs11-tool": ("RSA", "TOKEN PRIVATE SENSITIVE LABEL ID"),
    "p11tool": ("EC", "TOKEN PRIVATE SENSITIVE !EXTRACTABLE SIGN LABEL ID"),
    "NSS": ("RSA", "TOKEN PRIVATE SENSITIVE DECRYPT !DERIVE SIGN SIGN_RECOVER UNWRAP ID"),
    "Java": ("RSA", "TOKEN PRIVATE ID"),
}
UNWRAPPED_PRIVATE_KEYS = {"NSS": ("RSA", "TOKEN PRIVATE SENSITIVE UNWRAP DECRYPT SIGN SIGN_RECOVER LABEL ID")}
IMPORTED_PUBLIC_KEYS = {
    "pkcs11-tool": ("EC", "TOKEN !PRIVATE LABEL ID"),
    "NSS": ("RSA", "TOKEN WRAP ENCRYPT VERIFY ID"),
}
COPIES = {"Java's key entry": "TOKEN ID", "Java's secret entry": "TOKEN LABEL", "NSS's move": "TOKEN", "NSS": "!TOKEN"}
CHANGES = {"pkcs11-tool": "ID", "p11tool": "LABEL", "NSS": "LABEL ID"}


def template(words: str, label: bytes, id: bytes) -> dict:
    values = {"LABEL": label, "ID": id}
    return {ck.CONSTANTS["CKA_" + word.lstrip("!")]: values.get(word, word[0] != "!") for word in words.split()}
