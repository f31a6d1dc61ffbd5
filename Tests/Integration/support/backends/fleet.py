"""A site with automatic renewal: a renewal machine and web servers, with the permissions of manual-setup.md."""

import os
import re
import shlex
import signal
import subprocess
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

import pytest
from any_backend import environment
from cryptography import x509
from managed import CLOUDS, Manager, kind
from server_group import ServerGroup
from web_host import Host

from certificates import HOST
from clients.tls_client import Traffic, both_versions
from pages import code_block
from processes import PATIENCE, wait_until
from services.custom_nginx import http, server
from services.distant_kms import DistantKMS
from tls_material import written


def backends(*names, in_soak=()):
    """Only kmsd is in the quick tier."""
    cases = [pytest.param(name, marks=() if name == "fortanix" else pytest.mark.slow) for name in names]
    cases += [pytest.param(name, marks=[pytest.mark.slow, pytest.mark.soak]) for name in in_soak]
    return pytest.mark.parametrize("backend", cases, indirect=True)


def metrics(path: Path) -> dict[str, int]:
    return {name: int(value) for name, value in re.findall(r"(?m)^(\w+)\{key=.*\} (\d+)$", path.read_text())}


def credentials(backend, key: str) -> tuple[str, str]:
    """Those of the renewal machine and of the web servers."""
    kms = backend.server
    if kind(backend) in CLOUDS:
        return backend.pin, backend.pin
    if kind(backend) == "fortanix":
        grant = re.search(r"renewal --group (\S+)", code_block("manual-setup.md", "app create renewal"))[1]
        grants = {f"{key}-renewal": grant, f"{key}-web": "web=SIGN"}
        for app, grant in grants.items():
            kms.run_kmsctl("app", "create", app, "--group", grant)
        return tuple(kms.run_kmsctl("app", "show-key", app).stdout.decode().strip() for app in grants)
    policy = code_block("manual-setup.md", "/set-certificate")
    kms.ask("POST", f"sys/policies/acl/{key}", {"policy": policy.replace("www-example-com", key)})
    role = f"auth/approle/role/{key}"
    kms.ask("POST", role, {"token_policies": key, "token_no_default_policy": True})
    secret = kms.ask("POST", f"{role}/secret-id")["data"]["secret_id"]
    return f"{kms.ask('GET', f'{role}/role-id')['data']['role_id']}:{secret}", backend.pin


class Link(DistantKMS):
    """A relay that can be cut, and that reports each response before the client gets it."""

    is_cut = False
    on_response = None

    def __init__(self, port: int):
        super().__init__(port)
        self._is_waiting = False

    def serve(self, peer):
        if not self.is_cut:
            super().serve(peer)

    def passed(self, source, chunk: bytes):
        was_waiting, self._is_waiting = self._is_waiting, source in self._requests
        if was_waiting and not self._is_waiting and self.on_response:
            self.on_response()


class AgentHost(Host):
    """It gets the site's key and chain from `kmsctl agent deploy`, as one file."""

    def __init__(self, group: ServerGroup, folder: Path, site: "Site", **settings):
        super().__init__(group, folder)
        self.site, self.clients = site, site.clients
        self.site_file, self.metrics = folder / "site.pem", folder / "deploy.prom"
        self.env |= environment(self.backend, self.settings.parent, api_key=site.web_credential, **settings)
        self.env |= site.trust_store
        self.nginx.configure(http(server(self.port, self.site_file, self.site_file)))

    def deploy(self, *options, code: int = 0) -> str:
        """Like the unit, it does not reload a stopped server, and names no slot."""
        nginx = shlex.join(["nginx", "-c", str(self.nginx.configuration)])
        reload = f"{nginx} -s reload" if self.nginx.master() else "true"
        return self.kmsctl(
            "agent", "deploy", self.site.key, "--output", self.site_file, "--metrics-file", self.metrics,
            "--test-command", f"{nginx} -t -q", "--reload-command", reload, *self.site.chain_options, *options,
            code=code,
        )  # fmt: skip

    def installed(self) -> x509.Certificate:
        return x509.load_pem_x509_certificate(self.site_file.read_bytes())

    def follow(self) -> x509.Certificate:
        self.deploy()
        assert self.served() == self.installed()
        return self.installed()


