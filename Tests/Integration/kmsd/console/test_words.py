"""Sentences for people: without the API's words, and names as somebody wrote them."""

import secrets

import pytest
from playwright.sync_api import expect

from kms import RSA_KEY
from kmsd_checks.people import Person

pytestmark = pytest.mark.slow


@pytest.fixture
def quotes(kms) -> str:
    """The name of a group."""
    name = f'the "big" \\one\\ {secrets.token_hex(4)}'
    kms.ask("POST", "/sys/v1/groups", {"name": name})
    return name


def test_names_with_quotation_marks(visitor, quotes):
    visitor.go("audit", "Audit Log")
    expect(visitor.page.get_by_role("row", name=f"Group “{quotes}” created")).to_be_visible()


def test_roles_in_the_audit_log(visitor, kms):
    person = Person(kms, "ACCOUNTAUDITOR")
    kms.ask("PATCH", f"/sys/v1/users/{person.id}", {"account_role": ["ACCOUNTMEMBER"]})
    visitor.go(f"audit?object={person.id}", "Audit Log")
    for words in ("created as auditor", "updated (member, enabled)"):
        row = visitor.page.get_by_role("row", name=f"User “{person.email}” {words}")
        expect(row).to_be_visible()
    # All fields of the record are as programs get them.
    row.get_by_role("button").click()
    expect(visitor.page.get_by_role("dialog")).to_contain_text("updated (ACCOUNTMEMBER STATEENABLED)")


def test_refusals(visitor, kms):
    page = visitor.page
    visitor.go("keys/new?way=generate", "New security object")
    page.get_by_label("Name", exact=True).fill(RSA_KEY)
    page.get_by_label("Group", exact=True).select_option(label=kms.group)
    page.get_by_role("button", name="Generate", exact=True).click()
    expect(page.get_by_role("alert")).to_have_text(
        "A security object with this name already exists. Choose another name."
    )
    page.get_by_label("Name", exact=True).fill(" ")
    page.get_by_role("button", name="Generate", exact=True).click()
    expect(page.get_by_role("alert")).to_have_text("“Name” is missing or blank.")
    page.get_by_label("Name", exact=True).fill("ended")
    page.get_by_label("Expires").fill("2020-01-01")
    page.get_by_role("button", name="Generate", exact=True).click()
    expect(page.get_by_role("alert")).to_have_text(
        "“Expires” must be in the future; revoke the object to deactivate it now."
    )
    visitor.complaints = [complaint for complaint in visitor.complaints if "status of 4" not in complaint]


def test_the_group_of_a_new_object(visitor, kms, quotes):
    """None is chosen among several, until one was used."""
    page = visitor.page
    visitor.go("keys/new?way=generate", "New security object")
    group = page.get_by_label("Group", exact=True)
    expect(group).to_have_value("")
    name = f"grouped-{secrets.token_hex(4)}"
    page.get_by_label("Name", exact=True).fill(name)
    page.get_by_role("button", name="Generate", exact=True).click()
    expect(group).to_be_focused()
    group.select_option(label=quotes)
    page.get_by_role("button", name="Generate", exact=True).click()
    expect(page.locator("main h1")).to_have_text(name)
    visitor.go("keys/new", "New security object")
    expect(group.locator("option:checked")).to_have_text(quotes)
