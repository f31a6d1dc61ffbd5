"""Each kmsctl or kmsd command that a message names exists, and takes the options that the message gives it."""

import json
import re
from pathlib import Path

from processes import run

SOURCES = Path(__file__).parents[4] / "Sources"
# A command ends with its code span, its sentence or its line.
COMMAND = re.compile(r"(?:^|(?<=[`\"(]) *|(?<=: )|(?<=un )|(?<=with ))(kmsctl|kmsd)((?: [^\s`\";]+)+)")


def without_interpolations(line: str) -> str:
    line = re.sub(r"\\\([\w.]*nginx(?:\.o|O)ption\)", " --nginx-conf X", line)
    while (shorter := re.sub(r"\\\([^()]*\)|(?<=[\w?])\([^()]*\)", "X", line)) != line:
        line = shorter
    return line


def printed_commands(source: str):
    joined = re.sub(r'"\s*\n\s*\+ "| ?\\\n\s*', lambda match: "" if '"' in match[0] else " ", source)
    for line in joined.splitlines():
        if not line.lstrip().startswith(("//", "*")):
            for match in COMMAND.finditer(without_interpolations(line).strip()):
                is_code = match.start() > 0 and match.string[match.start() - 1] == "`"
                yield match[1], re.split(r"[,.:)]+ | and | or ", match[2] + " ")[0].split(), is_code


def mistake(command: dict, words: list[str], is_code: bool) -> str | None:
    """Outside a code span, "kmsd is" is no command."""
    root = command
    while words and (children := {child["commandName"]: child for child in command.get("subcommands", [])}):
        if words[0] not in children:
            is_placeholder = words[0].startswith(("X", "-", "…", "$")) or words[0].isupper()
            return None if is_placeholder or (command is root and not is_code) else f"no command {words[0]}"
        command, words = children[words[0]], words[1:]
    options = {f"--{name['name']}" for argument in command.get("arguments", []) for name in argument.get("names", [])}
    own = words[: words.index("--")] if "--" in words else words
    given = {match[0] for word in own if (match := re.match(r"--[a-z][a-z0-9-]*", word))}
    return f"no option {given - options}" if given - options else None


def test_printed_commands_parse(binaries):
    programs = {
        name: json.loads(run(getattr(binaries, name), "--experimental-dump-help").stdout)["command"]
        for name in ("kmsctl", "kmsd")
    }
    assert mistake(programs["kmsctl"], ["site", "remove", "X", "--state", "X"], True)
    assert mistake(programs["kmsctl"], ["site", "delete"], False)
    files = [*SOURCES.rglob("*.swift"), *SOURCES.rglob("*.js"), *SOURCES.rglob("*.c")]
    found = [(file, *command) for file in files for command in printed_commands(file.read_text())]
    mistakes = [
        f"{file.name}: {name} {' '.join(words)}: {text}"
        for file, name, words, is_code in found
        if (text := mistake(programs[name], words, is_code))
    ]
    assert len(found) > 400 and not mistakes, "\n".join(mistakes)
