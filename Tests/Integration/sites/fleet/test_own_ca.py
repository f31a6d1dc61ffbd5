# SPDX-License-Identifier: Apache-2.0
"""Sites and clients with a CA whose key is in kmsd or OpenBao."""

import json
import re
import shutil
import socket
from datetime import timedelta

import pytest
from cryptography import x509
from cryptography.x509.oid import ExtendedKeyUsageOID
from haproxy_service import HAProxy, kmsctl
from own_backend import backend  # noqa: F401
from renewer_host import names_of
from transit_admin import TransitAdmin

from advice import advised
from certificates import HOST
from clients.tls_client import both_versions
from kmsd_checks.fake_clock import Clock
from processes import clean_environment, free_port, output_of, run, wait_until
from services.openbao import PROGRAM
from tls_material import written

KEY, DB = HOST.replace(".", "-"), "db.internal"
JAVA = """import java.io.*; import java.security.cert.*; import java.util.*;
class Verify { public static void main(String[] files) throws Exception {
    var factory = CertificateFactory.getInstance("X.509");
    var root = (X509Certificate) factory.generateCertificate(new FileInputStream(files[0]));
    var rules = new PKIXParameters(Set.of(new TrustAnchor(root, null)));
    rules.setRevocationEnabled(false);
    for (var file : Arrays.copyOfRange(files, 1, files.length)) CertPathValidator.getInstance("PKIX").validate(
        factory.generateCertPath(new ArrayList<>(factory.generateCertificates(new FileInputStream(file)))), rules);
} }
"""


class Group:
    """A renewer without ACME, the CA `own`, and an NGINX with one adopted site."""

    def __init__(self, hosts, web):
        self.hosts, self.web, self.folder, self.root = hosts, web, hosts.folder, hosts.folder / "own.crt"
        self.is_transit = isinstance(hosts.backend, TransitAdmin)
        web.add_site()
        web.start()
        hosts.join(web)
        self.ca("create", "own", "--output", self.root)
        self.set_up()
        web.clients = both_versions(self.root)

    def set_up(self, *options) -> str:
        return self("renewer", "setup", "--group", self.hosts.name, "--no-acme", "--no-timer", *options)

    def __call__(self, *arguments, code: int = 0) -> str:
        return self.hosts.admin(*arguments, self.hosts.state, code=code)

    def ca(self, *arguments, code: int = 0) -> str:
        return self("ca", *arguments, code=code)

    def add(self, *arguments, issuer: str = "own", code: int = 0) -> str:
        return self("site", "add", *arguments, "--issuer", issuer, code=code)

    def chain(self, key: str):
        path = self.folder / f"{key}.chain"
        path.unlink(missing_ok=True)
        self.hosts.admin("cert", "export", key, "--output", path)
        return path

    def stored(self, key: str) -> x509.Certificate:
        return x509.load_pem_x509_certificate(self.chain(key).read_bytes())

    def move_site(self, *options):
        assert "--allow-downgrade" in self.add(HOST, *options, code=6)
        self.add(HOST, *options, "--allow-downgrade")
        self.web("sync")

    def status(self, code: int = 0) -> str:
        return self("status", code=code)


@pytest.fixture
def own(hosts, web) -> Group:
    return Group(hosts, web)


slow_with_openbao = pytest.mark.parametrize(
    "backend", ["kmsd", pytest.param("openbao", marks=pytest.mark.slow)], indirect=True
)


def lifetime(certificate: x509.Certificate) -> timedelta:
    return certificate.not_valid_after_utc - certificate.not_valid_before_utc


def verify(root, chain, purpose: str = "sslserver"):
    run("openssl", "verify", "-x509_strict", "-purpose", purpose, "-CAfile", root, "-untrusted", chain, chain)


