"""Names are text, whoever has chosen them and wherever they stand."""

import csv
import io
import json
from contextlib import closing

import pytest
from playwright.sync_api import expect

from backends.reported_fleet import ReportedFleet

pytestmark = pytest.mark.slow

NAMES = [
    "<img src=x onerror=document.title='gotcha'>",
    "مفتاح الخادم",
    '=HYPERLINK("https://example.com","me")',
    "q" * 255,
]


@pytest.fixture
def named(kms):
    """An object and an app of each name."""
    group = kms.ask("POST", "/sys/v1/groups", {"name": NAMES[0]})["group_id"]
    keys = [
        kms.ask("POST", "/crypto/v1/keys", {"name": name, "obj_type": "AES", "key_size": 256, "group_id": group})["kid"]
        for name in NAMES
    ]
    apps = [kms.ask("POST", "/sys/v1/apps", {"name": name, "add_groups": [group]})["app_id"] for name in NAMES]
    yield group
    for kid in keys:
        kms.read("DELETE", f"/crypto/v1/keys/{kid}?now=true")
    for app in apps:
        kms.read("DELETE", f"/sys/v1/apps/{app}")
    kms.read("DELETE", f"/sys/v1/groups/{group}")


def test_names_stay_text(visitor, named):
    page = visitor.page
    for place, title in (("keys", "Security Objects"), ("apps", "Apps")):
        for name in NAMES:
            visitor.go(f"{place}?group={named}", title)
            page.get_by_role("link", name=name, exact=True).click()
            expect(page.locator("main h1")).to_have_text(name)
            expect(page).to_have_title(f"{name} – kmsd")
            visitor.complete()
            root = "document.documentElement"
            assert page.evaluate(f"{root}.scrollWidth <= {root}.clientWidth")
    for place, title in (("groups", "Groups"), ("audit", "Audit Log")):
        visitor.go(place, title)
        visitor.complete()
        expect(page.locator("main table").get_by_text(NAMES[0]).first).to_be_visible()
    assert page.locator("main img").count() == 0


def test_names_stay_text_in_files(visitor, named):
    visitor.go(f"keys?group={named}", "Security Objects")

    def saved(kind: str) -> str:
        visitor.page.get_by_role("button", name="Export").click()
        with visitor.page.expect_download() as download:
            visitor.page.get_by_role("menuitem", name=kind).click()
        return download.value.path().read_text(encoding="utf-8-sig")

    rows = list(csv.DictReader(io.StringIO(saved("CSV"))))
    # A spreadsheet would run what begins like a formula.
    assert sorted(row["name"] for row in rows) == sorted(f"'{name}" if name[0] == "=" else name for name in NAMES)
    assert {row["group"] for row in rows} == {NAMES[0]}
    records = [json.loads(line) for line in saved("JSON").splitlines()]
    assert sorted(record["name"] for record in records) == sorted(NAMES)


@pytest.mark.parametrize("width", [360, 1280])
def test_reports_stay_text(visitor, kms, width):
    page = visitor.page
    page.set_viewport_size({"width": width, "height": 720})

    def expect_text(text: str):
        visitor.complete()
        expect(page.locator("main").get_by_text(text).locator("visible=true").first).to_be_visible()
        assert page.locator("main img, dialog img").count() == 0
        frames = "[document.documentElement, ...document.querySelectorAll('.table, dialog')]"
        assert page.evaluate(f"{frames}.every((one) => one.scrollWidth <= one.clientWidth)"), page.url

    with closing(ReportedFleet(kms, f"reports {width}")) as fleet:
        site = fleet.add_site(f"{width}.example.com", chain=None)
        server = fleet.add_server(f"server {width}")
        for text in (*NAMES, "a&host=b#c?d"):
            claims = dict.fromkeys(("name", "serial", "state", "cause", "public_key"), text)
            claims |= {"failure": True, "not_after": 253_402_300_799}
            entries = [site.entry(**claims), site.entry(key=text, **claims)]
            server.report(entries, host=text, version=text, problem=text)
            visitor.go(f"fleet?show=servers&group={fleet.group_id}", "Sites & Servers")
            expect_text(text)
            page.get_by_role("row").filter(has_text=text).get_by_role("link").click()
            expect(page.locator("main h1")).to_have_text(server.name)
            expect_text(text)
            page.locator("tbody a").click()
            expect(page.get_by_role("heading", name="Servers")).to_be_visible()
            expect_text(text)
        visitor.go(f"fleet?group={fleet.group_id}", "Sites & Servers")
        expect_text(NAMES[0])
        visitor.go(f"keys/{fleet.admin('POST', '/crypto/v1/keys/info', {'name': site.key})['kid']}", site.key)
        visitor.click("Disable")
        expect(page.get_by_role("dialog")).to_contain_text(NAMES[0])
        expect_text(site.key)
