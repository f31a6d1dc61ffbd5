# SPDX-License-Identifier: Apache-2.0
"""If keys share a label or an ID, each program gets the same one."""

import copy
import dataclasses
import re
import time
from datetime import datetime

from clients.token_tool import TokenTool
from kmsd_checks.verification import verify_message
from processes import output_of, run, wait_until
from samples import render_openssl_cnf


def test_programs_agree(own):
    label = "twice"
    generation = ("--keypairgen", "--key-type", "rsa:2048", "--label", label, "--id")
    own.login(*generation, "a1")
    first = own.file("first.pub", public_key(own, "--id", "a1"))
    assert "already has this CKA_ID" in own.refused(*generation, "a1", code="CKR_ATTRIBUTE_VALUE_INVALID")
    assert "the label still selects it" in own.text(*generation, "a2")
    message = own.file("message", b"signed by the first key")

    signature = own.output("--sign", "--mechanism", "SHA256-RSA-PKCS", "--id", "a1", "--input-file", message)
    verify_message(first, "sha256", message, own.file("signature", signature))
    for selector in (("--id", "a1"), ("--label", label)):
        assert public_key(own, *selector) == first.read_bytes(), selector
    for selector in (f"object={label}", "id=%a1"):
        for kind in ("private", "public"):
            assert public_key_by_libp11(own, selector, kind) == first.read_bytes(), (selector, kind)
    assert own.listed("privkey").count("Private Key Object") == 2
    assert public_key(own, "--id", "a2") != first.read_bytes()
    assert "now selects another key" in own.text("--delete-object", "--type", "privkey", "--label", label)


def test_a_new_pair_replaces_a_deleted_private_key(kms, own):
    generation = ("--keypairgen", "--key-type", "rsa:2048", "--label", "vault", "--id", "b1")
    own.login(*generation)
    old = public_key(own, "--label", "vault")
    own.login("--delete-object", "--type", "privkey", "--label", "vault")
    own.login(*generation)
    new = kms.public_key_pem("vault").encode()
    assert new != old

    def check_the_new_pair():
        for selector in ("object=vault", "id=%b1"):
            assert [public_key_by_libp11(own, selector, kind) for kind in ("private", "public")] == [new, new]
        assert public_key(own, "--label", "vault") == public_key(own, "--id", "b1") == new

    check_the_new_pair()
    kms.run_kmsctl("key", "restore", "vault", "--as", "old vault")
    check_the_new_pair()
    assert public_key(own, "--label", "old vault") == old


def test_a_third_key_does_not_take_the_label(kms, own):
    for id in ("01", "02"):
        own.generate_key("AES:32", "thrice", id)
    own.login("--delete-object", "--type", "secrkey", "--id", "01")
    own.login("--keygen", "--key-type", "AES:32", "--label", "thrice")
    keys = [kms.json("key", "show", key["name"]) for key in kms.json("key", "list") if key["name"].startswith("thrice")]
    assert "thrice" not in [key["name"] for key in keys]
    # No URI would select the key without an ID.
    assert sorted(key.get("pkcs11_uri", "").partition(";")[2] for key in keys) == ["", "id=%02;type=secret-key"]


def test_the_label_stays_with_its_key_within_a_second(own):
    for number in range(1, 7):
        own.generate_key("AES:32", "quick", f"c{number}")
    assert "now selects" not in own.text("--delete-object", "--type", "secrkey", "--id", "c6")
    for number in range(1, 5):
        own.login("--delete-object", "--type", "secrkey", "--label", "quick")
        assert re.findall(r"ID: +(\w+)", own.listed("secrkey")).count(f"c{number}") == 0


def test_kmsctl_does_not_take_a_public_key_for_the_key_with_its_label(kms, own):
    private = run("openssl", "genpkey", "-algorithm", "RSA", "-outform", "DER").stdout
    public = run("openssl", "pkey", "-inform", "DER", "-pubout", "-outform", "DER", input=private).stdout
    for kind, content in (("pubkey", public), ("privkey", private)):
        own.login("--write-object", own.file(kind, content), "--type", kind, "--id", "d1", "--label", "late")
    refusal = output_of(kms.run_kmsctl("key", "disable", "late", "--yes", check=False))
    name = re.search(r'the label of the key "(.*?)"', refusal)[1]
    assert name in output_of(kms.run_kmsctl("key", "show", "late"))
    kms.run_kmsctl("key", "disable", name, "--yes")


def test_stored_duplicates(kms, own, tmp_path):
    """An app in two groups can see one ID twice. The older key decrypts, and doctor names both."""
    groups = []
    own.generate_key("AES:32", "older", "10")
    cbc = ("--mechanism", "AES-CBC", "--iv", "00" * 16, "--id", "10", "--input-file")
    ciphertext = own.file("ciphertext", own.output("--encrypt", *cbc, own.file("plain", bytes(32))))
    wait_until(
        lambda: datetime.fromisoformat(kms.json("key", "show", "older")["created_at"]).timestamp() + 1 < time.time(),
        "the next second",
    )
    for name in ("newer-1", "newer-2", "newer-3"):
        group = kms.json("group", "create", name)["group_id"]
        kms.run_kmsctl("key", "generate", name, "--type", "aes", "--id", "10", "--group", name)
        groups.append(group)
    groups.append(kms.json("key", "show", "older")["group_id"])
    kms.run_kmsctl("app", "create", "both", *(f"--group={group}=ALL" for group in groups))
    kms.run_kmsctl("app", "show-key", "both", "--output", tmp_path / "both")
    own = copy.copy(own)
    own.token = dataclasses.replace(own.token, pin=(tmp_path / "both").read_text().strip())
    twin = kms.run_kmsctl("key", "generate", "twin", "--type", "aes", "--id", "10", "--group", "newer-1", check=False)
    assert "this --id belongs to newer-1" in output_of(twin)
    assert own.output("--decrypt", *cbc, ciphertext) == bytes(32)
    key_file = own.file("key", own.token.pin.encode())
    key_file.chmod(0o600)

    def doctor() -> str:
        return output_of(run(kms.binaries.kmsctl, "doctor", "--api-key-file", key_file, env=own.env, check=False))

    diagnosis = doctor()
    assert "the same CKA_ID, which selects only the first: older, newer-" in diagnosis
    update, change = re.search(r"`kmsctl (key update .*?)`, and then\s+`pkcs11-tool (.*?)`", diagnosis).groups()
    for number in "123":
        kms.run_kmsctl(*update.replace("NAME", f"newer-{number}").split())
        own.login(*change.replace("LABEL", f"newer-{number}").replace("ID", f"2{number}").split())
    assert "the same CKA_ID" not in doctor()


def public_key(tool: TokenTool, *selector: str) -> bytes:
    return run("openssl", "pkey", "-pubin", input=tool.output("--read-object", "--type", "pubkey", *selector)).stdout


def public_key_by_libp11(tool: TokenTool, selector: str, kind: str) -> bytes:
    settings = render_openssl_cnf(tool.directory / "openssl.cnf", tool.module, tool.token.pin)
    key = ("-engine", "pkcs11", "-inform", "engine", "-in", f"pkcs11:{selector};type={kind}")
    options = ["-pubin"] if kind == "public" else []
    return run("openssl", "pkey", *key, *options, "-pubout", env=tool.env | {"OPENSSL_CONF": str(settings)}).stdout
