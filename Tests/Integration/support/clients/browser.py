"""A person at kmsd's console: Debian's Chromium without a window."""

import os
import shutil
from contextlib import contextmanager

from axe_playwright_python.sync_playwright import Axe
from playwright.sync_api import Browser, Locator, Page, expect, sync_playwright

from kms import KMS
from kmsd_checks.people import PASSWORD
from processes import PATIENCE

# Of a choice beside others the words have the frame, not the radio button under them.
FOCUS_IS_VISIBLE = """(() => {
    const one = document.activeElement, seen = one.matches(".segments input") ? one.nextSibling : one;
    return one === document.body || getComputedStyle(seen).outlineStyle !== "none";
})()"""


@contextmanager
def chromium():
    """Reaches nothing but this machine, by the name localhost."""
    # The whole browser would build an invisible window for each visitor, which costs more CPU time than the console.
    program = shutil.which("chromium-headless-shell")
    assert program, "chromium-headless-shell is missing: run `make test-all-packages`."
    expect.set_options(timeout=PATIENCE * 1000)
    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(
            executable_path=program, args=["--host-resolver-rules=MAP * ~NOTFOUND , EXCLUDE localhost"]
        )
        try:
            yield browser
        finally:
            browser.close()


class Visitor:
    """One visit to the console. Whatever the browser complains about, and each request to anything else, is kept."""

    def __init__(self, browser: Browser, kms: KMS, **options):
        self.kms = kms
        self.url = f"https://localhost:{kms.port}"
        self.complaints: list[str] = []
        self.context = browser.new_context(ignore_https_errors=True, **options)
        self.context.set_default_timeout(PATIENCE * 1000)
        self.context.grant_permissions(["clipboard-read", "clipboard-write"], origin=self.url)
        self.page = self.new_page()

    def new_page(self) -> Page:
        page = self.context.new_page()
        page.on("console", lambda message: self.complain(f"{message.text} {message.location['url']}"))
        page.on("pageerror", lambda error: self.complain(f"error: {error}"))
        page.on("request", self._look_at)
        return page

    def complain(self, text: str):
        self.complaints.append(text)

    def _look_at(self, request):
        if not request.url.startswith((f"{self.url}/", f"blob:{self.url}/")):
            self.complain(f"request to {request.url}")

    def enter_password(self, email: str, password: str = PASSWORD):
        if not self.page.url.startswith(self.url):
            self.page.goto(self.url)
        self.page.get_by_label("Email").fill(email)
        self.page.get_by_label("Password").fill(password)
        self.page.get_by_role("button", name="Sign in").click()

    def choose_password(self, current: str = PASSWORD, new: str = "known only to me"):
        """Answers the prompt of the first sign-in."""
        prompt = self.page.get_by_role("dialog", name="Choose your own password")
        for label, text in (("Current password", current), ("New password", new), ("Confirm new password", new)):
            prompt.get_by_label(label, exact=True).fill(text)
        self.click("Change")

    def sign_in(self, email: str = KMS.admin, password: str = PASSWORD):
        self.enter_password(email, password)
        expect(self.page.locator("dialog.signin")).to_have_count(0)
        expect(self.page.locator("main h1")).to_be_visible()

    def go(self, place: str, title: str):
        """To a page by its address, such as `keys?type=RSA`."""
        address = f"{self.url}/console/#/{place}"
        # The page that is shown now may have the same title.
        self.page.evaluate("document.querySelector('main > .view')?.classList.add('before')")
        if self.page.url == address:
            self.page.reload()
        else:
            self.page.goto(address)
        expect(self.page.locator("main:not([aria-busy]) > .view:not(.before) h1")).to_have_text(title)

    def complete(self):
        """Waits until also what comes later is on the page."""
        expect(self.page.locator("main:not([aria-busy]) h1")).to_be_visible()
        expect(self.page.locator("[aria-busy]")).to_have_count(0)

    def click(self, button: str):
        self.page.get_by_role("button", name=button, exact=True).click()

    def inspect(self, name: str):
        """Checks accessibility in both themes. With CONSOLE_PICTURES, it also saves screenshots in that directory."""
        expect(self.page.locator("[aria-busy]")).to_have_count(0)
        for theme in ("light", "dark"):
            self.page.evaluate("theme => { document.documentElement.dataset.theme = theme; }", theme)
            if folder := os.environ.get("CONSOLE_PICTURES"):
                size, is_page = self.page.viewport_size, self.page.locator("dialog").count() == 0
                for suffix, viewport in (("-phone", {"width": 390, "height": 844}), ("", size)):
                    self.page.set_viewport_size(viewport)
                    self.page.screenshot(path=f"{folder}/{name}-{theme}{suffix}.png", full_page=is_page)
            assert findings(self.page) == [], f"{name}, {theme}"

    def copy(self, button: str) -> str:
        """What a button puts into the clipboard."""
        expect(self.page.get_by_role("button", name="Copied", exact=True)).to_have_count(0)
        self.page.get_by_role("button", name=button, exact=True).click()
        expect(self.page.get_by_role("button", name="Copied", exact=True)).to_be_visible()
        return self.page.evaluate("navigator.clipboard.readText()")

    def turn_to(self, title: str):
        """By the navigation at the left."""
        self.page.get_by_role("navigation", name="Console").get_by_role("link", name=title, exact=True).click()

    def act(self, name: str, action: str):
        """An item of the menu that belongs to something."""
        self.page.get_by_role("button", name=f"Actions for {name}", exact=True).click()
        self.page.get_by_role("menuitem", name=action).click()

    def expect_refusals(self, *statuses: int):
        """The browser writes a line of its own about each request that was refused."""
        others = [one for one in self.complaints if not any(f"status of {status}" in one for status in statuses)]
        assert self.complaints and others == [], others
        self.complaints.clear()

    def close(self):
        self.context.close()
        assert not self.complaints, "\n".join(self.complaints)


def findings(page) -> list[str]:
    """What axe has to say about the page as it is now."""
    violations = Axe().run(page).response["violations"]
    return [f"{one['id']}: {node['html'][:200]}" for one in violations for node in one["nodes"]]


def tab_to(page: Page, target: Locator):
    """As people do: until the focus is there. Each stop on the way can be seen."""
    for _ in range(200):
        if target.evaluate("element => element === document.activeElement"):
            return
        page.keyboard.press("Tab")
        assert page.evaluate(FOCUS_IS_VISIBLE), page.evaluate("document.activeElement.outerHTML.slice(0, 200)")
    raise AssertionError(f"Tab does not reach {target}")
