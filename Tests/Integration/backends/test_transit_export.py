"""A key that kmsctl generates in OpenBao or Vault stays there."""

import pytest
from any_backend import TRANSIT_PARAMS, environment

from processes import run


@pytest.mark.parametrize("backend", TRANSIT_PARAMS, indirect=True)
@pytest.mark.parametrize("options, status, words", [([], 400, "not exportable"), (["--exportable"], 200, "PRIVATE")])
def test_even_root_exports_only_an_exportable_key(binaries, backend, tmp_path, options, status, words):
    env = environment(backend, tmp_path, auth="token", api_key=backend.server.root)
    run(binaries.kmsctl, "key", "generate", f"new-{status}", "--type", "ec", *options, env=env)
    found, response = backend.server.send("GET", f"transit/export/signing-key/new-{status}")
    assert found == status and words in str(response)
