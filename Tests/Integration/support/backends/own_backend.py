"""A fixture `backend` for a `ServerGroup` whose KMS has nothing from other tests."""

import pytest
from server_group import kmsd_backend
from transit_admin import TransitAdmin

from services.openbao import OpenBao


@pytest.fixture(params=["kmsd", "openbao"])
def backend(request, binaries, tmp_path):
    if request.param == "kmsd":
        return kmsd_backend(request.getfixturevalue("empty_kms"), group="web")
    node = OpenBao(tmp_path / "openbao")
    request.addfinalizer(node.stop)
    node.start()
    return TransitAdmin(binaries, [node], tmp_path)
