"""Who serves what: `site list`, `server list`, and the key commands that name servers."""

import re
import shlex
import socket
import ssl
import threading
import uuid
from contextlib import ExitStack, closing, suppress

import pytest
from cryptography import x509
from cryptography.hazmat.primitives.serialization import Encoding
from reported_fleet import ReportedFleet, serial

from processes import free_port
from tls_material import DAY, NOW, key_der, make_key, written

pytestmark = pytest.mark.slow

reports = pytest.mark.kmsd_only("reports")


@pytest.fixture
def fleet(kms):
    with closing(ReportedFleet(kms, f"g{uuid.uuid4().hex[:8]}")) as fleet:
        yield fleet


def add(fleet, *servers: str, **record):
    return fleet.add_site(f"{fleet.group}.test", **record), *(fleet.add_server(f"{fleet.group}-{s}") for s in servers)


@reports
def test_the_lists_show_the_reports(admin, fleet):
    site, web1, web2, web3 = add(fleet, "web1", "web2", "web3")
    renewer = fleet.add_renewer()
    for machine in (web1, web2, renewer):
        machine.report()
    listing = ("site", "list", "--group", fleet.group)
    text = admin.done(*listing).out
    assert serial(site.certificate) in text and "2 current" in text and f"never reported: {web3.name}" in text

    old = fleet.renew(site)
    web1.report()
    web3.report([site.entry(state="not-served", failure=True, cause="<b>no reload</b>")])
    failed = admin(*listing)
    assert failed.code == 2 and "1 current, 1 stale, 1 failing" in failed.out
    assert f"not current on {web2.name}, {web3.name}" in failed.out
    (row,) = admin("site", "list", site.names[0].upper(), "--json").json
    assert row["needs_attention"] and [(one["server"], one["standing"], one["serial"]) for one in row["servings"]] == [
        (web1.name, "current", serial(site.certificate)),
        (web2.name, "stale", serial(old)),
        (web3.name, "failing", serial(site.certificate)),
    ]
    assert "<b>no reload</b>" in admin("site", "list", site.key).out

    rows = {row["name"]: row for row in admin.done("server", "list", "--json").json}
    assert rows[renewer.name]["role"] == "renewer" and rows[web2.name]["hosts"][0]["standing"] == "stale"
    header, line, _, _, detail = admin.done("server", "list", web2.name).out.splitlines()
    assert re.match("NAME +GROUPS +ENABLED +LAST USED +CAN IMPORT UNTIL", header)
    assert "1 stale" in line and serial(old) in detail
    assert admin("server", "list", "nobody").code == admin("site", "list", "nothing.test").code == 5


@reports
@pytest.mark.parametrize("stop", ["revoke", "delete", "disable"])
def test_stopping_a_key_names_its_servers(admin, kms, fleet, stop):
    site, web1, web2 = add(fleet, "web1", "web2")
    web1.report()
    web2.report([site.entry(public_key="0" * 64)])
    old = kms.json("key", "show", site.key)["kid"]
    admin.done("cert", "request", site.key)
    new = kms.json("key", "rotate", site.key)["kid"]
    force = ["--force"] if stop != "disable" else []
    notes = admin.done("key", stop, old, "--yes", *force).err
    assert web1.name in notes and web2.name not in notes and ("was last used" in notes or stop == "disable")
    assert "still use" not in admin.done("key", stop, new, "--yes").err


@pytest.mark.parametrize("renewal, step", [("renewer", "The renewer orders"), ("server", "web1 orders")])
def test_rotating_a_sites_key(admin, group, renewal, step):
    outcome = admin.done("key", "rotate", group.add_site("www", renewal=renewal, adoptedBy="web1"))
    assert step in outcome.err and "key reference" not in outcome.all and "/etc/nginx/kms/" in outcome.out
    assert "kmsctl key reference" in admin.done("key", "rotate", group.add_site("other")).out


@pytest.mark.kmsd_only("signatures by a user")
def test_the_steps_for_a_bought_certificate(admin, group):
    key = group.add_site("www", renewal="manual")
    request, store, show = map(shlex.split, re.findall(r"`kmsctl (.*?)`", admin.done("key", "rotate", key).err))
    group.keys[key] = x509.load_pem_x509_csr(admin.done(*request).out.encode())
    bought = group.issue(key, 100)
    admin.done(*store[:-1], group.file(bought))
    assert serial(bought) in admin.done(*show).out


