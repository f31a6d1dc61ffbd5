"""The commands that kmsctl recommends in its output. `start` is a regular expression for a command's first words."""

import re
import shlex


def advised(output: str, start: str) -> list[str]:
    """The arguments of the first such command, which ends at a backtick or with its line."""
    return shlex.split(_first(rf"({start}[^`\n]*)", output))[1:]


def quoted_advice(output: str, start: str) -> str:
    """The first such command that stands in backticks, for a shell."""
    return _first(f"`({start}[^`]*)`", output)


def _first(pattern: str, output: str) -> str:
    found = re.search(pattern, output)
    assert found, f"No command matches {pattern}:\n{output}"
    return found[1]
