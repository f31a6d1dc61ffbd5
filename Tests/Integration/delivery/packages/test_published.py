"""The published Fortanix and CloudHSM configurations, from packages on a bare Debian. Neither blocks NGINX."""

import ssl
from pathlib import Path

import pytest

from isolated_host import NO_TIMEOUT, IsolatedHost
from pages import examples, page_file
from processes import wait_until
from samples import FORTANIX_OPENSSL_CNF, engines_directory
from services.bare_server import bare_server, put_packages

# They take some minutes: `make packaging-tests`.
pytestmark = [pytest.mark.slow, pytest.mark.soak]

PAGE = "The private key of this page is in the KMS."
VISIT = "curl --fail --cacert /etc/nginx/cert.pem --resolve app.aserracorp.com:443:127.0.0.1 https://app.aserracorp.com"
MODULE = "libnginx-mod-kms-pause"
ENGINE = "/usr/lib/engines/engine_pkcs11.so"
LIBP11 = f"{engines_directory()}/pkcs11.so"

SET_UP = f"""
apt-get install nginx libengine-pkcs11-openssl curl ./kms*.deb ./{MODULE}_*.deb
kmsd init --data /var/lib/kmsd/data
systemctl start kmsd
cp /var/lib/kmsd/data/ca.pem /usr/local/share/ca-certificates/kmsd.crt
update-ca-certificates
openssl req -x509 -newkey rsa:2048 -noenc -keyout key.pem -out /etc/nginx/cert.pem -subj /CN=app.aserracorp.com

export FORTANIX_API_ENDPOINT=https://localhost:8443
kmsctl login --user admin@localhost
kmsctl group create web
kmsctl app create app.aserracorp.com --group web
kmsctl app show-key app.aserracorp.com --output api-key
kmsctl key import app.aserracorp.com-key --file key.pem --group web
rm key.pem

install -D /etc/nginx/cert.pem /etc/pki/nginx/server.crt
mkdir /etc/pki/nginx/private
kmsctl key reference app.aserracorp.com-key --output /etc/pki/nginx/private/server.key
openssl genpkey -genparam -algorithm DH -pkeyopt group:ffdhe2048 -out /etc/pki/nginx/dhparam.pem
useradd --system nginx
"""

FORTANIX_SITE = f"""server {{
    listen 443 ssl;
    ssl_certificate     /etc/nginx/cert.pem;
    ssl_certificate_key engine:pkcs11:label_app.aserracorp.com-key;
    ssl_protocols       TLSv1 TLSv1.1 TLSv1.2;
    ssl_prefer_server_ciphers on;
    location / {{ return 200 "{PAGE}\\n"; }}
}}
"""


class Site:
    """The server's NGINX, which reaches kmsd through a relay."""

    def __init__(self, server, host, distant, directory):
        self.server, self.host, self.distant = server, host, distant
        self.api_key = server.machine.read("/root/api-key").strip()
        self.certificate = directory / "cert.pem"
        self.certificate.write_text(server.machine.read("/etc/nginx/cert.pem"))

    def start(self, files: dict[str, str], **variables: str):
        """Restarts NGINX with these files, and with these variables in its unit."""
        variables["FORTANIX_API_ENDPOINT"] = self.distant.url
        # The tests restart NGINX more often than systemd's start limit allows.
        unit = "[Unit]\nStartLimitIntervalSec=0\n[Service]\n"
        unit += "".join(f'Environment="{name}={value}"\n' for name, value in variables.items())
        for path, text in (files | {"/etc/systemd/system/nginx.service.d/kms.conf": unit}).items():
            self.server.machine.write(path, text)
        self.server.shell("systemctl daemon-reload")
        self.server.machine.systemctl("restart", "nginx")

    def start_fortanix(self):
        openssl = FORTANIX_OPENSSL_CNF.replace("<API_KEY>", self.api_key)
        self.start({"/etc/ssl/openssl.cnf": openssl, "/etc/nginx/conf.d/app.conf": FORTANIX_SITE})

    def start_cloudhsm(self):
        published = Path(__file__).parents[2] / "provider/published.conf"
        self.start({"/etc/nginx/nginx.conf": published.read_text()}, CLOUDHSM_PIN=self.api_key)

    def apt(self, arguments: str):
        """Runs apt-get, and waits until the reload that it triggers has replaced the workers."""
        assert PAGE in self.server.shell(VISIT)
        wait_until(lambda: len(self.host.workers()) == 2, "the start of both workers")
        old, master = self.host.workers(), self.server.machine.property("nginx", "MainPID")
        self.server.shell(f"apt-get {arguments}")
        wait_until(lambda: not old & self.host.workers(), "the end of the old workers")
        assert self.server.machine.property("nginx", "MainPID") == master

    def assert_overlap(self, **options):
        self.host.assert_one_worker_overlaps(self.distant, self.certificate, **options)


