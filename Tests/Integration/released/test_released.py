"""What a released version offered is still there, and what its kmsd stored opens whole.

record.py has made a folder for each release. Its keys and passwords protect nothing.
"""

import json
import sqlite3
from contextlib import closing
from pathlib import Path

import pytest

from interface import interface
from kms import KMS
from processes import run

# Use changes them.
MOVING = {"lastused_at", "last_logged_in_at"}


@pytest.fixture(params=sorted(folder.name for folder in Path(__file__).parent.glob("format-*")))
def release(request) -> Path:
    return Path(__file__).with_name(request.param)


@pytest.fixture
def facts(release) -> dict:
    return json.loads((release / "facts.json").read_text())


@pytest.fixture
def upgraded(binaries, release, facts, tmp_path):
    kms = KMS(binaries, tmp_path)
    kms.data.mkdir(mode=0o700)
    with closing(sqlite3.connect(kms.data / "kmsd.sqlite")) as database:
        database.executescript((release / "kmsd.sql").read_text())
    for name, text in facts["files"].items():
        (kms.data / name).write_text(text)
    kms.password_file.write_text(facts["password"])
    for file in (kms.password_file, *kms.data.iterdir()):
        file.chmod(0o600)
    kms.start()
    yield kms
    kms.stop()


def assert_kept(old, new, place: str):
    """Answers may have more fields than they had."""
    if isinstance(old, dict):
        for name in old.keys() - MOVING:
            assert name in new, f"{place}.{name}"
            assert_kept(old[name], new[name], f"{place}.{name}")
    elif isinstance(old, list):
        for index, pair in enumerate(zip(old, new, strict=True)):
            assert_kept(*pair, f"{place}[{index}]")
    else:
        assert new == old, place


def test_commands_options_routes_and_settings(root, binaries, release):
    assert set((release / "interface.txt").read_text().splitlines()) - interface(root, binaries) == set()


def test_data(binaries, upgraded, facts):
    for path, answer in facts["lists"].items():
        assert_kept(answer, upgraded.ask("GET", path), path)
    assert upgraded.ask("GET", "/sys/v1/logs")["hits"][-len(facts["log"]) :] == facts["log"]
    for path, body, answer in facts["uses"]:
        assert_kept(answer, upgraded.ask("POST", path, body, f"Basic {facts['api_key']}"), path)
    upgraded.run_kmsctl("login", "--user", "member@example.org", "--password-file", upgraded.password_file)
    upgraded.stop()
    run(binaries.kmsd, "rotate-master-key", "--data", upgraded.data)
    assert b"all is well" in run(binaries.kmsd, "verify", "--data", upgraded.data).stdout
