"""Every kind of site with every command, on a machine with systemd. The tests of one kind build on each other.

The web server, the renewer and the administrator's machine are views of it that lack each other's files.
The container's site runs the image's entry point on that machine. delivery/container tests the real image.
"""

import base64
import json
import re
from contextlib import ExitStack
from types import SimpleNamespace

import pytest
from cryptography import x509
from cryptography.hazmat.primitives.serialization import Encoding, load_der_public_key
from managed import pem

from clients.tls_client import both_versions, connect
from isolated_host import IsolatedHost
from pages import ROOT, code_block, inline_code
from processes import output_of, wait_until
from reader import ENVIRONMENT, reader_of_the_pages
from services.openbao import Cluster
from services.pebble import Pebble
from tls_material import DAY, NOW, key_der, make_ca, make_key, written

pytestmark = pytest.mark.slow

NAME = "www.example.com"
KEY = "www-example-com"
SITE = f"--site {NAME}"
CA = make_ca()
RENEWED_BY = {
    "adopted with renewal": "sync",
    "adopted": "manual",
    "container": "elsewhere",
    "fleet": "renewer",
    "cluster": "renewer",
}
TIMERS = {"adopted with renewal": "kms-nginx-sync.timer"}
SETTINGS = [
    'api_endpoint = "https://kms.example.com:8443"',
    'ca_certs_file = "/etc/kms-pkcs11/ca.pem"',
    'api_key = "file:/etc/kms-pkcs11/api-key"',
]
WITHOUT_RENEWER = "mkdir -p -m 700 /var/lib/kms-renewer; mount -t tmpfs none /var/lib/kms-renewer"
WITHOUT_NGINX = """unset KMS_NGINX_SITES; mount --bind /dev/null /usr/sbin/nginx
    for folder in /etc/nginx /etc/kms-pkcs11; do mount -t tmpfs none $folder; done
    [ ! -d /var/lib/kmsd/data ] || cp /var/lib/kmsd/data/ca.pem /etc/kms-pkcs11"""
MACHINES = {
    "web": WITHOUT_RENEWER,
    "renewer": WITHOUT_NGINX,
    "admin": f"{WITHOUT_RENEWER}; {WITHOUT_NGINX}; unset KMSCTL_SESSION",
}
# The machine that has the ACME account, and how the others name it.
ACCOUNTS = {
    "adopted with renewal": ("web", "on the web server web1"),
    "adopted": (None, "Ask its CA"),
    "container": (None, "on the machine that renews it"),
    "fleet": ("renewer", "on the renewer, "),
    "cluster": ("renewer", "on the renewer, "),
}


