"""Every command, with every backend: a credential reaches only its own KMS, and every connection setting holds.

The servers are mocks that record requests. A new command, backend or setting fails a test until it has a row here.
"""

import base64
import hashlib
import itertools
import json
import re
import socket
import ssl
import uuid
from contextlib import ExitStack
from dataclasses import dataclass, field
from pathlib import Path

import pytest
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

from kms import toml
from processes import clean_environment, free_port, output_of, run
from services.recording_server import RecordingServer
from services.tls_front import ConnectProxy
from tls_material import key_der, make_ca, make_key, written

ID = "00000000-0000-4000-8000-000000000000"
AGENT = "--output {folder}/agent --allow-disk"
# The arguments of each command. The last two are kmsctl under other names.
COMMANDS = {
    "login": "--user admin@localhost --password-file {folder}/password",
    "logout": "",
    "password": "--current-password-file {folder}/password --password-file {folder}/password",
    "user create": "a@localhost --password-file {folder}/password",
    "user list": "",
    "user update": "a@localhost --disable-login",
    "user require-totp": "",
    "user reset-totp": "a@localhost",
    "user delete": "a@localhost --yes",
    "group create": "g",
    "group list": "",
    "group update": "g --no-approval",
    "group delete": "g --yes",
    "app create": "a --group g",
    "app list": "",
    "app update": "a --disable-login",
    "app show-key": "a",
    "app reset-key": "a",
    "app delete": "a --yes",
    "server add": "s --output {folder}/s.kms",
    "server list": "",
    "site list": "",
    "server remove": "s --yes",
    "renewer setup": "--group g --acme-email a@b --acme-server https://127.0.0.1:1/dir --state {folder}/renewer",
    "renewer remove": "--group g --yes --state {folder}/renewer",
    "site add": "a.example --state {folder}/renewer",
    "site rotate": "a.example --state {folder}/renewer",
    "site caa": "a.example --state {folder}/renewer",
    "site renew": "a.example --state {folder}/renewer",
    "status": "--state {folder}/renewer",
    "site remove": "a.example --yes",
    "ca create": "c",
    "ca import": "c --file {folder}/ca.pem",
    "ca renew": "c",
    "ca list": "",
    "ca export": "c",
    "key import": "k --file {folder}/client.pem",
    "key generate": "k --type ec",
    "key list": "",
    "key show": "k",
    "key reference": "k",
    "key delete": "k --yes",
    "key restore": "k",
    "key disable": "k",
    "key enable": "k",
    "key rotate": "k",
    "key update": "k --manageable",
    "key revoke": "k --yes",
    "key copy": "k --to B",
    "cert request": "k --domain a.example",
    "cert renew": "k --domain a.example --state {folder}/acme -- --server https://127.0.0.1:1/dir",
    "cert revoke": "k --yes --state {folder}/acme -- --server https://127.0.0.1:1/dir",
    "cert list": "k",
    "cert export": "k",
    "cert rollback": "k",
    "agent deploy": "k --output {folder}/site.pem --test-command false --reload-command false",
    "cert import": "c --file {folder}/ca.pem",
    "plugin install": "x509-ca --group g",
    "plugin list": "",
    "plugin invoke": "p",
    "plugin delete": "p --yes",
    "approval request": "POST /crypto/v1/sign",
    "approval list": "",
    "approval show": ID,
    "approval approve": ID,
    "approval deny": ID,
    "approval result": ID,
    "audit": "",
    "doctor": "",
    "agent keyval": f"--host a.example --key k --certificate c {AGENT}",
    "agent ephemeral": f"--plugin p --host a.example --issuer-key k --issuer-certificate c {AGENT}",
    "sdkms_agent.sh": "zone {url} file:{folder}/named a.example k c --nginx {nginx}",
    "sdkms_get_ephemeral_tls_cert.py": "zone {url} file:{folder}/named p a.example k c --nginx {nginx}",
}
OFFLINE_COMMANDS = {"config check", "help", "nginx remove"}
# These need an NGINX with sites, and resolve their target as `agent deploy` does. sites/adoption runs them.
OFFLINE_COMMANDS |= {"nginx adopt", "nginx check", "nginx status", "nginx sync", "nginx delete-key-files"}
OFFLINE_COMMANDS |= {"nginx blocks", "service add", "service list", "service remove", "service pause", "service resume"}
# It has only the endpoint and the credential that `renewer setup` has saved.
OFFLINE_COMMANDS |= {"renewer run"}
FOR_EVERY_BACKEND = {name for name in COMMANDS if name.startswith(("key", "cert", "agent", "doctor", "site"))}
FOR_EVERY_BACKEND |= {"renewer setup", "renewer remove"}
FOR_EVERY_BACKEND -= {"key copy"}
FOR_ALL_SLOTS = {"status"}
NEED_A_LOGIN = {"logout", "password", "status"}
BACKENDS = {"fortanix": {}, "openbao": {}, "aws": {"region": "eu-central-1"}}
BACKENDS["azure"] = {"managed_identity": False}
BACKENDS["google"] = {"key_ring": "projects/p/locations/l/keyRings/r", "metadata_server": False}
IN_FULL = {("login", "fortanix"), ("doctor", "fortanix"), ("agent keyval", "openbao"), ("key list", "aws")}

