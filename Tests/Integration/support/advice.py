"""The commands that kmsctl recommends in its output."""

import re
import shlex


def advised_line(output: str, start: str) -> str:
    """The first command that begins with this regular expression, for a shell."""
    found = re.search(rf"{start}[^`\n]*", output)
    assert found, f"No command begins with {start}:\n{output}"
    return found[0]


def advised(output: str, start: str) -> list[str]:
    """The arguments of that command, without its program."""
    return shlex.split(advised_line(output, start))[1:]
