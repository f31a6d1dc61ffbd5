"""The overview is healthy only while sites and servers are, and warns of no expiry that does not matter."""

import base64
import json
import time
from contextlib import closing

import pytest
from playwright.sync_api import expect

from backends.reported_fleet import DAY, ReportedFleet
from clients.browser import Visitor
from kmsd_checks.fake_clock import own_clock
from kmsd_checks.troubled_fleet import HOUR
from processes import run, wait_until

pytestmark = pytest.mark.slow

NO_EXPIRY = "No keys or certificates expire within 30 days."


@pytest.fixture
def kms(empty_kms):
    return empty_kms


@pytest.fixture
def clock(kms, tmp_path):
    with own_clock(kms, tmp_path) as made:
        yield made


@pytest.fixture
def fleet(kms, clock):
    with closing(ReportedFleet(kms)) as made:
        yield made


def expect_overview(visitor: Visitor, *troubles: str):
    page = visitor.page
    visitor.go("overview", "Overview")
    visitor.complete()
    expect(page.locator(".troubles strong")).to_have_text(list(troubles))
    expect(page.locator(".health .badge")).to_have_text("Needs attention" if troubles else "Healthy")
    if troubles:
        expect(page.get_by_text(NO_EXPIRY)).to_have_count(0)


def expiring_soon(visitor: Visitor):
    return visitor.page.locator(".panel", has_text="Expiring soon").get_by_role("listitem")


def test_a_failed_backup(visitor, kms, tmp_path):
    kms.fail_a_backup()
    visitor.page.reload()
    expect(visitor.page.get_by_text("Backup: the last backup has failed.")).to_be_visible()
    expect(visitor.page.locator(".health .badge")).to_have_text("Needs attention")
    run(kms.program, "backup", "--data", kms.data, tmp_path / "backup")
    visitor.page.reload()
    expect_overview(visitor)


def test_status_has_the_same_findings(fleet, visitor, kms):
    fleet.add_site("shop.example.com")
    reported = {"question": "failover", "level": "failure", "subjects": [], "detail": "kms2 cannot sign"}
    fleet.add_server("web1").report(findings=[reported])
    expect_overview(visitor, "1 server reports a failure.", "1 site has no renewer.")
    answers = json.loads(kms.run_kmsctl("status", "--json", check=False).stdout)["answers"]
    problems = [one for answer in answers for one in answer["findings"] if one["level"] in ("warning", "failure")]
    assert [one["question"] for one in problems] == ["renewal", "failover", "backup", "backup"]
    for finding in problems:
        expect(visitor.page.locator("main")).to_contain_text(finding["remedy"].replace("`", ""))


def test_a_warning_is_no_denied_request(visitor, kms):
    """A restore has such records. Here, one is added to kmsd's response."""
    wrong_password = base64.b64encode(f"{kms.admin}:wrong".encode()).decode()
    assert kms.send("POST", "/sys/v1/session/auth", authorization=f"Basic {wrong_password}")[0] == 401
    kms.settle()
    body = kms.ask("GET", "/sys/v1/logs?severity=WARNING")
    refusal = body["hits"][0]
    warning = refusal["_source"] | {"message": "Restored from a backup", "outcome": "success"}
    body["hits"] = [refusal | {"_source": warning}, refusal]
    visitor.page.route("**/sys/v1/logs?severity=WARNING*", lambda route: route.fulfill(json=body))
    visitor.page.reload()
    panel = visitor.page.locator(".panel", has_text="Denied requests")
    expect(panel.locator("tbody tr")).to_have_count(1)
    expect(panel).not_to_contain_text("Restored")


def test_the_empty_page_shows_the_first_commands(visitor):
    visitor.turn_to("Sites & Servers")
    expect(visitor.page.get_by_role("heading", name="No sites or servers yet")).to_be_visible()
    assert visitor.copy("Copy commands").splitlines() == [
        "kmsctl renewer setup --group NAME --acme-email ADDRESS",
        "kmsctl server add NAME --group NAME",
        "kmsctl site add NAME",
    ]
    visitor.inspect("fleet-empty")