CONNECTION_SETTINGS = {
    "api_endpoint", "endpoints", "endpoint_choice", "failover_timeout_millis", "proxy", "no_proxy", "ca_certs_file",
    "ca_certs_dir", "ca_certs", "ca_certs_system", "pinned_public_keys", "min_tls_version", "tls_server_name",
    "cert_file", "key_file", "api_key", "app_id",
}  # fmt: skip
# These describe the token or the content of requests. kmsctl has --timeout, and sends one request at a time.
OTHER_SETTINGS = {
    "label", "backend", "cache_ttl", "verify_signatures", "session_keys", "certificates", "retry_timeout_millis",
    "keep_ready_interval",
    "max_signatures_per_second", "batch_signatures", "fallback", "object_dir", "serial_number", "list_all_key_types",
    "key_lifetime_days", "key_group", "exact_key_ops", "fake_rsa_x9_31_keygen_support",
    "quorum_approval.wait_for_quorum_approval.enabled", "quorum_approval.wait_for_quorum_approval.poll_interval_secs",
    "quorum_approval.wait_for_quorum_approval.max_wait_for_secs",
    "max_concurrent_requests_per_slot", "mount", "namespace", "auth", "auth_mount", "region", "profile",
    "auth_role", "jwt_file", "deletion_days", "keys", "read_tags", "sts_endpoint", "tenant_id", "client_id",
    "client_secret", "client_certificate", "client_certificate_password", "federated_token_file", "authority_host",
    "managed_identity", "hsm_keys", "key_ring", "credentials_file", "metadata_server", "protection_level",
    "rsa_padding",
}  # fmt: skip


def cases(wanted=lambda command, backend: True):
    return [pytest.param(*case) for case in itertools.product(COMMANDS, BACKENDS) if wanted(*case)]


@dataclass(frozen=True)
class Credential:
    text: str
    # The part of it that a request contains.
    trace: str


def new_credential(backend: str) -> Credential:
    secret = uuid.uuid4().hex
    if backend == "aws":
        return Credential(f"AKIA{secret[:16].upper()}:{secret}", f"AKIA{secret[:16].upper()}")
    text = base64.b64encode(f"{uuid.uuid4()}:{secret}".encode()).decode() if backend == "fortanix" else secret
    return Credential(text, text)


PASSWORD = Credential("a long password", base64.b64encode(b"admin@localhost:a long password").decode())
# As an API key, an OpenBao token and AWS access key, it is the credential that a command names.
NAMED = {backend: new_credential(backend) for backend in BACKENDS}


