"""The source tree is what docs/develop/architecture.md says."""

import re

from pages import ROOT, page_file

PAGE = page_file("architecture.md").read_text()
SOURCES = ROOT / "Sources"
IMPORT = re.compile(r"(?m)^\s*(?:@\w+ )*(?:\w+ )?import (?:[a-z]+ )?(\w+)")
DEPENDENCIES = {
    target: re.findall(r"`(\w+)`", uses)
    for target, uses in re.findall(r"^\| `(\w+)` \| [^|]+ \|([^|]*)\|$", PAGE, re.MULTILINE)
}
TARGETS = {folder.name: folder for folder in SOURCES.glob("*/*") if folder.is_dir()}
# The folders of Sources that each may use, as the page's tree has them.
USES = {
    name: set(re.findall(r"\w+", uses)) & {folder.name for folder in SOURCES.iterdir()}
    for name, uses in re.findall(r"(?m)^  (\w+)/ .{44}(.*)$", PAGE)
}


def below(target):
    return {name for direct in DEPENDENCIES[target] for name in {direct} | below(direct)}


def swift_files(target):
    return [file.read_text() for file in TARGETS[target].rglob("*.swift")]


def imports(target):
    return {name for text in swift_files(target) for name in IMPORT.findall(text)}


def test_the_page_names_every_folder():
    assert set(USES) == {folder.name for folder in SOURCES.iterdir()}
    assert {name for name in TARGETS if f"`{name}`" not in PAGE} == set()
    assert {name for name in TARGETS if swift_files(name)} == set(DEPENDENCIES)


def test_its_paths_exist():
    paths = re.findall(r"`(\w+/[\w/+.]+)`", PAGE)
    assert len(paths) > 20
    starts = [ROOT, SOURCES, *SOURCES.iterdir()]
    assert [path for path in paths if not any((start / path).exists() for start in starts)] == []


def folders_used_by(file) -> set[str]:
    text = file.read_text()
    if file.suffix == ".swift":
        names = IMPORT.findall(text)
        return {TARGETS[name].parent.name for name in names if name in TARGETS}
    headers = [(file.parent / path).resolve() for path in re.findall(r'#include "(\.\./[^"]+)"', text)]
    assert [header for header in headers if not header.exists()] == []
    return {header.relative_to(SOURCES).parts[0] for header in headers if header.is_relative_to(SOURCES)}


def test_imports_and_includes_only_point_down():
    for name, allowed in USES.items():
        files = [file for file in (SOURCES / name).rglob("*") if file.suffix in (".swift", ".c", ".h")]
        assert {file.name for file in files if folders_used_by(file) - allowed - {name}} == set(), name
        # The tree lists a folder before those that it uses.
        assert all(list(USES).index(name) < list(USES).index(used) for used in allowed), name


def test_imports_follow_the_arrows():
    against = {target: imports(target) & set(DEPENDENCIES) - below(target) for target in DEPENDENCIES}
    assert {target: names for target, names in against.items() if names} == {}
    kinds = {"KMSNginx", "KMSServices"}
    assert (below("KMSServing") | below("KMSNginx") | below("KMSServices")) & kinds == set()
    assert "KMSServing" not in below("KMSRenewal")
    server = {"Hummingbird", "HummingbirdCore", "NIOHTTP1", "NIOSSL"}
    assert imports("KMSServer") >= server
    assert (imports("KMSStore") | imports("KMSMaintenance")) & server == set()
