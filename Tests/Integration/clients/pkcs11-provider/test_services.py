"""HAProxy, Apache, stunnel, PostgreSQL, Python and NGINX serve TLS with keys that stay in the KMS."""

import pytest

from clients.tls_client import Traffic, both_versions, handshakes
from kms import P256_KEY, RSA_KEY
from nginx import Nginx
from processes import wait_until
from services.tls_services import Apache, HAProxy, PostgreSQL, PythonServer, Stunnel

pytestmark = [pytest.mark.slow, pytest.mark.provider]


@pytest.fixture
def start(files):
    """`start(HAProxy, RSA_KEY)`: the server, running with this key."""
    started = []

    def start(kind, key):
        directory = files.directory / "service"
        directory.mkdir()
        service = kind(directory, files.environment(kind.user), files.certificate(key), files.reference(key))
        started.append(service)
        service.start()
        return service

    yield start
    for service in started:
        service.stop()


def errors(visits) -> list[str]:
    return [one.error for one in visits if one.error]


@pytest.mark.parametrize("key", [RSA_KEY, P256_KEY])
@pytest.mark.parametrize("kind", [HAProxy, Apache, Stunnel, PythonServer])
def test_web_server(start, authority, kind, key):
    """TLS 1.2 and 1.3, signed by the service's own user; nobody is turned away while the server reloads."""
    service = start(kind, key)
    contexts = both_versions(authority.certificate)
    visits = handshakes(40, service.port, contexts)
    assert errors(visits) == [], service.text()
    assert {one.version for one in visits} == {"TLSv1.2", "TLSv1.3"}
    assert kind.worker in service.users()
    with Traffic(service.port, contexts, threads=2) as traffic:
        for _ in range(2):
            service.reload()
            enough = len(traffic.successes()) + 30
            wait_until(lambda: len(traffic.successes()) > enough, f"traffic after a reload\n{service.text()}")
    assert [error for error in errors(traffic.visits) if not error.startswith(kind.reload_errors)] == [], service.text()


@pytest.mark.parametrize("key", [RSA_KEY, P256_KEY])
def test_postgresql(start, authority, key):
    service = start(PostgreSQL, key)
    contexts = both_versions(authority.certificate)
    assert [service.connect(context) for context in contexts * 5] == ["TLSv1.2", "TLSv1.3"] * 5
    service.reload()
    wait_until(lambda: "received SIGHUP" in service.text(), "the reload")
    assert [service.connect(context) for context in contexts * 5] == ["TLSv1.2", "TLSv1.3"] * 5
    assert service.users() == {"postgres"}


def test_nginx(files, authority):
    """With both keys, workers of www-data, a reload and a new binary."""
    server = Nginx(files.directory / "nginx", files.environment())
    server.configure(*((files.reference(key), files.certificate(key)) for key in (RSA_KEY, P256_KEY)))
    server.test()
    server.start()
    try:
        with Traffic(server.port, both_versions(authority.certificate)) as traffic:
            for change in (server.reload, server.replace_binary, server.reload):
                change()
                enough = len(traffic.successes()) + 50
                wait_until(lambda: len(traffic.successes()) > enough, f"traffic after a change\n{server.error_log()}")
        assert errors(traffic.visits) == [], server.error_log()
    finally:
        server.stop()