@dataclass
class World:
    kmsctl: Path
    folder: Path
    servers: dict[str, RecordingServer] = field(default_factory=dict)
    pin: str = ""

    def slot(self, backend: str, server: str, **settings) -> dict:
        return {"backend": backend, "label": server, "api_endpoint": self.servers[server].url} | {
            "ca_certs_file": str(self.folder / "ca.pem"), **BACKENDS[backend], **settings,
        }  # fmt: skip

    def run(self, command: str, slots: list[dict], *options, url: str, login: str | None = None, **variables) -> str:
        """`login` is the server at which the user has logged in. A setting of None is left out."""
        for server in self.servers.values():
            server.received.clear()
        tables = [{key: value for key, value in slot.items() if value is not None} for slot in slots]
        written(self.folder / "slots.conf", "".join(f"[[slot]]\n{toml(table)}" for table in tables).encode())
        session = self.folder / "session.json"
        session.unlink(missing_ok=True)
        if login:
            state = {"endpoint": self.servers[login].url, "user": "admin@localhost", "acct_id": ID}
            written(session, json.dumps(state | {"access_token": self.servers[login].token}).encode())
        program = [self.folder / command] if command.startswith("sdkms") else [self.kmsctl, *command.split()]
        arguments = COMMANDS[command].format(folder=self.folder, url=url, nginx=self.servers["nginx"].url).split()
        env = clean_environment(KMS_PKCS11_CONF=str(self.folder / "slots.conf"), KMSCTL_SESSION=str(session))
        env["GCE_METADATA_HOST"] = self.servers["nginx"].url.partition("//")[2]
        env["AZURE_POD_IDENTITY_AUTHORITY_HOST"] = self.servers["nginx"].url
        end = [*arguments, "--"].index("--")
        result = run(*program, *arguments[:end], *options, *arguments[end:], env=env | variables, check=False)
        assert result.returncode not in (0, 64) or command == "logout", output_of(result)
        return output_of(result)

    def reached_by(self, trace: str) -> set[str]:
        return {name for name, server in self.servers.items() if server.has_seen(trace)}


@pytest.fixture(scope="module")
def world(binaries, tmp_path_factory):
    folder = tmp_path_factory.mktemp("targets")
    ca, key = make_ca(), make_key()
    (folder / "cas").mkdir()
    for path, content in {"ca.pem": ca.pem, "cas/ca.pem": ca.pem, "other-ca.pem": make_ca("Other").pem}.items():
        written(folder / path, content)
    written(folder / "password", PASSWORD.text.encode())
    for host in ("localhost", "kms.example.com", "client"):
        written(folder / f"{host}.pem", key_der(key, Encoding.PEM) + ca.issue(host, key).public_bytes(Encoding.PEM))
    for name in COMMANDS:
        if name.startswith("sdkms"):
            (folder / name).symlink_to(binaries.kmsctl)
    usual = (folder / "localhost.pem", folder / "ca.pem")
    servers = {name: RecordingServer(*usual) for name in ("A", "B", "home", "stranger")} | {
        "old": RecordingServer(*usual, max_version=ssl.TLSVersion.TLSv1_2),
        "renamed": RecordingServer(folder / "kms.example.com.pem"),
        "nginx": RecordingServer(None),
    }
    digest = hashlib.sha256(key.public_key().public_bytes(Encoding.DER, PublicFormat.SubjectPublicKeyInfo)).digest()
    with ExitStack() as stack:
        running = {name: stack.enter_context(server) for name, server in servers.items()}
        yield World(binaries.kmsctl, folder, running, base64.b64encode(digest).decode())


def leaves(command: dict, path: tuple[str, ...] = ()):
    for below in command.get("subcommands", []):
        yield from leaves(below, (*path, below["commandName"]))
    if not command.get("subcommands"):
        yield " ".join(path)


@pytest.mark.slow
def test_the_table_has_every_command(binaries):
    found = set(leaves(json.loads(run(binaries.kmsctl, "--experimental-dump-help").stdout)["command"]))
    assert found == {name for name in COMMANDS if not name.startswith("sdkms")} | OFFLINE_COMMANDS


