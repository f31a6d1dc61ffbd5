"""A released renewer goes on renewing, and its web server goes on following it."""

import json
import re
from pathlib import Path

import pytest
from recorded_fleet import GROUP, SITE, as_renewer, recorded_ca
from recorded_host import restored_host

from processes import output_of

RELEASES = sorted(file.parent for file in Path(__file__).parent.glob("format-*/fleet.json"))
pytestmark = pytest.mark.parametrize("release", RELEASES, ids=lambda folder: folder.name)


@pytest.fixture
def sample(release):
    return json.loads((release / "fleet.json").read_text())


@pytest.fixture
def pebble(tmp_path):
    with recorded_ca(tmp_path / "pebble") as ca:
        yield ca


@pytest.fixture
def web(sample, upgraded, nginx_module, pebble, tmp_path):
    with restored_host(sample, upgraded, nginx_module, pebble, tmp_path / "web") as web:
        yield web


def test_the_timers_change_nothing_and_the_revocation_is_known(web, pebble, sample, release):
    before = web.snapshot()
    assert web("sync") == ""
    # Only the first renewer had no rule for imported keys.
    assert ("--imported-keys replace" in as_renewer(web, "renewer", "run")) == (release == RELEASES[0])
    # The only order is the test of the renewal.
    assert as_renewer(web, "renewer", "run") == "" and pebble.issued() == 1
    assert web.snapshot() == before and web.reloads() == 0
    assert web.uses_kms(SITE) and f"{web.served(SITE).serial_number:X}" == sample["served"]
    # The recorded report also counts while it is fresh, if this machine has another hostname.
    assert re.search(r"renewer +[12] current", output_of(web.kms.run_kmsctl("site", "list", "--group", GROUP)))
    (revoked,) = (line for line in as_renewer(web, "cert", "list", "--site", SITE).splitlines() if "revoked" in line)
    assert sample["revoked"] in revoked


def test_a_renewal_passes_the_recorded_challenge_response(web, pebble):
    """The server answers with the recorded thumbprint, so only the recorded account can order."""
    old = web.served(SITE)
    as_renewer(web, "renewer", "run", "--site", SITE, "--force")
    assert "certificate deployed" in web("sync")
    new = web.served(SITE)
    assert new != old and new.public_key() == old.public_key()
    assert web.uses_kms(SITE) and pebble.issued() == 1
