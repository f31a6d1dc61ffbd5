"""NGINX with two workers and keys of each kind of KMS."""

import pytest

from clients.tls_client import both_versions, handshakes
from nginx import Nginx
from samples import render_openssl_cnf

pytestmark = pytest.mark.slow

VISITS = 24


@pytest.fixture
def nginx(binaries, authority, backend, env, public_keys, tmp_path):
    openssl_cnf = render_openssl_cnf(tmp_path / "openssl.cnf", binaries.module, backend.pin)
    server = Nginx(tmp_path / "nginx", env | {"OPENSSL_CONF": str(openssl_cnf)})
    certificates = {
        kind: authority.issue(public_keys[kind], f"{backend.settings['backend']}-{kind}") for kind in ("rsa", "p256")
    }
    server.configure(**{
        name: (f"engine:pkcs11:label_{kind}", certificates[kind]) for name, kind in (("rsa", "rsa"), ("ec", "p256"))
    })  # fmt: skip
    server.start()
    yield server
    server.stop()


def test_one_signature_for_each_handshake_and_no_search(nginx, authority, backend):
    for _ in range(2):
        before = backend.signatures(), backend.searches()
        visits = handshakes(VISITS, nginx.port, both_versions(authority.certificate))
        assert [one.error for one in visits if one.error] == [], nginx.error_log()[-3000:]
        assert (backend.signatures(), backend.searches()) == (before[0] + VISITS, before[1])
        nginx.reload()
