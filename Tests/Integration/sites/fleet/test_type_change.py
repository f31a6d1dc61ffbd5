"""`site rotate --key-type`, and the type that replaces an imported key."""

import json
import subprocess

import pytest
from cryptography import x509
from cryptography.hazmat.primitives.asymmetric import rsa
from haproxy_service import HAProxy, kmsctl
from managed import pem
from own_backend import backend  # noqa: F401
from transit_admin import TransitAdmin

from advice import advised
from certificates import HOST
from clients.tls_client import Traffic
from processes import clean_environment, output_of, run, wait_until
from tls_material import DAY, NOW, make_key, written

pytestmark = pytest.mark.slow

KEY = HOST.replace(".", "-")
SITES = [HOST, "shop.example.com", "blog.example.com"]
only_kmsd = pytest.mark.parametrize("backend", ["kmsd"], indirect=True)


def key_type(certificate) -> str:
    key = certificate.public_key()
    return f"RSA-{key.key_size}" if isinstance(key, rsa.RSAPublicKey) else f"P-{key.curve.key_size}"


def certify(web, pebble, name: str, *options):
    """A further site of the real certbot."""
    listener = ("--standalone", "--http-01-address=127.0.0.1", f"--http-01-port={pebble.challenge_port}")
    server = f"--server=https://127.0.0.1:{pebble.port}/dir"
    environment = clean_environment(REQUESTS_CA_BUNDLE=str(pebble.ca_file))
    run(*web.certbot, "certonly", server, *listener, "-d", name, *options, env=environment)
    live = web.folder / "letsencrypt/live" / name
    web.add_site(name, (live / "privkey.pem", live / "fullchain.pem"))
    web.nginx.reload()


def adopt(group, sites: dict[str, tuple] | None = None, servers: int = 1):
    for _ in range(servers):
        web = group.add_certbot_server()
        for name, options in (sites or {}).items():
            certify(web, group.pebble, name, *options)
    group.set_up_renewer()
    group.balance()
    for web in group.servers:
        group.join(web, "--accept-loss")
    group.sync()
    return group.servers[0]


def types(group, sites=SITES) -> set[str]:
    group.sync()
    return {key_type(web.served(name)) for web in group.servers for name in sites}


def listed(group) -> dict[str, str]:
    result = group.kms.run_kmsctl("site", "list", "--group", group.name, "--json", check=False)
    return {row["key"]: row["key_type"] for row in json.loads(result.stdout)}


def test_the_timers_finish_a_groups_change(group, pebble):
    adopt(group, dict.fromkeys(SITES[1:], ()), servers=2)
    assert types(group) == set(listed(group).values()) == {"P-256"}
    assert "Weaker than the default, with P-256" in group.renewer("status")
    change = ("site", "rotate", "--all", "--group", group.name, "--key-type", "P-384")
    issued = pebble.issued()
    with group.servers[0].traffic(), group.servers[1].traffic():
        with subprocess.Popen([group.binaries.kmsctl, *change, group.state], env=group.env) as command:
            wait_until(lambda: pebble.issued() > issued, "the first order")
            command.kill()
        assert "P-256" in listed(group).values()
        group.renewer("renewer", "run")
        assert types(group) == {"P-384"}
    assert listed(group) == {name.replace(".", "-"): "P-384" for name in SITES}
    assert all(web.uses_kms(name) for web in group.servers for name in SITES)
    issued = pebble.issued()
    assert group.renewer(*change).count("already has the key type P-384") == 3 and pebble.issued() == issued
    for output in (group.renewer("status"), group.admin("status"), group.servers[0]("status")):
        assert "Weaker" not in output


def test_to_rsa_and_back_with_a_rollback_a_theft_and_a_removal(group, pebble):
    web = adopt(group)
    rotate = ("site", "rotate", HOST)
    with web.traffic():
        assert "has a new RSA-3072 key" in group.renewer(*rotate, "--key-type", "RSA-3072")
        # The old key must survive a reload until the server follows.
        web.nginx.reload()
        assert types(group, [HOST]) == {"RSA-3072"} and web.uses_kms()
        group.admin("cert", "rollback", "--site", HOST, group.state)
        group.renewer("renewer", "run")
        assert types(group, [HOST]) == {"P-256"} and listed(group) == {KEY: "P-256"}
        group.renewer(*advised(group.renewer("status"), "kmsctl site rotate"))
        assert types(group, [HOST]) == {"P-384"}
        group.renewer(*rotate)
        stolen = group.sync()
        assert key_type(stolen) == "P-384"
        group.renewer(*rotate, "--compromised", "--yes", "--wait=0s", code=3)
        current = group.sync()
        group.renewer(*rotate, "--compromised", "--yes")
    assert key_type(current) == "P-384" and pebble.status(stolen.serial_number)["Status"] == "Revoked"
    web.nginx.stop()
    web.nginx.start()
    assert web.served() == current and web("sync") == "" and len(signing_keys(group)) == 1
    assert "stolen" not in group.renewer("status", "--json")

    (web.root / "sites" / HOST).unlink()
    web.add_site("other.example.com")
    web.nginx.reload()
    run(*web.command("sync"), env=web.env, check=False)
    removal = group.admin("site", "remove", HOST, "--yes", "--force")
    assert signing_keys(group) == [] and listed(group) == {}
    for line in removal.splitlines():
        if "kmsctl key restore" in line:
            group.admin(*advised(line, "kmsctl key restore"))
    assert listed(group) == {KEY: "P-384"} and len(signing_keys(group)) == 1


