"""Files of keys as people save them, in the form for new security objects."""

import base64
from uuid import uuid4

import pytest
from playwright.sync_api import expect

from processes import run

pytestmark = pytest.mark.slow


def key() -> bytes:
    return run("openssl", "genpkey", "-algorithm", "RSA", "-pkeyopt", "rsa_keygen_bits:2048").stdout


@pytest.fixture
def bring(visitor, kms):
    """Imports a file, and answers the name of the object."""

    def bring(content: bytes) -> str:
        name = f"file-{uuid4().hex[:8]}"
        page = visitor.page
        visitor.go("keys/new", "New security object")
        page.get_by_label("File", exact=True).set_input_files({"name": "some.pem", "mimeType": "", "buffer": content})
        # The page has read the file.
        expect(page.locator(".drop strong")).to_have_text("some.pem")
        page.get_by_label("Name", exact=True).fill(name)
        page.get_by_label("Group", exact=True).select_option(label=kms.group)
        page.get_by_role("button", name="Import", exact=True).click()
        expect(page.locator("main h1")).to_contain_text(name)
        return name

    return bring


FORMS = {
    "utf-16": lambda pem: pem.decode().encode("utf-16"),
    "escaped": lambda pem: pem.replace(b"\n", b"\\n"),
    "json": lambda pem: b'{"key": "%s"}' % pem.replace(b"\n", b"\\r\\n"),
    "joined": lambda pem: run("openssl", "pkey", "-pubout", input=pem).stdout.strip() + pem,
    "base64": base64.encodebytes,
    "base64-der": lambda pem: base64.b64encode(run("openssl", "pkey", "-outform", "DER", input=pem).stdout),
}


@pytest.mark.parametrize("form", FORMS)
def test_text_in_other_forms(bring, kms, form):
    pem = key()
    name = bring(FORMS[form](pem))
    assert kms.public_key_pem(name) == run("openssl", "pkey", "-pubout", input=pem).stdout.decode()
    kms.run_kmsctl("key", "delete", name, "--yes")


def test_a_second_key_is_named(bring, kms, visitor):
    name = bring(key() + key())
    expect(visitor.page.get_by_text("The file has 2 private keys, and only the first was imported.")).to_be_visible()
    kms.run_kmsctl("key", "delete", name, "--yes")


def test_a_foreign_certificate_stays_out(bring, kms, visitor, tmp_path):
    (tmp_path / "other.key").write_bytes(key())
    foreign = run("openssl", "req", "-x509", "-key", tmp_path / "other.key", "-subj", "/CN=other", "-days", "2").stdout
    name = bring(key() + foreign)
    expect(visitor.page.get_by_text("not imported: This certificate belongs to another key")).to_be_visible()
    kms.run_kmsctl("key", "delete", name, "--yes")


def test_the_format_is_asked_only_if_it_is_unclear(visitor):
    page = visitor.page
    visitor.go("keys/new", "New security object")
    choice = page.get_by_role("radio", name="Hex")
    for content, count in ((b"00" * 16, 1), (key(), 0)):
        page.get_by_label("File", exact=True).set_input_files({"name": "key", "mimeType": "", "buffer": content})
        expect(choice).to_have_count(count)
    visitor.inspect("import")
    page.get_by_label("Type").select_option("SECRET")
    expect(choice).to_have_count(1)
