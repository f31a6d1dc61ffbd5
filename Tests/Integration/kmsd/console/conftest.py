"""One browser for all tests of the console."""

import pytest

from clients.browser import Visitor, chromium


@pytest.fixture(scope="session")
def browser():
    with chromium() as started:
        yield started


@pytest.fixture
def visitor(browser, kms):
    """An administrator who has signed in. In the end nothing may have been on the browser's console."""
    person = Visitor(browser, kms)
    person.sign_in()
    yield person
    person.close()
