"""Each place in the console that stores a certificate keeps its chain, and refuses a downgrade."""

import uuid

import pytest
from cryptography.hazmat.primitives.serialization import Encoding
from playwright.sync_api import expect

from tls_material import DAY, NOW, key_der, make_ca, make_key, written

pytestmark = pytest.mark.slow

ROOT = make_ca("Root")
CA = ROOT.intermediate("Issuer")


def chain(key, ca=CA, hosts="a.test b.test", **dates) -> bytes:
    return ca.issue(hosts, key, **dates).public_bytes(Encoding.PEM) + ca.pem


@pytest.mark.parametrize("way", ["Import", "Rotate"])
def test_a_worse_chain_is_refused(visitor, kms, tmp_path, way):
    page, name, key = visitor.page, f"site-{way}", make_key()
    dialog = page.get_by_role("dialog")

    def choose(content: bytes, file: str = ""):
        path = written(tmp_path / f"{file or uuid.uuid4()}.pem", content)
        page.get_by_label("File", exact=True).set_input_files(path)
        expect(page.locator(".drop strong")).to_have_text(path.name)

    def submit(content: bytes):
        choose(content)
        dialog.get_by_role("button", name=way, exact=True).click()

    def deployed() -> bytes:
        commands = ["--test-command", "true", "--reload-command", "true", "--api-key-file", kms.api_key_file]
        kms.run_kmsctl("agent", "deploy", name, "--output", tmp_path / "site", *commands)
        return (tmp_path / "site").read_bytes()

    # The first chain comes with its key, or as an object of its own.
    first, private = chain(key), key_der(key, Encoding.PEM)
    for file, content in (
        {name: private + first} if way == "Import" else {name: private, f"{name}-cert": first}
    ).items():
        visitor.go(f"keys/new?group={kms.group_id}", "New security object")
        choose(content, file)
        page.get_by_role("button", name="Import", exact=True).click()
        expect(page.get_by_role("heading", name=file, exact=True)).to_be_visible()
    assert deployed().endswith(first)

    visitor.click("Import certificate" if way == "Import" else "Rotate")
    for cause, content in {
        "another key": chain(make_key()),
        "expired on": chain(key, begin=NOW - 3 * DAY, end=NOW - DAY),
        "not valid before": chain(key, begin=NOW + 2 * DAY),
        "no intermediates": chain(key).removesuffix(CA.pem),
        'ends at "CN = Staging"': chain(key, make_ca("Staging").intermediate("Issuer")),
    }.items():
        submit(content)
        expect(dialog.get_by_role("alert")).to_contain_text(cause)
        assert deployed().endswith(first)
    visitor.inspect("downgrade")

    # Consent to one problem does not cover another.
    fewer = chain(key, ROOT.intermediate("New issuer"), "a.test")
    page.get_by_label("Allow this downgrade").check()
    submit(fewer)
    expect(dialog.get_by_role("alert")).to_contain_text("lacks b.test")
    page.get_by_label("Allow this downgrade").check()
    submit(fewer)
    expect(dialog).to_be_hidden()
    assert deployed().endswith(fewer)
