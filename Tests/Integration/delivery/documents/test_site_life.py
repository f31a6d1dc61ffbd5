"""A site follows manual-setup.md and migration.md on one machine with systemd. The tests build on each other."""

import dataclasses
import ssl
from contextlib import ExitStack, contextmanager

import pytest

from clients.tls_client import Traffic, both_versions, connect
from isolated_host import IsolatedHost
from pages import blocks, code_block, examples, page_file
from processes import wait_until
from services.page_cluster import PageCluster
from services.pebble import Pebble

pytestmark = pytest.mark.slow

NODES = {f"bao{number}": f"127.0.0.1{number}" for number in (1, 2, 3)}
MANUAL = page_file("manual-setup.md")
FILE = "/etc/nginx/kms-www-example-com.pem"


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


def follow_renewal_on_an_existing_site(reader, pebble):
    reader.machine.write("/etc/nginx/conf.d/www.conf", SITE)
    reader.shell("""
        echo 127.0.0.1 example.com >>/etc/hosts
        ip address add 192.0.2.10 dev lo
        openssl req -x509 -key nginx/www.key -subj /CN=www -out www.crt \
            -addext subjectAltName=DNS:www.example.com,DNS:example.com
        cp www.crt /etc/nginx/
        cat www.crt nginx/ca.crt /usr/local/share/ca-certificates/pebble.crt >clients.pem
        systemctl restart nginx
        test -d /etc/kms-pkcs11/renew -a -d /etc/kms-pkcs11/deploy
    """)
    before, site = what_clients_see(reader), SITE
    assert (before.count(" 301 https://"), before.count(" 200 "), before.count("client ")) == (2, 3, 3)
    ca = f"LEGO_CA_CERTIFICATES=/etc/pebble.pem\nLEGO_SERVER=https://127.0.0.1:{pebble.port}/dir\n"
    for block in (block for block in blocks(MANUAL) if block.section == "Per-site timers"):
        if block.language:
            reader.do([dataclasses.replace(block, text=block.text + ca * (block.language == "ini"))])
        else:
            old, kept = ("return 301", "return 301") if "include" in block.text else (TLS, "")
            site = site.replace(old, block.text + kept)
            reader.machine.write("/etc/nginx/conf.d/www.conf", site)
        assert what_clients_see(reader) == before, block.place
    reader.shell(f"sed -Ei 's,/etc/nginx/www(-kms.key|.crt),{FILE},g' /etc/nginx/conf.d/www.conf; nginx -s reload")


def test_renewal(reader, pebble):
    reader.install_for_nginx()
    reader.start_kmsd()
    reader.set_up_nginx()
    follow_renewal_on_an_existing_site(reader, pebble)
    first = wait_until_served(reader, pebble)
    folder = "/var/lib/prometheus/node-exporter"
    reader.shell(f"""
        install -d -o nobody {folder}
        sed -i '/^KMSCTL/s|$| --force --metrics-file {folder}/renew-www-example-com.prom|' \
            /etc/kms-pkcs11/renew/www-example-com.conf
        systemctl is-active kms-renew@www-example-com.timer && systemctl is-active kms-deploy@www-example-com.timer
    """)
    reader.machine.write(
        "/etc/kms-pkcs11/deploy/www-example-com.conf",
        f"KMSCTL_OPTIONS=--metrics-file {folder}/deploy-www-example-com.prom\n",
    )
    # The timers, not the test, start the next renewal and the agent.
    for timer, schedule in (("renew", "OnActiveSec=1s"), ("deploy", "OnUnitInactiveSec=1s")):
        text = f"[Timer]\n{schedule}\nRandomizedDelaySec=0\nAccuracySec=1ms\n"
        reader.machine.write(f"/etc/systemd/system/kms-{timer}@.timer.d/test.conf", text)
    reader.machine.write("/etc/systemd/system/kms-deploy@.service.d/test.conf", "[Unit]\nStartLimitIntervalSec=0\n")
    with constant_handshakes(reader, pebble):
        reader.shell("systemctl stop kms-{renew,deploy}@www-example-com.timer; systemctl daemon-reload")
        reader.shell("systemctl start kms-{renew,deploy}@www-example-com.timer")
        wait_until(lambda: wait_until_served(reader, pebble) != first, "the second certificate")
    reader.shell("systemctl stop kms-renew@www-example-com.timer")
    values = reader.shell(f"cat {folder}/*-www-example-com.prom")
    assert (
        'kms_renewal_success{key="www-example-com"} 1' in values
        and 'kms_deploy_success{key="www-example-com"} 1' in values
    )


