"""The known-answer vectors of the package cryptography-vectors."""

import re

import pytest
from cryptography_vectors import open_vector_file
from ml_dsa_keys import SETS, flipped, private_template, public_template, stored
from ml_dsa_slot import NEW, OLD, refused

import cryptoki as ck

pytestmark = [pytest.mark.slow, pytest.mark.parametrize("size", SETS)]


def vectors(size: int) -> list[dict[str, bytes]]:
    with open_vector_file(f"asymmetric/MLDSA/kat_MLDSA_{size}_det_pure.rsp", "r") as file:
        cases = [re.findall(r"(?m)^(xi|pk|msg|sm|ctx) = (\w*)", case) for case in file.read().split("count = ")[1:]]
    assert len(cases) == 100
    return [{field: bytes.fromhex(value) for field, value in case} for case in cases]


def check_verification(host, key: int, case: dict[str, bytes]):
    signature = case["sm"].removesuffix(case["msg"])
    host.verify(key, signature, case["msg"], context=case["ctx"])
    with refused("SIGNATURE_INVALID"):
        host.verify(key, flipped(signature, len(case["msg"]) % len(signature)), case["msg"], context=case["ctx"])


@pytest.mark.parametrize("stride", [5, pytest.param(1, marks=pytest.mark.soak)])
@pytest.mark.parametrize("kind", ["kmsd", "openbao"])
def test_in_the_kms(connect, name, kind, size, stride):
    """The module's OpenSSL has no ML-DSA, so the KMS expands the seed. OpenBao cannot verify with a context."""
    host = connect(kind, OLD).host()
    for number, case in enumerate(vectors(size)[::stride]):
        host.create(private_template(size, case["xi"]) | stored(f"{name}-{number}"))
        public, _ = host.pair(f"{name}-{number}")
        assert host.get(public, ck.CKA_VALUE) == case["pk"], number
        if kind == "kmsd":
            check_verification(host, public, case)


def test_in_the_module(connect, size):
    host = connect("kmsd", NEW).host()
    for case in vectors(size):
        assert host.get(host.create(private_template(size, case["xi"])), ck.CKA_PUBLIC_KEY_INFO).endswith(case["pk"])
        check_verification(host, host.create(public_template(size, case["pk"])), case)
