"""One key: rotated, and what others must approve."""

import secrets

import pytest
from playwright.sync_api import expect

from kmsd_checks.people import Person

pytestmark = pytest.mark.slow


@pytest.fixture
def make_key(kms):
    """A P-256 key of a group."""

    def make(group: str) -> dict:
        body = {"name": f"key-{secrets.token_hex(4)}", "obj_type": "EC", "elliptic_curve": "NistP256"}
        return kms.ask("POST", "/crypto/v1/keys", body | {"group_id": group, "key_ops": ["SIGN", "VERIFY"]})

    return make


def test_rotation(visitor, kms, make_key):
    old = make_key(kms.group_id)
    name = old["name"]
    page = visitor.page
    visitor.go(f"keys/{old['kid']}", name)
    page.get_by_role("button", name="Rotate").click()
    expect(page.get_by_role("dialog")).to_contain_text("A new key needs a new certificate.")
    page.get_by_label("Deactivate the old key").check()
    page.get_by_role("dialog").get_by_role("button", name="Rotate").click()
    expect(page.get_by_text(f"“{name}” was rotated.")).to_be_visible()
    page.get_by_role("dialog", name="Create a CSR").get_by_role("button", name="Cancel").click()
    expect(page.locator("dialog")).to_have_count(0)

    # Programs find the new key by the name, and the old one is a link away.
    new = kms.json("key", "show", name)
    assert new["kid"] != old["kid"] and new["pub_key"] != old["pub_key"]
    expect(page.locator("main h1")).to_have_text(name)
    page.get_by_role("region", name="Versions").get_by_role("link").click()
    expect(page.locator("main header")).to_contain_text("Deactivated")
    expect(page).to_have_url(f"{visitor.url}/console/#/keys/{old['kid']}")
    page.get_by_role("region", name="Versions").get_by_role("link").click()
    expect(page).to_have_url(f"{visitor.url}/console/#/keys/{new['kid']}")


def test_what_others_must_approve(visitor, kms, make_key):
    """Each way to change a key says that it needs an approval, and asks for it."""
    other = Person(kms, "ACCOUNTADMINISTRATOR")
    group = kms.ask("POST", "/sys/v1/groups", {"name": f"guarded by {other.email}"})["group_id"]
    key = make_key(group)
    kms.ask(
        "PATCH", f"/sys/v1/groups/{group}", {"approval_policy": {"quorum": {"n": 1, "members": [{"user": other.id}]}}}
    )
    page = visitor.page
    path = f"/crypto/v1/keys/{key['kid']}"
    visitor.go(f"keys/{key['kid']}", key["name"])

    def ask(reason: str) -> dict:
        page.get_by_role("button", name="Request approval").click()
        page.get_by_label("Reason").fill(reason)
        page.get_by_role("button", name="Submit", exact=True).click()
        # Both dialogs have done their work.
        expect(page.locator("dialog")).to_have_count(0)
        requests = other.ask("GET", f"/sys/v1/approval_requests?subject={key['kid']}")
        (request,) = [request for request in requests if request["description"] == reason]
        return request

    page.get_by_role("button", name="Disable").click()
    page.get_by_role("dialog").get_by_role("button", name="Disable").click()
    request = ask("not used any more")
    assert (request["method"], request["operation"], request["body"]) == ("PATCH", path, {"enabled": False})

    page.get_by_role("button", name="Rotate").click()
    page.get_by_role("dialog").get_by_role("button", name="Rotate").click()
    request = ask("every year")
    assert request["operation"] == "/crypto/v1/keys/rekey" and request["body"]["name"] == key["name"]

    other.ask("POST", f"/sys/v1/approval_requests/{request['request_id']}/approve")
    visitor.go("approvals", "Approvals")
    page.get_by_role("article", name=f"You ask to rotate {key['name']}").get_by_role("button", name="Run now").click()
    expect(page.get_by_role("dialog")).to_contain_text("Request completed")
    assert kms.json("key", "show", key["name"])["kid"] != key["kid"]
    visitor.expect_refusals(403)


def test_an_emptied_expiry_is_removed(visitor, kms, make_key):
    key = make_key(kms.group_id)
    path, date = f"/crypto/v1/keys/{key['kid']}", "20900102T030405Z"
    kms.ask("PATCH", path, {"deactivation_date": date})
    for field, expiry in (("Description", date), ("Expires", None)):
        visitor.go(f"keys/{key['kid']}", key["name"])
        visitor.act(key["name"], "Edit…")
        visitor.page.get_by_label(field).fill("")
        visitor.click("Save")
        expect(visitor.page.locator("dialog")).to_have_count(0)
        assert kms.ask("GET", path).get("deactivation_date") == expiry
