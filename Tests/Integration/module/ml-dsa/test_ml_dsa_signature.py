"""One ML-DSA key with the system's OpenSSL, which need not know the algorithm."""

import pytest
from cryptography.exceptions import InvalidSignature
from ml_dsa_keys import MESSAGE, SETS, stored
from ml_dsa_slot import OLD, refused

import cryptoki as ck


def test_a_signature_is_bound_to_its_context(connect, name):
    slot = connect("openbao", OLD)
    host = slot.host()
    _, private = host.generate_pair(stored(name) | {ck.CKA_PARAMETER_SET: SETS[65]}, stored(name))
    key, signature = slot.public_key(name), host.sign(private, MESSAGE, context=b"release")
    key.verify(signature, MESSAGE, b"release")
    with pytest.raises(InvalidSignature):
        key.verify(signature, MESSAGE, None)
    with refused("MECHANISM_PARAM_INVALID"):
        host.begin("C_SignInit", private, context=bytes(256))
    with refused("ATTRIBUTE_SENSITIVE"):
        host.get(private, ck.CKA_SEED)
