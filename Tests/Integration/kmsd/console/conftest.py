"""One browser for all tests of the console."""

import pytest

from clients.browser import Visitor, chromium
from kmsd_checks.troubled_fleet import troubled_fleet


@pytest.fixture(scope="session")
def browser():
    with chromium() as started:
        yield started


@pytest.fixture(scope="module")
def troubled(kms, tmp_path_factory):
    """Restarts kmsd, so it must precede any sign-in."""
    with troubled_fleet(kms, tmp_path_factory.mktemp("fleet")) as fleet:
        yield fleet


@pytest.fixture
def visitor(browser, kms):
    """An administrator who has signed in. In the end nothing may have been on the browser's console."""
    person = Visitor(browser, kms)
    person.sign_in()
    yield person
    person.close()
