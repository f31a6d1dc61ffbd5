"""The overview: figures that lead to what they count, and the first steps with a new KMS."""

import base64
import re

import pytest
from playwright.sync_api import expect

from clients.browser import Visitor, tab_to
from kms import RSA_KEY, running_kms
from kmsd_checks.people import Person
from pages import page_file

pytestmark = pytest.mark.slow


def test_every_figure_leads_to_what_it_counts(visitor, kms):
    group = kms.ask("GET", "/sys/v1/groups?name=web")[0]["group_id"]
    body = {"name": "known to others", "obj_type": "AES", "key_size": 256, "group_id": group}
    gone = kms.ask("POST", "/crypto/v1/keys", body)["kid"]
    kms.ask("POST", f"/crypto/v1/keys/{gone}/revoke", {"code": "KeyCompromise"})
    total = kms.ask("GET", "/crypto/v1/keys?limit=0&with_metadata=true")["metadata"]["total_count"]
    visitor.go("overview", "Overview")
    page = visitor.page
    figures = page.locator("a.figure")
    expect(figures.filter(has_text="security objects")).to_have_text(f"{total}security objects")
    leads_to = {
        "security object": "Security Objects",
        "app": "Apps",
        "within 30 days": "Security Objects",
        "compromised": "Security Objects",
        "to review": "Approvals",
    }
    expect(figures).to_have_count(len(leads_to))
    for words, title in leads_to.items():
        visitor.complete()
        figure = figures.filter(has_text=re.compile(f"^[0-9,]+.*{words}s?$"))
        count = figure.locator("strong").inner_text()
        figure.click()
        expect(page.locator("main:not([aria-busy]) h1")).to_have_text(title)
        if words == "compromised":
            expect(page.get_by_role("link", name="known to others", exact=True)).to_be_visible()
            expect(page.locator("tbody tr")).to_have_count(int(count))
        visitor.go("overview", "Overview")
    kms.ask("DELETE", f"/crypto/v1/keys/{gone}")


def test_refusals_and_certificates_need_no_search(visitor, kms):
    auditor = Person(kms, "ACCOUNTAUDITOR")
    kid = kms.json("key", "show", RSA_KEY)["kid"]
    assert auditor.is_refused("DELETE", f"/crypto/v1/keys/{kid}")
    visitor.go("overview", "Overview")
    refused = visitor.page.get_by_role("row", name=auditor.email)
    expect(refused.locator("strong")).to_have_text(re.compile("It needs an administrator"))
    visitor.page.get_by_role("link", name=RSA_KEY.replace("-key", "-cert")).click()
    expect(visitor.page.locator("main h1")).to_have_text(RSA_KEY.replace("-key", "-cert"))


def test_first_steps_of_a_new_kms(browser, binaries, tmp_path):
    with running_kms(binaries, tmp_path / "kms") as kms:
        visitor = Visitor(browser, kms)
        visitor.sign_in()
        page = visitor.page
        steps = page.locator(".steps li")
        expect(steps).to_have_count(3)
        expect(page.get_by_text("No key was used in the last 7 days.")).to_be_visible()
        for command in steps.locator("code").all_inner_texts():
            assert command in page_file("nginx.md").read_text()
        tab_to(page, page.get_by_role("link", name="Create an app"))
        page.keyboard.press("Enter")
        expect(page.locator("main h1")).to_have_text("Apps")

        kms.run_kmsctl("group", "create", "web")
        kms.run_kmsctl("app", "create", "shop", "--group", "web")
        visitor.go("overview", "Overview")
        expect(page.locator(".steps .done")).to_have_count(1)
        kms.run_kmsctl("key", "generate", "shop-key", "--type", "ec", "--curve", "P-256", "--group", "web")
        key = kms.run_kmsctl("app", "show-key", "shop").stdout.decode().strip()
        body = {"key": {"name": "shop-key"}, "hash_alg": "SHA256", "data": base64.b64encode(b"x").decode()}
        kms.ask("POST", "/crypto/v1/sign", body, f"Basic {key}")
        page.reload()
        expect(page.get_by_role("link", name="shop-key")).to_be_visible()
        expect(steps).to_have_count(0)
        expect(page.locator(".ranking li").first).to_have_text("shop-key1")
        expect(page.get_by_role("img", name=re.compile("Usage of all keys: [1-9]"))).to_be_visible()
        visitor.close()
