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
    asker.click("Delete")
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
    assert "scheduled_deletion" in kms.ask("GET", f"/crypto/v1/keys/{board.key['kid']}?show_deleted=true")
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


def rows(card) -> dict[str, str]:
    return dict(zip(card.locator("dt").all_inner_texts(), card.locator("dd").all_inner_texts(), strict=True))


@pytest.mark.parametrize("role", ["ACCOUNTADMINISTRATOR", "ACCOUNTMEMBER"])
def test_a_policy_change_with_names(browser, kms, role):
    stays, leaves = Person(kms, role), Person(kms, "ACCOUNTMEMBER", keeps_password=True)
    policy = {"quorum": {"members": [{"user": stays.id}, {"user": leaves.id}]}}
    group = kms.ask("POST", "/sys/v1/groups", {"name": f"ca-{stays.id[:4]}", "approval_policy": policy})
    (app,) = [app["app_id"] for app in kms.ask("GET", "/sys/v1/apps") if app["name"] == kms.app]
    body = {"approval_policy": {"quorum": {"n": 1, "members": [{"user": stays.id.upper()}, {"app": app}]}}}
    draft = {"method": "PATCH", "operation": f"/sys/v1/groups/{group['group_id']}", "body": body}
    kms.ask("POST", "/sys/v1/approval_requests", draft)
    visitor = Visitor(browser, kms)
    visitor.sign_in(stays.email)
    visitor.go("approvals", "Approvals")
    assert rows(visitor.page.get_by_role("article", name=group["name"])) == {
        "Quorum": "2 of 2 must approve → 1 of 2 must approve",
        "Approvers removed": f"{leaves.email} (user)",
        "Approvers added": f"{kms.app} (app)",
        "Approvers kept": f"{stays.email} (user)",
    }
    expect(visitor.page.get_by_text(f"An administrator chose the password of {leaves.email},")).to_be_visible()
    visitor.inspect("policy-change")
    visitor.close()


def test_every_field_of_a_request_is_shown(visitor, kms, board):
    key, group = f"/crypto/v1/keys/{board.key['kid']}", f"/sys/v1/groups/{board.group}"
    nested = {"quorum": {"n": 1, "members": [{"quorum": {"members": [{"user": board.other.id}]}}]}}
    cases = [
        ("PATCH", key, {"group_id": kms.group_id}, {"Group": f"board of {board.other.email} → {kms.group}"}),
        ("PATCH", key, {"enabled": False, "x": [{"y": REASON}]}, {"Enabled": "yes → no", "X": f"(y: {REASON})"}),
        ("PATCH", key, {"description": kms.group_id}, {"Description": f"none → {kms.group_id}"}),
        ("PATCH", f"{key}?a=b", [1], {"Parameter a": "b", "Body": "1"}),
        ("POST", f"{key}/scheduled_deletion", {"delay_seconds": 86_400}, {"Waiting period": "1 day"}),
        ("POST", "/crypto/v1/sign", {"key": {"kid": board.key["kid"]}}, {"Key": board.key["name"]}),
        ("PATCH", group, {"approval_policy": {}}, {"Quorum": "2 of 2 must approve → no approval required"}),
        ("PATCH", group, {"approval_policy": {"quorum": {"members": 1}}}, {"Approval policy": "quorum: (members: 1)"}),
        ("PATCH", group, {"approval_policy": nested}, {"Quorum": f"1 of (1 of ({board.other.email} (user)))"}),
    ]
    expected = {}
    for method, operation, body, lines in cases:
        draft = {"method": method, "operation": operation, "body": body}
        expected[board.other.ask("POST", "/sys/v1/approval_requests", draft)["request_id"]] = lines
    visitor.go("approvals", "Approvals")
    for request, lines in expected.items():
        shown = rows(visitor.page.locator(f"article[id='{request}']"))
        assert all(shown[title].endswith(text) for title, text in lines.items()), shown
    visitor.inspect("requests")


def test_a_secret_result_is_shown_once(browser, kms):
    person = Person(kms, "ACCOUNTADMINISTRATOR")
    app = kms.ask("POST", "/sys/v1/apps", {"name": "voter", "add_groups": [kms.group_id]})["app_id"]
    operation = f"/sys/v1/apps/{app}/credential"
    secret = kms.ask("GET", operation)["credential"]["secret"]
    policy = {"quorum": {"n": 1, "members": [{"user": person.id}, {"app": app}]}}
    kms.ask("POST", "/sys/v1/groups", {"name": "with a voter", "approval_policy": policy})
    person.ask("POST", "/sys/v1/approval_requests", {"method": "GET", "operation": operation})
    visitor = Visitor(browser, kms)
    visitor.sign_in(person.email)
    visitor.go("approvals", "Approvals")
    visitor.click("Approve")
    expect(visitor.page.get_by_role("article")).to_contain_text("will be shown only once")
    visitor.click("Run now")
    dialog = visitor.page.get_by_role("dialog")
    expect(dialog).to_contain_text("shown only once")
    visitor.page.keyboard.press("Escape")
    expect(dialog).to_contain_text(secret)
    visitor.inspect("secret-result")
    visitor.click("I have saved it")
    expect(visitor.page.locator("dialog")).to_have_count(0)
    expect(visitor.page.get_by_role("article")).to_contain_text("was shown once")
    expect(visitor.page.get_by_role("button", name="Show response")).to_have_count(0)
    assert secret not in visitor.page.content()
    visitor.close()


def test_the_request_of_a_key_copy_is_not_run(browser, kms):
    person = Person(kms, "ACCOUNTADMINISTRATOR")
    group = kms.ask("POST", "/sys/v1/groups", {"name": "to be copied"})["group_id"]
    key = {"name": "to be copied", "obj_type": "AES", "key_size": 256, "key_ops": ["EXPORT"], "group_id": group}
    kid = kms.ask("POST", "/crypto/v1/keys", key)["kid"]
    policy = {"quorum": {"n": 1, "members": [{"user": person.id}]}}
    kms.ask("PATCH", f"/sys/v1/groups/{group}", {"approval_policy": policy})
    request = {"method": "POST", "operation": "/crypto/v1/keys/export", "body": {"kid": kid}}
    person.ask("POST", "/sys/v1/approval_requests", request | {"description": "kmsctl key copy to new"})
    visitor = Visitor(browser, kms)
    visitor.sign_in(person.email)
    visitor.go("approvals", "Approvals")
    visitor.click("Approve")
    visitor.click("Run now")
    expect(visitor.page.get_by_text("This would reveal the key")).to_be_visible()
    assert "started_at" not in person.ask("GET", "/sys/v1/approval_requests")[0]
    visitor.close()
