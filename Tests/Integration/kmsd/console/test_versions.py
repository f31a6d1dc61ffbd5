"""A key is one row, with its versions and certificates inside."""

import base64
import json
import secrets
from urllib.parse import urlencode

import pytest
from playwright.sync_api import expect

from kmsd_checks.people import Person
from processes import run

pytestmark = pytest.mark.slow

KEYS = "/crypto/v1/keys"


class Site:
    """A key with several versions, the oldest first."""

    def __init__(self, kms, name=None, count=3, group=None):
        self.kms, self.name, self.group = kms, name or f"www-{secrets.token_hex(2)}", group or kms.group_id
        body = {"name": self.name, "obj_type": "EC", "elliptic_curve": "NistP256", "group_id": self.group}
        self.versions = [kms.ask("POST", KEYS, body)["kid"]]
        for _ in range(count - 1):
            self.rotate()

    def rotate(self):
        self.versions.append(self.kms.ask("POST", f"{KEYS}/rekey", {"name": self.name})["kid"])

    def certify(self, name, days, replace=False):
        csr = self.kms.ask("POST", f"{KEYS}/{self.versions[-1]}/csr", {"dns_names": ["www.example.com"]})["csr"]
        ca = self.kms.rsa_private_key.with_name("versions-ca.pem")
        run("openssl", "req", "-x509", "-key", self.kms.rsa_private_key, "-subj", "/CN=CA", "-out", ca)
        options = ["-CA", ca, "-CAkey", self.kms.rsa_private_key, "-days", str(days), "-outform", "DER"]
        der = run("openssl", "x509", "-req", *options, input=csr.encode()).stdout
        body = {"name": name, "obj_type": "CERTIFICATE", "value": base64.b64encode(der).decode()}
        if replace:
            self.kms.ask("POST", f"{KEYS}/rekey", body | {"deactivate_rotated_key": True})
        else:
            self.kms.ask("PUT", KEYS, body | {"group_id": self.group})

    def signs(self, *versions) -> list[bool]:
        batch = [{"key": {"kid": kid}, "hash_alg": "SHA256", "data": "AAAA"} for kid in versions or self.versions]
        results = self.kms.ask("POST", f"{KEYS}/batch/sign", batch, f"Basic {self.kms.api_key}")
        return [result["status"] == 200 for result in results]


def new_group(kms) -> str:
    return kms.ask("POST", "/sys/v1/groups", {"name": secrets.token_hex(4)})["group_id"]


def folded(caller, **query) -> dict[str, list[str]]:
    items = caller.ask("GET", f"{KEYS}?fold=true&{urlencode(query)}")
    return {item["name"]: item["folded"]["versions"][::-1] for item in items}


def test_one_row_with_versions_and_certificates(visitor, kms):
    site = Site(kms, "shop.example.com", count=1)
    site.certify("storefront", 20)
    for days in (40, 60):
        site.rotate()
        site.certify("storefront", days, replace=True)
    site.signs(*[site.versions[0]] * 40, *site.versions)
    page = visitor.page
    visitor.go("overview", "Overview")
    # The three CSRs are signatures, too.
    expect(page.locator("ol.ranking li").first).to_have_text(f"{site.name}46")
    visitor.inspect("most-used")
    for search in ("shop.", "storefront"):
        visitor.go(f"keys?q={search}", "Security Objects")
        expect(page.locator("tbody tr")).to_have_count(1)
        expect(page.get_by_role("rowheader")).to_contain_text("3 versions")
        expect(page.get_by_role("cell", name="in 60 days (certificate)")).to_be_visible()
    visitor.go("keys", "Security Objects")
    visitor.inspect("key-list")
    page.get_by_role("link", name=site.name).click()
    versions = page.get_by_role("region", name="Key versions")
    expect(versions.locator("tbody tr")).to_have_count(3)
    expect(page.get_by_role("region", name="Certificates").locator("tbody tr")).to_have_count(3)
    expect(page.locator("p.omitted a")).to_have_count(2)
    visitor.inspect("key")
    versions.get_by_role("link").last.click()
    expect(page.locator("main header")).to_contain_text("Older version")
    expect(page).to_have_title(f"{site.name} – kmsd")
    visitor.inspect("older-version")

    page.get_by_role("region", name="Certificates").get_by_role("link").first.click()
    expect(page.locator("main h1")).to_have_text("storefront")
    visitor.click("Rotate")
    expect(page.get_by_label("Deactivate the old certificate")).to_be_visible()
    visitor.inspect("rotate-certificate")
    visitor.go(f"audit?object={site.versions[-1]}", "Audit Log")
    expect(page.get_by_text(f"Newer version: {site.name}")).to_be_visible()
    visitor.inspect("audit-rotation")

    site.rotate()
    page.set_viewport_size({"width": 390, "height": 844})
    visitor.go("keys?q=shop.", "Security Objects")
    for text in ("last used:", "in 60 days (older version's certificate)"):
        expect(page.get_by_role("rowheader").get_by_text(text)).to_be_visible()


