"""A program that a released kmsctl moved to the KMS goes on following its site."""

import json
from concurrent.futures import ThreadPoolExecutor

import pytest
from recorded_fleet import as_renewer, recorded_ca
from recorded_service import SITE, restored_service, running_haproxy, service_command, service_states

from processes import wait_until
from releases import NEWEST, each_release

SAMPLE = "service.json"


@pytest.fixture
def sample(release):
    return json.loads((release / SAMPLE).read_text())


@pytest.fixture
def server(sample, upgraded, nginx_module, tmp_path):
    with (
        recorded_ca(tmp_path / "pebble") as pebble,
        restored_service(sample, upgraded, nginx_module, pebble, tmp_path / "web") as server,
    ):
        yield server


@each_release(SAMPLE, quick=[NEWEST])
def test_a_service_is_kept_renewed_and_removed(server, sample):
    web, port = server
    with running_haproxy(web, port):
        (credential,) = web.settings.parent.glob("services/haproxy/api-key-*")
        assert credential.read_text() == web.settings.with_name("api-key").read_text()
        with ThreadPoolExecutor() as pool:
            sync = pool.submit(web, "sync")
            while not sync.done():
                web.served(SITE, port)
        # On a busy machine, HAProxy's reload can outlast that sync. The next one then has the proof.
        wait_until(lambda: "haproxy now serves" in sync.result() + web("sync"), "the proof")
        assert credential.read_text() != web.settings.with_name("api-key").read_text()
        assert credential.stat().st_mode & 0o777 == 0o400
        after = web.snapshot()
        assert web("sync") == "" and web.snapshot() == after
        assert service_states(web) == ["ok"] and web.uses_kms(SITE, port)
        old = web.served(SITE, port)
        assert f"{old.serial_number:X}" == sample["served"]

        as_renewer(web, "renewer", "run", "--site", SITE, "--force")
        assert "certificate deployed" in web("sync")
        assert old != web.served(SITE, port) == web.served(SITE)
        assert service_states(web) == ["ok"] and web.uses_kms(SITE, port)

    service_command(web, "remove", "haproxy")
    assert not (web.settings.parent / "services").exists()
