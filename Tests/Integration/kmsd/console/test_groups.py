"""Groups: made, changed, guarded by approvals and deleted, by mouse and by keyboard."""

import pytest
from playwright.sync_api import expect

from clients.browser import Visitor, tab_to
from kms import KMS
from kmsd_checks.people import Person

pytestmark = pytest.mark.slow

MARKUP = "<img src=x onerror=document.title='gotcha'>"


def test_a_group_from_its_beginning_to_its_end(visitor, kms):
    page = visitor.page
    visitor.go("groups", "Groups")
    page.get_by_role("button", name="New group").click()
    page.get_by_label("Name", exact=True).fill(MARKUP)
    page.get_by_label("Description").fill("<b>shops</b>")
    page.get_by_role("button", name="Save").click()
    expect(page.locator("main h1")).to_have_text(MARKUP)
    (group,) = [group for group in kms.ask("GET", "/sys/v1/groups") if group["name"] == MARKUP]
    assert group["description"] == "<b>shops</b>"

    app = kms.ask("POST", "/sys/v1/apps", {"name": "in the way", "add_groups": [group["group_id"]]})["app_id"]
    visitor.go("groups", "Groups")
    page.get_by_role("searchbox").fill("ONERROR")
    expect(page.locator("tbody tr")).to_have_count(1)
    expect(page.locator("tbody td.number")).to_have_text(["0", "1"])
    page.get_by_role("link", name=MARKUP).click()

    visitor.act(MARKUP, "Delete…")
    page.get_by_label("Type the name to confirm").fill(MARKUP)
    page.get_by_role("button", name="Delete", exact=True).click()
    # The KMS itself says what is in the way.
    expect(page.get_by_role("alert").filter(has_text="The group is in use by")).to_contain_text("1 app(s)")
    kms.ask("DELETE", f"/sys/v1/apps/{app}")
    page.get_by_role("button", name="Delete", exact=True).click()
    expect(page.locator("main h1")).to_have_text("Groups")
    assert MARKUP not in [group["name"] for group in kms.ask("GET", "/sys/v1/groups")]
    visitor.expect_refusals(409)


def test_approvals_are_required_by_keyboard(visitor, kms):
    page = visitor.page
    other = Person(kms, "ACCOUNTADMINISTRATOR")
    visitor.go("groups", "Groups")
    tab_to(page, page.get_by_role("button", name="New group"))
    page.keyboard.press("Enter")
    expect(page.get_by_label("Name", exact=True)).to_be_focused()
    page.keyboard.type("guarded by keyboard")
    page.keyboard.press("Enter")
    expect(page.locator("main h1")).to_have_text("guarded by keyboard")

    tab_to(page, page.get_by_role("button", name="Require approvals"))
    page.keyboard.press("Enter")
    approver = page.get_by_label("Approver")
    expect(approver).to_be_focused()
    for email in (kms.admin, "nobody@example.com", other.email):
        page.keyboard.press("Control+A")
        page.keyboard.type(email)
        page.keyboard.press("Enter")
    expect(page.locator(".chosen li")).to_have_text([kms.admin, other.email])
    tab_to(page, page.get_by_label("Required approvals"))
    page.keyboard.press("Enter")
    expect(page.get_by_text("2 of 2 must approve")).to_be_visible()
    (group,) = [group for group in kms.ask("GET", "/sys/v1/groups") if group["name"] == "guarded by keyboard"]
    quorum = group["approval_policy"]["quorum"]
    assert quorum["n"] == 2 and [member["user"] for member in quorum["members"]] == [admin_id(kms), other.id]

    # Now the group itself is guarded, and what was refused can be asked for.
    page.get_by_role("button", name="Edit approval policy").click()
    page.get_by_role("button", name=f"Remove {other.email}").click()
    page.get_by_role("button", name="Save").click()
    expect(page.get_by_role("alert").filter(has_text="This operation requires approval")).to_be_visible()
    page.get_by_role("button", name="Request approval").click()
    page.get_by_label("Reason").fill("she has left")
    page.get_by_role("button", name="Submit", exact=True).click()
    expect(page.get_by_text("Approval requested.")).to_be_visible()
    (request,) = kms.ask("GET", f"/sys/v1/approval_requests?subject={group['group_id']}")
    assert request["description"] == "she has left"
    assert request["body"]["approval_policy"]["quorum"]["members"] == [{"user": admin_id(kms)}]
    visitor.expect_refusals(403)


def admin_id(kms: KMS) -> str:
    return kms.ask("GET", f"/sys/v1/users?user_email={kms.admin}")[0]["user_id"]


def test_a_member_is_told_what_is_missing(browser, kms):
    """Members administer the groups in which they are administrators, and no others."""
    own, other = (kms.ask("POST", "/sys/v1/groups", {"name": name})["group_id"] for name in ("hers", "only read"))
    member = Person(kms, "ACCOUNTMEMBER", {own: ["GROUPADMINISTRATOR"], other: ["GROUPAUDITOR"]})
    visitor = Visitor(browser, kms)
    visitor.sign_in(member.email)
    page = visitor.page
    visitor.go("groups", "Groups")
    expect(page.locator("tbody th")).to_have_text(["hers", "only read"])
    expect(page.get_by_role("button", name="New group")).to_have_count(0)
    for name, is_allowed in (("hers", True), ("only read", False)):
        visitor.go("groups", "Groups")
        page.get_by_role("link", name=name).click()
        page.get_by_role("button", name="Edit").click()
        page.get_by_role("textbox", name="Description").fill("changed")
        page.get_by_role("button", name="Save").click()
        if is_allowed:
            expect(page.get_by_role("definition").filter(has_text="changed")).to_be_visible()
        else:
            expect(
                page.get_by_role("alert").filter(has_text="it needs an administrator of the account")
            ).to_be_visible()
    assert kms.ask("GET", f"/sys/v1/groups/{own}")["description"] == "changed"
    assert "description" not in kms.ask("GET", f"/sys/v1/groups/{other}")
    visitor.expect_refusals(403)
    visitor.close()


def test_approvers_whose_password_an_administrator_chose(visitor, kms):
    new, settled = Person(kms, "ACCOUNTMEMBER", keeps_password=True), Person(kms, "ACCOUNTMEMBER")
    group = kms.ask("POST", "/sys/v1/groups", {"name": "root-ca"})["group_id"]
    page = visitor.page
    warning = page.get_by_text(f"An administrator chose the password of {new.email}, so they cannot vote")
    visitor.go(f"groups/{group}", "root-ca")
    visitor.click("Require approvals")
    for person in (new, settled):
        page.get_by_label("Approver").fill(person.email)
        visitor.click("Add")
    expect(warning).to_be_visible()
    visitor.inspect("policy-form")
    visitor.click("Save")
    expect(page.get_by_text("2 of 2 must approve")).to_be_visible()
    expect(warning).to_be_visible()
    expect(page.get_by_text(f"Approvers: none → {new.email} (user), {settled.email} (user)")).to_be_visible()
    visitor.inspect("group")
    kms.ask("POST", "/sys/v1/approval_requests", {"method": "DELETE", "operation": f"/sys/v1/groups/{group}"})
    visitor.go("approvals", "Approvals")
    expect(warning).to_be_visible()
    for place in ("groups", "users"):
        visitor.go(place, place.title())
        expect(page.get_by_role("row", name="Password set by an administrator")).to_contain_text(new.email)
        visitor.inspect(f"{place}-list")
