"""`kmsctl audit` after entries have left the log for archives: it says that there are more, and until when."""

import re

import pytest

from kmsd_checks.audit_archives import archive_log

pytestmark = pytest.mark.slow

NOTE = "Older routine entries are in the archives of the KMS"


@pytest.mark.kmsd_only("DSM has no archives of the audit log")
def test_older_entries_are_mentioned(admin, kms, name):
    admin.done("key", "generate", name, "--type", "ec", "--group", kms.group)
    admin.done("app", "create", name, "--group", kms.group)
    admin.done("app", "delete", name, "--yes")
    assert NOTE not in admin.done("audit", "--object", name, "--summary").err
    archive_log(kms)
    for options in (["--json"], [], ["--limit", "1"]):
        outcome = admin.done("audit", "--object", name, "--since", "7d", *options)
        assert NOTE in outcome.err and kms.admin in outcome.out
    assert "no such entry outside its archives." in admin.done("audit", "--severity", "critical").out
    for options in (["--summary"], []):
        assert "no such entry." in admin.done("audit", "--since", "2999-01-01", *options).out
    for options in ([], ["--since", "7d"], ["--since", "7d", "--json", "--no-routine"]):
        partial = admin("audit", "--object", name, "--summary", *options)
        assert partial.code == 1 and "the summary would be incomplete" in partial.err and kms.admin not in partial.out
    admin.done("audit", "--object", name, "--summary", "--since", re.search(r"--since (\S+Z)", partial.err)[1])
    assert NOTE in admin.done("audit", "--app", name).err
    gone = admin("audit", "--app", f"{name}-never")
    assert gone.code == 5 and NOTE in gone.err
    admin.done("key", "delete", name, "--yes")
    assert NOTE not in admin.done("audit", "--since", "2999-01-01").err
    wrong = admin("audit", "--since", "1h", "--until", "2h")
    assert wrong.code == 64 and "--since is later than --until" in wrong.err


@pytest.mark.kmsd_only("DSM has no archives of the audit log")
def test_the_last_use_is_told_before_a_deletion(admin, kms, name):
    admin.done("key", "generate", name, "--type", "ec", "--group", kms.group)
    signing = {"key": {"name": name}, "hash_alg": "SHA256", "data": "AAAA"}
    kms.ask("POST", "/crypto/v1/sign", signing, f"Basic {kms.api_key}")
    assert "signed" in admin.done("audit", "--object", name).out
    archive_log(kms)
    assert re.search(
        rf'"{name}" was last used \d+ s ago$', admin.done("key", "delete", name, "--yes").err, re.MULTILINE
    )