class Server:
    """Only the administrator has a login. `admin` has all files, for the setup."""

    def __init__(self, kind, reader, pebble, trusted):
        self.kind = kind
        self.machine = reader.machine
        self.admin = reader.shell
        self.pebble = pebble
        self.client = both_versions(trusted)[1]
        self.env = ENVIRONMENT | {"KMSCTL_SESSION": "/root/no-session"}
        self.renews = kind in TIMERS
        self.is_fleet = RENEWED_BY[kind] == "renewer"
        self.reader = reader
        self.cluster = None

    def __call__(self, script: str, code: int = 0) -> str:
        result = self.on("web" if self.is_fleet else None, script)
        assert result.returncode == code, output_of(result)
        return output_of(result)

    def on(self, machine: str | None, script: str):
        prefix = ("unshare", "--mount") if machine else ()
        script = f"{MACHINES.get(machine, '')}\ncd /root\n{script}"
        login = self.reader.variables if machine == "admin" else {}
        return self.machine(*prefix, "bash", "-ec", script, env=self.env | login, check=False)

    def cell(self, machine: str, command: str, elsewhere: str | None = None) -> str:
        """The command succeeds there, unless it must name another place and change nothing."""
        before = self.admin("kmsctl key list --json").count('"kid"'), self.served()
        result = self.on(machine, f"kmsctl {command}")
        assert (result.returncode == 0) == (elsewhere is None), (command, output_of(result))
        if elsewhere:
            assert elsewhere in output_of(result), command
            assert (self.admin("kmsctl key list --json").count('"kid"'), self.served()) == before
        return result.stdout.decode()

    def set_up_renewer(self):
        account = f"--acme-email a@example.com --acme-server https://127.0.0.1:{self.pebble.port}/dir"
        self.admin(f"LEGO_CA_CERTIFICATES=/etc/pebble.pem kmsctl renewer setup --group web1 {account}")

    def start_cluster(self, cluster: Cluster):
        self.cluster = cluster
        with IsolatedHost(self.machine)._network():
            cluster.start()
            policy = re.sub(r"\bweb\b", "web1", code_block("openbao.md", "# administrator.hcl"))
            token = cluster.leader().token_for(policy)
            address = cluster.follower().url
        self.reader.variables = {"BAO_ADDR": address, "BAO_CACERT": "/etc/bao-ca.pem", "BAO_TOKEN": token}
        self.machine.write("/etc/bao-ca.pem", cluster.nodes[0].ca_file.read_text())

    def join_fleet(self):
        self.set_up_renewer()
        self.admin("kmsctl server add web1 --group web1")
        self(f"kmsctl nginx adopt web1.kms --yes --acme-server https://127.0.0.1:{self.pebble.port}/dir")

    def use(self, certificate: str, key: str):
        lines = f"server_name {NAME}; ssl_certificate {certificate}; ssl_certificate_key {key};"
        self.machine.write("/etc/nginx/conf.d/www.conf", f"server {{ listen 443 ssl; {lines} }}")

    def served(self) -> x509.Certificate:
        with IsolatedHost(self.machine)._network(), connect(443, self.client, NAME) as connection:
            return x509.load_der_x509_certificate(connection.getpeercert(binary_form=True))

    def check_readers(self):
        """Each reader of the key's current certificate shows the served one, or none."""
        served = self.served()
        label = KEY if self.cluster else f"{KEY}-cert"
        token = "pkcs11-tool --module /usr/lib/kms-pkcs11/kms_pkcs11.so --login --pin configured"
        agent = f"kmsctl agent deploy {KEY} --output mail.pem --test-command true --reload-command true --no-confirm"
        readers = [
            ("web", f"{token} --read-object --type cert --label {label} | openssl x509 -inform der"),
            ("web", f"rm -f mail.pem; {agent} >&2; cat mail.pem"),
            ("web", f"kmsctl cert export {SITE}"),
            ("admin", f"kmsctl cert export {KEY}"),
        ]
        results = [self.on(machine, script) for machine, script in readers]
        shown = [x509.load_pem_x509_certificate(result.stdout) for result in results if result.returncode == 0]
        assert set(shown) == {served}
        # Transit has no certificate for the newest version after a rollback to an older one.
        assert self.kind == "adopted with renewal" or len(shown) >= len(readers) - bool(self.cluster)

        def rows(command):
            return json.loads(self.on("admin", f"kmsctl {command} --json").stdout)

        serials = [row["serial"] for row in rows(f"cert list {KEY}") if row["current"]]
        serials += [row["serial"] for row in rows("site list") if "serial" in row]
        assert {int(serial, 16) for serial in serials} <= {served.serial_number}
        (key,) = [row for row in rows("key list") if row["name"] == KEY and "certificate" not in row]
        is_served = load_der_public_key(base64.b64decode(key["pub_key"])) == served.public_key()
        assert key.get("certificate_not_after") == (f"{served.not_valid_after_utc:%FT%TZ}" if is_served else None)

    def status(self, code: int = 0) -> dict:
        (row,) = json.loads(self(f"kmsctl nginx status --json {SITE}", code))
        return row

    def buy(self, days: int) -> x509.Certificate:
        """A CA without ACME answers the site's CSR with new.crt."""
        request = x509.load_pem_x509_csr(self(f"kmsctl cert request {SITE}").encode())
        names = request.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
        assert names.get_values_for_type(x509.DNSName) == [NAME]
        certificate = CA.issue(NAME, SimpleNamespace(public_key=request.public_key), end=NOW + days * DAY)
        self.machine.write("/root/new.crt", pem(certificate))
        return certificate

    def adopt(self):
        options = f"--acme-email a@example.com --acme-server https://127.0.0.1:{self.pebble.port}/dir" * self.renews
        self.admin("kmsctl server add web1")
        self(f"LEGO_CA_CERTIFICATES=/etc/pebble.pem kmsctl nginx adopt web1.kms --yes {options or '--no-renewal'}")

    def store_by_hand(self):
        self.admin(f"""kmsctl group create web1
            kmsctl key import {KEY} --file /etc/nginx/www.key --group web1
            kmsctl cert import {KEY}-cert --file /etc/nginx/www.crt --group web1 --manageable
            kmsctl app create web1 --group web1=SIGN
            kmsctl app show-key web1 --output /etc/kms-pkcs11/api-key
            cp /var/lib/kmsd/data/ca.pem /etc/kms-pkcs11""")
        self.machine.write("/etc/kms-pkcs11/kms-pkcs11.conf", "\n".join(SETTINGS))

    def start_as_container(self):
        self.store_by_hand()
        self.machine.write("/usr/local/bin/run.sh", (ROOT / "pkcs11-conf/container/nginx/run.sh").read_bytes(), "755")
        self.use(*[f"/run/tls/kms-{KEY}.pem"] * 2)
        self.env |= {"KMS_NGINX_SITES": KEY}
        # The tests run each sync themselves.
        self("systemctl stop nginx; run.sh sh -c 'exec /usr/sbin/nginx' >run.log 2>&1; pkill -x run.sh")
        wait_until(lambda: IsolatedHost(self.machine).workers(), "NGINX's start")


