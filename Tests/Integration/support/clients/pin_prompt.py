"""Programs that ask for the PIN on a terminal."""

import os
import pty
import select
import subprocess

from processes import PATIENCE


def with_pin(pin: str, command: list[str], env: dict[str, str]) -> bytes:
    """The output of a program that asks for the PIN on its terminal, and drops what was typed before."""
    ours, theirs = pty.openpty()
    process = subprocess.Popen(
        command, env=env, stdin=theirs, stdout=subprocess.PIPE, stderr=subprocess.PIPE, start_new_session=True,
        # The first terminal that a session opens is its own.
        preexec_fn=lambda: os.close(os.open(os.ttyname(0), os.O_RDWR)),
    )  # fmt: skip
    os.close(theirs)
    asked = b""
    while b"PIN" not in asked:
        assert select.select([ours], [], [], PATIENCE)[0], asked
        asked += os.read(ours, 1000)
    os.write(ours, pin.encode() + b"\n")
    out, err = process.communicate(timeout=PATIENCE)
    os.close(ours)
    assert process.returncode == 0, err.decode()
    return out
