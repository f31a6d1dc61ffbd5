"""Hosts that may not have much memory: the module says so, and they go on."""

import pytest

from kms import P256_KEY
from module_host import PRIVATE, SECRET, ModuleHost

pytestmark = pytest.mark.slow

CAP = 400 << 20
GIB = 1 << 30


@pytest.fixture
def host(binaries, kms, module_env, tmp_path):
    with ModuleHost(binaries.module, module_env, tmp_path / "log") as host:
        host.login(pin=kms.api_key)
        yield host


def signs(host) -> bool:
    (key,) = host.find(label=P256_KEY, kind=PRIVATE)
    return len(host.sign(key=key)) == 128


def test_two_million_sessions(host, kms):
    """Also those that fit are open to be used and closed."""
    assert signs(host)
    host.limit_memory(size=CAP)
    count, reason = host.open_many(count=2_000_000)
    assert 1_000 < count <= 100_000 and reason in ("CKR_SESSION_COUNT", "CKR_HOST_MEMORY")
    host.close_all()
    host.open()
    host.login(pin=kms.api_key)
    assert signs(host)


def test_a_gibibyte(host):
    """Encrypted where it is, so that the module would have to hold the result."""
    host.generate(label="little-memory")
    (key,) = host.find(label="little-memory", kind=SECRET)
    host.limit_memory(size=GIB + CAP)
    with pytest.raises(Exception, match="CKR_HOST_MEMORY"):
        host.encrypt_in_place(key=key, size=GIB)
    assert signs(host)
    host.encrypt_in_place(key=key, size=1 << 20)
    host.destroy(key=key)


def test_no_memory_at_all(host, kms):
    """What gives memory back works all the same."""
    assert signs(host)
    host.limit_memory(size=1 << 20)
    count, reason = host.open_many(count=2_000_000)
    assert reason in ("CKR_SESSION_COUNT", "CKR_HOST_MEMORY")
    host.close_all()
    host.limit_memory(size=None)
    host.open()
    host.login(pin=kms.api_key)
    assert signs(host)