def signing_keys(group) -> list[str]:
    is_transit = isinstance(group.kms, TransitAdmin)
    objects = group.kms.json("key", "list", *(() if is_transit else ("--group", group.name)))
    keys = [key for key in objects if key["obj_type"] in ("EC", "RSA")]
    if not is_transit:
        return [key["kid"] for key in keys if key["state"] == "Active" and key["enabled"]]

    def signs(kid: str) -> bool:
        name, version = kid.split("/")
        body = {"input": "AAAA", "key_version": int(version)}
        return group.kms.node.send("POST", f"{group.name}/sign/{name}", body)[0] == 200

    return [key["kid"] for key in keys if signs(key["kid"])]


@only_kmsd
def test_an_imported_keys_replacement(group):
    told, pinned, weak_rsa = "told.example.com", "pinned.example.com", "rsa.example.com"
    web = adopt(group, {told: ("--elliptic-curve=secp256r1",), pinned: (), weak_rsa: ("--key-type=rsa",)})
    group.set_up_renewer("--site", pinned, "--imported-keys=keep")
    expected = {HOST: "P-384", told: "P-256", pinned: "P-256", weak_rsa: "RSA-3072"}
    group.renewer("renewer", "run", "--force", *(f"--site={name}" for name in expected))
    group.sync()
    assert {name: key_type(web.served(name)) for name in expected} == expected
    # A generated key keeps its type.
    assert "has a new key" in group.renewer("site", "rotate", told)
    assert types(group, [told]) == {"P-256"}
    output = group.renewer("site", "rotate", "--all", "--group", group.name, "--key-type", "P-384")
    assert types(group, [HOST, told, weak_rsa]) == {"P-384"} and types(group, [pinned]) == {"P-256"}
    assert "it is pinned" in group.renewer("site", "rotate", pinned, "--key-type", "P-384", code=1)
    group.renewer(*advised(output, "kmsctl site rotate"))
    assert types(group, [pinned]) == {"P-384"}
    assert "it is pinned" in group.renewer("site", "rotate", "--all", "--group", group.name, "--key-type", "P-256")
    assert types(group, [pinned]) == {"P-384"}


def test_what_a_server_or_the_ca_cannot_do_is_refused(group):
    web = adopt(group)
    block, keys = web.root / "sites" / HOST, signing_keys(group)
    original = block.read_text()
    block.write_text(original.replace("server_name", "ssl_ciphers ECDHE-ECDSA-AES128-GCM-SHA256; server_name"))
    web.nginx.reload()
    web("sync")
    refusal = group.renewer("site", "rotate", HOST, "--key-type", "RSA-3072", code=1)
    assert web.name in refusal and "ECDHE-RSA-AES128-GCM-SHA256" in refusal
    group.renewer("site", "rotate", HOST, "--key-type", "ML-DSA-65", code=2)
    assert signing_keys(group) == keys
    block.write_text(block.read_text().replace("SHA256;", "SHA256:ECDHE-RSA-AES128-GCM-SHA256;"))
    web.nginx.reload()
    web("sync")
    with web.traffic():
        group.renewer("site", "rotate", HOST, "--key-type", "RSA-3072")
        assert types(group, [HOST]) == {"RSA-3072"}


@only_kmsd
def test_sync_returns_to_the_old_type_if_tls_12_fails(group):
    """The ciphers are newer than the server's report."""
    web = adopt(group)
    block = web.root / "sites" / HOST
    block.write_text(block.read_text().replace("server_name", "ssl_ciphers ECDHE+aECDSA; server_name"))
    web.nginx.reload()
    group.renewer("site", "rotate", HOST, "--key-type", "RSA-2048")
    output = web("sync", code=3)
    assert "with TLS 1.2 failed" in output and "rolled back" in output
    with web.traffic():
        group.renewer(*advised(output, "kmsctl site rotate"))
        assert types(group, [HOST]) == {"P-256"}


