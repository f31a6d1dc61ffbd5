"""Approvals: the exact request, the votes, and what is run in the end."""

import json

import pytest
from playwright.sync_api import expect

from clients.browser import Visitor, tab_to
from kmsd_checks.people import Person

pytestmark = pytest.mark.slow

REASON = "<img src=x onerror=document.title='gotcha'>"


class Board:
    """A group whose keys need the approval of the administrator and of one other person."""

    def __init__(self, kms):
        self.kms = kms
        self.other = Person(kms, "ACCOUNTADMINISTRATOR")
        admin = kms.ask("GET", f"/sys/v1/users?user_email={kms.admin}")[0]["user_id"]
        self.group = kms.ask("POST", "/sys/v1/groups", {"name": f"board of {self.other.email}"})["group_id"]
        body = {"name": f"key of {self.other.email}", "obj_type": "AES", "key_size": 256, "group_id": self.group}
        self.key = kms.ask("POST", "/crypto/v1/keys", body)
        policy = {"quorum": {"n": 2, "members": [{"user": admin}, {"user": self.other.id}]}}
        kms.ask("PATCH", f"/sys/v1/groups/{self.group}", {"approval_policy": policy})

    def request(self, method: str, path: str = "", body=None, description: str = REASON) -> str:
        draft = {"method": method, "operation": f"/crypto/v1/keys/{self.key['kid']}{path}", "description": description}
        return self.other.ask("POST", "/sys/v1/approval_requests", draft | ({"body": body} if body else {}))[
            "request_id"
        ]

    def status(self, request: str) -> str:
        return self.other.ask("GET", f"/sys/v1/approval_requests/{request}")["status"]


@pytest.fixture
def board(kms) -> Board:
    return Board(kms)


def test_from_the_request_to_the_deed(browser, visitor, kms, board):
    """One asks in the console, the other one agrees in it, and the first one runs it."""
    name = board.key["name"]
    asker = Visitor(browser, kms)
    asker.sign_in(board.other.email)
    asker.go(f"keys/{board.key['kid']}", name)
    asker.act(name, "Delete…")
    asker.click("Schedule deletion")
    asker.page.get_by_role("button", name="Request approval").click()
    asker.page.get_by_label("Reason").fill(REASON)
    asker.page.get_by_role("button", name="Submit", exact=True).click()
    expect(asker.page.get_by_text("Approval requested.")).to_be_visible()
    asker.go("approvals", "Approvals")
    mine = asker.page.get_by_role("article", name=f"You ask to schedule the deletion of {name}")
    mine.get_by_role("button", name="Approve").click()
    expect(mine).to_contain_text("Waiting for others")

    visitor.go("approvals", "Approvals")
    card = visitor.page.get_by_role("article", name=f"{board.other.email} asks to schedule the deletion of {name}")
    expect(card).to_contain_text(REASON)
    expect(card.locator("pre")).to_contain_text(f"POST /crypto/v1/keys/{board.key['kid']}/scheduled_deletion")
    expect(card).to_contain_text("2 of 2 must approve")
    card.get_by_role("button", name="Approve").click()
    expect(card).to_contain_text("Approved")

    asker.page.reload()
    # An approval is not the deed.
    assert kms.ask("GET", f"/crypto/v1/keys/{board.key['kid']}")["enabled"]
    asker.page.get_by_role("button", name="Run now").click()
    expect(asker.page.get_by_role("dialog")).to_contain_text("Request completed")
    asker.page.keyboard.press("Escape")
    expect(asker.page.get_by_role("button", name="Run now")).to_have_count(0)
    expect(asker.page.get_by_role("article").first).to_contain_text("Done")
    assert "scheduled_deletion" in kms.ask("GET", f"/crypto/v1/keys/{board.key['kid']}")
    asker.expect_refusals(403)
    asker.close()


def test_deciding_by_keyboard(visitor, board):
    page = visitor.page
    body = {"description": "<b>bold</b>"}
    denied, agreed = board.request("PATCH", body=body), board.request("POST", "/destroy")
    visitor.go("approvals", "Approvals")
    for request, button, status in ((denied, "Deny", "DENIED"), (agreed, "Approve", "PENDING")):
        card = page.locator(f"article[id='{request}']")
        expect(card.locator("blockquote")).to_have_text(REASON)
        tab_to(page, card.get_by_role("button", name=button))
        page.keyboard.press("Enter")
        # The focus stays with the request, wherever that has gone.
        expect(card).to_be_focused()
        expect(card.get_by_role("button", name=button)).to_have_count(0)
        assert board.status(request) == status
    summary = page.locator(f"article[id='{denied}'] summary")
    tab_to(page, summary)
    page.keyboard.press("Enter")
    expect(page.locator(f"article[id='{denied}'] pre")).to_be_visible()
    method, _, text = page.locator(f"article[id='{denied}'] pre").inner_text().partition(" ")
    assert method == "PATCH" and json.loads(text.partition("\n")[2]) == body


def test_an_approved_request_that_fails(browser, kms, board):
    """Approval or not, the KMS checks the request when it is run."""
    request = board.request("POST", "/revoke", {"code": "NoSuchCode"})
    for authorization in (None, board.other.authorization):
        kms.ask("POST", f"/sys/v1/approval_requests/{request}/approve", authorization=authorization)
    visitor = Visitor(browser, kms)
    visitor.sign_in(board.other.email)
    expect(visitor.page.locator("a.figure", has_text="to review")).to_contain_text("1")
    visitor.page.locator("a.figure", has_text="to review").click()
    visitor.page.get_by_role("button", name="Run now").click()
    expect(visitor.page.get_by_role("dialog")).to_contain_text("The approved request failed")
    expect(visitor.page.get_by_role("dialog").locator("p.problem").first).to_contain_text("code")
    visitor.page.get_by_role("button", name="Close", exact=True).click()
    expect(visitor.page.get_by_role("article")).to_contain_text("but failed")
    assert board.status(request) == "FAILED"
    visitor.page.get_by_role("button", name="Delete").click()
    expect(visitor.page.get_by_text("No approval requests")).to_be_visible()
    visitor.close()


def test_a_member_who_decides_sees_who_asks(browser, kms):
    """Plain members see no other users, but must know whom they trust."""
    member = Person(kms, "ACCOUNTMEMBER")
    group = kms.ask("POST", "/sys/v1/groups", {"name": f"trusts {member.email}"})["group_id"]
    body = {"name": f"key for {member.email}", "obj_type": "AES", "key_size": 256, "group_id": group}
    key = kms.ask("POST", "/crypto/v1/keys", body)["kid"]
    kms.ask("PATCH", f"/sys/v1/groups/{group}", {"approval_policy": {"user": member.id}})
    kms.ask("POST", "/sys/v1/approval_requests", {"method": "DELETE", "operation": f"/crypto/v1/keys/{key}"})
    assert [user["user_email"] for user in member.ask("GET", "/sys/v1/users")] == [member.email]
    visitor = Visitor(browser, kms)
    visitor.sign_in(member.email)
    visitor.go("approvals", "Approvals")
    expect(visitor.page.get_by_role("article", name=f"{kms.admin} asks to delete")).to_be_visible()
    visitor.close()
