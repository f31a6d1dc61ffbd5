"""A new account, which has no key yet."""

import pytest
from test_full_doctor import doctor  # noqa: F401

pytestmark = pytest.mark.slow


def test_doctor_tests_the_scratch_key(doctor):  # noqa: F811
    assert doctor.keys() == set()
    assert any("sees no signing key" in step["detail"] for step in doctor(fails=True))
    passed = [step["step"] for step in doctor("--scratch", "trial") if step["state"] == "ok"]
    assert [passed.count(name) for name in ("signature", "token", "refusal", "handshake")] == [1, 1, 2, 2]
    assert doctor.keys() == set()
