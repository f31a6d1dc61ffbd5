"""The published article in a browser: from an empty KMS to a page that NGINX serves, and a look at who used the key."""

import re

import pytest
from playwright.sync_api import expect

from certificates import make_rsa_key, public_half
from clients.browser import Visitor
from clients.tls_client import both_versions, handshakes
from kms import running_kms
from services.web_server import recipe

pytestmark = pytest.mark.slow

NAME = "app.aserracorp.com"


def test_from_an_empty_kms_to_a_served_page(browser, binaries, authority, tmp_path):
    private_key = make_rsa_key(tmp_path / "site.pem")
    certificate = authority.issue(public_half(private_key), "console-story")
    with running_kms(binaries, tmp_path / "kms") as kms:
        visitor = Visitor(browser, kms)
        page = visitor.page
        visitor.sign_in()

        visitor.turn_to("Apps")
        page.get_by_role("button", name="New app").first.click()
        page.get_by_label("App name").fill(NAME)
        expect(page.get_by_role("radio", name="API Key")).to_be_checked()
        page.get_by_label("Name of the new group").fill("web")
        page.get_by_role("button", name="Save", exact=True).click()
        api_key = visitor.copy("Copy API key")
        assert api_key == kms.run_kmsctl("app", "show-key", NAME).stdout.decode().strip()
        page.get_by_role("button", name="I have saved it").click()
        expect(page.locator("dialog")).to_have_count(0)
        # It is nowhere in the page any more.
        assert api_key not in page.content()

        visitor.turn_to("Security Objects")
        page.get_by_role("link", name="New security object").first.click()
        expect(page.get_by_role("radio", name="Import")).to_be_checked()
        page.get_by_label("Name", exact=True).fill(f"{NAME}-key")
        page.get_by_label("File", exact=True).set_input_files(private_key)
        expect(page.get_by_label("Type")).to_have_value("RSA")
        expect(page.get_by_role("radio", name="Base64")).to_have_count(0)
        expect(page.get_by_label("Group", exact=True)).to_contain_text("web")
        page.get_by_role("button", name="Import").click()
        expect(page.get_by_role("heading", name=f"{NAME}-key")).to_be_visible()
        expect(page.locator(".facts").first).to_contain_text("never")

        page.get_by_role("radio", name="libp11").check()
        line = re.search(r"ssl_certificate_key (\S+);", visitor.copy("Copy nginx configuration"))[1]
        nginx = recipe(binaries, kms, tmp_path, pin=api_key)
        nginx.configure(rsa=(line, certificate))
        nginx.start()
        try:
            visits = handshakes(4, nginx.port, both_versions(authority.certificate))
            assert [visit.error for visit in visits if visit.error] == []
        finally:
            nginx.stop()

        page.reload()
        expect(page.locator(".facts").first).to_contain_text(re.compile("Last used(just now|.* ago)"))
        expect(page.get_by_role("img", name="Usage of this key: 4 operations")).to_be_visible()
        expect(page.get_by_role("region", name="Records")).to_contain_text("signed with")
        visitor.turn_to("Apps")
        expect(page.locator("main h1")).to_have_text("Apps")
        expect(page.get_by_role("row", name=NAME)).not_to_contain_text("never")
        visitor.close()
