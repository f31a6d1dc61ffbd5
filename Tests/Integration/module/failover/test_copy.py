"""NGINX with kmsd and a restored copy of it, which does not learn of later changes."""

import tempfile
from pathlib import Path

import pytest

from clients.tls_client import begin_handshake, both_versions, get, handshakes, visit
from kms import P256_KEY
from processes import wait_until
from services.distant_kms import DistantKMS
from services.pausing_nginx import PausingNginx

pytestmark = pytest.mark.slow


@pytest.fixture
def primary(populated_kms, tmp_path):
    node = populated_kms.copy(tmp_path / "primary")
    node.start()
    yield node
    node.stop()


@pytest.fixture
def copy(primary, tmp_path):
    node = primary.twin(tmp_path / "copy")
    node.start()
    yield node
    node.stop()


class Site:
    def __init__(self, nginx: PausingNginx):
        self.nginx = nginx
        self.contexts = both_versions(nginx.authority.certificate)

    def start(self, choice: str | None, *nodes, key: str = P256_KEY, workers: int = 2):
        """Only a node that is down causes a failover, however slow the machine is."""
        nginx = self.nginx
        (nginx.directory / "api-key").write_text(nginx.kms.api_key)
        endpoints = [node.url for node in nodes]
        chosen = {"endpoint_choice": choice} if choice else {}
        nginx.configure_kms(endpoints=endpoints, failover_timeout_millis=600_000, **chosen)
        nginx.serve(nginx.site(key=key), nginx.file_site(), workers=workers)

    def served(self, count: int = 20) -> int:
        return sum(one.error is None for one in handshakes(count, self.nginx.port, self.contexts, threads=4))


@pytest.fixture
def site(binaries, nginx_module, primary, copy, authority):
    with tempfile.TemporaryDirectory(prefix="copy-", dir="/tmp") as folder:
        Path(folder).chmod(0o755)
        nginx = PausingNginx(Path(folder) / "nginx", binaries, nginx_module, primary, primary.url, authority)
        yield Site(nginx)
        try:
            nginx.stop()
        finally:
            print(nginx.error_log()[-5000:])
        assert nginx.crashes() == []


def replace_api_key(primary):
    primary.run_kmsctl("app", "reset-key", primary.app, "--output", primary.api_key_file)


def signatures(node) -> int:
    return node.run_kmsctl("audit", "--object", P256_KEY, "--limit", "10000").stdout.count(b"signed")


@pytest.mark.parametrize("choice", ["last_good", "first_healthy"])
def test_an_outdated_copy_does_not_prolong_an_outage(site, primary, copy, choice):
    replace_api_key(primary)
    site.start(choice, primary, copy)
    assert site.served() == 20
    primary.stop()
    assert site.served(40) == 0
    # Each worker pauses its logins after a refusal.
    assert 1 <= copy.log.read_text().count("login failed") <= 10
    primary.start()
    assert site.served(80) == 80


def test_a_revocation_takes_effect_after_a_failover(site, primary, copy):
    site.start(None, primary, copy, workers=1)
    primary.stop()
    assert site.served() == 20
    wait_until(lambda: signatures(copy) == 20, "the copy's audit records")
    primary.start()

    def has_returned():
        assert site.served(4) == 4
        return signatures(primary) > 0

    wait_until(has_returned, "the return to the primary")
    primary.run_kmsctl("app", "update", primary.app, "--disable-login")
    assert site.served() == 0


def test_a_first_node_that_refuses_the_login_is_passed_over(site, primary, copy):
    replace_api_key(primary)
    site.start("last_good", copy, primary)
    assert site.served() == 20
    assert copy.log.read_text().count("login failed") == 1


def test_a_first_node_that_lacks_the_key_is_passed_over(site, primary, copy, authority):
    primary.run_kmsctl("key", "generate", "new", "--type", "ec", "--group", primary.group)
    primary.certificates = {"new": authority.issue(primary.public_key_file("new"), "new-at-the-primary")}
    site.start("last_good", copy, primary, key="new")
    assert site.served() == 20


def test_the_worker_serves_others_while_it_asks_another_node(site, primary, copy):
    with DistantKMS(primary.port) as relay:
        site.start("last_good", copy, relay, workers=1)
        assert site.served(1) == 1
        copy.run_kmsctl("key", "delete", P256_KEY, "--yes")
        relay.hang()
        with begin_handshake(site.nginx.port, site.contexts[0]) as waiting:
            try:
                wait_until(lambda: relay.held, "the request at the other node")
                assert visit(site.nginx.file_port, site.contexts[0]).error is None
            finally:
                relay.go_on()
            assert get(waiting)
    site.nginx.wait_for_log("the KMS nodes differ: endpoint 2 has a key that is missing at endpoint 1")