@pytest.mark.slow
def test_a_site_moves_renews_and_rotates(own, web):
    imported = web.status()["serial"]
    own.move_site()
    first = web.served()
    assert f"{first.serial_number:X}" != imported and web.uses_kms()
    assert lifetime(first) == timedelta(days=7, minutes=5)
    verify(own.root, own.chain(KEY))
    assert not json.loads(own.add(HOST, "--json"))["changed"] and own.hosts.renewer("renewer", "run") == ""

    # Root on the renewer needs no login.
    own.hosts.renewer("site", "renew", HOST, "--dry-run")
    own.hosts.renewer("site", "renew", HOST)
    web("sync")
    assert web.served() != first and web.served().public_key() == first.public_key()
    own.hosts.admin("cert", "rollback", "--site", HOST)
    web("sync")
    assert web.served() == first

    # The imported key's certificate is from another CA.
    assert "ask its CA to revoke it" in own("site", "rotate", HOST, "--compromised", "--yes", "--force", code=6)
    web("sync")
    assert web.served().public_key() != first.public_key()
    own.add(DB)
    advice = own("cert", "revoke", "--site", DB, "--yes", code=1)
    assert "no revocation list" in advice
    output = own(*advised(advice, "kmsctl site rotate"), "--yes")
    assert "a copy of the old key would work until" in output and "confirmed" not in output

    own.add(HOST, "--lifetime=3h")
    assert lifetime(own.stored(KEY)) == timedelta(hours=3, minutes=5)
    web("sync")
    assert [site["key"] for site in json.loads(own("site", "list", "--json"))] == [KEY, "db-internal"]
    assert "The sites are" in own.status() and "a chain from your own CA" in kmsctl(web, "status")


@pytest.mark.slow
def test_only_an_administrator_chooses_what_is_certified(own, hosts):
    own.add(DB)
    before = own.stored("db-internal")
    # This is what a server file can write: a record that wants another name.
    (grant,) = (own.folder / "renewer").glob("*/grants/*")
    chosen = grant.read_text()
    own.add(DB, "more.internal")
    grant.write_text(chosen)
    advice = own("site", "renew", DB, code=1)
    assert "no administrator has chosen the name" in advice and "more.internal" in advised(advice, "kmsctl site add")
    assert "certifies only names that you list" in own.add(DB, code=1)
    own("site", "renew", DB, "--drop", "more.internal", "--force")
    assert names_of(own.stored("db-internal")) == {DB}

    # Another key has taken the site's name.
    grant.write_text(json.dumps(json.loads(chosen) | {"publicKeys": ["0" * 64]}))
    advice = own("site", "renew", DB, code=1)
    assert "no administrator has chosen this key" in advice
    own(*advised(advice, "kmsctl site add"))
    own("site", "renew", DB)

    grant.unlink()
    advice = hosts.renewer("renewer", "run", code=1)
    assert "no administrator has told this renewer" in advice
    own(*advised(advice, "kmsctl site add"))
    assert hosts.renewer("renewer", "run") == "" and own.stored("db-internal") != before


@slow_with_openbao
def test_no_server_reaches_the_key_of_a_ca(own, hosts, web):
    group = "kms-ca/own" if own.is_transit else "own"
    assert "no server may sign" in hosts.admin("server", "add", "web9", "--group", group, code=1)
    assert "no server may sign" in own("renewer", "setup", "--group", group, "--no-acme", "--no-timer", code=1)
    own.add(DB)
    assert "own" not in [
        key["name"]
        for key in json.loads(web.kmsctl("key", "list", "--json", "--api-key-file", web.settings.with_name("api-key")))
    ]

    refusal = hosts.kms.run_kmsctl("key", "generate", "ssh-ca", "--type", "ec", check=False, KMSCTL_GROUP="")
    assert refusal.returncode == 2 and f"add --group {hosts.name}" in output_of(refusal)
    pair = own.folder / "old-ca.pem"
    run(*"openssl req -x509 -newkey rsa:2048 -noenc -subj /CN=Old -keyout".split(), pair, "-out", pair)
    assert "is a CA's key" in hosts.admin("key", "import", "old", "--file", pair, "--group", hosts.name, code=1)
    if own.is_transit:
        return
    assert "a group of its own" in own.ca("create", hosts.name, code=1)
    hosts.admin("app", "update", web.name, "--group", "own=SIGN")
    assert f"{web.name} can sign with this CA's key" in own.status()
    assert "these web servers sign in its group" in own.add("next.internal", code=1)