@pytest.mark.slow
def test_the_table_has_every_backend_and_setting(binaries, tmp_path):
    def check(settings: dict):
        file = written(tmp_path / "check.conf", toml(settings | {"api_key": NAMED["aws"].text}).encode())
        return run(binaries.kmsctl, "config", "check", "--json", file, check=False)

    known = re.search(r"known: ([a-z, ]+)", output_of(check({"backend": "unknown"})))[1]
    assert set(known.split(", ")) == set(BACKENDS)
    values = [json.loads(check({"backend": name} | own).stdout)["values"] for name, own in BACKENDS.items()]
    assert {value["key"] for value in itertools.chain(*values) if value.get("slot")} == (
        CONNECTION_SETTINGS | OTHER_SETTINGS
    )


@pytest.mark.slow
@pytest.mark.parametrize(("command", "backend"), cases())
def test_a_credential_reaches_only_its_own_kms(world, command, backend, size):
    own = {name: new_credential(backend) for name in ("A", "B")}
    client = {"cert_file": str(world.folder / "client.pem"), "key_file": str(world.folder / "client.pem")}
    slots = [
        world.slot(backend, "A", api_key=own["A"].text, **client),
        world.slot(backend, "B", api_key=own["B"].text),
    ]
    named = NAMED["fortanix" if command.startswith("sdkms") else backend]
    written(world.folder / "named", named.text.encode())
    # The login and the variables are for a KMS with Fortanix's API.
    home = "A" if backend == "fortanix" else "home"
    variable = new_credential("fortanix")
    url = {name: server.url for name, server in world.servers.items()}
    # Options, variables, and the server that they name.
    endpoints = [
        ([], {}, "A"),
        (["--slot", "B"], {}, "B"),
        (["--endpoint", url["B"]], {}, "B"),
        ([], {"KMSCTL_ENDPOINT": url["B"]}, "B"),
        (["--slot", "A", "--endpoint", url["B"]], {}, "B"),
        (["--endpoint", url["stranger"]], {}, "stranger"),
        ([], {"KMSCTL_ENDPOINT": url["stranger"]}, "stranger"),
        (["--slot", "A", "--endpoint", url["stranger"]], {}, "stranger"),
    ]
    credentials = [
        ([], {}),
        ([], {"FORTANIX_API_ENDPOINT": url[home], "login": home}),
        ([], {"FORTANIX_API_ENDPOINT": url[home], "FORTANIX_API_KEY": variable.text}),
        (["--api-key-file", world.folder / "named"], {}),
    ]
    owners = {own["A"].trace: "A", own["B"].trace: "B", variable.trace: home}
    owners |= {server.token: name for name, server in world.servers.items()}
    delivered = set()
    pairs = list(itertools.product(endpoints, credentials))
    if (command, backend) not in IN_FULL:
        # The short table has every endpoint and every credential. It pairs the login with A, and no option with B.
        none, login, in_variable, in_file = credentials
        pairs = size(short=zip(endpoints, [login, none, in_file, in_variable] * 2, strict=True), whole=pairs)
    for (options, variables, server), (key_options, key_variables) in pairs:
        if command in FOR_ALL_SLOTS and "--slot" in options:
            continue
        output = world.run(command, slots, *options, *key_options, url=url[server], **variables, **key_variables)
        case = f"{options} {variables} {key_options} {list(key_variables)}\n{output}"
        for trace, owner in owners.items():
            assert world.reached_by(trace) <= {owner}, case
        # FORTANIX_API_ENDPOINT is the default address.
        chosen = {server} if options or variables else {server, home}
        for trace in (named.trace, PASSWORD.trace):
            # Doctor ignores KMSCTL_ENDPOINT if the first slot has another backend.
            assert world.reached_by(trace) <= chosen | ({"A"} if command == "doctor" and variables else set()), case
        for name, other in world.servers.items():
            assert name == "A" or not any(request.has_client_certificate for request in other.received), case
        delivered |= {trace for trace in [*owners, named.trace, PASSWORD.trace] if world.reached_by(trace)}
    assert delivered
    if command in FOR_EVERY_BACKEND:
        assert {own["B"].trace, named.trace} <= delivered


