"""The audit log: live, standing still while it is read, with filters, and as a file."""

import csv
import io
import json
import re

import pytest
from playwright.sync_api import expect

from clients.browser import Visitor, tab_to
from kms import RSA_KEY
from kmsd_checks.people import Person

pytestmark = pytest.mark.slow

MARKUP = "<img src=x onerror=document.title='gotcha'>"


@pytest.fixture
def person(kms) -> Person:
    return Person(kms, "ACCOUNTMEMBER", keeps_password=True)


def rows(page):
    return page.locator(".log tbody tr:not(.day)")


def make_group(kms, name: str):
    kms.ask("DELETE", "/sys/v1/groups/" + kms.ask("POST", "/sys/v1/groups", {"name": name})["group_id"])


def test_it_stands_still_while_it_is_read(visitor, kms):
    page = visitor.page
    visitor.go("audit", "Audit Log")
    page.mouse.move(1, 1)
    make_group(kms, MARKUP)
    # By itself, and as text.
    expect(rows(page).first).to_contain_text(f"Group “{MARKUP}” deleted")
    before = rows(page).first.inner_text()
    rows(page).first.hover()
    make_group(kms, "meanwhile")
    expect(page.get_by_role("button", name="2 new")).to_be_visible()
    assert rows(page).first.inner_text() == before
    page.get_by_role("button", name="2 new").click()
    expect(rows(page).first).to_contain_text("Group “meanwhile” deleted")
    expect(page.get_by_role("button", name="2 new")).to_be_hidden()

    live = page.get_by_role("button", name="Live")
    tab_to(page, live)
    page.keyboard.press("Enter")
    expect(live).to_have_attribute("aria-pressed", "false")


def test_nobody_is_kept_signed_in_by_it(browser, kms):
    """Each request restarts the time after which the session ends, so there are none when nobody is there."""
    visitor = Visitor(browser, kms)
    page = visitor.page
    page.clock.install()
    visitor.sign_in()
    visitor.go("audit", "Audit Log")
    look = re.compile("newer_than_id")
    with page.expect_response(look):
        page.clock.run_for(5000)
    asked = []
    page.on("request", lambda request: look.search(request.url) and asked.append(request.url))
    page.clock.fast_forward(300_000)
    page.clock.run_for(5000)
    asked.clear()
    page.clock.run_for(60_000)
    assert asked == []
    page.keyboard.press("Shift")
    with page.expect_response(look):
        page.clock.run_for(5000)
    visitor.close()


def test_a_refusal_says_what_is_missing(visitor, kms, person):
    assert person.is_refused("POST", "/sys/v1/groups", {"name": "x"})
    visitor.go("audit", "Audit Log")
    page = visitor.page
    page.get_by_label("All outcomes").select_option("Denied, and warnings")
    row = rows(page).filter(has_text=person.email).first
    expect(row).to_contain_text(f"User “{person.email}” was not allowed to create a group")
    expect(row.locator("strong")).to_have_text("It needs an administrator of the account")
    # The address has the filter, so a link brings the same records.
    expect(page).to_have_url(re.compile("#/audit\\?outcome=refused$"))
    page.get_by_label("All actors").select_option(person.email)
    expect(rows(page)).to_have_count(1)
    rows(page).get_by_role("button").click()
    expect(page.get_by_role("dialog")).to_contain_text(person.id)
    page.get_by_role("link", name="All activity of this user").click()
    expect(rows(page)).to_have_count(2)
    expect(rows(page).last).to_contain_text("logged in")


def test_filters_by_keyboard(visitor, kms):
    kid = kms.json("key", "show", RSA_KEY)["kid"]
    visitor.go(f"audit?object={kid}", "Audit Log")
    page = visitor.page
    expect(page.get_by_text(f"Object: {RSA_KEY}")).to_be_visible()
    expect(rows(page).last).to_contain_text(f"imported “{RSA_KEY}”")
    what = page.get_by_label("All events")
    tab_to(page, what)
    page.keyboard.type("Sign-ins")
    expect(page.get_by_text("No results.")).to_be_visible()
    tab_to(page, page.get_by_role("button", name="Show all", exact=True))
    page.keyboard.press("Enter")
    expect(rows(page).first).to_be_visible()
    expect(page).to_have_url(re.compile("#/audit$"))


def test_older_records(visitor, kms, person):
    for _ in range(105):
        kms.ask("PATCH", f"/sys/v1/users/{person.id}", {"first_name": "Ada"})
    visitor.go(f"audit?object={person.id}", "Audit Log")
    expect(rows(visitor.page)).to_have_count(100)
    visitor.page.get_by_role("button", name="Show older records").click()
    expect(rows(visitor.page)).to_have_count(106)
    expect(visitor.page.get_by_text("No older records.")).to_be_visible()


def test_export(visitor, kms, person):
    assert person.is_refused("POST", "/sys/v1/groups", {"name": "x"})
    visitor.go(f"audit?actor={person.id}&outcome=refused", "Audit Log")

    def saved(kind: str) -> str:
        visitor.page.get_by_role("button", name="Export").click()
        with visitor.page.expect_download() as download:
            visitor.page.get_by_role("menuitem", name=re.compile(kind)).click()
        return download.value.path().read_text(encoding="utf-8-sig")

    (row,) = csv.DictReader(io.StringIO(saved("CSV")))
    (record,) = [json.loads(line) for line in saved("JSON").splitlines()]
    assert row["message"] == record["message"] and person.email in record["message"]
    (hit,) = kms.ask("GET", f"/sys/v1/logs?actor_id={person.id}&severity=WARNING")["hits"]
    assert record == {"id": hit["_id"], "actor": person.email, **hit["_source"]}