@slow_with_openbao
def test_nginx_and_a_job_get_client_certificates(own, hosts, web):
    own.move_site()
    assert "proxy_ssl_certificate_key" in own.add(HOST, "--client")
    client, file, port = f"{KEY}-client", web.root / f"kms/{KEY}-client.pem", free_port()
    usage = own.stored(client).extensions.get_extension_for_class(x509.ExtendedKeyUsage).value
    assert list(usage) == [ExtendedKeyUsageOID.CLIENT_AUTH]
    verify(own.root, own.chain(client), "sslclient")
    upstream = f"""server {{
        listen 127.0.0.1:{port} ssl; server_name {HOST};
        ssl_certificate {web.root}/kms/{KEY}.pem; ssl_certificate_key {web.root}/kms/{KEY}.pem;
        ssl_client_certificate {own.root}; ssl_verify_client on; return 200 $ssl_client_serial;
    }}
    server {{
        listen 127.0.0.1:{web.http_port};
        location / {{
            proxy_pass https://127.0.0.1:{port}; proxy_ssl_session_reuse off;
            proxy_ssl_certificate {file}; proxy_ssl_certificate_key {file};
        }}
    }}"""
    written(web.root / "sites/upstream", upstream.encode())

    def serial_at_upstream() -> int:
        return int(run("curl", "-sf", f"http://127.0.0.1:{web.http_port}/").stdout, 16)

    web("sync")
    assert serial_at_upstream() == own.stored(client).serial_number and web("sync") == ""

    # A job has no variable for the module.
    (web.folder / "kms_pkcs11.so").symlink_to(web.binaries.module)
    add = ("service", "add", "job", "--site", client, "--no-timer")
    assert "no listener can serve" in kmsctl(web, *add, "--address=1", code=2)
    if own.is_transit:
        environment = clean_environment(**web.kms.variables)
        environment["PATH"] = f"{PROGRAM.parent}:{environment['PATH']}"
        commands = re.findall(r"`([^`]*\bbao [^`]*)`", kmsctl(web, *add, code=1))
        run("bash", "-ec", "\n".join(commands), cwd=web.folder, env=environment)
        add += ("--credential-file", web.folder / "job.credential")
    steps = json.loads(kmsctl(web, *add, "--json"))

    def serial_of_job() -> int:
        env = web.env | dict(variable.split("=") for variable in steps["variables"])
        files = ("--cert", steps["certificate_file"], "--key", steps["key_file"], "--cacert", own.root)
        return int(
            run(
                "curl", "-sSf", *files, "--resolve", f"{HOST}:{port}:127.0.0.1", f"https://{HOST}:{port}/", env=env
            ).stdout,
            16,
        )

    for command in ("renew", "rotate"):
        own("site", command, client)
        web("sync")
        assert serial_at_upstream() == serial_of_job() == own.stored(client).serial_number
    rows = json.loads(kmsctl(web, "service", "list", "--json"))
    assert [row["state"] for row in rows] == ["ok"] and "the client has its certificate" in kmsctl(web, "status")

    hosts.admin("key", "disable", client, "--yes")
    assert client in kmsctl(web, "status", code=2)


@pytest.mark.slow
@pytest.mark.parametrize("backend", ["kmsd"], indirect=True)
def test_one_program_is_server_and_client(own, web, request):
    own.move_site()
    own.add("job", "--client")
    (web.folder / "kms_pkcs11.so").symlink_to(web.binaries.module)
    haproxy, port, front = HAProxy(web), free_port(), free_port()
    request.addfinalizer(haproxy.stop)
    add, reload = ("service", "add", "haproxy", "--no-timer", "--json"), f"kill -USR2 $(cat {haproxy.pid})"
    listener = ("--new-listener", f"--address={haproxy.port}", "--reload-command", reload)
    server = json.loads(kmsctl(web, *add, "--site", HOST, *listener))
    haproxy.start(server["certificate_file"], server["variables"])
    web("sync")
    client = json.loads(kmsctl(web, *add, "--site", "job-client"))
    assert client["variables"] == server["variables"]
    upstream = f"""server {{
        listen 127.0.0.1:{port} ssl; ssl_certificate kms/{KEY}.pem; ssl_certificate_key kms/{KEY}.pem;
        ssl_client_certificate {own.root}; ssl_verify_client on; return 200 $ssl_client_serial;
    }}"""
    written(web.root / "sites/upstream", upstream.encode())
    web.nginx.stop()
    web.nginx.start()
    haproxy.stop()
    relay = f"""
listen out
    bind 127.0.0.1:{front}
    server nginx 127.0.0.1:{port} ssl verify none crt {client["certificate_file"]}
backend rest"""
    haproxy.start(server["certificate_file"], server["variables"], "\n    default_backend rest" + relay)
    for command in ("renew", "rotate"):
        own("site", command, "job-client")
        web("sync")
        serial = f"{own.stored('job-client').serial_number:X}".encode()
        wait_until(
            lambda serial=serial: run("curl", "-sf", f"127.0.0.1:{front}", check=False).stdout == serial, command
        )
        assert web.uses_kms(port=haproxy.port)
    assert [row["state"] for row in json.loads(kmsctl(web, "service", "list", "--json"))] == ["ok", "ok"]