class Site(ExitStack):
    """One key. The renewal machine reaches the CA, and a KMS that is no cloud's, through a `Link`."""

    def __init__(self, group: ServerGroup, key: str):
        super().__init__()
        binaries, backend, pebble, folder = group.binaries, group.backend, group.pebble, group.folder
        self.group, self.binaries, self.backend, self.pebble = group, binaries, backend, pebble
        self.folder, self.key, self.metrics = folder, key, folder / "renew.prom"
        self.clients = both_versions(pebble.root)
        self.admin = Manager(binaries, backend, folder / "admin")
        self.admin.generate(key)
        credential, self.web_credential = credentials(backend, key)
        self.to_ca = self.enter_context(Link(pebble.port))
        self.chain_options, settings = ["--chain-file", folder / "chain.crt"], {}
        if kind(backend) not in CLOUDS:
            self.to_kms = self.enter_context(Link(backend.server.port))
            self.chain_options, settings = [], {"api_endpoint": self.to_kms.url}
        self.renewer = Manager(binaries, backend, folder / "renewer", api_key=credential, **settings)
        # kmsctl reads the whole trust store for each new chain, so a small one saves most of its time.
        self.trust_store = {"SSL_CERT_FILE": str(pebble.ca_file)}
        for tool in (self.admin, self.renewer):
            tool.env |= self.trust_store
        self.renewer.env["LEGO_CA_CERTIFICATES"] = str(pebble.ca_file)
        self.challenge = ["--http", "--http.port", f"127.0.0.1:{pebble.challenge_port}"]
        self.names = ["--domain", HOST]
        self.servers: list[AgentHost] = group.servers

    def arguments(self, *options) -> list:
        return [
            "cert", "renew", self.key, *self.names, "--state", self.folder / "acme",
            "--metrics-file", self.metrics, *self.chain_options, *options, *self.lego_options(),
        ]  # fmt: skip

    def lego_options(self) -> list[str]:
        return [
            "--",
            "--server",
            f"{self.to_ca.url}/dir",
            "--email",
            "admin@example.com",
            "--accept-tos",
            *self.challenge,
        ]

    def cert(self, verb: str, *options, code: int = 0) -> str:
        return self.renewer("cert", verb, self.key, *self.chain_options, *options, code=code)

    def stored(self) -> x509.Certificate:
        return x509.load_pem_x509_certificate(self.cert("export").encode())

    def store(self, chain: bytes, *options, code: int = 0) -> str:
        file = written(self.folder / "import.pem", chain)
        place = [self.key, *self.chain_options] if self.chain_options else [self.admin.certificate_name(self.key)]
        return self.admin(
            "cert", "import", *place, "--file", file, "--replace", *self.admin.manageable, *options, code=code
        )

    def issue(self, ca, hosts: str = HOST, **dates) -> bytes:
        return self.admin.issue(self.key, ca, hosts, **dates).read_bytes()

    def trust(self, ca):
        for client in self.clients:
            client.load_verify_locations(cadata=ca.pem.decode())

    def use_lego(self, script: str):
        program = self.renewer.folder / "lego"
        program.write_text(f"#!/bin/sh -e\n{script}\n")
        program.chmod(0o755)
        self.renewer.env["PATH"] = f"{program.parent}:{self.renewer.env['PATH']}"

    def let_lego_return(self, chain: bytes):
        """For chains that Pebble does not issue."""
        file = written(self.folder / "issued.pem", chain)
        self.use_lego(f'[ "$1" = --path ] || exit 0; mkdir "$2/certificates"; cp {file} "$2/certificates/site.crt"')

    def renew(self, *options, code: int = 0) -> str:
        return self.renewer(*self.arguments(*options), code=code)

    def renew_until_killed(self, step: int, *options) -> bool:
        """Kills kmsctl and lego when the KMS or the CA sends response number `step`. False if there are fewer."""
        responses = []

        def count():
            responses.append(1)
            if len(responses) == step:
                with suppress(ProcessLookupError):
                    os.killpg(wait_until(lambda: started, "the start")[0].pid, signal.SIGKILL)

        started: list[subprocess.Popen] = []
        self.to_ca.on_response = self.to_kms.on_response = count
        command = self.renewer.command(*self.arguments(*options))
        started.append(subprocess.Popen(command, env=self.renewer.env, start_new_session=True))
        code = started[0].wait(PATIENCE)
        self.to_ca.on_response = self.to_kms.on_response = None
        assert code in (0, -signal.SIGKILL)
        return code != 0

    def add_server(self, **settings) -> AgentHost:
        web = self.group.add_host(kind=AgentHost, site=self, **settings)
        web.deploy()
        self.enter_context(web.nginx)
        return web

    def follow(self) -> x509.Certificate:
        """Runs the agent of each running server, and returns the certificate that all then serve."""
        (certificate,) = {web.follow() for web in self.servers if web.nginx.master()}
        return certificate

    @contextmanager
    def traffic(self, servers: list[AgentHost] | None = None):
        """Constant handshakes, of which none may fail."""
        with ExitStack() as stack:
            clients = [Traffic(one.port, self.clients, threads=2, pause=0.05) for one in servers or self.servers]
            for client in clients:
                stack.enter_context(client)
            yield
        visits = [visit for client in clients for visit in client.visits]
        print(f"{len(visits)} handshakes")
        assert all(client.visits for client in clients)
        assert [visit for visit in visits if visit.error] == []
