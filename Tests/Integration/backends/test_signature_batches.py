"""Signatures that wait together share a request. A TLS client verifies each one, so none can reach the wrong caller."""

import json
import os
import random
import signal
import socket
import ssl
from contextlib import suppress

import pytest
from backend_openbao import documented_policy
from managed import Manager, kind
from server_group import ServerGroup
from two_slots import Front
from web_host import Host

from clients.tls_client import get, reset
from kms import toml
from processes import PATIENCE
from services.dsm_proxy import DSMProxy
from tls_material import make_key

pytestmark = pytest.mark.slow

each_backend = pytest.mark.parametrize("backend", ["fortanix", "openbao", "vault"], indirect=True)
KEYS = {"one": "ec", "two": "ec", "rsa": "rsa", "denied": "ec"}
ROUNDS = int(os.environ.get("BATCH_ROUNDS", 40))


class Server(Host):
    def serve(self, port: int = 0, **settings):
        self.admin = Manager(self.binaries, self.backend, self.folder / "admin")
        self.front = Front(port or self.kms.port, *self.pair("localhost"))
        self.callback(self.front.become, "killed")
        self.front.rewrite, self.sizes, self.change, self.status = self.rewrite, [], None, None
        own = {"api_endpoint": f"https://localhost:{self.front.port}", "ca_certs_file": str(self.folder / "ca.pem")}
        own |= {"label": "Backend", "api_key": self.backend.pin, "verify_signatures": "off"}
        self.settings.write_text("[[slot]]\n" + toml(self.backend.settings | own | settings))
        self.settings.chmod(0o600)
        for name, type in KEYS.items():
            key, certificate = self.pair(name, key=make_key(type))
            self.admin("key", "import", self.name + name, "--file", key, *self.admin.manageable)
            self.admin("key", "reference", self.name + name, "--output", key.with_suffix(".ref"))
            self.add_site(name, (key.with_suffix(".ref"), certificate))
        self.start()
        assert all(self.burst([name]) == [True] for name in KEYS)
        assert self.sizes == []

    def rewrite(self, body, status, content):
        if not body.startswith(b"[") and b"batch_input" not in body:
            return status, content
        request = json.loads(body)
        self.sizes.append(len(request if isinstance(request, list) else request["batch_input"]))
        if status == 200 and self.change:
            value = json.loads(content)
            self.change(value if isinstance(value, list) else value["data"]["batch_results"])
            content = json.dumps(value).encode()
        return self.status or status, content

    def burst(self, names, leaving=()) -> list[bool]:
        """The worker finds all clients at once. Returns whether each was served."""
        (worker,) = self.nginx.workers()
        clients = []
        os.kill(worker, signal.SIGSTOP)
        for number, name in enumerate(names):
            plain = socket.create_connection(("127.0.0.1", self.port))
            client = self.clients[number % 2].wrap_socket(plain, server_hostname=name, do_handshake_on_connect=False)
            client.setblocking(False)
            with suppress(ssl.SSLWantReadError):
                client.do_handshake()
            client.settimeout(PATIENCE)
            clients.append(client)
        os.kill(worker, signal.SIGCONT)
        for number in leaving:
            reset(clients[number])
        return [number not in leaving and is_served(client) for number, client in enumerate(clients)]

    def serve_batches(self, names=("one",) * 12):
        """A busy machine can make the worker start each signature of a burst alone."""
        self.sizes.clear()
        for count in range(1, 30):
            assert all(self.burst(names))
            if self.sizes:
                return count * len(names)
        pytest.fail("no batch")


def is_served(client) -> bool:
    with client:
        try:
            return bool(get(client))
        except ssl.SSLError as error:
            assert "ALERT_INTERNAL_ERROR" in str(error)
            return False


@pytest.fixture
def server(binaries, nginx_module, backend, tmp_path):
    with ServerGroup(binaries, nginx_module, backend, tmp_path) as group:
        yield group.add_host(tmp_path, Server)


@each_backend
def test_each_signature_is_made_and_recorded_once(server, backend):
    server.serve()
    before = backend.signatures()
    count = server.serve_batches(["one", "one", "two", "rsa"] * 10)
    assert backend.signatures() == before + count and min(server.sizes) > 1


@each_backend
def test_each_caller_gets_its_own_result(server, backend, size):
    server.serve()
    # Vault cannot disable a key.
    server.admin("key", "disable" if kind(backend) != "vault" else "delete", server.name + "denied", "--yes")
    chance = random.Random(58)

    def disturb(results):
        if chance.random() < 0.5:
            for result in results:
                result.pop("index", None), result.pop("reference", None)
        if chance.random() < 0.3:
            results.append(chance.choice(results))
        if chance.random() < 0.3:
            results.append(results[0] | {"index": chance.choice([-1, 9999]), "reference": "-1"})
        if chance.random() < 0.7:
            chance.shuffle(results)
        if chance.random() < 0.4:
            del results[chance.randrange(len(results)) :]

    server.change = disturb
    for seed in range(size(short=15, whole=ROUNDS)):
        own = random.Random(seed)
        names = own.choices(list(KEYS), k=own.randint(4, 24))
        leaving = own.sample(range(len(names)), own.randint(0, 3))
        assert server.burst(names, leaving) == [name != "denied" and n not in leaving for n, name in enumerate(names)]
    assert server.sizes and "refuses batches" not in server.nginx.error_log()


@each_backend
def test_after_a_refused_batch_signatures_go_alone(server, backend):
    server.serve()
    if kind(backend) == "fortanix":
        server.status = 404
    else:
        names = "input prehashed key_version marshaling_algorithm".split()
        rule = f'capabilities = ["update"]\nallowed_parameters = {{ {", ".join(f"{name} = []" for name in names)} }}'
        policy = documented_policy() + f'path "transit/sign/{server.name}one" {{ {rule} }}'
        backend.server.ask("POST", "sys/policies/acl/kms-pkcs11", {"policy": policy})
    server.serve_batches()
    server.sizes.clear()
    assert all(server.burst(["one"] * 20)) and server.sizes == []
    assert server.nginx.error_log().count("refuses batches") == 1


@each_backend
def test_the_setting_turns_batches_off(server):
    server.serve(batch_signatures=False)
    assert all(server.burst(["one"] * 20)) and server.sizes == []


@each_backend
def test_batches_continue_after_an_outage(server):
    server.serve(retry_timeout_millis=2000)
    server.front.become("hanging")
    assert not any(server.burst(["one"] * 12))
    server.front.become("well")
    assert server.burst(["one"]) == [True]
    server.serve_batches()


@pytest.mark.parametrize("backend", ["fortanix"], indirect=True)
def test_through_the_dsm_proxy(server, backend):
    with DSMProxy(backend.server) as proxy:
        server.serve(proxy.port)
        before, results = backend.signatures(), []
        server.change = results.extend
        count = server.serve_batches(["one", "rsa"] * 10)
        assert backend.signatures() == before + count and proxy.violations == []
        assert {name for result in results for name in result} == {"status", "body"}