def test_each_trouble_of_a_machine_ends_the_health(clock, fleet, visitor):
    site = fleet.add_site("shop.example.com")
    expect_overview(visitor, "1 site has no renewer.")
    web1, renewer = fleet.add_server("web1"), fleet.add_renewer()
    renewer.report()
    web1.report()
    expect_overview(visitor)
    expect(visitor.page.get_by_text(NO_EXPIRY)).to_be_visible()

    web1.report([site.entry(fleet.issue(site, age_days=85))])
    expect_overview(visitor, "1 server is stale.")
    expect(expiring_soon(visitor)).to_have_text(["shop.example.comin 5 days"])
    expect(visitor.page.locator(".figure", has_text="30 days")).to_have_text(["1site with under 30 days left"])
    web1.report([site.entry(fleet.issue(site, age_days=93))])
    expect_overview(visitor, "1 site has an expired certificate.", "1 server is stale.")
    expect(expiring_soon(visitor)).to_have_text(["shop.example.com3 days ago"])
    web1.report(problem="nginx -t fails")
    expect_overview(visitor, "1 server reports a failure.")
    web1.report()
    renewer.report([site.entry(state="failed", failure=True, cause="rate limit")])
    expect_overview(visitor, "1 renewer is failing.")
    visitor.go(f"fleet/site?key={site.key}", "shop.example.com")
    expect(visitor.page.locator(".banner")).to_contain_text("Renewal failed.")
    expect(visitor.page.locator(".facts")).to_contain_text("rate limit")

    clock.advance(-HOUR)
    renewer.report()
    web1.report()
    clock.advance(HOUR)
    expect_overview(visitor, "1 renewer has stopped.", "1 server is silent.")
    visitor.go("fleet", "Sites & Servers")
    expect(visitor.page.locator("tbody .badge")).to_have_text("Renewer stopped")
    renewer.report()
    web1.report()
    # The reader returns to the tab.
    visitor.page.evaluate("document.dispatchEvent(new Event('visibilitychange'))")
    expect(visitor.page.locator("tbody .badge")).to_have_text("Current")
    expect(visitor.page.locator(".banner")).to_have_count(0)


def test_only_the_served_expiry_matters_if_the_server_renews(fleet, visitor):
    page = visitor.page
    site = fleet.add_site("single.example.com", renewal="server", adopted_by="web1", age_days=85)
    web1 = fleet.add_server("web1")
    web1.report([site.entry(own_certificate=True)])
    expect_overview(visitor, "1 site has a certificate that expires soon.")
    expect(expiring_soon(visitor)).to_have_text(["single.example.comin 5 days"])

    renewed = site.entry(fleet.issue(site, age_days=10), own_certificate=True)
    web1.report([renewed])

    def is_counted() -> bool:
        expect_overview(visitor)
        expect(page.get_by_text(NO_EXPIRY)).to_be_visible()
        return page.locator(".figure.warn").count() > 0

    wait_until(lambda: not is_counted(), "kmsd has noted the served expiry")
    kids = [fleet.admin("POST", "/crypto/v1/keys/info", {"name": name}) for name in (site.key, f"{site.key}-cert")]
    places = {f"keys/{one['kid']}": one["name"] for one in kids}
    places |= {"keys": "Security Objects", "keys?type=CERTIFICATE": "Security Objects", "fleet": "Sites & Servers"}
    for place, title in (places | {f"fleet/site?key={site.key}": site.names[0]}).items():
        visitor.go(place, title)
        visitor.complete()
        expect(page.locator("main")).to_contain_text("in 80 days")
        expect(page.locator("main")).not_to_contain_text("in 5 days")

    fleet.add_server("web2").report([renewed])
    expect_overview(visitor, "1 site is renewed for only one of its servers.")


def test_a_rotated_key_has_its_certificate_on_the_server(fleet, visitor):
    site = fleet.add_site("single.example.com", renewal="server", adopted_by="web1", age_days=85)
    key = fleet.admin("POST", "/crypto/v1/keys/rekey", {"name": site.key})
    site.public_key = base64.b64decode(key["pub_key"])
    fleet.add_server("web1").report([site.entry(fleet.issue(site, age_days=10), own_certificate=True)])
    main = visitor.page.locator("main")
    for place, title, words in (
        (f"keys/{key['kid']}", site.key, "on the web server, not in the KMS"),
        ("keys", "Security Objects", "in 80 days"),
    ):
        visitor.go(place, title)
        visitor.complete()
        expect(main).to_contain_text(words)
        expect(main).not_to_contain_text("no certificate", ignore_case=True)
        expect(main).not_to_contain_text("in 5 days")


def test_a_placeholder_does_not_expire(fleet, visitor):
    page = visitor.page
    fleet.now = lambda: time.time() - 360 * DAY
    site = fleet.add_site("new.example.com", renewal="manual", chain="placeholder")
    fleet.add_server("web1").report()
    expect_overview(visitor, "1 site has no certificate yet.")
    expect(expiring_soon(visitor)).to_have_count(0)
    key = fleet.admin("POST", "/crypto/v1/keys/info", {"name": site.key})["kid"]
    places = {f"keys/{key}": site.key, "keys?type=CERTIFICATE": "Security Objects"}
    places |= {f"fleet/site?key={site.key}": site.names[0]}
    for place, title in places.items():
        visitor.go(place, title)
        visitor.complete()
        expect(page.locator("main")).to_contain_text("placeholder")
        expect(page.locator("main")).not_to_contain_text("in 5 days")