@pytest.fixture(scope="module", params=RENEWED_BY)
def server(request, binaries, tmp_path_factory):
    folder = tmp_path_factory.mktemp("kind")
    with reader_of_the_pages(binaries, folder) as reader, ExitStack() as stack:
        with IsolatedHost(reader.machine)._network():
            pebble = stack.enter_context(Pebble(folder / "pebble", challenge_port=80))
        trusted = written(folder / "trusted.pem", CA.pem + pebble.root.read_bytes())
        server = Server(request.param, reader, pebble, trusted)
        reader.install_for_nginx()
        if server.kind == "cluster":
            cluster = Cluster(folder / "openbao")
            stack.callback(cluster.stop)
            server.start_cluster(cluster)
        else:
            reader.start_kmsd()
        key = make_key()
        for path, content in {
            "/etc/pebble.pem": pebble.ca_file.read_bytes(),
            "/etc/ssl/certs/ca-certificates.crt": trusted.read_bytes(),
            "/etc/nginx/www.key": key_der(key, Encoding.PEM),
            "/etc/nginx/www.crt": pem(CA.issue(NAME, key)),
            # No timer elapses during the tests.
            "/etc/systemd/system/kms-.timer.d/test.conf": "[Timer]\nOnActiveSec=\nOnActiveSec=1d\n",
        }.items():
            reader.machine.write(path, content)
        server.use("www.crt", "www.key")
        server("systemctl daemon-reload; systemctl start nginx")
        assert server.status()["state"] == "key-file"
        setups = {"container": server.start_as_container}
        setups.get(server.kind, server.join_fleet if server.is_fleet else server.adopt)()
        yield server


def test_status(server):
    row, served = server.status(), server.served()
    assert (row["state"], row["key"], row["renewed_by"]) == ("ok", KEY, RENEWED_BY[server.kind])
    assert int(row["serial"], 16) == served.serial_number and ("renews_at" in row) == server.renews
    header, line = server("kmsctl nginx status").splitlines()
    assert header.split() == code_block("status.md", "RENEWED BY").splitlines()[0].split()
    assert line.split()[:3] == [NAME, KEY, f"{served.not_valid_after_utc:%F}"]


def test_check(server):
    assert server("kmsctl nginx check") == f"127.0.0.1:443 for {NAME}: signed\n"


