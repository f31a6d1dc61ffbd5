"""What users see whose role lets them read only, or only some groups."""

import pytest
from playwright.sync_api import expect

from clients.browser import Visitor
from kmsd_checks.people import Person

pytestmark = pytest.mark.slow

PAGES = {
    "overview": "Overview",
    "keys": "Security Objects",
    "apps": "Apps",
    "groups": "Groups",
    "users": "Users",
    "approvals": "Approvals",
    "audit": "Audit Log",
}


@pytest.mark.parametrize("role", ["ACCOUNTAUDITOR", "ACCOUNTMEMBER"])
def test_every_page_opens_without_a_refusal(browser, kms, troubled, role):
    """Pages ask for nothing that the role must not read, and offer nothing that it must not do."""
    web = kms.ask("GET", "/sys/v1/groups?name=web")[0]["group_id"]
    groups = {group: ["GROUPAUDITOR"] for group in (web, troubled.group_id)}
    person = Person(kms, role, groups if role == "ACCOUNTMEMBER" else None)
    visitor = Visitor(browser, kms)
    visitor.sign_in(person.email)
    page = visitor.page
    for place, title in (PAGES | troubled.pages()).items():
        visitor.go(place, title)
        visitor.complete()
        expect(page.locator("main .problem:not(:empty)")).to_have_count(0)
        if role == "ACCOUNTAUDITOR":
            expect(page.locator("main .primary:visible")).to_have_count(0)
    page.goto(f"{visitor.url}/console/#/groups/{web}")
    expect(page.locator("main h1")).to_have_text("web")
    visitor.complete()
    expect(page.get_by_role("row", name=person.email)).to_have_count(1 if role == "ACCOUNTMEMBER" else 0)
    visitor.close()


def test_a_member_sees_no_servers_of_other_groups(browser, kms, troubled):
    web = kms.ask("GET", "/sys/v1/groups?name=web")[0]["group_id"]
    visitor = Visitor(browser, kms)
    visitor.sign_in(Person(kms, "ACCOUNTMEMBER", {web: ["GROUPAUDITOR"]}).email)
    expect(visitor.page.locator(".health .badge")).to_have_text("Healthy")
    for place, title in troubled.pages().items():
        visitor.go(place, "Not found" if place.startswith("fleet/") else title)
        expect(visitor.page.locator("main")).not_to_contain_text("web3")
    visitor.close()