@pytest.mark.slow
def test_the_variable_without_its_endpoint_stays_away_from_other_slots(world):
    variable = new_credential("fortanix")
    slots = [world.slot("fortanix", "A"), world.slot("fortanix", "B")]
    for server, receivers in (("A", {"A"}), ("B", set()), ("stranger", {"stranger"})):
        url = world.servers[server].url
        output = world.run("key list", slots, "--endpoint", url, url=url, FORTANIX_API_KEY=variable.text)
        assert world.reached_by(variable.trace) == receivers
        assert ("FORTANIX_API_KEY is not sent" in output) == (not receivers)


def test_each_kind_of_credential_stays_with_its_kms(world):
    own, variable, token = new_credential("fortanix"), new_credential("fortanix"), new_credential("openbao")
    url = {name: server.url for name, server in world.servers.items()}
    slots = [world.slot("fortanix", "A", api_key=own.text), world.slot("fortanix", "B")]
    traces = {"slot": own.trace, "variable": variable.trace, "token": token.trace}
    cluster = {"BAO_ADDR": url["home"], "BAO_TOKEN": token.text, "BAO_CACERT": str(world.folder / "ca.pem")}
    shell = cluster | {"FORTANIX_API_KEY": variable.text, "login": "A"}
    for options, variables, expected in (
        # An administrator's command acts as the web server only with --slot.
        ((), {}, {}),
        (("--slot", "A"), {}, {"slot": {"A"}}),
        (("--slot", "A", "--endpoint", url["stranger"]), shell, {}),
        (("--endpoint", url["B"]), shell, {}),
        (("--endpoint", url["stranger"]), shell | {"FORTANIX_API_ENDPOINT": url["A"]}, {}),
        ((), shell, {"variable": {"A"}}),
        (("--slot", "openbao"), shell, {"token": {"home"}}),
    ):
        output = world.run("key list", slots, *options, url="", **variables)
        reached = {kind: world.reached_by(trace) for kind, trace in traces.items() if world.reached_by(trace)}
        assert reached == expected, (options, output)
        assert world.reached_by(world.servers["A"].token) <= {"A"}, options


def test_a_broken_configuration_does_not_drop_its_pin(world):
    url = world.servers["A"].url
    slot = world.slot("fortanix", "A", pinned_public_keys=[base64.b64encode(bytes(32)).decode()], typo=1)
    assert "typo" in world.run("login", [slot], "--endpoint", url, "--ca-file", world.folder / "ca.pem", url=url)
    assert not world.reached_by(PASSWORD.trace)


