"""A released renewer goes on renewing, and its web server goes on following it."""

import json
import re

import pytest
from recorded_failure import renewal_result, renewer_environment, status_command, with_todays_paths
from recorded_fleet import GROUP, SITE, STOLEN_GROUP, STOLEN_SITE, as_renewer, recorded_ca
from recorded_host import restored_host

from processes import output_of, run, without_root
from releases import NEWEST, OLDEST, each_release, releases_with

SAMPLE = "fleet.json"
WITH_RESULTS = releases_with("failure.json")


@pytest.fixture
def sample(release):
    return json.loads((release / SAMPLE).read_text())


@pytest.fixture
def pebble(tmp_path):
    with recorded_ca(tmp_path / "pebble") as ca:
        yield ca


@pytest.fixture
def web(release, sample, upgraded, nginx_module, pebble, tmp_path):
    with restored_host(sample, upgraded, nginx_module, pebble, tmp_path / "web") as web:
        if release.name in WITH_RESULTS:
            renewal_result(web).write_text(with_todays_paths(renewal_result(web).read_text(), web))
        yield web


@each_release(SAMPLE, quick=[OLDEST, NEWEST])
def test_the_timers_change_nothing_and_the_revocation_is_known(web, pebble, sample, release):
    assert web("sync") == ""
    # That sync has raised the format of sites.json.
    before = web.snapshot()
    assert as_renewer(web, "renewer", "run") == ""
    # The only order is the test of the renewal, unless the release has stored a result that proves it.
    assert as_renewer(web, "renewer", "run") == ""
    assert pebble.issued() == (0 if release.name in WITH_RESULTS else 1)
    assert web.snapshot() == before and web.reloads() == 0
    assert web.uses_kms(SITE) and f"{web.served(SITE).serial_number:X}" == sample["served"]
    # The recorded report also counts while it is fresh, if this machine has another hostname.
    assert re.search(r"renewer +[12] current", output_of(web.kms.run_kmsctl("site", "list", "--group", GROUP)))
    (revoked,) = (line for line in as_renewer(web, "cert", "list", "--site", SITE).splitlines() if "revoked" in line)
    assert sample["revoked"] in revoked


@each_release(SAMPLE, quick=[NEWEST])
def test_a_renewal_passes_the_recorded_challenge_response(web, pebble):
    """The server answers with the recorded thumbprint, so only the recorded account can order."""
    old = web.served(SITE)
    as_renewer(web, "renewer", "run", "--site", SITE, "--force")
    assert "certificate deployed" in web("sync")
    new = web.served(SITE)
    assert new != old and new.public_key() == old.public_key()
    assert web.uses_kms(SITE) and pebble.issued() == 1


@each_release("failure.json", quick=[NEWEST])
def test_a_stored_failure_is_reported_until_its_remedy_succeeds(web, release):
    def problems() -> list[dict]:
        command = [without_root(web.binaries.kmsctl, web.folder.parent), *status_command(web)[1:]]
        answers = json.loads(run(*command, "--json", env=web.env, check=False).stdout)["answers"]
        return [one for answer in answers for one in answer["findings"] if one["detail"].startswith("in a test order")]

    result = json.loads((release / "failure.json").read_text())["result"]
    renewal_result(web).write_text(with_todays_paths(result, web))
    (problem,) = problems()
    assert json.loads(result)["proof"]["failure"]["message"] in problem["detail"]
    as_renewer(web, *re.search("`kmsctl (site renew .*?)`", problem["remedy"])[1].split())
    assert problems() == []


@each_release("theft.json", quick=[NEWEST])
def test_the_renewer_finishes_the_replacement_of_a_stolen_key(release, upgraded, nginx_module, pebble, tmp_path):
    def usable_keys() -> int:
        objects = upgraded.json("key", "list", "--group", STOLEN_GROUP)
        return [key["state"] for key in objects if key["obj_type"] in ("EC", "RSA")].count("Active")

    sample = json.loads((release / "theft.json").read_text())
    with restored_host(sample, upgraded, nginx_module, pebble, tmp_path / "web") as web:
        stolen = web.served(STOLEN_SITE)
        web("sync")
        assert web.served(STOLEN_SITE).public_key() != stolen.public_key() and web.uses_kms(STOLEN_SITE)
        # The recording machine's last report has the stolen key.
        upgraded.run_kmsctl("server", "remove", "robbed", "--yes")
        assert usable_keys() == 3
        # This Pebble has not issued the recorded certificates, so their revocation fails.
        command = (web.binaries.kmsctl, "renewer", "run", f"--state={web.folder}/renewer")
        output = output_of(run(*command, env=renewer_environment(web), check=False))
        assert usable_keys() == 1, output
