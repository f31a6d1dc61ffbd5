"""Tests of the Google Cloud KMS backend. Each test has its own mock, which fails it after an invalid request."""

import sys
from pathlib import Path

import pytest

from services.google_kms import GoogleKMS

sys.path.insert(0, str(Path(__file__).parent))
pytest.register_assert_rewrite("google_slot")

from google_slot import Slot  # noqa: E402


@pytest.fixture
def google(tmp_path):
    """The mock, with the P-256 key `www`."""
    with GoogleKMS(tmp_path / "google") as mock:
        mock.make_key("www")
        yield mock


@pytest.fixture
def slot(binaries, google, tmp_path):
    with Slot(binaries, google, tmp_path) as configured:
        yield configured