def test_sync(server):
    assert server("kmsctl nginx sync") == server(f"kmsctl nginx sync {SITE}") == ""
    assert "Typo" in server("kmsctl nginx sync --slot Typo", code=5)
    if server.kind != "adopted with renewal":
        assert "sync does not renew" in server(f"kmsctl nginx sync {SITE} --force", code=2)


def test_doctor(server):
    output = server("kmsctl doctor")
    has_key_file = server.kind != "container"
    is_untested = server.kind != "cluster"
    summary = "No step fails"
    assert ("kmsd test-backup" in output) == is_untested
    assert summary in output and ("still has a site's key" in output) == has_key_file
    if not server.renews:
        assert "this machine does not renew it" in output
        return
    timer = TIMERS[server.kind]
    assert f"responds, in the environment of {timer}" in output
    code, state = 2, "timer-stopped"
    assert f"[{state}]" in server(f"systemctl stop {timer}; kmsctl doctor", code)
    server(server.status(code)["remedy"].split("`")[1])
    # Only the shell would find lego, or reach the CA.
    assert "lego cannot be started" in server("mv /usr/bin/lego /opt; PATH=$PATH:/opt kmsctl doctor", code=2)
    server("mv /opt/lego /usr/bin; mv /etc/pebble.pem /opt")
    assert "cannot reach its CA" in server("LEGO_CA_CERTIFICATES=/opt/pebble.pem kmsctl doctor", code=2)
    assert summary in server("mv /opt/pebble.pem /etc; kmsctl doctor")


def test_the_next_restart(server):
    assert server("kmsctl status --quiet") == ""
    if server.kind == "container":
        return
    old = server.served()
    module = "/usr/lib/nginx/modules/ngx_kms_pause_module.so"
    # An upgrade removes the module's package.
    server("rm /etc/nginx/modules-enabled/50-mod-kms-pause.conf; systemctl restart nginx")
    assert server("kmsctl nginx sync; kmsctl status --quiet") == "" and server.served() == old
    assert "each signature blocks a worker" in server("kmsctl status")
    server("rm /etc/nginx/modules-enabled/90-kms-engine.conf")
    assert "kms_openssl.so;`" in server("kmsctl nginx sync", code=2)
    server(f"install -D /usr/local/lib/ngx_kms_pause_module.so {module}")
    for command in ("nginx sync", "status"):
        output = server(f"kmsctl {command}", code=2)
        assert f"load_module {module};" in output and "Run `kmsctl nginx adopt`" in output
    server("kmsctl nginx adopt --yes; systemctl restart nginx; test -f /etc/nginx/modules-enabled/90-kms-engine.conf")
    assert server("kmsctl nginx sync; kmsctl status --quiet") == "" and server.served() == old


def check_the_next_restart_of_kmsd(server):
    key, settings = "/var/lib/kmsd-key/master.key", "/etc/kmsd/kmsd.conf"
    output = server(f"cp {key} COPY; openssl rand -hex 32 >{key}; kmsctl status --quiet", code=2)
    server(output.split("`")[1])
    assert "settings are invalid" in server(f"sed -i '1i standbye = true' {settings}; kmsctl status", code=2)
    output = server(f"sed -i s/standbye/standby/ {settings}; systemctl restart kmsd; kmsctl status", code=2)
    assert "is a standby" in output
    assert server(f"sed -i /^standby/d {settings}; systemctl restart kmsd; kmsctl status --quiet") == ""


def test_import(server):
    for days in (40, 50):
        new = server.buy(days)
        if server.renews:
            server(f"kmsctl cert import {SITE} --file new.crt")
        elif server.cluster:
            server.admin(f"kmsctl cert import {SITE} --file new.crt")
        else:
            assert "administrator's machine" in server(f"kmsctl cert import {SITE} --file new.crt", code=1)
            server.admin(f"kmsctl cert import {KEY}-cert --file new.crt --replace --group web1 --manageable")
            assert "[outdated]" in server("kmsctl nginx sync --dry-run") and server.served() != new
            assert "certificate deployed" in server("kmsctl nginx sync")
        assert server.served() == new == x509.load_pem_x509_certificate(server(f"kmsctl cert export {SITE}").encode())
    assert not server.is_fleet or server.status()["renewed_by"] == "renewer"
    server.check_readers()


