"""A bare Debian with a site of certbot follows the start of nginx.md. The tests build on each other."""

from contextlib import ExitStack, contextmanager

import pytest

from clients.tls_client import Traffic, both_versions, connect
from isolated_host import IsolatedHost
from pages import blocks, code_block, page_file
from processes import wait_until
from services.bare_server import add_release, bare_server, offline
from services.custom_nginx import PAGE
from services.pebble import Pebble

pytestmark = [pytest.mark.slow, pytest.mark.soak]

NAME = "shop.example.com"
TREE = "find /etc/nginx /etc/kms-pkcs11 /etc/letsencrypt/renewal /etc/systemd/system | sort | xargs md5sum 2>&1 || :"


def network(server):
    return IsolatedHost(server.machine)._network()


def steps(page: str, section: str) -> list[str]:
    return [block.text for block in blocks(page_file(page)) if block.section == section]


@pytest.fixture(scope="module", params=["bookworm", "trixie"])
def server(request, release, tmp_path_factory):
    with bare_server(request.param, tmp_path_factory.mktemp("server") / "machine") as server:
        add_release(server, release)
        yield server


@pytest.fixture(scope="module")
def pebble(server, tmp_path_factory):
    with ExitStack() as stack:
        with network(server):
            ca = stack.enter_context(Pebble(tmp_path_factory.mktemp("acme") / "pebble", challenge_port=80))
        server.machine.write("/etc/pebble.pem", ca.ca_file.read_text())
        yield ca


def served(server, pebble) -> dict:
    with network(server), connect(443, both_versions(pebble.root)[1], NAME) as connection:
        return connection.getpeercert()


@contextmanager
def constant_handshakes(server, pebble):
    contexts = both_versions(pebble.root)
    for context in contexts:
        context.check_hostname = False
    with ExitStack() as stack:
        with network(server):
            traffic = stack.enter_context(Traffic(443, contexts, pause=0.02))
        yield
    assert traffic.visits and [visit for visit in traffic.visits if visit.error] == []


def adopt(server) -> str:
    server.shell(code_block("nginx.md", "kmsctl server add"))
    server.shell("apt-get install kms-nginx")
    command = "umask 077\n" + code_block("self-renewal.md", "kmsctl nginx adopt").replace(" adopt ", " adopt --yes ")
    return server.shell(command, KMSCTL_SESSION="/root/none", LEGO_CA_CERTIFICATES="/etc/pebble.pem")


def test_a_site_and_a_kms(server, pebble):
    server.shell("apt-get install nginx curl python3-certbot-nginx")
    site = f'server {{\n listen 80;\n server_name {NAME} example.com;\n location / {{ return 200 "{PAGE}"; }}\n}}\n'
    server.machine.write("/etc/nginx/conf.d/shop.conf", site)
    server.shell(f"""
        systemctl restart nginx
        REQUESTS_CA_BUNDLE=/etc/pebble.pem certbot --nginx -n --agree-tos --register-unsafely-without-email \
            --server https://127.0.0.1:{pebble.port}/dir -d {NAME} -d example.com
    """)
    with constant_handshakes(server, pebble):
        server.shell(offline(code_block("install.md", "signed-by")))
    server.shell("""
        apt-get install kmsd
        kmsd init --data /var/lib/kmsd/data
        systemctl enable --now kmsd
        kmsctl login --user admin@localhost --endpoint https://localhost:8443 --ca-file /var/lib/kmsd/data/ca.pem
    """)
    server.prove_backup()


def test_adoption_renewal_and_undo(server, pebble):
    before, first = server.shell(TREE), served(server, pebble)
    with constant_handshakes(server, pebble):
        assert "The KMS signed a handshake" in adopt(server)
        assert NAME not in server.shell("certbot certificates")
        assert "301" in server.shell(f"curl -s -H 'Host: {NAME}' http://127.0.0.1/page")
        server.shell("kmsctl key rotate shop-example-com --yes")
        schedule = "[Timer]\nOnActiveSec=1s\nRandomizedDelaySec=0\nAccuracySec=1ms\n"
        server.machine.write("/run/systemd/system/kms-nginx-sync.timer.d/test.conf", schedule)
        server.shell("systemctl daemon-reload; systemctl try-restart kms-nginx-sync.timer")
        journal = "journalctl --sync; journalctl --unit kms-nginx-sync"
        wait_until(lambda: "certificate deployed" in server.shell(journal), "the timer's renewal", interval=0.5)
        new, lines = served(server, pebble), server.shell(journal)
        assert new != first and set(new["subjectAltName"]) == set(first["subjectAltName"])
        # Until the next copy of its backups, kmsd warns of the new key.
        diagnosis = server.shell("kmsd backup --copy-to /backup; systemctl start kms-nginx-sync; kmsctl doctor")
        assert "but one has a warning" in diagnosis, diagnosis
        assert server.shell(journal) == lines
        assert "a key that a rotation has replaced" in server.shell("! kmsctl nginx adopt --undo --yes")
        assert "also removes the API key" in server.shell("kmsctl nginx adopt --undo --yes --accept-loss")
    assert sorted(server.shell(TREE).splitlines()) == sorted(before.splitlines()) and served(server, pebble) == first
    kept = "/var/lib/kms-renew/kmsctl-renew/shop-*.crt"
    assert new["serialNumber"] in server.shell(f"openssl x509 -noout -serial -in {kept}; rm {kept}")


def test_removal(server):
    adopt(server)
    server.shell("apt-get install --reinstall kmsctl; systemctl is-active kms-nginx-sync.timer")
    # This also waits for the timer's sync, which would find NGINX stopped during the restart.
    server.shell("kmsctl nginx delete-key-files --yes --allow-no-backup; systemctl start kms-nginx-sync")
    server.shell("systemctl restart nginx; systemctl start kms-nginx-sync")
    removal = code_block("self-renewal.md", "kmsctl site remove").rstrip() + " --yes"
    printed = server.shell(removal, KMSCTL_SESSION="/root/none")
    server.shell(next(line for line in printed.splitlines() if "kmsctl key delete" in line) + " --yes")
    files = "find /etc/nginx /var/lib/kms-renew /run/nginx* ! -name '.*.lock'"
    left = server.shell(f"kmsctl key list; systemctl list-timers --all; {files}")
    assert [line for line in left.splitlines() if any(word in line for word in ("shop", "-sync", "nginx/kms"))] == []
