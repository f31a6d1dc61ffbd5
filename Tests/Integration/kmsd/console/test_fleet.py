"""Sites & Servers: a real kmsd's judgement of simulated reports, in lists, details and dialogs."""

import base64
import json
import re
import shlex
from contextlib import closing

import pytest
from playwright.sync_api import expect

from backends.reported_fleet import ReportedFleet, serial
from kmsd_checks.troubled_fleet import CAUSE

pytestmark = pytest.mark.slow

TITLE = "Sites & Servers"


def names(page):
    return page.locator("tbody th a")


def open_key(visitor, kms, name: str):
    visitor.go(f"keys/{kms.ask('POST', '/crypto/v1/keys/info', {'name': name})['kid']}", name)
    visitor.complete()


@pytest.fixture
def other(kms, troubled, request):
    """Another group. Its sites and servers stay, so tests of the lists choose their group."""
    with closing(ReportedFleet(kms, request.node.name)) as fleet:
        yield fleet


def test_the_renewers_record_is_no_key(visitor, kms, other):
    other.add_renewer()
    key = other.add_site("unused.example.com").key
    visitor.go(f"keys?group={other.group_id}", "Security Objects")
    expect(names(visitor.page)).to_have_text([key, "certificate"])
    open_key(visitor, kms, f"{other.group}-renewer")
    expect(visitor.page.get_by_text("kmsctl renewer remove")).to_be_visible()
    expect(visitor.page.locator("main button")).to_have_count(0)


def test_sites_are_listed_with_trouble_first(visitor, troubled):
    page = visitor.page
    visitor.go(f"fleet?group={troubled.group_id}", TITLE)
    expect(names(page)).to_have_text([f"{site}.example.com" for site in ("www", "shop", "mail", "api")])
    expect(page.locator("tbody .badge")).to_have_text(["Failing", "Stale", "Silent server", "Current"])
    cells = page.get_by_role("row", name="api.example.com").get_by_role("cell")
    expect(cells).to_have_text(["Current", "3 current", "in 65 days", "the renewer", serial(troubled.api.certificate)])
    # The stale server's certificate expires first.
    expect(page.get_by_role("row", name="shop.example.com")).to_contain_text("in 32 days")
    visitor.inspect("fleet-sites")
    page.get_by_role("button", name="Expires").click()
    expect(names(page)).to_have_text([f"{site}.example.com" for site in ("shop", "api", "www", "mail")])
    page.get_by_role("searchbox").fill(serial(troubled.mail.certificate).lower())
    expect(names(page)).to_have_text(["mail.example.com"])
    page.get_by_role("searchbox").fill("")
    page.get_by_label("Any status").select_option("stale")
    expect(names(page)).to_have_text(["shop.example.com"])

    names(page).click()
    expect(page.locator("main h1")).to_have_text("shop.example.com")
    expect(names(page)).to_have_text(["web2", "web1", "web3"])
    old, new = serial(troubled.replaced), serial(troubled.shop.certificate)
    expect(page.locator("td .serial")).to_have_text([old, new, new])
    expect(page.locator(".banner")).to_contain_text("kmsctl nginx sync")
    visitor.inspect("fleet-site")
    names(page).first.click()
    expect(page.locator("main h1")).to_have_text("web2")


def test_servers_are_listed_with_trouble_first(visitor, troubled):
    page = visitor.page
    visitor.go(f"fleet?show=servers&group={troubled.group_id}", TITLE)
    expect(names(page)).to_have_text(["web3", "web2", "web4", troubled.renewer.name, "web1"])
    cells = page.get_by_role("row", name="web4.internal").get_by_role("cell")
    expect(cells).to_have_text(["Silent", "1 silent", "1 hour ago", "in 7 months", "1.0.0"])
    visitor.inspect("fleet-servers")
    names(page).first.click()
    expect(page.locator("main h1")).to_have_text("web3")
    expect(names(page)).to_have_text([f"{site}.example.com" for site in ("www", "api", "shop")])
    expect(page.locator("tbody tr").first).to_contain_text(re.compile(f"{CAUSE}.*Failinghandshake-fails"))
    visitor.inspect("fleet-server")

    visitor.go("overview", "Overview")
    expect(page.locator(".troubles .banner").first).to_contain_text(re.compile(f"web3: .*{CAUSE}"))
    visitor.inspect("fleet-overview")
    page.get_by_role("link", name="Show: 1 server is silent.").click()
    expect(names(page)).to_have_text(["web4"])
    for place in ("fleet/site?key=removed", "fleet/server?app=removed"):
        visitor.go(place, "Not found")


def test_each_row_names_its_program(visitor, other):
    site, server = other.add_site("mail.example.org", renewal="manual"), other.add_server("mail1")
    services = [
        site.entry(name=f"mail.example.org ({program})") | {"service": program} for program in ("dovecot", "postfix")
    ]
    server.report([site.entry(), *services])
    programs = ("NGINX", "dovecot", "postfix")
    visitor.go(f"fleet/site?key={site.key}", "mail.example.org")
    expect(visitor.page.locator("tbody th")).to_contain_text([f"mail1{program}" for program in programs])
    visitor.inspect("fleet-programs")
    names(visitor.page).first.click()
    expect(visitor.page.locator("tbody th")).to_contain_text([f"mail.example.org{program}" for program in programs])


