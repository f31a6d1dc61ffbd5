"""A Java program that uses the provider for all that it has."""

from pathlib import Path

import pytest
from processes import run

pytestmark = pytest.mark.slow

TOUR = Path(__file__).with_name("TokenTour.java")
SEAL = Path(__file__).with_name("SealByDefault.java")


def test_tour(java, tool):
    text = java.run_program(TOUR)
    done = [line.removeprefix("ok ") for line in text.splitlines()]
    assert {"SHA-256", "SHA256withRSA", "RSASSA-PSS", "RSA", "SHA256withECDSA", "ECDH secp384r1", "HmacSHA256"} <= {
        *done
    }
    for cipher in ("CBC/NoPadding", "CBC/PKCS5Padding", "CTR/NoPadding", "ECB/NoPadding", "GCM/NoPadding"):
        assert done.count(f"AES/{cipher}") == done.count(f"AES/{cipher} back") == 2, text
    assert "Object;" not in tool.listed(), "session objects end with their session"


def test_what_java_seals_by_default(java, tool):
    """SunPKCS11 has no OAEP, so that the token is asked by another program."""
    pair = tool.generate_pair("rsa:2048", "unsealing", "01")
    public = tool.directory / "public.der"
    run("openssl", "pkey", "-pubin", "-in", pair.public_key, "-outform", "DER", "-out", public)
    sealed = tool.file("sealed", bytes.fromhex(java.run_program(SEAL, public).strip()))
    oaep = ["--mechanism", "RSA-PKCS-OAEP", "--hash-algorithm", "SHA256", "--mgf", "MGF1-SHA1"]
    assert tool.output("--decrypt", *oaep, "--id", pair.id, "--input-file", sealed) == b"from Java"


def test_a_wrong_pin(java):
    java.pin_file.write_text("wrong-" + java.token.pin[:8])
    with pytest.raises(AssertionError, match="CKR_PIN_INCORRECT"):
        java.run_program(TOUR)
