"""Ways out: the browser's Back, pages of what is gone, and pages that a role cannot use."""

import secrets

import pytest
from playwright.sync_api import expect

from clients.browser import Visitor
from kms import RSA_KEY
from kmsd_checks.people import Person

pytestmark = pytest.mark.slow


def make_app(kms) -> tuple[str, str]:
    name = f"app-{secrets.token_hex(4)}"
    group = kms.group_id
    return name, kms.ask("POST", "/sys/v1/apps", {"name": name, "add_groups": [group]})["app_id"]


def test_back_closes_what_stands_above_the_page(visitor):
    page = visitor.page
    visitor.go("keys", "Security Objects")
    page.get_by_role("link", name=RSA_KEY, exact=True).click()
    page.get_by_role("button", name="Rotate").click()
    expect(page.get_by_role("dialog")).to_be_visible()
    page.go_back()
    expect(page.locator("main h1")).to_have_text("Security Objects")
    expect(page.locator("dialog")).to_have_count(0)


def test_back_leaves_a_secret_that_is_shown_once(visitor):
    page = visitor.page
    visitor.go("apps", "Apps")
    visitor.go("users", "Users")
    email = f"{secrets.token_hex(4)}@example.com"
    page.get_by_role("button", name="New user").click()
    page.get_by_label("Email", exact=True).fill(email)
    page.get_by_role("button", name="Save").click()
    secret = page.get_by_role("dialog", name="User created")
    expect(secret).to_contain_text(email)
    page.go_back()
    expect(page.locator("main h1")).to_have_text("Apps")
    for _ in range(3):
        page.keyboard.press("Escape")
    expect(secret).to_contain_text(email)
    page.get_by_role("button", name="I have sent them").click()
    expect(page.locator("dialog")).to_have_count(0)


def test_a_deleted_app(visitor, kms):
    name, app = make_app(kms)
    page = visitor.page
    visitor.go("groups", "Groups")
    visitor.go(f"apps/{app}", name)
    visitor.act(name, "Delete…")
    page.get_by_label("Type the name to confirm").fill(name)
    page.get_by_role("button", name="Delete", exact=True).click()
    expect(page.locator("main h1")).to_have_text("Apps")
    # The way back does not lead to what is gone.
    page.go_back()
    expect(page.locator("main h1")).to_have_text("Groups")

    visitor.go(f"apps/{app}", "Not found")
    page.get_by_role("link", name="View its audit records").click()
    expect(page.get_by_role("row", name=f"App “{name}” deleted")).to_be_visible()
    page.go_back()
    page.get_by_role("main").get_by_role("link", name="Apps", exact=True).click()
    expect(page.locator("main h1")).to_have_text("Apps")
    visitor.expect_refusals(404)


def test_whoever_can_make_nothing_is_told_what_is_missing(browser, kms):
    web = kms.group_id
    for role, groups, words in (
        ("ACCOUNTAUDITOR", None, "You are an auditor"),
        ("ACCOUNTMEMBER", {web: ["GROUPAUDITOR"]}, "You are not a group administrator."),
    ):
        person = Person(kms, role, groups)
        visitor = Visitor(browser, kms)
        visitor.sign_in(person.email)
        visitor.go("keys/new", "New security object")
        expect(visitor.page.get_by_text(words)).to_be_visible()
        expect(visitor.page.locator("main form")).to_have_count(0)
        visitor.close()
