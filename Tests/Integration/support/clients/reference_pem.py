"""Key references that kmsctl does not write: with any URI, and in the form that the engines of hardware modules have,
a private key with the true public half and no usable private one.
"""

import re
from base64 import encodebytes
from pathlib import Path

from cryptography.hazmat.primitives.asymmetric import ec, rsa
from cryptography.hazmat.primitives.serialization import load_pem_public_key

from processes import run

# A number that is nobody's private key.
MARK = "0x6b6d73"

RSA = """
asn1 = SEQUENCE:key
[key]
version = INTEGER:0
n = INTEGER:0x{n:x}
e = INTEGER:{e}
d = INTEGER:{mark}
p = INTEGER:0
q = INTEGER:0
dp = INTEGER:0
dq = INTEGER:0
qi = INTEGER:0
"""

EC = """
asn1 = SEQUENCE:key
[key]
version = INTEGER:1
private = FORMAT:HEX,OCTETSTRING:{private}
curve = EXPLICIT:0,OID:prime256v1
point = EXPLICIT:1,FORMAT:HEX,BITSTRING:{point}
"""


def write_hardware_reference(public_key: str, path: Path) -> Path:
    """`public_key` is PEM; for curves it must be one of P-256."""
    key = load_pem_public_key(public_key.encode())
    if isinstance(key, rsa.RSAPublicKey):
        label, numbers = "RSA PRIVATE KEY", key.public_numbers()
        text = RSA.format(n=numbers.n, e=numbers.e, mark=MARK)
    else:
        assert isinstance(key, ec.EllipticCurvePublicKey)
        label, numbers = "EC PRIVATE KEY", key.public_numbers()
        text = EC.format(private=f"{1:064x}", point=f"04{numbers.x:064x}{numbers.y:064x}")
    source, der = path.with_suffix(".asn1"), path.with_suffix(".der")
    source.write_text(text)
    run("openssl", "asn1parse", "-genconf", source, "-noout", "-out", der)
    base64 = run("openssl", "base64", "-in", der).stdout.decode()
    path.write_text(f"-----BEGIN {label}-----\n{base64}-----END {label}-----\n")
    return path


def write_reference(uri: str, path: Path) -> Path:
    """In the form of `kmsctl key reference`."""
    source = path.with_suffix(".asn1")
    source.write_text(f'asn1 = SEQUENCE:a\n[a]\nb = "VISIBLE:PKCS#11 Provider URI v1.0"\nc = "UTF8:{uri}"\n')
    run("openssl", "asn1parse", "-genconf", source, "-noout", "-out", path)
    text = encodebytes(path.read_bytes()).decode()
    path.write_text(f"-----BEGIN PKCS#11 PROVIDER URI-----\n{text}-----END PKCS#11 PROVIDER URI-----\n")
    return path


def reference_uri(path: Path) -> str:
    return re.search(r"UTF8STRING +:(.+)", run("openssl", "asn1parse", "-in", path).stdout.decode())[1]
