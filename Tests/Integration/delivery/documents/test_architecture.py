"""The source tree is what docs/architecture.md says."""

import re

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


def test_the_page_names_every_folder():
    folders = {folder.name for folder in (*SOURCES.iterdir(), *SOURCES.glob("System/*"))}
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