def test_paging_counts_keys(visitor, kms):
    group = new_group(kms)
    sites = [Site(kms, f"z-{number:03}", 2, group) for number in range(120)]
    # The server sends a long list in several parts.
    assert list(folded(kms, group_id=group).items()) == [(site.name, site.versions) for site in sites]
    visitor.go(f"keys?group={group}&page=3&sort=name:desc", "Security Objects")
    expect(visitor.page.get_by_text("101–120 of 120")).to_be_visible()
    expect(visitor.page.locator("tbody th a")).to_have_text([site.name for site in sites[19::-1]])
    for query in ("sort=ends", "start=a"):
        assert kms.send("GET", f"{KEYS}?fold=true&{query}")[0] == 400


def test_no_version_is_lost_or_revealed(kms):
    site = Site(kms, count=6, group=new_group(kms))
    for index in (5, 2, 1):
        kms.ask("DELETE", f"{KEYS}/{site.versions.pop(index)}")
    assert list(folded(kms, group_id=site.group).values()) == [site.versions]
    kms.ask("PATCH", f"{KEYS}/{site.versions.pop()}", {"group_id": new_group(kms)})
    member = Person(kms, "ACCOUNTMEMBER", {site.group: ["GROUPAUDITOR"]})
    assert list(folded(member).values()) == [site.versions]


def test_a_key_is_unused_only_if_all_versions_are(kms):
    site = Site(kms)
    unused = json.dumps({"lastused_at": {"$lte": 0}})
    assert site.name in folded(kms, filter=unused)
    site.signs(site.versions[0])
    kms.settle()
    assert site.name not in folded(kms, filter=unused)


@pytest.mark.parametrize("every", [False, True])
@pytest.mark.parametrize("verb", ["Disable", "Revoke", "Delete"])
def test_stopping_a_key(visitor, kms, verb, every):
    site, page = Site(kms), visitor.page
    visitor.go(f"keys?q={site.name}", "Security Objects")
    visitor.act(site.name, verb)
    dialog = page.get_by_role("dialog")
    expect(dialog).to_contain_text("2 other versions can still sign")
    for kid in site.versions[:2]:
        expect(dialog.locator(f"a[href$='{kid}']")).to_contain_text(site.name)
    if every:
        page.get_by_label(f"{verb} all versions").check()
        visitor.inspect(f"{verb.lower()}-versions")
    dialog.locator("button.danger").click()
    expect(dialog).to_have_count(0)
    assert site.signs() == [not every, not every, False]
    if verb == "Delete":
        # The list hides a deleted version, so the one before it stands for the key.
        expect(page.locator(f"tbody a[href$='{site.versions[1]}']")).to_have_count(0 if every else 1)
        return
    expect(page.get_by_text("older version active")).to_have_count(0 if every else 1)
    visitor.go(f"keys/{site.versions[-1]}", site.name)
    expect(page.get_by_text("can still sign")).to_have_count(0 if every else 1)


def test_each_version_gets_an_approval_request(visitor, kms):
    site, page = Site(kms, group=new_group(kms)), visitor.page
    approver = Person(kms, "ACCOUNTADMINISTRATOR")
    kms.ask("PATCH", f"/sys/v1/groups/{site.group}", {"approval_policy": {"user": approver.id}})
    visitor.go(f"keys/{site.versions[-1]}", site.name)
    visitor.act(site.name, "Revoke…")
    page.get_by_label("Revoke all versions").check()
    visitor.click("Revoke")
    visitor.click("Request approval")
    page.get_by_role("textbox", name="Reason").fill("leaked")
    visitor.click("Submit")
    expect(page.locator("dialog")).to_have_count(0)
    requested = [request["operation"] for request in approver.ask("GET", "/sys/v1/approval_requests")]
    assert sorted(requested) == sorted(f"{KEYS}/{kid}/revoke" for kid in site.versions)
    visitor.expect_refusals(403)
