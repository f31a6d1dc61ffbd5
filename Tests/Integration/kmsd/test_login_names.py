"""A login has one name. A second spelling would have its own count of failures, and would outlive its rights."""

import base64

import pytest

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def logins(new_module_kms):
    kms = new_module_kms()
    kms.start()
    return kms, {"app": base64.b64decode(kms.make_app("app")).decode(), "user": f"admin@localhost:{kms.password}"}


@pytest.mark.parametrize("who", ["app", "user"])
@pytest.mark.parametrize("suffix, status", [("", 200), ("\0", 401), ("\0x", 401), ("x", 401), (" ", 401)])
def test_nothing_may_follow_a_name(logins, who, suffix, status):
    kms, credentials = logins
    credential = credentials[who].replace(":", suffix + ":", 1)
    client = kms.connect("Basic " + base64.b64encode(credential.encode()).decode())
    client.expect(status, "POST", "/sys/v1/session/auth")
    if who == "app":
        client.expect(status, "GET", "/crypto/v1/keys")
    client.close()
