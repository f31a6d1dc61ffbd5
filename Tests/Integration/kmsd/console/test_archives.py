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
