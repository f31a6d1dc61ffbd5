"""One way to break each thing that a setup has created."""

import difflib
import json
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from shlex import quote

from reader import ENVIRONMENT, Operator

FOLDERS = "/etc /var/lib/kms-renew* /var/lib/kmsd/data"
# The loss of kmsd's database is the subject of the tests of a restore.
DATABASE = ("kmsd.sqlite", "audit.journal")


@dataclass
class Damage:
    name: str
    machine: Operator
    script: str
    # Puts back what nothing has missed, so that two damages never meet.
    undo: str = ":"


def output(machine: Operator, script: str) -> str:
    return machine.machine("bash", "-c", script, env=ENVIRONMENT | machine.variables).stdout.decode()


def packages(machine: Operator) -> set[str]:
    return set(output(machine, "dpkg-query -W -f '${Package} '").split())


def files(machine: Operator) -> dict[str, list[str]]:
    """The lines of each file; none for a link."""
    found = {}
    for name in output(machine, f"find {FOLDERS} -type f -o -type l || :").splitlines():
        path = Path(f"/proc/{machine.machine.pid}/root{name}")
        if not path.name.startswith(DATABASE):
            found[name] = [] if path.is_symlink() else path.read_text(errors="replace").splitlines()
    return found


def of_packages(machine: Operator, before: set[str]) -> Iterator[Damage]:
    for name in sorted(packages(machine) - before):
        if "kms" in name or name == "lego":
            undo = f"apt-get install {'kms-nginx libnginx-mod-kms-pause' if machine.name != 'kms' else name}"
            yield Damage(f"package {name}", machine, f"apt-get remove {name}", undo)


def of_files(machine: Operator, before: dict[str, list[str]]) -> Iterator[Damage]:
    for name, lines in sorted(files(machine).items()):
        path = quote(name)
        if name in before:
            yield from of_lines(machine, name, before[name], lines)
            continue
        yield Damage(f"file {name}", machine, f"mv {path} /root/lost", f"mv -n /root/lost {path}; rm -f /root/lost")
        if name.endswith(".timer"):
            unit = Path(name).name
            yield Damage(f"unit {unit}", machine, f"systemctl disable --now {unit}", f"systemctl enable --now {unit}")


def of_lines(machine: Operator, name: str, old: list[str], new: list[str]) -> Iterator[Damage]:
    """Each line becomes what it was before, as if a template had written it."""
    program = '!done && $0 == ENVIRON["NEW"] { $0 = ENVIRON["OLD"]; done = 1; if ($0 == "") next } 1'
    for kind, start, end, new_start, new_end in difflib.SequenceMatcher(None, old, new, autojunk=False).get_opcodes():
        for line in new[new_start:new_end] if kind != "equal" else []:
            former = next((one for one in old[start:end] if one.split()[:1] == line.split()[:1]), "")
            edit = f"NEW={quote(line)} OLD={quote(former)} awk {quote(program)} /root/whole >{name}"
            script = f"cp {name} /root/whole; {edit}; cp {name} /root/edited"
            undo = f"! cmp -s {name} /root/edited || cp /root/whole {name}"
            yield Damage(f"line {' '.join(line.split())}", machine, script, undo)


def of_the_kms(administrator: Operator) -> Iterator[Damage]:
    for name in sorted({key["name"] for key in json.loads(output(administrator, "kmsctl key list --json"))}):
        # A cluster lists the issuers of a key's chain, which are no objects of their own.
        if " issuer " not in name:
            yield Damage(f"key {name}", administrator, f"kmsctl key disable {name} --yes", f"kmsctl key enable {name}")
    for row in json.loads(output(administrator, "kmsctl server list --json")):
        if row["role"] == "server":
            yield Damage(f"credential {row['name']}", administrator, f"kmsctl server remove {row['name']} --yes")
        elif not administrator.variables:
            yield Damage(f"credential {row['name']}", administrator, f"kmsctl app delete {row['name']} --yes")
