"""What the console suggests for a web server works, and grants no more than it needs."""

import pytest
from playwright.sync_api import expect

from clients.browser import Visitor
from kms import running_kms
from processes import free_port

pytestmark = pytest.mark.slow


def create_app(visitor, name: str, permissions: str | None = None):
    visitor.go("apps", "Apps")
    page = visitor.page
    page.get_by_role("button", name="New app").first.click()
    page.get_by_label("App name").fill(name)
    page.get_by_label("Group", exact=True).select_option(label="web")
    if permissions:
        page.get_by_label("Permissions").select_option(label=permissions)
    page.get_by_role("button", name="Save", exact=True).click()
    expect(page.get_by_role("button", name="COPY API KEY")).to_be_visible()


def app_named(kms, name: str) -> dict:
    (app,) = (app for app in kms.ask("GET", "/sys/v1/apps?group_permissions=true") if app["name"] == name)
    return app


def test_an_app_only_signs_unless_more_is_chosen(visitor, kms):
    page = visitor.page
    for name, permissions in (("signer", None), ("manager", "All permissions")):
        create_app(visitor, name, permissions)
        page.get_by_role("button", name="I have saved it").click()
    assert "EXPORT" in app_named(kms, "manager")["groups"][kms.group_id]
    kms.run_kmsctl("group", "create", "blog")
    visitor.go(f"apps/{app_named(kms, 'signer')['app_id']}", "signer")
    page.get_by_role("button", name="Add a group").click()
    page.get_by_label("Group", exact=True).select_option(label="blog")
    page.get_by_role("button", name="Save", exact=True).click()
    expect(page.get_by_role("row", name="blog")).to_contain_text("SIGN")
    assert list(app_named(kms, "signer")["groups"].values()) == [["SIGN"], ["SIGN"]]


def test_the_line_for_nginx_is_that_of_kmsctl(visitor, kms):
    for name, metadata in {
        "plain": {},
        "two words": {},
        "same label": {"pkcs11-label": "same%20label"},
        "with-id": {"pkcs11-label": "shared", "pkcs11-id": "%01a%FF"},
        "without-id": {"pkcs11-label": "shared"},
        "not-encoded": {"pkcs11-label": "100%", "pkcs11-id": "%"},
    }.items():
        key = {"name": name, "obj_type": "EC", "elliptic_curve": "NistP256", "custom_metadata": metadata}
        kid = kms.ask("POST", "/crypto/v1/keys", key | {"group_id": kms.group_id})["kid"]
        visitor.go(f"keys/{kid}", name)
        assert visitor.copy("Copy nginx configuration").splitlines()[-1] == kms.json("key", "show", name)["nginx"]


def test_apps_are_not_sent_to_the_address_of_the_console(binaries, browser, tmp_path):
    with running_kms(binaries, tmp_path / "kms") as kms:
        kms.run_kmsctl("group", "create", "web")
        kms.stop()
        port = free_port()
        kms.arguments = ["--set", f"console.listen=localhost:{port}"]
        kms.start()
        visitor = Visitor(browser, kms)
        visitor.url = f"https://localhost:{port}"
        visitor.sign_in()
        visitor.page.reload()
        create_app(visitor, "www")
        expect(visitor.page.get_by_role("dialog")).to_contain_text(f'api_endpoint = "{kms.url}"')
        visitor.close()
