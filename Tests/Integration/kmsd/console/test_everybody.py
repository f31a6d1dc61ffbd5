"""The console for everybody: both themes, any width, the keyboard alone, and screen readers as far as axe can judge."""

import pytest
from playwright.sync_api import expect

from clients.browser import Visitor, findings, tab_to
from kms import P256_KEY, RSA_KEY

pytestmark = pytest.mark.slow

PAGES = {
    "overview": "Overview",
    "keys": "Security Objects",
    "keys/new": "New security object",
    "apps": "Apps",
    "groups": "Groups",
    "users": "Users",
    "plugins": "Plugins",
    "approvals": "Approvals",
    "audit": "Audit Log",
    "audit?time=custom": "Audit Log",
}


@pytest.mark.parametrize("theme", ["light", "dark"])
def test_axe_finds_nothing(browser, kms, troubled, theme):
    visitor = Visitor(browser, kms, color_scheme=theme, reduced_motion="reduce")
    page = visitor.page
    page.goto(visitor.url)
    expect(page.get_by_label("Email")).to_be_focused()
    found = {"sign in": findings(page)}
    visitor.sign_in()
    for place, title in (PAGES | troubled.pages()).items():
        visitor.go(place, title)
        visitor.complete()
        found[place] = findings(page)
    for place, name in (("keys", RSA_KEY), ("apps", kms.app), ("groups", kms.group)):
        visitor.go(place, PAGES[place])
        page.get_by_role("link", name=name, exact=True).click()
        expect(page.get_by_role("heading", name=name, exact=True)).to_be_visible()
        visitor.complete()
        found[f"one of {place}"] = findings(page)
    visitor.go("apps", "Apps")
    page.get_by_role("button", name=f"Actions for {kms.app}").click()
    expect(page.get_by_role("menuitem", name="Delete…")).to_be_visible()
    found["menu"] = findings(page)
    page.keyboard.press("Escape")
    expect(page.get_by_role("menuitem", name="Delete…")).to_be_hidden()
    page.get_by_role("button", name="New app").click()
    expect(page.get_by_role("dialog")).to_be_visible()
    found["dialog"] = findings(page)
    assert {place: list_ for place, list_ in found.items() if list_} == {}
    visitor.close()


# 640 pixels are 1280 at a zoom of 200 %.
@pytest.mark.parametrize("width", [360, 640, 2560])
def test_nothing_is_cut_off(browser, kms, troubled, width):
    visitor = Visitor(browser, kms, viewport={"width": width, "height": 720})
    visitor.sign_in()
    for place, title in (PAGES | troubled.pages()).items():
        visitor.go(place, title)
        visitor.complete()
        root = "document.documentElement"
        assert visitor.page.evaluate(f"{root}.scrollWidth <= {root}.clientWidth"), f"{place} scrolls sideways"
    if width < 900:
        visitor.page.get_by_role("button", name="Menu").click()
    visitor.turn_to("Security Objects")
    expect(visitor.page.get_by_role("link", name=RSA_KEY, exact=True)).to_be_visible()
    visitor.close()


def test_the_theme_follows_the_system_or_the_switch(browser, kms):
    visitor = Visitor(browser, kms, color_scheme="dark")
    visitor.sign_in()
    page = visitor.page
    background = "getComputedStyle(document.documentElement).backgroundColor"
    dark = page.evaluate(background)
    page.get_by_role("radio", name="Light").check(force=True)
    light = page.evaluate(background)
    assert light != dark
    page.reload()
    expect(page.locator("main h1")).to_be_visible()
    assert page.evaluate(background) == light
    page.get_by_role("radio", name="System").check(force=True)
    assert page.evaluate(background) == dark
    visitor.close()


def press(page, *keys: str):
    for key in keys:
        page.keyboard.press(key)


def test_everything_works_by_keyboard(browser, kms):
    visitor = Visitor(browser, kms)
    page = visitor.page
    page.goto(visitor.url)
    expect(page.get_by_label("Email")).to_be_focused()
    page.keyboard.type(kms.admin)
    page.keyboard.press("Tab")
    page.keyboard.type("correct horse battery staple")
    page.keyboard.press("Enter")
    expect(page.locator("main h1")).to_have_text("Overview")

    tab_to(page, page.get_by_role("navigation").get_by_role("link", name="Apps", exact=True))
    page.keyboard.press("Enter")
    expect(page.locator("main h1")).to_be_focused()
    tab_to(page, page.get_by_role("button", name="New app"))
    page.keyboard.press("Enter")
    expect(page.get_by_label("App name")).to_be_focused()
    page.keyboard.type("by-keyboard")
    tab_to(page, page.get_by_label("Group", exact=True))
    page.keyboard.type(kms.group)
    tab_to(page, page.get_by_role("button", name="Save", exact=True))
    press(page, "Enter")
    expect(page.get_by_role("button", name="Copy API key")).to_be_focused()
    press(page, "Enter")
    expect(page.get_by_role("button", name="Copied")).to_be_focused()
    tab_to(page, page.get_by_role("button", name="I have saved it"))
    press(page, "Enter")
    expect(page.locator("dialog")).to_have_count(0)

    page.keyboard.press("/")
    expect(page.get_by_role("searchbox")).to_be_focused()
    page.keyboard.type("by-key")
    menu = page.get_by_role("button", name="Actions for by-keyboard")
    expect(page.locator("tbody tr")).to_have_count(1)
    tab_to(page, menu)
    press(page, "Enter", "ArrowDown", "ArrowDown")
    expect(page.get_by_role("menuitem", name="Disable")).to_be_focused()
    press(page, "Escape")
    expect(menu).to_be_focused()
    press(page, "Enter", "ArrowUp", "Enter")
    expect(page.get_by_label("Type the name to confirm")).to_be_focused()
    page.keyboard.type("something else")
    press(page, "Enter")
    expect(page.get_by_role("alert").filter(has_text="The name does not match.")).to_be_visible()
    press(page, "Control+A")
    page.keyboard.type("by-keyboard")
    press(page, "Enter")
    expect(page.locator("tbody tr")).to_have_count(0)
    assert "by-keyboard" not in [app["name"] for app in kms.ask("GET", "/sys/v1/apps")]

    visitor.go("keys/new?way=generate", "New security object")
    # The group of the app is chosen already.
    expect(page.get_by_label("Group", exact=True).locator("option:checked")).to_have_text(kms.group)
    tab_to(page, page.get_by_label("Name", exact=True))
    page.keyboard.type("made-by-keyboard")
    press(page, "Enter")
    expect(page.get_by_role("heading", name="made-by-keyboard")).to_be_focused()
    kms.run_kmsctl("key", "delete", "made-by-keyboard", "--yes")
    visitor.close()


def test_a_search_keeps_every_letter(visitor):
    """Answers come while the reader types, and the last one counts."""
    visitor.go("keys", "Security Objects")
    page = visitor.page
    search = page.get_by_role("searchbox")
    search.press_sequentially(P256_KEY, delay=60)
    expect(search).to_have_value(P256_KEY)
    expect(search).to_be_focused()
    expect(page.locator("tbody tr")).to_have_count(1)
    # The address has it, so a link brings the same rows.
    page.reload()
    expect(page.locator("tbody tr")).to_have_count(1)
    page.get_by_role("searchbox").fill("nothing has this name")
    page.get_by_role("button", name="Show all").click()
    expect(page.get_by_role("link", name=RSA_KEY, exact=True)).to_be_visible()
