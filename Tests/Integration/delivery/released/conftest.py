"""Each release's kmsd data, as record.py has recorded it."""

from pathlib import Path

import pytest
from recorded_kmsd import facts_of, private_file, restored_kmsd

from releases import SAMPLES, releases_with


@pytest.fixture(params=releases_with("facts.json"))
def release(request) -> Path:
    return SAMPLES / request.param


@pytest.fixture
def sample_folder(release) -> Path:
    """The sample of kmsd that the fixtures below use. A file of tests can choose another of the release."""
    return release


@pytest.fixture
def facts(sample_folder) -> dict:
    return facts_of(sample_folder)


@pytest.fixture
def master_key(facts, tmp_path) -> Path:
    """The operator's copy of the master key."""
    return private_file(tmp_path / "safe/master.key", facts["master_key"])


@pytest.fixture
def old(binaries, sample_folder, tmp_path):
    """kmsd's folders as the release left them."""
    return restored_kmsd(binaries, sample_folder, tmp_path)


@pytest.fixture
def upgraded(old):
    old.start()
    yield old
    old.stop()
