"""No example grants more than it needs."""

import re

import pytest

from pages import MANUAL_PAGES, README, ROOT, blocks, page_file

CONF = ROOT / "pkcs11-conf"
PAGES = [README, *MANUAL_PAGES]
SCRIPTS = [
    path
    for folder in ("demo", "container", "aws/bin", "aws/lib", "agent", "nginx", "systemd", "packaging")
    for path in sorted((CONF / folder).rglob("*"))
    # `make image` leaves its archives beside the Dockerfiles.
    if path.is_file() and "__pycache__" not in path.parts and ".tar" not in path.suffixes
]


def commands(path, verbs: str) -> list[str]:
    """The kmsctl commands in a script, or in the code blocks of a page."""
    text = "".join(block.text for block in blocks(path)) if path.suffix == ".md" else path.read_text()
    return re.findall(rf"kmsctl (?:{verbs}) .*", text.replace("\\\n", " "))


def groups(command: str) -> list[str]:
    return re.findall(r"--group[ =](\S+)", command)


def grants(path) -> list[str]:
    return [grant for command in commands(path, "app create|app update") for grant in groups(command)]


def test_every_app_gets_named_permissions():
    found = [(str(path.relative_to(ROOT)), grant) for path in PAGES + SCRIPTS for grant in grants(path)]
    assert {"pkcs11-conf/demo/demo", "docs/recipes/manual-setup.md"} <= {place for place, _ in found}
    assert [(place, grant) for place, grant in found if "=" not in grant or "MANAGE" in grant.upper()] == []


@pytest.mark.parametrize("place", ["pkcs11-conf/demo/demo", "docs/recipes/manual-setup.md"])
def test_a_web_server_only_signs(place):
    apps = [command for command in commands(ROOT / place, "app create|app update") if "create renewal" not in command]
    assert {grant.partition("=")[2] for command in apps for grant in groups(command)} == {"SIGN"}


def test_the_key_of_the_ca_has_its_own_group():
    page = page_file("agents.md")
    # A CA's group has its name.
    (own,) = (command.split()[3] for command in commands(page, "ca create"))
    keys = [groups(command) for command in commands(page, "key import|key generate")]
    assert keys and [own] not in keys
    # Only the agent for short-lived certificates needs the CA.
    members = [(path.name, grant) for path in PAGES + SCRIPTS for grant in grants(path) if grant.split("=")[0] == own]
    assert members == [("agents.md", f"{own}=SIGN")]
