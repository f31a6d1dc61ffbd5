"""Key administration through a standby node of OpenBao, whose copy lags behind each write."""

import shutil

import pytest
from transit_admin import TransitAdmin

from kms import toml
from processes import Service, clean_environment, free_port, is_listening, output_of, run, wait_until
from services.openbao import Cluster

pytestmark = pytest.mark.slow

WITHOUT_INDEX = """
listen standby
 mode http
 timeout connect 5s
 timeout client 60s
 timeout server 60s
 bind 127.0.0.1:{port}
 http-response del-header X-Vault-Index
 server node 127.0.0.1:{node} ssl verify required ca-file {ca}
"""


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    nodes = Cluster(tmp_path_factory.mktemp("cluster") / "openbao")
    nodes.start()
    yield nodes
    nodes.stop()


@pytest.fixture
def kmsctl(binaries, cluster, tmp_path):
    """It uses a configured slot with a token, so no login shows it the leader's index."""
    node = cluster.follower()
    settings = {
        "backend": "openbao",
        "api_endpoint": node.url,
        "ca_certs_file": str(node.ca_file),
        "api_key": node.root,
    }
    file = tmp_path / "kms-pkcs11.conf"
    file.write_text(toml(settings))
    file.chmod(0o600)
    env = clean_environment(
        KMS_PKCS11_CONF=str(file), KMS_PKCS11_MODULE=str(binaries.module), OPENSSL_MODULES=str(tmp_path)
    )
    shutil.copy(binaries.module.with_name("libkms_openssl.so"), tmp_path / "kms.so")
    return lambda *arguments: output_of(run(binaries.kmsctl, *arguments, env=env))


def test_each_command_sees_its_own_and_the_earlier_writes(kmsctl, cluster):
    for number in range(5):
        name = f"key{number}"
        kmsctl("key", "generate", name, "--type", "ec")
        kmsctl("key", "rotate", name)
        assert f"{name}/2" in kmsctl("key", "show", name)
        kmsctl("key", "delete", name, "--yes", "--now")
        assert cluster.follower().send("GET", f"transit/keys/{name}")[0] == 404


def test_the_full_doctor(kmsctl, cluster):
    kmsctl("doctor", "--full", "--scratch", "scratch")
    assert "scratch" not in str(cluster.leader().send("GET", "transit/keys?list=true"))


def test_an_administrator_sees_a_write_through_another_node(binaries, cluster, tmp_path):
    admin = TransitAdmin(binaries, [cluster.follower()], tmp_path)
    leader = cluster.leader()
    leader.ask("POST", f"sys/mounts/{admin.group}", {"type": "transit"})
    for number in range(5):
        leader.ask("POST", f"{admin.group}/keys/key{number}", {"type": "ecdsa-p256"})
        admin("key", "delete", f"key{number}", "--yes", "--now")


def test_a_server_that_sends_no_index(binaries, cluster, tmp_path, request):
    """A proxy removes the header, as a mock of OpenBao 2.5."""
    node, port = cluster.follower(), free_port()
    (tmp_path / "proxy.cfg").write_text(WITHOUT_INDEX.format(port=port, node=node.port, ca=node.ca_file))
    proxy = Service(["haproxy", "-db", "-f", tmp_path / "proxy.cfg"], clean_environment(), tmp_path / "proxy.log")
    proxy.start()
    request.addfinalizer(proxy.stop)
    wait_until(lambda: is_listening(port), "HAProxy's start")
    admin = TransitAdmin(binaries, [node], tmp_path)
    variables = {"BAO_ADDR": f"http://127.0.0.1:{port}", "BAO_TOKEN": node.root}
    admin("server", "add", "web1", "--group", admin.group, **variables)
    for number in range(5):
        admin("key", "generate", f"key{number}", "--type", "ec", **variables)
        admin("key", "delete", f"key{number}", "--yes", "--now", "--force", **variables)
