"""NGINX with the keys of three OpenBao nodes, of which one after the other fails under fresh handshakes."""

import os
import time
from contextlib import contextmanager

import backend_openbao
import pytest

from clients.tls_client import Traffic, both_versions
from kms import toml
from nginx import Nginx
from processes import clean_environment, wait_until
from samples import render_openssl_cnf
from services.openbao import Cluster

pytestmark = pytest.mark.slow

SECONDS = float(os.environ.get("CLUSTER_SECONDS", "60"))
# Handshakes while a node is away, and after it has come back.
ENOUGH = 40
# `failover_timeout_millis`, twice, because a node that becomes the leader stalls as well; and a second.
LONGEST = 5.0


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    nodes = Cluster(tmp_path_factory.mktemp("cluster") / "openbao")
    nodes.start()
    yield nodes
    nodes.stop()


@pytest.fixture
def nginx(binaries, authority, cluster, tmp_path):
    first = cluster.leader()
    pin = backend_openbao.make_role(first)
    settings = {
        "backend": "openbao",
        "endpoints": [node.url for node in cluster.nodes],
        "ca_certs_file": str(first.ca_file),
        "auth": "approle",
    }
    configuration = tmp_path / "kms-pkcs11.conf"
    configuration.write_text(toml(settings))
    configuration.chmod(0o600)
    openssl_cnf = render_openssl_cnf(tmp_path / "openssl.cnf", binaries.module, pin)
    environment = clean_environment(KMS_PKCS11_CONF=str(configuration), OPENSSL_CONF=str(openssl_cnf))
    server = Nginx(tmp_path / "nginx", environment)
    keys = {}
    for name, kind in (("rsa", "rsa"), ("ec", "p256")):
        first.ask("POST", f"transit/keys/{kind}", {"type": backend_openbao.TYPES[kind]})
        certificate = authority.issue(backend_openbao.public_key_file(first, kind), f"cluster-{kind}")
        keys[name] = (f"engine:pkcs11:label_{kind}", certificate)
    server.configure(**keys)
    server.start()
    yield server
    server.stop()


@contextmanager
def killed(node):
    node.kill9()
    try:
        yield
    finally:
        node.start()


@contextmanager
def hung(node):
    node.suspend()
    try:
        yield
    finally:
        node.resume()


@contextmanager
def sealed(node):
    node.ask("PUT", "sys/seal")
    try:
        yield
    finally:
        node.stop()
        node.start()


FAULTS = {
    "a follower killed": (killed, Cluster.follower),
    "the leader killed": (killed, Cluster.leader),
    "a follower hung": (hung, Cluster.follower),
    "the leader hung": (hung, Cluster.leader),
    "the leader sealed": (sealed, Cluster.leader),
}


def wait_for(traffic, count: int, nginx):
    enough = len(traffic.visits) + count
    wait_until(lambda: len(traffic.visits) >= enough, f"traffic\n{nginx.error_log()[-3000:]}")


def disturb(cluster, nginx, authority, bound, is_over):
    """Each fault in turn until `is_over()`, and all of them at least once."""
    turn = 0
    with Traffic(nginx.port, both_versions(authority.certificate)) as traffic:
        wait_for(traffic, ENOUGH, nginx)
        while turn < len(FAULTS) or not is_over():
            name, (way, choose) = list(FAULTS.items())[turn % len(FAULTS)]
            seen = len(traffic.visits)
            with way(choose(cluster)):
                wait_for(traffic, ENOUGH, nginx)
            cluster.wait_until_whole()
            wait_for(traffic, ENOUGH, nginx)
            visits = traffic.visits[seen:]
            failed = sum(one.error is not None for one in visits)
            longest = max(one.seconds for one in visits)
            print(f"{name}: {len(visits)} handshakes, {failed} failed, the longest took {longest:.2f} s")
            turn += 1
    shown = nginx.error_log()[-3000:]
    assert [one.error for one in traffic.failures()] == [], shown
    bound(max(one.seconds for one in traffic.visits), LONGEST, "seconds of the longest handshake")


def test_no_handshake_fails_while_two_nodes_are_there(cluster, nginx, authority, bound):
    disturb(cluster, nginx, authority, bound, lambda: True)


@pytest.mark.soak
def test_for_a_minute(cluster, nginx, authority, bound):
    end = time.monotonic() + SECONDS
    disturb(cluster, nginx, authority, bound, lambda: time.monotonic() > end)
