"""Even with --yes, a deletion takes only what it names, and nothing that a web server needs."""

import time
from datetime import datetime

import pytest

pytestmark = pytest.mark.kmsd_only("reports and scheduled deletions")


@pytest.fixture
def served(kms, group) -> str:
    """The key of a site that has a second name, and that a web server reports."""
    key = group.add_key("www")
    group.store(key, group.ca.issue(f"{group.host(key)} shop.{group.host(key)}", group.keys[key]), renewal="manual")
    site = {"key": key, "name": group.host(key), "state": "ok", "failure": False}
    report = {"role": "server", "host": "web1", "version": "1.0.0", "sites": [site]}
    api_key = group.add_app(group.own("web1"), "SIGN", app_type="kms-server")
    kms.ask("PUT", "/sys/v1/fleet/report", report, f"Basic {api_key}")
    return key


def test_a_served_key_needs_force_unless_an_hour_is_left_to_undo_it(admin, refused, group, served):
    for options in ((), ("--after", "59m")):
        refused(f"still use {served}: {group.own('web1')}", "key", "delete", served, "--yes", *options)
    admin.done("key", "delete", served, "--yes", "--after", "1h")
    admin.done("key", "restore", served)
    admin.done("key", "delete", served, "--yes", "--force")
    assert served not in [item["name"] for item in group.objects()]


def test_a_deleted_key_that_is_still_served_is_erased_only_by_force(admin, refused, served):
    admin.done("key", "delete", served, "--yes", "--after", "1h")
    refused("still use", "key", "delete", served, "--yes", "--now")
    assert "still use" in admin.done("key", "delete", served, "--yes", "--now", "--force", "--json").err
    assert refused('a backup may still have it: see "Fetch one erased key"', "key", "restore", served).code == 5


@pytest.mark.parametrize("option", ["--force", "--compromised"])
def test_a_served_key_is_revoked_only_by_force_or_as_compromised(admin, refused, served, option):
    for name in (served, f"{served}-cert"):
        refused("still use", "key", "revoke", name, "--yes", "--json")
    assert "still use" in admin.done("key", "revoke", served, "--yes", "--json", option).err
    assert not admin.done("key", "revoke", served, "--yes", "--json").json["changed"]


def test_a_served_certificate_is_revoked_only_by_force(admin, refused, served, absent_ca):
    refused("still use", "cert", "revoke", served, "--yes", *absent_ca)
    for options in (["--force"], ["--reason", "keyCompromise"]):
        assert "still use" not in admin("cert", "revoke", served, "--yes", *options, *absent_ca).all


def test_export_is_removed_only_after_a_yes(admin, refused, group):
    admin.done("key", "generate", key := group.own("exported"), "--type=ec", "--exportable", "--group", group.name)
    refused("Use --yes", "key", "update", key, "--no-export")
    assert "EXPORT" not in admin.done("key", "update", key, "--no-export", "--yes").out


def test_a_served_site_needs_force_and_can_be_restored_for_a_week(admin, refused, group, served):
    refused("still use", "site", "remove", served, "--yes")
    refused("is only one name of the site", "site", "remove", f"shop.{group.host(served)}", "--yes", "--force")
    start = int(time.time())
    admin.done("site", "remove", served, "--yes", "--force")
    deleted = admin.done("key", "list", "--deleted", "--group", group.name, "--json").json
    dates = [datetime.fromisoformat(item["deletion_date"]) for item in deleted]
    assert len(dates) == 2 and min(dates).timestamp() >= start + 7 * 86_400


def test_a_site_of_another_group_stays(kms, refused, group):
    kms.ask("POST", "/sys/v1/groups", {"name": group.own("other")})
    refused("is not in the group", "site", "remove", group.add_site("www"), "--group", group.own("other"), "--yes")


def test_a_renewers_record_is_no_key(refused, group):
    group.add_renewer()
    refused("is no key", "key", "delete", f"{group.name}-renewer", "--yes")


@pytest.mark.slow
def test_other_versions_are_named_and_stop_only_on_request(admin, kms, group):
    key = group.add_key("www")
    kms.ask("POST", "/crypto/v1/keys/rekey", {"name": key})
    assert "still usable" in admin.done("key", "disable", key).out
    assert sorted(item["enabled"] for item in group.objects()) == [False, True]
    admin.done("key", "revoke", key, "--yes", "--compromised", "--all-versions")
    assert [item["state"] for item in group.objects()] == ["Compromised"] * 2
