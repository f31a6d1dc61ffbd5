"""Pages of the console: how long kmsd takes for all that a browser asks it for one of them."""

import shutil
from collections.abc import Callable

from playwright.sync_api import sync_playwright

from filling import Log
from growing.measure import LINEAR, Measure, Stage
from servers import PASSWORD, Failure


def requests(stage: Stage, place: str) -> list[str]:
    """What Chromium asks the API for when an administrator opens a page."""
    program = shutil.which("chromium")
    if program is None:
        raise Failure("chromium is missing: run `make bench-packages`.")
    origin = f"https://localhost:{stage.kms.port}"
    asked: list[str] = []
    with sync_playwright() as playwright:
        only_here = "--host-resolver-rules=MAP * ~NOTFOUND , EXCLUDE localhost"
        page = playwright.chromium.launch(executable_path=program, args=[only_here]).new_page(ignore_https_errors=True)
        page.on("request", lambda request: asked.append(request.url) if request.method == "GET" else None)
        page.goto(f"{origin}/console/#/{place}")
        page.get_by_label("Email").fill("admin@localhost")
        page.get_by_label("Password").fill(PASSWORD)
        page.get_by_role("button", name="Sign in").click()
        page.locator("main:not([aria-busy]) h1").wait_for()
        page.locator("[aria-busy]").first.wait_for(state="detached")
        if page.locator("main .problem:visible").count() > 0:
            raise Failure(f"the console's page {place} says: {page.locator('main').inner_text()}")
    return [url.removeprefix(origin) for url in asked if "/v1/" in url]


def whole_page(place: Callable[[Log], str]) -> Callable[[Stage], float]:
    """The requests are timed afterwards, one after the other, because the browser would take the server's cores."""
    return lambda stage: sum(stage.answer(path) for path in requests(stage, place(stage.log)))


def fleet_page(place: str) -> Callable[[Stage], float]:
    return lambda stage: sum(stage.answer(path) for path in requests(stage, place))


PAGES: dict[str, Callable[[Log], str]] = {
    "overview": lambda log: "overview",
    "security objects": lambda log: "keys",
    "search in objects": lambda log: "keys?q=key+0009&state=Active",
    "unused keys": lambda log: "keys?unused=30&sort=lastused_at:asc",
    "a busy object": lambda log: f"keys/{log.busy[0].key}",
    "an object last used long ago": lambda log: f"keys/{log.quiet.key}",
    "new object": lambda log: "keys/new",
    "apps": lambda log: "apps",
    "unused apps": lambda log: "apps?unused=30&sort=lastused_at:asc",
    "one app": lambda log: f"apps/{log.busy[0].id}",
    "groups": lambda log: "groups",
    "one group": lambda log: f"groups/{log.busy[0].group}",
    "users": lambda log: "users",
    "approvals": lambda log: "approvals",
    "audit log": lambda log: "audit",
    "audit log, filtered": lambda log: f"audit?actor={log.quiet.id}&outcome=refused",
    "audit log with totals": lambda log: "audit?what=use&time=day",
}

MEASURES: list[Measure] = [
    Measure(f"Console: {what}", "objects", whole_page(place), " ms", LINEAR) for what, place in PAGES.items()
] + [
    Measure(f"Fleet: the console's {what}", "reported sites", fleet_page(place), " ms", LINEAR)
    for what, place in {"overview": "overview", "sites and servers": "fleet"}.items()
]
