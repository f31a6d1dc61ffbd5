"""Sessions of the console: halves of a token, forms that survive the end, an address that asks for no certificate."""

import http.client
import ssl

import pytest
from playwright.sync_api import expect

from clients.browser import Visitor
from kms import RSA_KEY, running_kms
from processes import free_port, run

pytestmark = pytest.mark.slow

ACCOUNTS = "/sys/v1/users/accounts"


def status(port: int, method: str, path: str, token: str | None = None, cookie: str | None = None) -> int:
    """What a client gets that is no browser."""
    trust = ssl.create_default_context()
    trust.check_hostname, trust.verify_mode = False, ssl.CERT_NONE
    connection = http.client.HTTPSConnection("localhost", port, context=trust, timeout=60)
    headers = {"Authorization": f"Bearer {token}" if token else None, "Cookie": cookie}
    connection.request(method, path, headers={name: value for name, value in headers.items() if value})
    answer = connection.getresponse().status
    connection.close()
    return answer


def halves(visitor: Visitor) -> tuple[str, str]:
    """What the browser keeps: the page's half, and the cookie with the other one."""
    (cookie,) = visitor.context.cookies()
    assert cookie["name"] == f"__Host-kmsd-{visitor.kms.port}"
    assert cookie["httpOnly"] and cookie["secure"] and cookie["sameSite"] == "Strict"
    token = visitor.page.evaluate("JSON.parse(localStorage.getItem('kmsd session')).token")
    return token, f"{cookie['name']}={cookie['value']}"


def test_half_a_token_is_worth_nothing(visitor):
    token, cookie = halves(visitor)
    port = visitor.kms.port
    assert status(port, "GET", ACCOUNTS, token, cookie) == 200
    assert status(port, "GET", ACCOUNTS, token) == 401
    assert status(port, "GET", ACCOUNTS, None, cookie) == 401
    assert status(port, "GET", ACCOUNTS, cookie.partition("=")[2]) == 401
    # A new tab is signed in, too.
    other = visitor.new_page()
    other.goto(f"{visitor.url}/console/#/apps")
    expect(other.locator("main h1")).to_have_text("Apps")
    visitor.page.get_by_role("button", name="Sign out").click()
    expect(visitor.page.get_by_label("Email")).to_be_focused()
    expect(other.get_by_label("Email")).to_be_visible()
    assert status(port, "GET", ACCOUNTS, token, cookie) == 401
    assert visitor.context.cookies() == []
    assert visitor.page.evaluate("localStorage.getItem('kmsd session')") is None


def test_a_form_survives_the_end_of_the_session(browser, kms):
    visitor = Visitor(browser, kms)
    visitor.sign_in()
    page = visitor.page
    visitor.go("keys/new?way=generate", "New security object")
    page.get_by_label("Name", exact=True).fill("long-thought-about")
    page.get_by_label("Group", exact=True).select_option(label=kms.group)
    assert status(kms.port, "DELETE", "/console/session", *halves(visitor)) == 204
    page.get_by_role("button", name="Generate", exact=True).click()
    expect(page.get_by_text("Your session has expired.")).to_be_visible()
    expect(page.get_by_label("Email")).to_have_value(kms.admin)
    page.get_by_label("Password").fill("wrong")
    page.get_by_role("button", name="Sign in").click()
    expect(page.get_by_role("alert").filter(has_text="Authentication failed")).to_be_visible()
    visitor.sign_in()
    # The request that was refused is made again by itself.
    expect(page.get_by_role("heading", name="long-thought-about")).to_be_visible()
    kms.run_kmsctl("key", "delete", "long-thought-about", "--yes")
    # The browser itself writes a line about each refusal.
    assert all("401" in complaint for complaint in visitor.complaints)
    visitor.complaints.clear()
    visitor.close()


def test_a_warning_comes_before_the_end(browser, kms):
    visitor = Visitor(browser, kms)
    visitor.page.clock.install()
    visitor.sign_in()
    warning = visitor.page.get_by_text("Your session expires within a minute.")
    expect(warning).to_have_count(0)
    visitor.page.clock.fast_forward(850_000)
    expect(warning).to_be_visible()
    visitor.page.get_by_role("button", name="Stay signed in").click()
    expect(warning).to_have_count(0)
    visitor.page.clock.fast_forward(901_000)
    expect(visitor.page.get_by_text("Your session has expired.")).to_be_visible()
    visitor.close()


def asks_for_certificate(port: int) -> bool:
    text = run("openssl", "s_client", "-msg", "-connect", f"localhost:{port}", check=False).stdout.decode(
        errors="replace"
    )
    assert "ServerHello" in text
    return "CertificateRequest" in text


def test_an_address_of_its_own(binaries, browser, tmp_path):
    with running_kms(binaries, tmp_path / "kms") as kms:
        assert asks_for_certificate(kms.port)
        assert status(kms.port, "GET", "/console/") == 200
        kms.stop()
        port = free_port()
        kms.arguments = ["--set", f"console.listen=localhost:{port}"]
        kms.start()
        assert status(kms.port, "GET", "/console/") == status(kms.port, "GET", "/") == 404
        assert asks_for_certificate(kms.port) and not asks_for_certificate(port)
        visitor = Visitor(browser, kms)
        visitor.url = f"https://localhost:{port}"
        visitor.sign_in()
        expect(visitor.page.locator("main h1")).to_have_text("Overview")
        visitor.close()
        kms.stop()
        kms.arguments = ["--set", "console.enabled=false"]
        kms.start()
        assert status(kms.port, "GET", "/console/") == status(kms.port, "POST", "/console/session") == 404


def test_an_auditor_is_offered_no_changes(browser, kms):
    user = {"user_email": "auditor@example.com", "user_password": "another horse battery staple"}
    made = kms.ask("POST", "/sys/v1/users", user | {"account_role": ["ACCOUNTAUDITOR"]})
    visitor = Visitor(browser, kms)
    visitor.enter_password(user["user_email"], user["user_password"])
    visitor.choose_password(user["user_password"])
    visitor.complete()
    for place, title in (("keys", "Security Objects"), ("apps", "Apps")):
        visitor.go(place, title)
        expect(visitor.page.locator("tbody tr").first).to_be_visible()
        expect(visitor.page.locator(".primary")).to_have_count(0)
    visitor.go("keys", "Security Objects")
    visitor.page.get_by_role("link", name=RSA_KEY, exact=True).click()
    expect(visitor.page.get_by_role("heading", name=RSA_KEY)).to_be_visible()
    expect(visitor.page.get_by_role("button", name="Rotate")).to_have_count(0)
    visitor.close()
    kms.read("DELETE", f"/sys/v1/users/{made['user_id']}")