@pytest.mark.parametrize("backend", ["openbao"], indirect=True)
def test_a_continuation_is_no_key_of_its_own(group):
    web = adopt(group)
    for wanted in ("RSA-2048", "P-256"):
        group.renewer("site", "rotate", HOST, "--key-type", wanted)
    group.sync()
    for part in (f"{KEY}.type-2", f"{KEY}.type-3"):
        for command in (("delete", "--yes", "--force"), ("disable", "--yes")):
            assert "holds versions of the key" in group.admin("key", *command, part, code=1)
    assert "reserved" in group.admin("key", "generate", f"{KEY}.type-4", "--type", "ec", code=2)
    assert web.uses_kms()

    (web.root / "sites" / HOST).unlink()
    web.add_site("other.example.com")
    web.nginx.reload()
    run(*web.command("sync"), env=web.env, check=False)
    group.admin("site", "remove", HOST, "--yes", "--force")
    request = group.folder / "site.csr"
    group.admin("site", "add", HOST, "--group", group.name, "--csr", request)
    assert key_type(x509.load_pem_x509_csr(request.read_bytes())) == "P-384" and len(signing_keys(group)) == 1


@only_kmsd
def test_a_pin_and_adopts_advice_without_a_renewer(group, pebble):
    web, pinned = group.add_certbot_server(), "dane.example.com"
    certify(web, pebble, pinned, "--reuse-key")
    group.balance()
    output = web.adopt(web.enroll("--group", group.name), *web.options, "--accept-loss")
    assert "kmsctl key rotate" in output
    group.admin("key", "rotate", KEY, "--yes")
    assert types(group, [HOST]) == {"P-384"}
    change = ("site", "rotate", "--all", "--key-type", "P-384", "--nginx-conf", web.nginx.configuration)
    assert "it is pinned" in output_of(group.kms.run_kmsctl(*change, **web.env))
    assert types(group, [pinned]) == {"P-256"}


def test_a_bought_certificate(hosts, web):
    web.add_site(HOST, web.pair(HOST, key=make_key("rsa")))
    web.start()
    hosts.join(web)
    request = hosts.folder / "site.csr"
    advice = advised(hosts.admin("status"), "kmsctl site rotate")
    assert advice[-4:] == ["--key-type", "RSA-3072", "--csr", "FILE"]
    with web.traffic():
        hosts.admin(*advice[:-3], "P-384", "--csr", request)
        assert types(hosts, [HOST]) == {"RSA-2048"}
        issued = web.ca.issue(HOST, x509.load_pem_x509_csr(request.read_bytes()), end=NOW + 200 * DAY)
        hosts.admin("cert", "import", "--site", KEY, "--file", written(hosts.folder / "new.crt", pem(issued)))
        assert types(hosts, [HOST]) == {"P-384"} and web.uses_kms()


@only_kmsd
def test_a_service_follows(group, request):
    web = adopt(group)
    haproxy = HAProxy(web)
    request.addfinalizer(haproxy.stop)
    program = (
        "haproxy",
        "--no-timer",
        f"--address={haproxy.port}",
        f"--reload-command=kill -USR2 $(cat {haproxy.pid})",
    )
    steps = json.loads(kmsctl(web, "service", "add", *program, "--site", HOST, "--new-listener", "--json"))
    haproxy.start(steps["certificate_file"], steps["variables"])
    web("sync")
    with Traffic(haproxy.port, web.clients, threads=1, pause=0.05) as traffic:
        for wanted in ("RSA-3072", "P-384"):
            group.renewer("site", "rotate", HOST, "--key-type", wanted)
            group.sync()
            wait_until(lambda: key_type(web.served(HOST, haproxy.port)) == wanted, "HAProxy's reload")  # noqa: B023
    # The response has no page.
    assert traffic.visits and all("204 No Content" in visit.error for visit in traffic.visits)
    assert web.uses_kms(HOST, haproxy.port)

    haproxy.stop()
    haproxy.start(steps["certificate_file"], steps["variables"], more=" ciphers ECDHE+aECDSA")
    group.renewer("site", "rotate", HOST, "--key-type", "RSA-2048")
    assert "rolled back" in web("sync", code=3)
    assert key_type(web.served(HOST, haproxy.port)) == "P-384"


def test_a_server_that_renews_by_itself(hosts, web, pebble):
    web.add_site()
    web.start(f"server {{ listen 127.0.0.1:{pebble.challenge_port}; }}")
    web.adopt(web.enroll("--group", hosts.name), *web.renewal(pebble))
    web("sync", "--site", HOST, "--force")

    def as_administrator(*arguments):
        hosts.kms.run_kmsctl(*arguments, "--nginx-conf", web.nginx.configuration, **web.env)

    with web.traffic():
        for wanted in ("RSA-3072", "P-384"):
            as_administrator("site", "rotate", HOST, "--key-type", wanted)
            assert key_type(web.served()) == wanted and web.uses_kms() and web("sync") == ""
        web.cert("rollback")
        web("sync")
        assert key_type(web.served()) == "RSA-3072"