def test_the_unit_writes_to_a_web_root_and_names_a_wrong_file(reader, pebble):
    file = "/etc/kms-pkcs11/renew/www-example-com.conf"
    text = reader.machine.read(file)
    reader.machine.write(file, text.replace("KMSCTL", "export KMSCTL"))
    assert reader.machine("systemctl", "start", "kms-renew@www-example-com", check=False).returncode != 0
    assert f'{file}: line 2 starts with "export"' in reader.shell("! kmsctl cert renew www-example-com")
    changed = text.replace("--http.port :8402", "--http.webroot /usr/share/nginx/html")
    reader.machine.write(file, changed.replace("--force", "--dry-run"))
    # This block precedes the site's own one, which forwards the challenges.
    block = "server { listen 80; server_name www.example.com example.com; root /usr/share/nginx/html; }"
    reader.machine.write("/etc/nginx/conf.d/0.conf", block)
    reader.shell(
        "systemctl restart nginx; systemctl start kms-renew@www-example-com; ls /usr/share/nginx/html/.well-known"
    )
    reader.shell("rm /etc/nginx/conf.d/0.conf; systemctl restart nginx")
    reader.machine.write(file, text)


def add_shop(reader):
    """A second site with its own timers. Its certificate is self-signed, and not due for renewal."""
    tls = (
        "ssl_certificate /etc/nginx/kms-shop-example-com.pem; ssl_certificate_key /etc/nginx/kms-shop-example-com.pem;"
    )
    reader.shell(f"""
        openssl req -x509 -newkey rsa:2048 -noenc -subj /CN=shop -addext subjectAltName=DNS:shop.example.com \
            -addext basicConstraints=CA:FALSE -keyout shop.key -out shop.crt
        kmsctl key import shop-example-com --file shop.key --group web --manageable
        kmsctl cert import shop-example-com-cert --file shop.crt --group web --manageable
        for job in renew deploy; do
            sed 's/www/shop/g; s/--force//' /etc/kms-pkcs11/$job/www-example-com.conf \
                >/etc/kms-pkcs11/$job/shop-example-com.conf
            systemctl start kms-$job@shop-example-com
            systemctl enable --now kms-$job@shop-example-com.timer
        done
        echo 'server {{ listen 443 ssl; server_name shop.example.com; {tls} }}' >/etc/nginx/conf.d/shop.conf
        systemctl restart nginx
    """)


def test_a_missing_key_costs_only_its_site(reader, pebble):
    add_shop(reader)
    first = wait_until_served(reader, pebble)
    reader.shell("kmsctl key delete shop-example-com --yes; nginx -t")
    assert 'kms-shop-example-com.pem: the app sees no key "shop-example-com"' in reader.shell("! kmsctl doctor")
    # With another credential, doctor may be testing another program.
    reader.shell("kmsctl doctor --api-key-file /etc/kms-pkcs11/renewal-key")
    deploy = ("kmsctl", "agent", "deploy", "shop-example-com", "--output", "/etc/nginx/kms-shop-example-com.pem")
    assert reader.machine(*deploy, check=False).returncode == 66
    reader.shell("systemctl start kms-renew@www-example-com")
    wait_until(lambda: wait_until_served(reader, pebble) != first, "the other site's new certificate")
    reader.shell("! systemctl start kms-renew@shop-example-com")
    reader.shell("kmsctl key import shop-example-com --file shop.key --group web --manageable")
    # A job's failure stays until its next run.
    assert "FAIL renewal" in reader.shell("! kmsctl doctor")
    reader.shell("kmsctl cert renew shop-example-com")
    wait_until(lambda: reader.machine("kmsctl", "doctor", check=False).returncode == 0, "the recovery of the site")


def test_removing_a_site(reader, pebble):
    steps = code_block(MANUAL.name, "systemctl disable --now")
    files = (
        "find",
        "/etc/nginx",
        "/etc/kms-pkcs11",
        "/etc/systemd",
        "/var/lib/prometheus",
        "/var/lib/kms-renew",
        "-name",
        "*shop*",
    )
    assert len(reader.machine(*files).stdout.split()) == 9
    with constant_handshakes(reader, pebble):
        reader.shell(steps.replace("key delete", "key delete --yes"))
    assert reader.machine(*files).stdout == b""
    assert "shop" not in reader.shell("kmsctl key list; systemctl list-timers; kmsctl doctor; nginx -t")


def test_migration(reader, pebble):
    """The agent keeps polling every second."""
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
        reader.shell("systemctl start kms-deploy@www-example-com; systemctl stop kms-deploy@www-example-com.timer")
    assert wait_until_served(reader, pebble) == certificate
    reader.shell("systemctl restart nginx")
    assert wait_until_served(reader, pebble) == certificate
