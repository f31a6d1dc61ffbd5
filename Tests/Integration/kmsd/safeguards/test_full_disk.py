"""On a full disk, a user with a second factor can log in, and a due deletion still gets its grace period."""

from contextlib import closing
from datetime import UTC, datetime, timedelta

import pytest

from clients.authenticator import Authenticator
from kmsd_api import basic
from kmsd_checks.small_disk import small_disk, wait_for_reserve  # noqa: F401 (a fixture)
from processes import wait_until

pytestmark = pytest.mark.slow

AUTH = "/sys/v1/session/auth"


def test_login_and_deletion(new_kms, small_disk, tmp_path):  # noqa: F811
    kms = new_kms(f"{small_disk.directory.name}/kms")
    kms.log = tmp_path / "kmsd.log"
    kms.start()
    wait_for_reserve(kms.data)
    app = kms.connect(f"Basic {kms.make_app('app')}")
    user = kms.connect(basic(f"{kms.admin}:{kms.password}"))
    with closing(app), closing(user):
        enrollment = user.expect(200, "POST", "/sys/v1/totp/enroll").json()
        device = Authenticator(enrollment["secret"])
        user.expect(200, "POST", AUTH, {"ticket": enrollment["ticket"], "code": device.next()})
        key = app.expect(201, "POST", "/crypto/v1/keys", {"name": "a", "obj_type": "AES", "key_size": 128}).json()
        path = f"/crypto/v1/keys/{key['kid']}"
        app.expect(200, "POST", f"{path}/scheduled_deletion", {"delay_seconds": 4})
    kms.stop()
    small_disk.fill()
    kms.start()
    with closing(app), closing(user):
        proof = {"code": device.next()}
        assert [user.ask("POST", AUTH, proof).status for _ in range(2)] in ([200, 401], [200, 507])
        wait_until(lambda: "cannot carry out scheduled deletions" in kms.log.read_text(), "the warning")
        app.expect(200, "GET", f"{path}?show_deleted=true")
        small_disk.free()
        wait_until(lambda: "postponed a deletion" in kms.log.read_text(), "the grace period")
        date = app.expect(200, "GET", f"{path}?show_deleted=true").json()["scheduled_deletion"]["date"]
        assert datetime.fromisoformat(date) > datetime.now(UTC) + timedelta(days=1)
        user.expect(401, "POST", AUTH, proof)