@pytest.mark.parametrize("backend", ["kmsd"], indirect=True)
def test_a_client_key_is_not_revoked_while_nginx_has_it_in_memory(own, web):
    own.add("job", "--client")
    file = web.root / "kms/job-client.pem"
    block = f"""server {{ listen 127.0.0.1:{web.http_port};
        location / {{ proxy_pass https://127.0.0.1:1; proxy_ssl_certificate {file}; proxy_ssl_certificate_key {file}; }}
    }}"""
    written(web.root / "sites/upstream", block.encode())
    web("sync")
    rotate = ("site", "rotate", "job-client", "--compromised", "--yes", "--wait=0s")
    own(*rotate, code=3)
    with socket.create_server(("127.0.0.1", 0)) as taken:
        written(web.root / "sites/taken", f"server {{ listen 127.0.0.1:{taken.getsockname()[1]}; }}".encode())
        web("sync", code=3)
        assert "nothing was revoked yet" in own(*rotate, code=3)
    web("sync")
    own(*rotate)


@slow_with_openbao
def test_a_second_certificate_can_have_another_ca(own, web):
    own.move_site()
    assert "has another certificate" in own.ca("create", "other", "--output", own.root, code=1)
    own.ca("create", "other")
    is_rsa = "RSA" in type(web.served().public_key()).__name__
    own.add(HOST, "--key=second", "--key-type", "P-256" if is_rsa else "RSA-2048", issuer="other")
    block, file = web.root / "sites" / HOST, web.root / "kms/second.pem"
    lines = f"ssl_certificate {file}; ssl_certificate_key {file}; server_name"
    block.write_text(block.read_text().replace("server_name", lines))
    web("sync")
    assert x509.load_pem_x509_certificates(file.read_bytes())[0] == own.stored("second")


@slow_with_openbao
def test_a_key_that_can_have_copies_must_be_named(own, hosts):
    own.set_up("--imported-keys=keep")
    before = own.stored(KEY)
    advice = own.add(HOST, "--allow-downgrade", code=1)
    assert "was imported" in advice and own.stored(KEY) == before
    own(*advised(advice, "kmsctl site add"), "--allow-downgrade")
    assert own.stored(KEY) != before and own.stored(KEY).public_key() == before.public_key()
    hosts.admin("key", "generate", "db-internal", "--type=ec", "--exportable", "--group", hosts.name)
    assert "is exportable" in own.add(DB, code=1)


@pytest.mark.slow
def test_a_fast_clock_gets_no_certificate(own, hosts):
    own.add(DB)
    before, clock = own.stored("db-internal"), Clock(own.folder / "clock")
    clock.advance(6 * 86_400)
    result = run(hosts.binaries.kmsctl, "renewer", "run", hosts.state, env=hosts.env | clock.environment, check=False)
    assert "clock" in output_of(result) and own.stored("db-internal") == before