def test_clones_have_a_row_each_and_lists_have_pages(visitor, other):
    site, pods = other.add_site("pods.example.com", renewal="manual"), other.add_server("pods")
    for number in range(52):
        pods.report([site.entry(name=f"name-{number}")], host=f"pod-{number}")
    page = visitor.page
    visitor.go(f"fleet?show=servers&group={other.group_id}", TITLE)
    expect(names(page)).to_have_count(50)
    visitor.click("Next")
    expect(page.get_by_text("51–52 of 52")).to_be_visible()
    page.get_by_role("searchbox").fill("pod-51")
    expect(names(page)).to_have_count(1)
    names(page).click()
    expect(page.locator(".facts")).to_contain_text("shared by 52 hosts")
    expect(names(page)).to_have_text(["name-51"])
    open_key(visitor, other.kms, site.key)
    visitor.click("Disable")
    expect(page.get_by_role("dialog")).to_contain_text(re.compile("52 servers use this version: pods on .* 42 more"))


def test_dialogs_name_the_servers_of_a_version(visitor, kms, other):
    site = other.add_site("rotated.example.com", renewal="manual")
    behind, ahead, unused = (other.add_server(name) for name in ("behind", "ahead", "idle"))
    old = kms.ask("POST", "/crypto/v1/keys/info", {"name": site.key})["kid"]
    behind.report()
    unused.report([site.entry(state="unused")])
    site.public_key = base64.b64decode(kms.ask("POST", "/crypto/v1/keys/rekey", {"name": site.key})["pub_key"])
    other.renew(site)
    ahead.report()
    page = visitor.page

    def expect_users(own: str, others: str):
        lines = [f"1 server uses this version: {own}", f"1 server uses another version: {others}", "View the site"]
        expect(page.locator("dialog .users li")).to_have_text(lines)
        page.keyboard.press("Escape")
        expect(page.locator("dialog")).to_have_count(0)

    visitor.go(f"keys/{old}", site.key)
    visitor.click("Disable")
    expect_users("behind", "ahead")
    open_key(visitor, kms, site.key)
    for button in ("Disable", "Rotate"):
        visitor.click(button)
        expect_users("ahead", "behind")
    for action in ("Revoke…", "Delete…", "Destroy the key…"):
        visitor.act(site.key, action)
        expect(page.get_by_role("dialog")).to_be_visible()
        if action == "Revoke…":
            visitor.inspect("fleet-revoke")
        expect_users("ahead", "behind")


@pytest.mark.parametrize("action", ["Revoke…", "Destroy the key…", "Delete now…"])
def test_a_final_step_for_a_served_key_needs_a_second_decision(visitor, kms, other, action):
    page, button = visitor.page, re.split("[ …]", action)[0]
    site = other.add_site(f"{button.lower()}.example.com", renewal="manual")
    other.add_server(server := f"web-{button}").report()
    kid = kms.ask("POST", "/crypto/v1/keys/info", {"name": site.key})["kid"]
    if button == "Delete":
        kms.ask("POST", f"/crypto/v1/keys/{kid}/scheduled_deletion")

    def state() -> tuple[int, bool]:
        status, body = kms.send("GET", f"/crypto/v1/keys/{kid}?show_deleted=true")
        return status, status == 200 and json.loads(body)["state"] == "Active"

    before = state()
    visitor.go(f"keys/{kid}", site.key)
    visitor.act(site.key, action)
    if button != "Revoke":
        page.get_by_label("Type the name to confirm").fill(site.key)
    visitor.click(button)
    expect(page.get_by_text(f"These servers still use it: {server}.")).to_be_visible()
    assert state() == before
    page.get_by_label("Continue even if handshakes fail").check()
    visitor.click(button)
    expect(page.locator("dialog")).to_have_count(0)
    assert state() != before


def test_a_key_can_be_disabled_without_the_reports(visitor, kms, other):
    site = other.add_site("urgent.example.com", renewal="manual")
    page = visitor.page
    page.route(re.compile("/sys/v1/fleet"), lambda route: route.fulfill(status=503, body="Too busy"))
    visitor.go("overview", "Overview")
    expect(page.locator(".health .badge")).to_have_text("Needs attention")
    expect(page.locator(".troubles")).to_have_text("Could not load the servers' reports: Too busy.")
    open_key(visitor, kms, site.key)
    visitor.click("Disable")
    expect(page.get_by_role("dialog")).to_contain_text("Could not check which servers use this key: Too busy.")
    page.get_by_role("dialog").get_by_role("button", name="Disable").click()
    expect(page.get_by_role("button", name="Enable")).to_be_visible()
    visitor.expect_refusals(503)


def test_a_site_has_one_file_and_is_rotated_by_kmsctl(visitor, kms, troubled, other):
    page, key = visitor.page, troubled.shop.key
    open_key(visitor, kms, key)
    file = f"/etc/nginx/kms/{key}.pem"
    assert visitor.copy("Copy nginx configuration") == f"ssl_certificate     {file};\nssl_certificate_key {file};"
    expect(page.locator("main")).not_to_contain_text(f"kms-{key}")
    visitor.inspect("fleet-key")
    visitor.click("Rotate")
    expect(page.locator("dialog pre")).to_have_text(f"kmsctl site rotate {key}")
    expect(page.get_by_role("dialog").get_by_role("button", name="Rotate")).to_have_count(0)
    visitor.inspect("fleet-rotate")

    odd = other.add_site("odd.example.com", key="it's $(odd); x", renewal="manual")
    open_key(visitor, kms, odd.key)
    expect(page.locator("main pre")).to_contain_text(f'"/etc/nginx/kms/{odd.key}.pem";')
    visitor.click("Rotate")
    words = shlex.split(page.locator("dialog pre").inner_text())
    assert words == ["kmsctl", "site", "rotate", "--csr", "site.csr", "--", odd.key]

    # A chain that was imported by hand makes no site.
    open_key(visitor, kms, other.add_site("manual.example.com", renewal=None).key)
    expect(page.get_by_role("button", name="Download key reference")).to_be_visible()
