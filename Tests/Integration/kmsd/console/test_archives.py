"""No page says that nothing has happened when the records have only left for archives."""

import pytest
from playwright.sync_api import expect

from kms import RSA_KEY
from kmsd_checks.audit_archives import archive_log

pytestmark = pytest.mark.slow


def test_pages_mention_archives(visitor, kms):
    kid = kms.json("key", "show", RSA_KEY)["kid"]
    pages = {f"keys/{kid}": RSA_KEY, f"groups/{kms.group_id}": kms.group, f"audit?object={kid}": "Audit Log"}
    sentence = visitor.page.get_by_text("have been archived")
    for count in (0, 1):
        for place, title in pages.items():
            visitor.go(place, title)
            visitor.complete()
            expect(sentence.filter(visible=True)).to_have_count(count)
        archive_log(kms)


def test_routine_records_can_be_hidden(visitor, kms):
    signing = {"key": {"name": RSA_KEY}, "hash_alg": "SHA256", "data": "AAAA", "mode": {"PKCS1_V15": {}}}
    archive_log(kms)
    kms.ask("POST", "/crypto/v1/sign", signing, f"Basic {kms.api_key}")
    visitor.go(f"audit?object={kms.json('key', 'show', RSA_KEY)['kid']}", "Audit Log")
    page = visitor.page
    expect(page.get_by_text("signed with")).to_have_count(1)
    page.get_by_label("Hide routine").check()
    expect(page.get_by_text("signed with")).to_have_count(0)
    expect(page.get_by_text("imported")).to_be_visible()
    expect(page.get_by_text("Management records reach back to")).to_be_visible()
    page.reload()
    expect(page.get_by_label("Hide routine")).to_be_checked()