@pytest.mark.slow
def test_an_existing_ca_is_imported_or_signs_ours(own, tmp_path):
    def shell(script: str):
        run("bash", "-ec", script, cwd=tmp_path)

    shell("""
        openssl req -x509 -newkey rsa:2048 -noenc -subj /O=Example/CN=Root -days 900 -keyout root.key -out root.crt \\
            -addext keyUsage=critical,keyCertSign,cRLSign
        openssl pkcs12 -export -inkey root.key -in root.crt -passout pass:secret -out root.pfx; echo secret >secret
    """)
    root = tmp_path / "root.crt"
    assert "Add --key-file" in own.ca("import", "old", "--file", root, code=2)
    assert "no certificate is for" in own.ca(
        "import", "old", "--file", own.root, "--key-file", tmp_path / "root.key", code=2
    )
    assert [row["name"] for row in json.loads(own.ca("list", "--json"))] == ["own"]
    own.ca("import", "old", "--file", tmp_path / "root.pfx", "--passphrase-file", tmp_path / "secret")
    assert not json.loads(own.ca("import", "old", "--file", root, "--json"))["changed"]
    own.add("a.internal", "192.0.2.1", "--key-type=RSA-2048", issuer="old")
    assert "has another certificate" in own.ca("renew", "old", "--output", own.root, code=1)
    own.ca("renew", "old", "--output", tmp_path / "renewed.crt")
    before, after = (x509.load_pem_x509_certificate(file.read_bytes()) for file in (root, tmp_path / "renewed.crt"))
    kept = [part for part in before.extensions if not isinstance(part.value, x509.AuthorityKeyIdentifier)]
    assert list(after.extensions) == kept and after.not_valid_after_utc > before.not_valid_after_utc
    verify(tmp_path / "renewed.crt", own.chain("a-internal"))

    advice = own.ca("create", "sub", "--csr", tmp_path / "sub.csr", "--key-type=P-256")
    shell("""
        openssl x509 -req -in sub.csr -CA root.crt -CAkey root.key -days 800 -copy_extensions copy -out sub.crt \\
            -extfile <(echo 'nameConstraints=critical,permitted;DNS:.internal')
        cat root.crt sub.crt >both.crt
    """)
    command = advised(advice, "kmsctl ca import")[:-1]
    assert "lacks the root" in own(*command, tmp_path / "sub.crt", code=2)
    own(*command, tmp_path / "both.crt", "--output", tmp_path / "anchor.crt")
    assert (tmp_path / "anchor.crt").read_bytes() == root.read_bytes() == own.ca("export", "sub").encode()
    assert "name constraints" in own.add("b.example.com", issuer="sub", code=6)
    own.add("b.internal", "*.b.internal", issuer="sub")
    own.add("app_user.internal", "--client", "--common-name=Jane Doe", issuer="sub")
    assert own.stored("app-user-internal-client").subject.rfc4514_string() == "CN=Jane Doe"
    assert "only its issuer can renew" in own.ca("renew", "sub", code=1)
    own.add(DB, "--key-type=P-384")
    own.hosts.admin("key", "show", "b-example-com", code=5)

    verifier = written(tmp_path / "Verify.java", JAVA.encode())
    for anchor, keys in ((root, ["a-internal", "b-internal", "app-user-internal-client"]), (own.root, ["db-internal"])):
        chains = [own.chain(key) for key in keys]
        run("java", verifier, anchor, *chains)
        for chain in chains:
            verify(anchor, chain, "sslclient" if "client" in chain.name else "sslserver")
            run("certtool", "--verify", "--verify-profile=medium", "--load-ca-certificate", anchor, "--infile", chain)


@pytest.mark.slow
def test_a_ca_ends_and_is_renewed(own, hosts):
    first = own.folder / "first.crt"
    own.ca("create", "brief", "--lifetime=1m", "--output", first)
    own.add(DB, issuer="brief")
    assert (
        own.stored("db-internal").not_valid_after_utc
        == x509.load_pem_x509_certificate(first.read_bytes()).not_valid_after_utc
    )

    def status() -> str:
        return output_of(hosts.kms.run_kmsctl("status", hosts.state, check=False))

    wait_until(lambda: "the CA's certificate expire" in status(), "the CA's last quarter", 70, 2)
    own.ca("renew", "brief", "--output", first)
    own("site", "renew", DB)
    verify(first, own.chain("db-internal"))
    assert "CA's certificate" not in status()


@pytest.mark.slow
def test_the_renewer_moves_with_its_sites(own, hosts):
    own.add(DB, "--lifetime=2d")
    own.add("Batch", "--client")
    assert own.stored("batch-client").subject.rfc4514_string() == "CN=Batch"
    own.set_up("--new-account")
    hosts.renewer("site", "renew", DB)
    shutil.rmtree(own.folder / "renewer")
    assert "goes on certifying batch" in own.set_up("--replace")
    for key in ("db-internal", "batch-client"):
        before = own.stored(key)
        hosts.renewer("site", "renew", key)
        assert own.stored(key) != before and lifetime(own.stored(key)) == lifetime(before)
        assert list(own.stored(key).extensions) == list(before.extensions) and own.stored(key).subject == before.subject