def test_renew(server):
    old = server.served()
    if not server.renews:
        assert "does not renew" in server(f"kmsctl cert renew {SITE} --force", code=2)
        return
    for subject in (SITE, KEY):
        assert "nothing was stored" in server(f"kmsctl cert renew {subject} --dry-run") and server.served() == old
    assert "certificate deployed" in server(f"kmsctl cert renew {SITE} --force")
    assert "Pebble" in server.served().issuer.rfc4514_string()
    server.check_readers()


def test_roll_back(server):
    current, previous, *_ = json.loads(server(f"kmsctl cert list {SITE} --json"))
    assert int(current["serial"], 16) == server.served().serial_number
    steps = code_block("emergencies.md", "cert rollback --site")
    if server.renews:
        server(steps)
    else:
        assert "administrator's machine" in server(steps, code=1)
        if server.cluster:
            server.cell("admin", f"cert rollback {NAME}")
        else:
            server.admin(inline_code("emergencies.md", f"kmsctl cert rollback {KEY}"))
        server("kmsctl nginx sync")
    assert server.served().serial_number == int(previous["serial"], 16)
    assert server(f"kmsctl nginx sync {SITE}") == ""
    server.check_readers()


def test_revoke(server):
    wrong = json.loads(server(f"kmsctl cert list {SITE} --json"))[0]["serial"]
    command = code_block("emergencies.md", "cert revoke --site").strip().replace("HEX", wrong) + " --yes --force"
    if not server.renews:
        assert "no ACME account" in server(command, code=2)
        return
    server(command)
    with IsolatedHost(server.machine)._network():
        assert server.pebble.status(int(wrong, 16))["Status"] == "Revoked"
    assert "it is revoked" in server(f"kmsctl cert rollback {SITE} --serial {wrong}", code=1)
    server(f"kmsctl cert renew {SITE} --force; kmsctl cert revoke {SITE} --yes --force")
    for command in ("nginx status", "nginx check", "doctor"):
        assert "[revoked]" in server(f"kmsctl {command}", code=2)
    server(server.status(code=2)["remedy"].split("`")[1])
    assert server.status()["state"] == "ok"


@pytest.fixture(scope="module")
def three_machines(server):
    server.set_up_renewer()
    if server.cluster:
        with IsolatedHost(server.machine)._network():
            server.cluster.replace_leader()
    server("kmsctl nginx sync")
    return server


