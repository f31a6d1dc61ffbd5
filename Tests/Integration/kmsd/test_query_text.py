"""A list finds what the whole text of a parameter names, and not what stands before a NUL in it."""

import pytest

from kmsd_checks.steady_work import KEYS

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def admin(new_module_kms):
    kms = new_module_kms()
    kms.start()
    app = kms.connect(f"Basic {kms.make_app('www')}")
    app.expect(201, "PUT", KEYS, {"name": "www", "obj_type": "SECRET", "value": "AAAA"})
    app.close()
    session = kms.admin_session()
    yield session
    session.close()


@pytest.mark.parametrize(
    "path", [f"{KEYS}?name=", f"{KEYS}?pkcs11_label=", "/sys/v1/groups?name=", "/sys/v1/apps?name="]
)
def test_nul_does_not_end_a_name(admin, path):
    assert [item["name"] for item in admin.expect(200, "GET", path + "www").json()] == ["www"]
    for name in ("www%00", "www%00x", "%00www"):
        assert admin.expect(200, "GET", path + name).json() == []
