"""A site follows manual-setup.md and migration.md on one machine with systemd. The tests build on each other."""

import ssl
from contextlib import ExitStack, contextmanager

import pytest

from clients.tls_client import Traffic, both_versions, connect
from isolated_host import IsolatedHost
from pages import code_block, examples, page_file
from processes import wait_until
from services.page_cluster import PageCluster
from services.pebble import Pebble

pytestmark = pytest.mark.slow

NODES = {f"bao{number}": f"127.0.0.1{number}" for number in (1, 2, 3)}
MANUAL = page_file("manual-setup.md")
FILE = "/etc/nginx/www.pem"


def network(reader):
    return IsolatedHost(reader.machine)._network()


@pytest.fixture(scope="module")
def pebble(reader, tmp_path_factory):
    """In the machine's network, where lego uses it instead of Let's Encrypt."""
    with ExitStack() as stack:
        with network(reader):
            ca = stack.enter_context(Pebble(tmp_path_factory.mktemp("acme") / "pebble", challenge_port=80))
        reader.machine.write("/etc/pebble.pem", ca.ca_file.read_text())
        reader.machine.write("/usr/local/share/ca-certificates/pebble.crt", ca.root.read_text())
        reader.shell("update-ca-certificates")
        yield ca


def wait_until_served(reader, pebble) -> str:
    """Returns the certificate in the agent's file, once NGINX serves only that."""

    def is_served():
        try:
            with network(reader), connect(443, both_versions(pebble.root)[1], "www.example.com") as connection:
                text = ssl.DER_cert_to_PEM_cert(connection.getpeercert(binary_form=True))
        except ssl.SSLCertVerificationError:
            return None
        return text if text in reader.machine.read(FILE) else None

    return wait_until(is_served, "the reload")


@contextmanager
def constant_handshakes(reader, pebble):
    contexts = both_versions(pebble.root)
    for context in contexts:
        # The client always asks for another host.
        context.check_hostname = False
    with ExitStack() as stack:
        with network(reader):
            traffic = stack.enter_context(Traffic(443, contexts, pause=0.02))
        yield
        enough = len(traffic.visits) + 100
        wait_until(lambda: len(traffic.visits) > enough, "more handshakes")
    print(f"{len(traffic.visits)} handshakes")
    assert [visit for visit in traffic.visits if visit.error] == []


TLS = "ssl_certificate /etc/nginx/www.crt; ssl_certificate_key /etc/nginx/www-kms.key;"
SITE = f"""
server {{
    listen 80; server_name www.example.com example.com;
    return 301 https://$host$request_uri;
}}
server {{
    listen 443 ssl default_server; server_name www.example.com example.com;
    {TLS}
    ssl_ciphers HIGH:!aNULL:!kRSA;
    location / {{ return 200 "The private key of this page is in the KMS."; }}
    location /upstream {{
        proxy_pass https://api.example.com; proxy_ssl_server_name on;
        proxy_ssl_certificate /etc/nginx/www.crt; proxy_ssl_certificate_key /etc/nginx/www-kms.key;
    }}
}}
server {{
    listen 443 ssl; server_name api.example.com;
    ssl_certificate /etc/nginx/api.crt; ssl_certificate_key /etc/nginx/api.key;
    ssl_verify_client optional_no_ca;
    return 200 "client $ssl_client_serial";
}}
"""


def what_clients_see(reader) -> str:
    urls = [f"{scheme}://{host}example.com/upstream" for scheme in ("http", "https") for host in ("www.", "")]
    options = ("-sS", "--cacert", "/root/clients.pem", "-w", " %{http_code} %{redirect_url}")
    return reader.machine("curl", *options, *urls, "https://api.example.com/").stdout.decode()


def renew_and_deploy(reader, pebble, *options: str):
    """The page's commands, as one's own scheduler runs them."""
    renew, deploy = code_block(MANUAL.name, "agent deploy www").replace("\\\n", "").splitlines()
    renew = renew.replace(" -- ", " ".join(["", "--domain example.com --api-key-file renewal.conf", *options, "-- "]))
    script = f"{renew} --server https://127.0.0.1:{pebble.port}/dir\n{deploy}"
    script = script.replace(" --chain-file /var/lib/kms-renew/www.crt", "")
    reader.shell(script, LEGO_CA_CERTIFICATES="/etc/pebble.pem", KMSCTL_SESSION="/root/none")


def test_renewal(reader, pebble):
    reader.install_for_nginx()
    reader.start_kmsd()
    reader.set_up_nginx()
    forwarding = "set $kms_renewal 127.0.0.1:8402; include /usr/share/kms-pkcs11/nginx/acme-challenge.conf; return 301"
    reader.machine.write("/etc/nginx/conf.d/www.conf", SITE)
    reader.shell(f"""
        echo 127.0.0.1 example.com >>/etc/hosts
        openssl req -x509 -key nginx/www.key -subj /CN=www -out www.crt \
            -addext subjectAltName=DNS:www.example.com,DNS:example.com
        cp www.crt /etc/nginx/
        cat www.crt nginx/ca.crt /usr/local/share/ca-certificates/pebble.crt >clients.pem
        systemctl restart nginx
        {code_block(MANUAL.name, "app create renewal")}
    """)
    before = what_clients_see(reader)
    assert (before.count(" 301 https://"), before.count(" 200 "), before.count("client ")) == (2, 3, 3)
    reader.machine.write("/etc/nginx/conf.d/www.conf", SITE.replace("return 301", forwarding))
    reader.shell("systemctl restart nginx")
    assert what_clients_see(reader) == before
    renew_and_deploy(reader, pebble)
    reader.shell(f"sed -Ei 's,/etc/nginx/www(-kms.key|.crt),{FILE},g' /etc/nginx/conf.d/www.conf; nginx -s reload")
    first = wait_until_served(reader, pebble)
    with constant_handshakes(reader, pebble):
        renew_and_deploy(reader, pebble, "--force", "--new-key")
    assert wait_until_served(reader, pebble) != first


def test_migration(reader, pebble):
    page = page_file("migration.md")
    cluster = PageCluster(reader, list(NODES.values()))
    cluster.start()
    certificate = wait_until_served(reader, pebble)
    with constant_handshakes(reader, pebble):
        # delivery/packages/test_fleet.py moves adopted servers.
        steps = examples(page, "Copy the keys")
        text = reader.do(steps + examples(MANUAL, "Move to another KMS") + examples(page, "Retire kmsd"))
        assert "www-example-com: copied: verified by a signature" in text and "www-example-com-cert: copied" in text
        assert reader.machine.property("kmsd", "ActiveState") == "inactive"
        reader.shell(f"kmsctl agent deploy www-example-com --output {FILE}")
    assert wait_until_served(reader, pebble) == certificate
    reader.shell("systemctl restart nginx")
    assert wait_until_served(reader, pebble) == certificate