@pytest.fixture(scope="module", params=["bookworm", "trixie"])
def suite(request):
    return request.param


@pytest.fixture(scope="module")
def server(suite, debs, tmp_path_factory):
    with bare_server(suite, tmp_path_factory.mktemp("published") / "machine") as server:
        put_packages(server, debs(suite))
        server.shell(SET_UP)
        server.machine.write("/etc/kms-pkcs11/kms-pkcs11.conf", NO_TIMEOUT)
        yield server


@pytest.fixture
def site(server, tmp_path):
    """Restores Debian's own configuration after the test."""
    server.shell("tar -cf original.tar /etc/nginx/nginx.conf /etc/ssl/openssl.cnf")
    host = IsolatedHost(server.machine)
    with host.distant_kms() as distant:
        yield Site(server, host, distant, tmp_path)
        server.shell("systemctl stop nginx; tar -C / -xf original.tar; rm -f /etc/nginx/conf.d/app.conf")


def test_fortanix(server, site):
    site.start_fortanix()
    site.assert_overlap(versions=[ssl.TLSVersion.TLSv1_2])
    # nginx.conf and libp11's engine are as Debian ships them.
    assert server.machine("dpkg", "--verify", "nginx-common", "libengine-pkcs11-openssl").stdout == b""


def test_the_manuals_steps_survive_a_reinstallation_of_nginx(server, site):
    site.start_fortanix()
    steps = "".join(block.script for block in examples(page_file("vendor-clients.md"), "Fortanix"))
    server.shell("rm /etc/systemd/system/nginx.service.d/kms.conf; cp /var/lib/kmsd/data/ca.pem /etc/kms-pkcs11")
    server.shell(steps.replace("kms.example.com", "localhost"))
    assert PAGE in server.shell(f"apt-get install --reinstall nginx nginx-common; {VISIT}")
    assert PAGE in server.shell(f"systemctl restart nginx; {VISIT}")
    server.shell("mv /etc/kms-pkcs11/api-key .")
    server.machine.write("/etc/kms-pkcs11/kms-pkcs11.conf", NO_TIMEOUT)


def test_cloudhsm(site):
    site.start_cloudhsm()
    site.assert_overlap(workers=2)


@pytest.mark.parametrize("removal", ["remove", "purge"])
def test_nginx_serves_after_the_removal_of_its_module(server, site, removal):
    site.start_cloudhsm()
    site.apt(f"{removal} {MODULE}")
    assert PAGE in server.shell(VISIT)
    server.machine.systemctl("restart", "nginx")
    assert PAGE in server.shell(VISIT)
    server.shell("(! grep ngx_kms_pause /proc/$(cat /run/nginx.pid)/maps)")
    if removal == "purge":
        server.shell("(! ls /etc/nginx/modules-enabled | grep kms)")

    # The installation alone makes the running NGINX pause.
    site.apt(f"install ./{MODULE}_*.deb")
    site.assert_overlap(workers=2)


def test_the_module_of_another_release_is_refused(server, suite, module_package):
    other = module_package("trixie" if suite == "bookworm" else "bookworm")
    server.machine.write("/tmp/other.deb", other.read_bytes())
    assert "Depends: nginx-abi-" in server.shell("! apt-get install --allow-downgrades /tmp/other.deb")
    server.shell("nginx -t")


@pytest.fixture
def without_engine(server):
    server.shell("apt-get purge kms-openssl-cloudhsm; test ! -e /usr/lib/engines; mkdir /usr/lib/engines")
    yield
    server.shell(f"rm {ENGINE}; apt-get install --reinstall ./kms-openssl-cloudhsm_*.deb ./{MODULE}_*.deb")


@pytest.mark.parametrize("create", [f"ln -s {LIBP11}", f"cp {LIBP11}", "ln -s /missing.so"])
def test_an_existing_engine_stays(server, without_engine, create):
    server.shell(f"{create} {ENGINE}")
    describe = ("stat", "--format=%i %s %y %N", ENGINE)
    before = server.machine(*describe).stdout
    for command in ("--install kms-openssl-cloudhsm_*.deb",) * 2 + ("--purge kms-openssl-cloudhsm",):
        server.shell(f"dpkg {command}")
        assert server.machine(*describe).stdout == before, command


def test_fortanix_with_a_link_to_libp11(server, without_engine, site):
    server.shell(f"ln -s {LIBP11} {ENGINE}; apt-get install ./kms-openssl-cloudhsm_*.deb ./{MODULE}_*.deb")
    site.start_fortanix()
    assert PAGE in server.shell(VISIT)
    maps = server.machine.read(f"/proc/{server.machine.property('nginx', 'MainPID')}/maps")
    assert "ngx_kms_pause_module.so" in maps and LIBP11 in maps
