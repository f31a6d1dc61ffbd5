"""kmsd's data: its backups, restores and disks."""

import pytest


@pytest.fixture
def kms(empty_kms):
    """A kmsd for one test, with the key "www" in the group "web"."""
    empty_kms.run_kmsctl("group", "create", "web")
    empty_kms.run_kmsctl("key", "generate", "www", "--type", "ec", "--group", "web")
    return empty_kms
