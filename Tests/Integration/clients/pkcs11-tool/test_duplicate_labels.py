# SPDX-License-Identifier: Apache-2.0
"""After a second key generation with one label, each program still gets the first key."""

import pytest

from clients.token_tool import TokenTool
from kmsd_checks.verification import verify_message
from processes import run
from samples import render_openssl_cnf


@pytest.mark.parametrize("second_id", ["a1", "a2"])
def test_programs_agree(own, second_id):
    # Names are unique in the whole KMS, which the tests share.
    label = f"twice-{second_id}"
    generation = ("--keypairgen", "--key-type", "rsa:2048", "--label", label, "--id")
    own.login(*generation, "a1")
    first = own.file("first.pub", public_key(own, "--id", "a1"))
    own.login(*generation, second_id)
    message = own.file("message", b"signed by the first key")

    signature = own.output("--sign", "--mechanism", "SHA256-RSA-PKCS", "--id", "a1", "--input-file", message)
    verify_message(first, "sha256", message, own.file("signature", signature))
    for selector in (("--id", "a1"), ("--label", label)):
        assert public_key(own, *selector) == first.read_bytes(), selector
    for selector in (f"object={label}", "id=%a1"):
        for kind in ("private", "public"):
            assert public_key_by_libp11(own, selector, kind) == first.read_bytes(), (selector, kind)
    assert own.listed("privkey").count("Private Key Object") == 2
    assert (public_key(own, "--id", second_id) == first.read_bytes()) == (second_id == "a1")


def public_key(tool: TokenTool, *selector: str) -> bytes:
    return run("openssl", "pkey", "-pubin", input=tool.output("--read-object", "--type", "pubkey", *selector)).stdout


def public_key_by_libp11(tool: TokenTool, selector: str, kind: str) -> bytes:
    settings = render_openssl_cnf(tool.directory / "openssl.cnf", tool.module, tool.token.pin)
    key = ("-engine", "pkcs11", "-inform", "engine", "-in", f"pkcs11:{selector};type={kind}")
    options = ["-pubin"] if kind == "public" else []
    return run("openssl", "pkey", *key, *options, "-pubout", env=tool.env | {"OPENSSL_CONF": str(settings)}).stdout
