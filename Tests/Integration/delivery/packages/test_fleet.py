"""nginx.md, from packages: the KMS's machine and web servers behind a balancer. The tests build on each other.

They run with kmsd, and with three OpenBao nodes, which the administrator reaches through a standby.
"""

import re
from contextlib import ExitStack, contextmanager

import pytest
from cryptography import x509
from managed import pem

from certificates import HOST
from clients.tls_client import Traffic, both_versions
from pages import code_block
from processes import run, wait_until
from services.data_center import DataCenter, network
from tls_material import DAY, NOW, make_ca

pytestmark = [pytest.mark.slow, pytest.mark.soak, pytest.mark.timeout(1800)]

SHOP = "shop.example.com"
FAST_TIMER = "[Timer]\nOnUnitInactiveSec=3s\n"


def step(words: str, site: str = SHOP, server: str = "web1") -> str:
    """A command of nginx.md."""
    return code_block("nginx.md", words).strip().replace(SHOP, site).replace("web1", server)


def emergency(words: str, site: str) -> str:
    return code_block("emergencies.md", words).strip().replace("www.example.com", site)


@pytest.fixture(scope="module", params=["kmsd", "cluster"])
def center(request, root, debs, tmp_path_factory):
    run(root / "pkcs11-conf/packaging/index", packages := debs("bookworm"))
    with DataCenter(tmp_path_factory.mktemp("fleet"), packages) as center:
        center.kms.shell("apt-get install kmsctl lego ca-certificates python3")
        center.start_cluster() if request.param == "cluster" else center.install_kmsd()
        yield center


@pytest.fixture(scope="module")
def traffic(center):
    """Handshakes through the balancer, from the first adoption to the last test."""
    for _ in range(3):
        web = center.add_server()
        web.shell("apt-get install nginx python3-certbot-nginx kms-nginx")
        center.certify(web, HOST)
        center.balance(web)
    with ExitStack() as stack:
        with network(center.kms):
            traffic = stack.enter_context(Traffic(443, both_versions(center.pebble.root), threads=2, pause=0.05))
        yield traffic


@pytest.fixture(autouse=True)
def no_handshake_fails(traffic):
    start = len(traffic.visits)
    yield
    wait_until(lambda: len(traffic.visits) > start + 6, "handshakes with each server")
    assert [visit for visit in traffic.visits[start:] if visit.error] == []


def join(center, web) -> str:
    center.kms.shell(step("kmsctl server add web1 --group", server=web.name))
    web.machine.write(f"/root/{web.name}.kms", center.kms.machine.read(f"/root/{web.name}.kms"), "600")
    return web.shell(step("kmsctl nginx adopt web1.kms", server=web.name) + " --yes")


def hurry(web):
    """The timer then runs every three seconds instead of every five minutes."""
    web.machine.write("/etc/systemd/system/kms-nginx-sync.timer.d/test.conf", FAST_TIMER)
    web.shell("systemctl daemon-reload; systemctl try-restart kms-nginx-sync.timer")


def serials(center, name: str = HOST, context=None) -> set[str]:
    return {center.serial(web, name, context) for web in center.servers.values()}


def wait_for_all(center, name: str, other_than: str | None = None, context=None) -> str:
    def agreed():
        try:
            found = serials(center, name, context)
        except OSError:
            return False
        return len(found) == 1 and other_than not in found

    wait_until(agreed, f"the new certificate of {name} on all servers", timeout=180, interval=1)
    return serials(center, name, context).pop()


def listing(center) -> str:
    return step("kmsctl site list").splitlines()[0]


@contextmanager
def after_leader_crash(center):
    if not center.cluster:
        yield
        return
    with network(center.kms):
        leader = center.cluster.leader()
        leader.kill9()
        # Handshakes go on during the election, but a login needs a leader.
        center.cluster.leader()
    yield
    with network(center.kms):
        leader.start()
        center.cluster.wait_until_whole()
        center.kms.variables["BAO_ADDR"] = center.cluster.follower().url


@contextmanager
def hung_kms(center):
    nodes = center.cluster.nodes if center.cluster else []
    for node in nodes:
        node.suspend()
    center.kms.shell(":" if nodes else "systemctl kill --signal=STOP kmsd")
    try:
        yield
    finally:
        center.kms.shell(":" if nodes else "systemctl kill --signal=CONT kmsd")
        for node in nodes:
            node.resume()
        if nodes:
            with network(center.kms):
                center.cluster.wait_until_whole()


def add_block(center, name: str):
    block = code_block("nginx.md", "ssl_certificate_key").replace(SHOP, name)
    for web in center.servers.values():
        web.machine.write(f"/etc/nginx/conf.d/{name}.conf", block.replace("shop-example-com", name.replace(".", "-")))


def test_seven_commands_for_three_servers(center):
    assert len(serials(center)) == 3
    issued = center.pebble.issued()
    options = f" --acme-server {center.directory}"
    center.kms.shell(step("kmsctl renewer setup --group web ") + options)
    for web in center.servers.values():
        assert "The KMS signed a handshake" in join(center, web)
        assert HOST not in web.shell("certbot certificates")
    assert len(serials(center)) == 1 and center.pebble.issued() == issued
    for web in center.servers.values():
        web.shell("systemctl start kms-nginx-sync; kmsctl nginx status; kmsctl doctor")
        hurry(web)


