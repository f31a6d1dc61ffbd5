"""The source tree is what docs/architecture.md says."""

import re
from graphlib import TopologicalSorter

import pytest

from pages import FOLDER, ROOT

PAGE = (FOLDER / "architecture.md").read_text()
SOURCES = ROOT / "Sources"
DEPENDENCIES = {
    target: re.findall(r"`(\w+)`", uses)
    for target, uses in re.findall(r"^\| `(\w+)` \| [^|]+ \|([^|]*)\|$", PAGE, re.MULTILINE)
}


def below(target):
    return {name for direct in DEPENDENCIES[target] for name in {direct} | below(direct)}


def swift_files(target):
    return [file.read_text() for file in (SOURCES / target).rglob("*.swift")]


def imports(target):
    return {name for text in swift_files(target) for name in re.findall(r"^(?:\w+ )?import (\w+)", text, re.MULTILINE)}


def test_the_page_is_short_and_names_every_folder():
    assert len(PAGE.splitlines()) <= 150
    folders = {folder.name for folder in SOURCES.iterdir()}
    assert {name for name in folders if f"`{name}`" not in PAGE} == set()
    assert {name for name in folders if swift_files(name)} == set(DEPENDENCIES)


def test_its_paths_exist():
    paths = re.findall(r"`(\w+/[\w/+.]+)`", PAGE)
    assert len(paths) > 20
    assert [path for path in paths if not (SOURCES / path).exists() and not (ROOT / path).exists()] == []


def test_imports_follow_the_arrows():
    against = {target: imports(target) & set(DEPENDENCIES) - below(target) for target in DEPENDENCIES}
    assert {target: names for target, names in against.items() if names} == {}
    server = {"Hummingbird", "HummingbirdCore", "NIOHTTP1", "NIOSSL"}
    assert imports("KMSServer") >= server
    assert (imports("KMSStore") | imports("KMSMaintenance")) & server == set()


def code(file):
    """The file without comments and without the text of strings."""
    text = re.sub(r'""".*?"""', "", file.read_text(), flags=re.DOTALL)
    return re.sub(r'"(?:\\.|[^"\\\n])*"|//.*', lambda found: " ".join(re.findall(r"\\\(([^)]*)", found[0])), text)


@pytest.mark.parametrize("target", ["KMSAdmin", "KMSAgents", "KMSDoctor", "kmsctl"])
def test_no_folders_of_a_target_use_each_other(target):
    """A folder uses another if it names one of its types, or a member that is declared nowhere else."""
    folders = {}
    for file in (file for name in below(target) | {target} for file in (SOURCES / name).rglob("*.swift")):
        folder = file.parent.name if file.is_relative_to(SOURCES / target) else "below"
        folders[folder] = folders.get(folder, "") + code(file)
    members = {folder: set(re.findall(r"\b(?:func|var|let|case) (\w+)", text)) for folder, text in folders.items()}
    del folders["below"]

    def exports(folder):
        types = re.findall(r"^(?:package )?(?:final )?(?:struct|class|enum|protocol) (\w+)", folders[folder], re.M)
        extensions = "".join(re.findall(r"^extension [^\n]*{\n.*?^}", folders[folder], re.M | re.DOTALL))
        added = set(re.findall(r"^    (?:package |static |mutating )*(?:func|var) (\w+)", extensions, re.M))
        return set(types) | added.difference(*(names for other, names in members.items() if other != folder))

    uses = {
        user: {
            other: names
            for other in folders
            if other != user
            and (
                names := exports(other) & set(re.findall(r"(?<![\w.])[A-Z]\w*|(?<=\.)[a-z]\w*|\b[a-z]\w*(?=\()", text))
            )
        }
        for user, text in folders.items()
    }
    assert any(uses.values())
    assert {(user, other): uses[user][other] for user in uses for other in uses[user] if user in uses[other]} == {}
    TopologicalSorter(uses).prepare()
