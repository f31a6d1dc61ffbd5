"""Two-factor authentication in the console, with codes from OATH Toolkit."""

import pytest
from playwright.sync_api import expect

from clients.authenticator import Authenticator, scan
from clients.browser import PASSWORD, Visitor
from kmsd_checks.people import Person

pytestmark = pytest.mark.slow


def enter_code(visitor, code):
    visitor.page.get_by_label("Authentication code").fill(code)
    visitor.page.keyboard.press("Enter")


def enroll(visitor, tmp_path) -> tuple[Authenticator, list[str]]:
    page = visitor.page
    page.get_by_role("img", name="QR code").screenshot(path=tmp_path / "qr.png")
    app = Authenticator(scan(tmp_path / "qr.png"))
    assert page.locator(".secret code").inner_text().replace(" ", "") == app.secret
    visitor.inspect("enrollment")
    page.get_by_label("Code from the app").fill(app.wrong())
    visitor.click("Confirm")
    expect(page.get_by_text("The code is wrong")).to_be_visible()
    page.get_by_label("Code from the app").fill(app.next())
    visitor.click("Confirm")
    with page.expect_download() as download:
        visitor.click("Download")
    visitor.inspect("recovery-codes")
    visitor.click("I have saved them")
    expect(page.get_by_role("dialog", name="Recovery codes")).to_have_count(0)
    return app, download.value.path().read_text().split()


def test_enrollment_login_recovery_and_replay(browser, kms, tmp_path):
    person = Person(kms, "ACCOUNTAUDITOR")
    visitor = Visitor(browser, kms, color_scheme="dark")
    page = visitor.page
    visitor.sign_in(person.email)
    visitor.click("Set up two-factor authentication")
    page.get_by_label("Current password").fill(PASSWORD)
    visitor.click("Continue")
    app, recovery_codes = enroll(visitor, tmp_path)
    expect(page.get_by_text("Only a password protects")).to_be_hidden()
    visitor.complete()

    used = app.code_at(app.step)
    for code in (app.next(), *recovery_codes[:2]):
        visitor.click("Sign out")
        visitor.enter_password(person.email)
        expect(page.get_by_label("Authentication code")).to_be_focused()
        enter_code(visitor, used)
        expect(page.get_by_role("alert")).to_contain_text("already used")
        assert visitor.context.cookies() == []
        if code == recovery_codes[1]:
            visitor.inspect("sign-in")
        enter_code(visitor, code)
        if code == recovery_codes[1]:
            expect(page.get_by_text("Recovery codes left: 8.")).to_be_visible()
        visitor.complete()
        used = code

    visitor.turn_to("Users")
    visitor.click("My second factor")
    page.get_by_role("radio", name="Turn off").check(force=True)
    page.get_by_label("Current password").fill(PASSWORD)
    visitor.inspect("own-second-factor")
    enter_code(visitor, recovery_codes[2])
    expect(page.locator("dialog.signin")).to_be_visible()
    visitor.sign_in(person.email)
    visitor.expect_refusals(400, 401)
    visitor.close()


def test_an_administrator_requires_and_resets_it(browser, kms, tmp_path):
    boss, member = Person(kms, "ACCOUNTADMINISTRATOR"), Person(kms, "ACCOUNTMEMBER", keeps_password=True)
    admin, other = Visitor(browser, kms), Visitor(browser, kms)
    admin.sign_in(boss.email)
    admin.turn_to("Users")
    admin.click("My second factor")
    admin.page.get_by_label("Current password").fill(PASSWORD)
    admin.click("Continue")
    enroll(admin, tmp_path)
    admin.go("users", "Users")
    admin.click("Require it")
    admin.click("Require")
    expect(admin.page.get_by_text("is required in this account")).to_be_visible()

    other.page.goto(other.url)
    other.enter_password(member.email)
    enroll(other, tmp_path)
    other.choose_password(new="my own password")
    other.complete()
    admin.go("users", "Users")
    admin.inspect("users")
    admin.act(member.email, "Reset two-factor authentication…")
    admin.click("Reset")
    expect(admin.page.get_by_role("row").filter(has_text=member.email)).to_contain_text("Off")
    other.turn_to("Apps")
    other.enter_password(member.email, "my own password")
    expect(other.page.get_by_text("Your account requires a second factor.")).to_be_visible()

    admin.click("Make it optional")
    admin.click("Make optional")
    expect(admin.page.get_by_text("is optional in this account")).to_be_visible()
    kms.run_kmsctl("login", "--user", kms.admin, "--password-file", kms.password_file)
    for visitor in (admin, other):
        visitor.expect_refusals(400, 401)
        visitor.close()