def test_a_renewal_is_one_order(center):
    # The timer's first run places a test order, for which this CA issues a certificate too.
    center.run_timers()
    (old,), issued, down = serials(center), center.pebble.issued(), center.servers["web3"]
    center.balance(down, "maint")
    down.shell("systemctl stop kms-nginx-sync.timer kms-nginx-sync; nginx -s quit; systemctl stop nginx")
    with after_leader_crash(center):
        center.kms.shell(f"kmsctl site renew {HOST}")
    assert "web3" in center.kms.shell(f"! {listing(center)}")
    # As after a boot.
    down.shell("rm -rf /run/nginx*; systemctl start nginx kms-nginx-sync.timer")
    center.balance(down)
    new = wait_for_all(center, HOST, other_than=old)
    assert center.pebble.issued() == issued + 1
    wait_until(lambda: "stale" not in center.kms.shell(f"{listing(center)} || :"), "the reports", interval=1)
    assert new in center.kms.shell(listing(center))
    servers = center.kms.shell(step("kmsctl site list").splitlines()[1])
    assert all(name in servers for name in (*center.servers, "web-renewer"))


def test_a_fourth_server_without_any_key_file(center):
    web = center.add_server()
    web.shell("apt-get install nginx kms-nginx; systemctl stop nginx")
    text = center.servers["web1"].machine.read("/etc/nginx/conf.d/site.conf")
    web.machine.write("/etc/nginx/conf.d/site.conf", re.sub(r"(?m)^.*/etc/letsencrypt/.*\n", "", text))
    join(center, web)
    # NGINX gets a lost file before its start.
    web.shell(
        "systemctl stop kms-nginx-sync.timer kms-nginx-sync; rm /etc/nginx/kms/*.{pem,inc}; systemctl start nginx"
    )
    center.balance(web)
    web.shell("systemctl start kms-nginx-sync.timer")
    hurry(web)
    assert len(serials(center)) == 1


def test_an_outage_does_not_hold_up_nginx(center, traffic):
    with traffic.held():
        with hung_kms(center):
            center.servers["web4"].shell("systemctl restart nginx")
            assert center.servers["web4"].machine.property("kms-nginx-files.service", "Result") == "success"
        wait_for_all(center, HOST)


def test_a_new_site(center):
    output = center.kms.shell(step("kmsctl site add shop"))
    lines = [line.strip() for line in code_block("nginx.md", "ssl_certificate_key").splitlines() if "ssl_cert" in line]
    assert len(lines) == 2 and all(line in output for line in lines)
    add_block(center, SHOP)
    first = wait_for_all(center, SHOP)
    center.kms.shell(step("kmsctl site add shop.example.com www"))
    wait_for_all(center, SHOP, other_than=first)


def test_a_bought_certificate_and_a_rollback(center):
    name, ca = "bank.example.com", make_ca(end=NOW + 400 * DAY)
    (center.folder / "bought.pem").write_bytes(ca.pem)
    client = both_versions(center.folder / "bought.pem")[1]
    center.kms.shell(f"kmsctl site add {name} --csr shop.csr")
    request = x509.load_pem_x509_csr(center.kms.machine.read("/root/shop.csr").encode())
    add_block(center, name)
    served = [None]
    for hours in (2, 1):
        center.kms.machine.write(
            "/root/shop.crt", pem(ca.issue(name, request, NOW - DAY / 24 * hours, NOW + 200 * DAY))
        )
        center.kms.shell(step("kmsctl cert import --site", name))
        served.append(wait_for_all(center, name, served[-1], client))
    center.kms.shell(emergency("kmsctl cert rollback", name))
    assert wait_for_all(center, name, served[2], client) == served[1]
    for web in center.servers.values():
        web.shell(f"rm /etc/nginx/conf.d/{name}.conf; kmsctl nginx sync")
    center.kms.shell(step("kmsctl site remove", name) + " --yes")


def test_a_compromised_key(center):
    (old,) = serials(center, SHOP)
    center.kms.shell(emergency("kmsctl site rotate", SHOP) + " --yes")
    (new,) = serials(center, SHOP)
    assert new != old and center.is_revoked(old)


def test_a_compromised_key_that_certbot_has_used(center):
    """The key signs the revocation of the certificate that certbot's account has ordered."""
    (old,) = serials(center)
    output = center.kms.shell(emergency("kmsctl site rotate", HOST) + " --yes")
    assert output.count("The CA has confirmed the revocation") == 2
    (new,) = serials(center)
    assert new != old and center.is_revoked(old)


def test_a_removed_server_stops_signing(center, traffic):
    web = center.servers.pop("web4")
    with traffic.held():
        center.balance(web, "maint")
    center.kms.shell("kmsctl server remove web4 --yes")
    with pytest.raises(OSError):
        center.serial(web, HOST)


def test_the_move_to_a_cluster(center):
    """A fleet that began on a cluster gets new files from another of its nodes."""
    if center.cluster:
        with network(center.kms):
            center.kms.variables["BAO_ADDR"] = center.cluster.leader().url
        for web in center.servers.values():
            join(center, web)
        assert len(serials(center)) == 1
        return
    center.start_cluster()
    for words in ("kmsd allow-export", "kmsctl key copy", "--undo --all"):
        center.kms.shell(code_block("migration.md", words))
    setup, add = code_block("migration.md", "--slot openbao --replace").splitlines()
    center.kms.shell(setup)
    for web in center.servers.values():
        center.kms.shell(add.replace("web1", web.name))
        web.machine.write(f"/root/{web.name}.kms", center.kms.machine.read(f"/root/{web.name}.kms"), "600")
        web.shell(code_block("migration.md", "--move").strip().replace("web1", web.name) + " --yes")
    center.kms.shell(code_block("migration.md", "systemctl disable --now kmsd"))
    (old,) = serials(center)
    center.kms.shell(f"kmsctl site renew {HOST}")
    wait_for_all(center, HOST, other_than=old)
    for web in center.servers.values():
        web.shell("systemctl reload nginx; systemctl is-active nginx; kmsctl nginx status; kmsctl doctor")