@reports
def test_a_bought_certificate_replaces_a_placeholder(admin, fleet, tmp_path):
    (site,) = add(fleet, renewal="manual", chain="placeholder")
    waiting = admin("site", "list", site.key)
    assert waiting.code == 2 and "waiting for its first certificate" in waiting.out
    bought = fleet.issue(site)
    file = written(tmp_path / "bought.pem", bought.public_bytes(Encoding.PEM))
    admin.done("cert", "import", "--site", site.names[0], "--file", file)
    assert serial(bought) in admin.done("site", "list", site.key).out


class TLSServers(ExitStack):
    """Each server selects its certificate by SNI, and counts its connections."""

    def __init__(self, group):
        super().__init__()
        self.group, self.connections = group, {}

    def context(self, key, certificate) -> ssl.SSLContext:
        file = self.group.folder / uuid.uuid4().hex
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(written(file, key_der(key, Encoding.PEM) + certificate.public_bytes(Encoding.PEM)))
        return context

    def start(self, certificates: dict | None, keys=None) -> str:
        """Without certificates, it accepts connections and never answers. The first one is the default."""
        listener = self.enter_context(socket.create_server(("127.0.0.1", 0)))
        self.callback(listener.shutdown, socket.SHUT_RDWR)
        address = f"127.0.0.1:{listener.getsockname()[1]}"
        peers = self.connections[address] = []
        keys = keys or self.group.keys
        contexts = {self.group.host(key): self.context(keys[key], one) for key, one in (certificates or {}).items()}
        if default := next(iter(contexts.values()), None):
            default.sni_callback = lambda tls, name, _: setattr(tls, "context", contexts.get(name, default))

        def serve():
            with suppress(OSError):
                while True:
                    peers.append(self.enter_context(listener.accept()[0]))
                    with suppress(OSError):
                        if default:
                            self.enter_context(default.wrap_socket(peers[-1], server_side=True))

        threading.Thread(target=serve, daemon=True).start()
        return address


@pytest.fixture
def servers(group):
    with TLSServers(group) as servers:
        yield servers


def connect(*addresses: str) -> list[str]:
    return [f"--connect={address}" for address in addresses]


def standings(rows) -> dict:
    return {(row["key"], one["server"]): one["standing"] for row in rows for one in row["servings"]}


def test_handshakes_give_the_same_table(admin, group, servers):
    a, b = group.add_site("a", 90, renewal="manual"), group.add_site("b", 90)
    current = {key: group.certificate(key) for key in (a, b)}
    good, stale = servers.start(current), servers.start(current | {b: group.issue(b, 40, NOW - 9 * DAY)})
    expired = servers.start({a: group.issue(a, -1, NOW - 9 * DAY)})
    dead = f"127.0.0.1:{free_port()}"
    listing = ("site", "list", "--group", group.name)
    assert admin.done(*listing, *connect(good)).out.count("1 current") == 2 == len(servers.connections[good])
    outcome = admin(*listing, *connect(good, stale, expired, dead), "--json")
    assert outcome.code == 2 and standings(outcome.json) == {
        (a, good): "current", (a, stale): "current", (a, expired): "failing", (a, dead): "silent",
        (b, good): "current", (b, stale): "stale", (b, expired): "failing", (b, dead): "silent",
    }  # fmt: skip
    text = admin(*listing, *connect(expired, dead)).out
    assert "has expired" in text and "for other names" in text and f"{dead}: it does not respond" in text
    for wrong in ("", "a b", "web1:0", "web1:70000", "web1:", "[::1", "https://web1", "unix:/x"):
        assert admin(*listing, f"--connect={wrong}").code == 64, wrong


def test_without_a_stored_chain_the_servers_are_compared(admin, group, servers):
    key, foreign = group.add_key("a"), make_key()
    host = group.host(key)
    new, old = (servers.start({key: group.issue(key, 90, NOW - age * DAY)}) for age in (1, 5))
    other = servers.start({key: group.ca.issue(host, foreign, begin=NOW)}, {key: foreign})
    admin.done("site", "list", host, *connect(old))
    rows = admin("site", "list", host, *connect(new, old, other), "--json").json
    assert standings(rows) == {(host, new): "current", (host, old): "stale", (host, other): "failing"}


def test_a_hanging_server_gets_one_connection(admin, group, servers):
    sites = [group.add_site(name, 90) for name in "abc"]
    hanging = servers.start(None)
    rows = admin("site", "list", "--group", group.name, *connect(hanging), "--json").json
    assert standings(rows) == {(site, hanging): "silent" for site in sites} and len(servers.connections[hanging]) == 1
