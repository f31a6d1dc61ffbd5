"""kmsctl's own guards for a KMS that has another API than kmsd's."""

import pytest
from any_backend import TRANSIT_PARAMS
from managed import Manager

from tls_material import make_ca

pytestmark = pytest.mark.parametrize("backend", TRANSIT_PARAMS, indirect=True)


def test_nothing_is_overwritten_by_mistake(binaries, backend, tmp_path):
    kmsctl, ca = Manager(binaries, backend, tmp_path / "kmsctl"), make_ca()
    for name in ("guarded", "other"):
        kmsctl.generate(name)
    kmsctl.store("guarded", kmsctl.issue("guarded", ca, "a.test"))
    before = backend.server.ask("GET", "transit/keys/guarded")["data"]

    assert "already exists" in kmsctl("key", "generate", "guarded", "--type", "ec", code=1)
    own = kmsctl.issue("guarded", ca, "a.test")
    assert "--replace" in kmsctl("cert", "import", "guarded", "--file", own, code=1)
    foreign = kmsctl.issue("other", ca, "a.test")
    assert "not a certificate for the key" in kmsctl(
        "cert", "import", "guarded", "--file", foreign, "--replace", code=1
    )
    assert "--yes" in kmsctl("key", "delete", "guarded", code=64)
    assert backend.server.ask("GET", "transit/keys/guarded")["data"] == before


def test_a_certificate_of_a_ca_is_refused_with_the_remedy(binaries, backend, tmp_path):
    kmsctl = Manager(binaries, backend, tmp_path / "kmsctl")
    kmsctl.generate("self-made")
    file = kmsctl.issue("self-made", make_ca(), "a.test", authority=True)
    assert "basicConstraints=CA:FALSE" in kmsctl("cert", "import", "self-made", "--file", file, code=2)


def test_a_revoked_version_stays_revoked(binaries, backend, tmp_path):
    kmsctl = Manager(binaries, backend, tmp_path / "kmsctl")
    kmsctl.generate("versions")
    for _ in range(2):
        kmsctl("key", "rotate", "versions", "--yes")
    for version in (2, 1):
        kmsctl("key", "revoke", f"versions/{version}", "--yes")
        assert backend.server.ask("GET", "transit/keys/versions")["data"]["min_encryption_version"] == 3
