"""Each release's kmsd data, as record.py has recorded it."""

import json
import sqlite3
from contextlib import closing
from pathlib import Path

import pytest

from kms import KMS
from releases import SAMPLES, releases_with


@pytest.fixture(params=releases_with("facts.json"))
def release(request) -> Path:
    return SAMPLES / request.param


@pytest.fixture
def facts(release) -> dict:
    return json.loads((release / "facts.json").read_text())


@pytest.fixture
def old(binaries, release, facts, tmp_path):
    """A data directory as the release left it."""
    kms = KMS(binaries, tmp_path)
    kms.data.mkdir(mode=0o700)
    with closing(sqlite3.connect(kms.data / "kmsd.sqlite")) as database:
        database.executescript((release / "kmsd.sql").read_text())
        database.execute("PRAGMA journal_mode = WAL")
    for name, text in facts["files"].items():
        (kms.data / name).write_text(text)
    for name, digits in facts.get("binary_files", {}).items():
        (kms.data / name).write_bytes(bytes.fromhex(digits))
    kms.password_file.write_text(facts["password"])
    for file in (kms.password_file, *kms.data.iterdir()):
        file.chmod(0o600)
    return kms


@pytest.fixture
def upgraded(old):
    old.start()
    yield old
    old.stop()
