"""A program that forbids threads gets none."""

import socket
import sys

import pytest

from processes import clean_environment, run

HOST = """
import ctypes, os, sys
module, pin = ctypes.CDLL(sys.argv[1]), os.environ["FORTANIX_API_KEY"].encode()
session, slots, count = ctypes.c_ulong(), (ctypes.c_ulong * 64)(), ctypes.c_ulong(64)
assert module.C_Initialize((ctypes.c_ulong * 6)(0, 0, 0, 0, int(sys.argv[2]), 0)) == 0
assert module.C_GetSlotList(1, slots, ctypes.byref(count)) == 0
assert module.C_OpenSession(ctypes.c_ulong(slots[0]), ctypes.c_ulong(4), None, None, ctypes.byref(session)) == 0
module.C_Login(session, ctypes.c_ulong(1), pin, ctypes.c_ulong(len(pin)))
"""


@pytest.mark.parametrize("is_forbidden", [False, True])
def test_a_name_lookup_obeys_the_flag(binaries, kms, tmp_path, is_forbidden):
    """`localhost` needs no lookup. The login fails, because kmsd listens only there."""
    settings = {"FORTANIX_API_ENDPOINT": kms.url.replace("127.0.0.1", socket.gethostname())}
    strace = ("strace", "--output", tmp_path / "calls", "--trace=clone,clone3")
    environment = clean_environment(FORTANIX_API_KEY=kms.api_key, **settings)
    run(*strace, sys.executable, "-c", HOST, binaries.module, int(is_forbidden), env=environment)
    assert ("CLONE_THREAD" in (tmp_path / "calls").read_text()) != is_forbidden
