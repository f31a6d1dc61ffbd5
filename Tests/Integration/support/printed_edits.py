# SPDX-License-Identifier: Apache-2.0
"""Makes the changes that `kmsctl service add --json` prints, as an operator would."""

from collections import defaultdict


def make_edits(steps: dict, read, write, shell):
    """Returns the changes whose place kmsctl only describes."""
    by_file = defaultdict(list)
    for edit in steps["configuration"]:
        if edit["action"] == "run":
            shell("\n".join(edit["lines"]))
        elif edit["action"] != "add":
            by_file[edit["file"]].append(edit)
    for file, edits in by_file.items():
        lines = [[line] for line in read(file).splitlines()] + [[]]
        for edit in edits:
            index = edit.get("line", len(lines)) - 1
            if edit["action"] == "replace":
                for offset, old in enumerate(edit["old"].split("\n")):
                    assert lines[index + offset].pop(0) == old, edit
                lines[index][:0] = edit["lines"]
            else:
                lines[index] += edit["lines"]
        write(file, "".join(f"{line}\n" for group in lines for line in group))
    return [edit for edit in steps["configuration"] if edit["action"] == "add"]