@pytest.mark.parametrize("machine", MACHINES)
class TestEachMachine:
    """Each command acts on what is served, or names the machine on which it would."""

    def chain_place(self, server, machine):
        return "web server web1" if server.kind == "adopted with renewal" and machine != "web" else None

    def test_status(self, three_machines, machine):
        report = json.loads(three_machines.cell(machine, "status --json"))
        role = {"web": "web server", "renewer": "renewer", "admin": "administrator's machine"}[machine]
        assert report["roles"] == [role] and not report["needs_attention"]

    def test_reading(self, three_machines, machine):
        server, served = three_machines, three_machines.served()
        place = self.chain_place(server, machine)
        listed = server.cell(machine, f"cert list {NAME} --json", place)
        exported = server.cell(machine, f"cert export {NAME}", place)
        request = server.cell(machine, f"cert request {NAME}", place)
        shown = server.cell(machine, f"key show {NAME}")
        assert KEY in shown and ("ssl_certificate /" in shown) == (machine == "web" or server.kind != "container")
        if not place:
            assert [int(row["serial"], 16) for row in json.loads(listed) if row["current"]] == [served.serial_number]
            assert x509.load_pem_x509_certificate(exported.encode()) == served
            assert x509.load_pem_x509_csr(request.encode()).public_key() == served.public_key()
        elif machine == "admin":
            assert place in output_of(server.on(machine, f"kmsctl cert list {KEY}"))
        # A cluster shows a server the sites, without the reports.
        is_refused = machine == "web" and not server.cluster
        sites = server.cell(machine, f"site list {NAME}", "administrator's machine" if is_refused else None)
        assert is_refused or f"{served.not_valid_after_utc:%F}" in sites

    def test_the_ca(self, three_machines, machine):
        server = three_machines
        owner, place = ACCOUNTS[server.kind]
        place = None if machine == owner else place
        for command in (f"site renew {NAME}", f"cert renew {NAME} --force"):
            old = server.served()
            server.cell(machine, command, place)
            if machine != "web":
                server(f"kmsctl nginx sync {SITE}")
            assert (server.served() != old) == (place is None)
            if not place:
                server.check_readers()
        server.cell(machine, f"cert revoke {NAME} --previous --yes", place)
        if not place:
            with IsolatedHost(server.machine)._network():
                assert server.pebble.status(old.serial_number)["Status"] == "Revoked"

    def test_storing(self, three_machines, machine):
        server, old = three_machines, three_machines.served()
        new = server.buy(60 + len(machine))
        place = self.chain_place(server, machine)
        if machine == "web" and not server.renews:
            place = "administrator's machine"
        server.cell(machine, f"cert import {SITE} --file new.crt", place)
        server(f"kmsctl nginx sync {SITE}")
        assert server.served() == (old if place else new)
        if not place:
            server.cell(machine, f"cert rollback {NAME}")
            server(f"kmsctl nginx sync {SITE}")
            assert server.served() == old
            server.check_readers()

    def test_changing_the_site(self, three_machines, machine):
        server, old = three_machines, three_machines.served()
        place = "administrator's machine" if machine == "web" else self.chain_place(server, machine)
        server.cell(machine, f"site add {NAME}", None if server.cluster else place)
        removal = {"web": place, "renewer": "only an administrator", "admin": "still use"}
        server.cell(machine, f"site remove {NAME} --yes", removal[machine])
        if place or not server.is_fleet:
            server.cell(machine, f"site rotate {NAME}", place or "--csr")
            return
        if machine == "admin":
            assert "for the renewer on" in output_of(server.on(machine, f"kmsctl site rotate {NAME} --wait 0s"))
            server.admin("systemctl start kms-renewer")
        else:
            server.cell(machine, f"site rotate {NAME}")
        server(f"kmsctl nginx sync {SITE}")
        assert server.served().public_key() != old.public_key()
        server.check_readers()


def test_a_rotation_and_its_rollback(three_machines):
    server, old = three_machines, three_machines.served()
    server.cell("admin", f"key rotate {KEY} --yes")
    server.buy(45)
    place = "web" if server.renews else "admin"
    for command in (f"cert import {SITE} --file new.crt", f"cert rollback {SITE}"):
        server.cell(place, command)
        server(f"kmsctl nginx sync {SITE}")
        assert (server.served() == old) == ("rollback" in command)
        server.check_readers()


def test_doctor_reports_an_ending_api_key_and_replaced_libraries(server):
    if not server.cluster:
        server.admin("kmsctl app reset-key web1 --keep-old 1h --output web1.api-key")
    module = "/usr/lib/kms-pkcs11/kms_pkcs11.so"
    output = server(f"cp {module} {module}.new; mv {module}.new {module}; kmsctl doctor")
    assert server.cluster or "the API key has been replaced, and expires at" in output
    assert f"have been replaced: {module}" in output
    if not server.cluster:
        server.admin("kmsctl app show-key web1 --output /root/new.api-key")
        load = "nginx -s reload" if server.kind == "container" else "systemctl restart nginx"
        server(f"cat /root/new.api-key >/etc/kms-pkcs11/api-key; {load}")


def test_an_outage(server):
    serial = server.status()["serial"]
    if server.cluster:
        server.cluster.stop()
    else:
        check_the_next_restart_of_kmsd(server)
        server("systemctl stop kmsd")
    row = server.status(code=3)
    assert (row["state"], row["serial"]) == ("kms-unavailable", serial)
    for command in (f"nginx sync {SITE}", "doctor"):
        assert "[kms-unavailable]" in server(f"kmsctl {command}", code=3)
    assert "[handshake-fails]" in server("kmsctl nginx check", code=3)
