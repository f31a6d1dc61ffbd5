"""A program on a terminal of its own."""

import os
import pty
import select
import subprocess

from processes import PATIENCE


class Terminal:
    def __init__(self, command: list[object], environment: dict[str, str]):
        self._controller, terminal = pty.openpty()
        self._process = subprocess.Popen(
            ["setsid", "--ctty", *map(str, command)], env=environment, stdin=terminal, stdout=terminal, stderr=terminal
        )
        os.close(terminal)

    def _read(self) -> bytes:
        assert select.select([self._controller], [], [], PATIENCE)[0], "the program printed nothing"
        try:
            return os.read(self._controller, 65536)
        except OSError:
            # The program has exited.
            return b""

    def until(self, prompt: str) -> str:
        """The output up to a prompt."""
        seen = b""
        while prompt.encode() not in seen:
            chunk = self._read()
            assert chunk, seen.decode()
            seen += chunk
        return seen.decode()

    def type(self, line: str) -> None:
        os.write(self._controller, f"{line}\n".encode())

    def finish(self, code: int = 0) -> str:
        """The rest of the output."""
        rest = b"".join(iter(self._read, b"")).decode()
        os.close(self._controller)
        assert self._process.wait(PATIENCE) == code, rest
        return rest
