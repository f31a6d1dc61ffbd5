"""Removing an expiry date, and deleting a version of a key."""

import pytest

from kms import P256_KEY

pytestmark = pytest.mark.slow

KEYS = "/crypto/v1/keys"


def test_null_removes_the_expiry_date(kms):
    body = {"name": "key", "obj_type": "AES", "key_size": 256, "deactivation_date": "20990101T000000Z"}
    app = f"Basic {kms.api_key}"
    path, removal = f"{KEYS}/{kms.ask('POST', KEYS, body, app)['kid']}", {"deactivation_date": None}
    (record,) = kms.ask("GET", "/sys/v1/apps")
    kms.ask("PATCH", f"/sys/v1/apps/{record['app_id']}", {"mod_groups": {kms.group_id: ["UPDATE_SOBJECTS_PROFILE"]}})
    assert "deactivation_date" in kms.ask("PATCH", path, {"description": "kept"}, app)
    assert kms.send("PATCH", path, removal, app)[0] == 403
    for _ in range(2):
        kms.ask("PATCH", path, removal)
        assert "deactivation_date" not in kms.ask("GET", path)
    assert kms.sql("SELECT ends FROM sobject WHERE name = 'key'") == (None,)
    kms.ask("POST", f"{path}/revoke", {"code": "Superseded"})
    assert kms.send("PATCH", path, removal)[0] == 400


def test_versions_stay_linked_across_deleted_ones(kms):
    first, *middle, last = (kms.ask("POST", f"{KEYS}/rekey", {"name": P256_KEY})["kid"] for _ in range(4))
    for kid in middle:
        assert kms.ask("GET", f"{KEYS}/{first}")["links"]["replacement"] == kid
        kms.ask("DELETE", f"{KEYS}/{kid}")
    assert kms.ask("GET", f"{KEYS}/{first}")["links"]["replacement"] == last
    assert kms.ask("GET", f"{KEYS}/{last}")["links"]["replaced"] == first