def one_of_each_group(table: list) -> list:
    """The commands of a group, such as `key`, connect alike. `make soak` runs the other cases."""
    chosen = {case.values[0].split()[0]: case for case in table if case.values[1] == "fortanix"}
    chosen |= {case.values[1]: case for case in table}
    kept = [case for case in table if case in chosen.values() or case.values in IN_FULL]
    return [case if case in kept else pytest.param(*case.values, marks=pytest.mark.soak) for case in table]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("command", "backend"),
    one_of_each_group(cases(lambda command, backend: backend == "fortanix" or command in FOR_EVERY_BACKEND)),
)
def test_every_connection_setting_holds(world, command, backend):
    key, folder, servers = NAMED[backend], world.folder, world.servers
    written(folder / "named", key.text.encode())
    tested = set()
    selection = () if command in FOR_ALL_SLOTS else ("--slot", "A")
    destinations = [world.slot(backend, "B", api_key=new_credential(backend).text)] if command == "key copy" else []

    def reached(server="A", options=selection, variables=None, **settings) -> set[str]:
        """The servers that got a credential."""
        slot = world.slot(backend, server, api_key=key.text) | {"label": "A"} | settings
        tested.update(slot)
        login = server if command in NEED_A_LOGIN else None
        world.run(command, [slot, *destinations], *options, url=servers[server].url, login=login, **(variables or {}))
        traces = (key.trace, PASSWORD.trace, servers[server].token)
        return set().union(*map(world.reached_by, traces))

    assert reached() == {"A"}
    other_ca = str(folder / "other-ca.pem")
    assert reached(ca_certs_file=other_ca) == set()
    assert reached(ca_certs_file=None, ca_certs_dir=str(folder / "cas")) == {"A"}
    assert reached(ca_certs_file=None, ca_certs=(folder / "ca.pem").read_text()) == {"A"}
    system = {"SSL_CERT_FILE": str(folder / "ca.pem")}
    assert reached(ca_certs_file=other_ca, variables=system) == set()
    assert reached(ca_certs_file=other_ca, ca_certs_system=True, variables=system) == {"A"}
    assert reached("renamed") == set()
    assert reached("renamed", tls_server_name="kms.example.com") == {"renamed"}
    assert reached("old") == {"old"}
    assert reached("old", min_tls_version="1.3") == set()

    # An address and a CA on the command line replace only these two settings.
    explicit = ("--endpoint", servers["A"].url, "--ca-file", folder / "ca.pem", "--api-key-file", folder / "named")
    for options in (selection, explicit):
        assert reached(options=options, pinned_public_keys=[world.pin]) == {"A"}
        assert reached(options=options, pinned_public_keys=[base64.b64encode(bytes(32)).decode()]) == set()
        client = str(folder / "client.pem")
        assert reached(options=options, cert_file=client, key_file=client) == {"A"}
        assert servers["A"].received[-1].has_client_certificate

    with ConnectProxy() as configured, ConnectProxy() as ambient:
        variables = {"HTTPS_PROXY": ambient.url}
        assert reached(proxy="none", variables=variables) == {"A"}
        assert reached(proxy=configured.url, no_proxy=["localhost"], variables=variables) == {"A"}
        assert not configured.targets
        assert reached(proxy=configured.url, variables=variables) == {"A"}
        assert set(configured.targets) == {servers["A"].address} and not ambient.targets

    # The vendor's agents and a login name their node.
    if command.startswith("sdkms") or command in NEED_A_LOGIN:
        return
    down = f"https://127.0.0.1:{free_port()}"
    assert reached(api_endpoint=None, endpoints=[down, servers["A"].url]) == {"A"}
    both = [servers["A"].url, servers["B"].url]
    if command == "doctor":
        assert reached(api_endpoint=None, endpoints=both) == {"A", "B"}
        return
    if backend != "fortanix":
        return
    assert len(reached(api_endpoint=None, endpoints=both, endpoint_choice="round_robin")) == 1
    with socket.create_server(("127.0.0.1", 0)) as silent:
        endpoints = [f"https://127.0.0.1:{silent.getsockname()[1]}", servers["A"].url]
        assert "A" in reached(api_endpoint=None, endpoints=endpoints, failover_timeout_millis=200)
    if command != "login":
        reached(api_key=None, app_id=ID, cert_file=client, key_file=client)
        assert world.reached_by(base64.b64encode(f"{ID}:".encode()).decode()) == {"A"}
        assert tested >= CONNECTION_SETTINGS


@pytest.mark.slow
def test_a_pin_survives_another_address_and_a_broken_configuration(world):
    url, ca = world.servers["stranger"].url, ("--ca-file", world.folder / "ca.pem")
    plain = world.slot("fortanix", "A")
    pinned = plain | {"pinned_public_keys": [base64.b64encode(bytes(32)).decode()]}
    for slot, options, is_sent in (
        (plain, (), True),
        (pinned, (), False),
        (pinned, ca, True),
        (plain | {"typo": 1}, ca, True),
        (pinned | {"typo": 1}, ca, False),
        (plain | {"min_tls_version": "1.3", "typo": 1}, ca, False),
    ):
        output = world.run("login", [slot], "--endpoint", url, *options, url=url)
        assert bool(world.reached_by(PASSWORD.trace)) == is_sent, output
    for encoding in ("utf-16", "utf-16-le", "utf-16-be"):
        file = written(world.folder / "wide.conf", toml(pinned | {"typo": 1}).encode(encoding))
        output = world.run("login", [], "--endpoint", url, *ca, url=url, KMS_PKCS11_CONF=str(file))
        assert not world.reached_by(PASSWORD.trace), output
