"""A host whose templates are refused. Argument: the module."""

import sys
from pathlib import Path

import cryptoki as ck

library = ck.Library(Path(sys.argv[1]))
ck.check(library.C_Initialize(None), "C_Initialize")
session = library.open(library.slots(present=True)[0])
key = {ck.CKA_CLASS: ck.CKO_SECRET_KEY, ck.CKA_KEY_TYPE: ck.CKK_AES}
value = {ck.CKA_VALUE: b"sixteen secrets!"}
for more in ({}, {ck.CKA_VALUE: b"a short secret"}, value | {ck.CKA_MODULUS: b"\1"}, value | {0x80001234: b""}):
    try:
        session.create(key | more)
    except ck.Refused:
        continue
    sys.exit(f"{more} was accepted")
