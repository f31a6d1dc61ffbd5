# SPDX-License-Identifier: Apache-2.0
"""commands.py PROGRAM PAGE: updates the command reference in PAGE, from the help that swift-argument-parser dumps.

That package's own generators repeat the common options for each command, and reflow the examples.
The text before the heading "Common options" is the page's hand-written introduction, and stays.
"""

import json
import re
import subprocess
import sys
from collections import Counter
from collections.abc import Iterator
from itertools import groupby
from pathlib import Path
from typing import Any

Entry = dict[str, Any]
FIRST_HEADING = "## Common options"


def leaves(command: Entry) -> Iterator[Entry]:
    children = [child for child in command.get("subcommands", []) if child["commandName"] != "help"]
    if not children:
        yield command
    for child in children:
        yield from leaves(child)


def escaped(text: str) -> str:
    """Escapes Markdown outside code spans."""
    parts = text.split("`")
    parts[::2] = [re.sub(r"[*<\[|]", r"\\\g<0>", part) for part in parts[::2]]
    return "`".join(parts)


def label(argument: Entry) -> str:
    value: str = argument["valueName"].upper() + "..." * argument["isRepeating"]
    if argument["kind"] == "positional":
        return f"-- {value}" if argument["parsingStrategy"] == "postTerminator" else value
    names = ", ".join(("--" if name["kind"] == "long" else "-") + name["name"] for name in argument["names"])
    return names if argument["kind"] == "flag" else f"{names} {value}"


def arguments(command: Entry) -> list[Entry]:
    shown = (argument for argument in command["arguments"] if argument["shouldDisplay"])
    return [argument for argument in shown if argument["valueName"] not in ("help", "version")]


def row(argument: Entry) -> str:
    meaning = [argument.get("abstract", ""), argument.get("discussion", "")]
    if values := argument.get("allValues"):
        meaning.append(f"Values: {', '.join(values)}.")
    if argument["kind"] != "flag" and argument.get("defaultValue"):
        meaning.append(f"Default: {argument['defaultValue']}.")
    return f"| `{label(argument)}` | {escaped(' '.join(' '.join(meaning).split()))} |"


def table(rows: list[str]) -> str:
    return "\n".join(["| argument | meaning |", "|---|---|", *rows])


def paragraphs(discussion: str) -> Iterator[str]:
    """Indented lines are examples."""
    for is_example, lines in groupby(discussion.splitlines(), key=lambda line: line.startswith("  ")):
        if is_example:
            yield "\n".join(["```", *(line[2:] for line in lines), "```"])
        else:
            yield from (escaped(line) for line in lines if line)


def section(command: Entry, common: list[str]) -> Iterator[str]:
    name = " ".join([*command["superCommands"], command["commandName"]])
    usage = [name]
    for argument in arguments(command):
        if not argument["isOptional"]:
            usage.append(label(argument))
        elif argument["kind"] == "positional":
            usage.append(f"[{label(argument)}]")
    yield f"### {name}"
    yield f"`{' '.join(usage)}`"
    yield escaped(command["abstract"])
    yield from paragraphs(command.get("discussion", ""))
    if own := [row(argument) for argument in arguments(command) if row(argument) not in common]:
        yield table(own)


def reference(program: Entry) -> Iterator[str]:
    commands = list(leaves(program))
    counts = Counter(row(argument) for command in commands for argument in arguments(command))
    common = [text for text, count in counts.items() if count > len(commands) * 4 / 5]
    yield FIRST_HEADING
    yield "<!-- `make reference` generates the rest of this page. -->"
    yield "Nearly every command takes these:"
    yield table(common)
    yield "## Command reference"
    for command in commands:
        yield from section(command, common)


if __name__ == "__main__":
    dump = subprocess.check_output([sys.argv[1], "--experimental-dump-help"])
    page = Path(sys.argv[2])
    introduction = page.read_text().partition(f"\n{FIRST_HEADING}\n")[0]
    page.write_text(introduction + "\n" + "\n\n".join(reference(json.loads(dump)["command"])) + "\n")
