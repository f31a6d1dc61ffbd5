"""One NGINX with a site for each kind of KMS: the module has as many slots, and each site has its own key."""

from pathlib import Path

import pytest
from any_backend import NAMES, make_backend

from clients.tls_client import both_versions, handshakes
from kms import toml
from nginx import Nginx
from processes import clean_environment
from samples import render_openssl_cnf

pytestmark = pytest.mark.slow

VISITS = 8


@pytest.fixture(scope="module")
def servers(binaries, tmp_path_factory):
    """Each kind of KMS by its name, with a key `www`."""
    running = {name: make_backend(name, binaries, tmp_path_factory.mktemp(name) / "kms") for name in NAMES}
    for server in running.values():
        server.start()
    yield running
    for server in running.values():
        server.stop()


@pytest.fixture
def sites(binaries, authority, servers, tmp_path):
    """NGINX, and the port of each KMS's site."""
    configuration = tmp_path / "kms-pkcs11.conf"
    variables: dict[str, str] = {}
    certificates: dict[str, Path] = {}
    text = ""
    for name, server in servers.items():
        certificates[name] = authority.issue(server.make_key("p256", "www"), f"site-{name}")
        text += "[[slot]]\n" + toml({"label": name} | server.settings | {"api_key": server.pin})
        variables |= server.environment
    configuration.write_text(text)
    configuration.chmod(0o600)
    openssl_cnf = render_openssl_cnf(tmp_path / "openssl.cnf", binaries.module, pin="none")
    openssl_cnf.write_text(openssl_cnf.read_text().replace("PIN=none\n", ""))
    variables |= {"KMS_PKCS11_CONF": str(configuration), "OPENSSL_CONF": str(openssl_cnf)}
    nginx = Nginx(tmp_path / "nginx", clean_environment(**variables))
    keys = {
        name: (f'"engine:pkcs11:pkcs11:token={name};object=www;type=private"', certificates[name]) for name in NAMES
    }
    first, *others = NAMES
    nginx.configure(ec=keys[first])
    ports = {first: nginx.port} | {name: nginx.add_site(*keys[name]) for name in others}
    nginx.test()
    nginx.start()
    yield nginx, ports
    nginx.stop()


def test_each_site_has_its_own_kms(sites, servers, authority):
    nginx, ports = sites
    contexts = both_versions(authority.certificate)

    def problems(name: str) -> list[str]:
        return [one.error for one in handshakes(VISITS, ports[name], contexts) if one.error]

    def check(names: list[str]):
        for name in names:
            before = {other: servers[other].signatures() for other in names}
            assert problems(name) == [], f"{name}\n{nginx.error_log()[-3000:]}"
            more = {other: servers[other].signatures() - before[other] for other in names}
            # A worker that has to log in again asks twice.
            assert more.pop(name) >= VISITS and set(more.values()) == {0}

    def reload(**way):
        nginx.reload(**way)

    check(NAMES)
    reload()
    check(NAMES)
    away, *others = NAMES
    servers[away].stop()
    try:
        assert len(problems(away)) == VISITS
        # NGINX's command cannot load this site's key now, so it leaves everything as it is.
        assert nginx.command("-s", "reload", check=False).returncode != 0
        check(others)
        reload(by_signal=True)
        check(others)
    finally:
        servers[away].start()
    check(NAMES)
