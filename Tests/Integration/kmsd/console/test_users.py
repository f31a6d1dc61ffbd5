"""Users: made, invited, given roles, disabled and removed; everybody's own password."""

import pytest
from playwright.sync_api import expect

from clients.browser import PASSWORD, Visitor, tab_to
from kmsd_checks.people import Person, sign_in

pytestmark = pytest.mark.slow


def test_a_new_user_signs_in_with_what_the_administrator_hands_over(browser, visitor, kms):
    page = visitor.page
    group = kms.ask("POST", "/sys/v1/groups", {"name": "<i>tills</i>"})["group_id"]
    visitor.go("users", "Users")
    page.get_by_role("button", name="New user").click()
    page.get_by_label("Email", exact=True).fill("new@example.com")
    page.get_by_label("Add a group").select_option(label="<i>tills</i>")
    page.get_by_label("Role in <i>tills</i>").select_option("auditor")
    page.get_by_role("button", name="Save").click()
    words = dict(line.split(": ") for line in visitor.copy("Copy").splitlines()[1:])
    page.get_by_role("button", name="I have sent them").click()
    expect(page.locator("dialog")).to_have_count(0)
    assert words["Password"] not in page.content()
    expect(page.get_by_role("row", name="new@example.com")).to_contain_text("<i>tills</i> (auditor)")
    (user,) = kms.ask("GET", "/sys/v1/users?user_email=new@example.com")
    assert user["groups"] == {group: ["GROUPAUDITOR"]} and "ACCOUNTMEMBER" in user["account_role"]

    other = Visitor(browser, kms)
    other.enter_password(words["Email"], words["Password"])
    other.choose_password(words["Password"], words["Password"])
    expect(other.page.get_by_role("alert")).to_contain_text("same as the current one")
    other.page.reload()
    expect(other.page.get_by_label("Current password")).to_be_focused()
    other.page.keyboard.press("Escape")
    other.inspect("first-password")
    other.choose_password(words["Password"])
    other.complete()
    assert "password_set_by_administrator" not in kms.ask("GET", f"/sys/v1/users/{user['user_id']}")

    # A reset signs the user out, and the prompt returns.
    kms.ask("PATCH", f"/sys/v1/users/{user['user_id']}", {"user_password": PASSWORD})
    other.turn_to("Groups")
    other.enter_password(words["Email"])
    other.choose_password()
    expect(other.page.locator("dialog")).to_have_count(0)
    other.expect_refusals(401)
    other.go("users", "Users")
    expect(other.page.locator("tbody th")).to_contain_text(["new@example.com"])
    expect(other.page.get_by_role("button", name="New user")).to_have_count(0)
    other.close()


def test_roles_end_at_once(browser, visitor, kms):
    person = Person(kms, "ACCOUNTADMINISTRATOR")
    other = Visitor(browser, kms)
    other.sign_in(person.email)
    other.go("users", "Users")
    other.page.get_by_role("button", name="New user").click()
    other.page.get_by_label("Email", exact=True).fill("friend@example.com")

    visitor.go("users", "Users")
    page = visitor.page
    visitor.act(person.email, "Change role…")
    page.get_by_label("Role", exact=True).select_option("Auditor")
    page.get_by_role("button", name="Save").click()
    expect(page.get_by_role("row", name=person.email)).to_contain_text("Auditor")
    assert "ACCOUNTAUDITOR" in person.look()["account_role"]

    # What the page still offers, the KMS refuses, and its sentence says who may do it.
    other.page.get_by_role("button", name="Save").click()
    refusal = other.page.get_by_role("alert").filter(has_text="it needs the session of an administrator of the account")
    expect(refusal).to_be_visible()
    other.expect_refusals(403)
    other.close()

    visitor.act(person.email, "Remove…")
    page.get_by_role("button", name="Disable instead").click()
    expect(page.get_by_role("row", name=person.email)).to_contain_text("Disabled")
    assert "STATEDISABLED" in person.look()["account_role"]
    visitor.act(person.email, "Remove…")
    page.get_by_label("Type the name to confirm").fill(person.email)
    page.get_by_role("button", name="Remove", exact=True).click()
    expect(page.get_by_role("row", name=person.email)).to_have_count(0)
    assert kms.ask("GET", f"/sys/v1/users?user_email={person.email}") == []


@pytest.fixture
def stranger(kms):
    """Somebody with an account of their own in the same KMS."""
    account = kms.ask("POST", "/sys/v1/accounts", {"name": "Other"})["acct_id"]
    session = sign_in(kms, kms.admin, account=account)
    body = {"user_email": "stranger@example.com", "user_password": PASSWORD, "account_role": ["ACCOUNTADMINISTRATOR"]}
    user = kms.ask("POST", "/sys/v1/users", body, session)
    yield user["user_email"]
    kms.read("DELETE", f"/sys/v1/users/{user['user_id']}", authorization=session)
    kms.read("DELETE", f"/sys/v1/accounts/{account}", authorization=session)


def test_an_invitation(browser, visitor, kms, stranger):
    visitor.go("users", "Users")
    page = visitor.page
    page.get_by_role("button", name="New user").click()
    page.get_by_role("radio", name="Invite from another account").check(force=True)
    page.get_by_label("Email", exact=True).fill(stranger)
    page.get_by_role("button", name="Save").click()
    expect(page.get_by_role("row", name=stranger)).to_contain_text("Invited")

    other = Visitor(browser, kms)
    other.page.goto(other.url)
    other.page.get_by_label("Email", exact=True).fill(stranger)
    other.page.get_by_label("Password").fill(PASSWORD)
    other.page.get_by_role("button", name="Sign in").click()
    other.page.get_by_role("button", name="Test – accept the invitation").click()
    other.choose_password()
    expect(other.page.get_by_text("You are not in a group yet")).to_be_visible()
    other.close()
    page.reload()
    expect(page.get_by_role("row", name=stranger)).to_contain_text("Enabled")


def test_my_own_password_by_keyboard(browser, kms):
    person = Person(kms, "ACCOUNTAUDITOR")
    visitor = Visitor(browser, kms)
    visitor.sign_in(person.email)
    visitor.go("users", "Users")
    page = visitor.page
    tab_to(page, page.get_by_role("button", name="Change my password"))
    page.keyboard.press("Enter")
    expect(page.get_by_label("Current password")).to_be_focused()

    def enter(*words: str):
        for word in words:
            page.keyboard.press("Control+A")
            page.keyboard.type(word)
            page.keyboard.press("Tab")
        page.keyboard.press("Shift+Tab")
        page.keyboard.press("Enter")

    enter("not mine", "a better one", "a better one")
    # A wrong password is no end of the session.
    expect(page.get_by_role("alert").filter(has_text="Authentication failed")).to_be_visible()
    page.get_by_label("Current password").focus()
    enter(PASSWORD, "a better one", "a better one")
    expect(page.get_by_text("Your password was changed.")).to_be_visible()
    assert sign_in(kms, person.email, "a better one")
    visitor.expect_refusals(401)
    visitor.close()


def test_an_administrator_needs_the_current_password(visitor, kms):
    visitor.page.set_viewport_size({"width": 390, "height": 844})
    visitor.go("users", "Users")
    row = visitor.page.get_by_role("rowheader", name=kms.admin)
    expect(row.get_by_text("Enabled Administrator · two-factor off")).to_be_visible()
    visitor.click(f"Actions for {kms.admin}")
    visitor.page.get_by_role("menuitem", name="password").click()
    expect(visitor.page.get_by_label("Current password")).to_be_focused()
