"""The number of requests at NGINX's start does not grow with the number of its keys, with each kind of KMS."""

import pytest

from clients.reference_pem import write_reference
from clients.tls_client import both_versions, visit
from processes import free_port, output_of, run
from services.custom_nginx import CustomNginx, http, server

pytestmark = pytest.mark.slow

FEW, MANY = 10, 16


@pytest.fixture(scope="module")
def certificates(backend, authority):
    names = [f"site-{number}" for number in range(MANY)]
    return {name: authority.issue(backend.make_key("p256", name), f"many-{name}") for name in names}


@pytest.fixture
def nginx(binaries, nginx_module, backend, env, tmp_path):
    (tmp_path / "kms.so").symlink_to(binaries.module.with_name("libkms_openssl.so"))
    variables = {"OPENSSL_MODULES": str(tmp_path), "CLOUDHSM_PIN": "env:PIN" if backend.pin else "", "PIN": backend.pin}
    running = CustomNginx(tmp_path / "nginx", env | variables, nginx_module)
    yield running
    running.stop()


def configure(nginx, sites: list[tuple]):
    """The last site gets `nginx.port`."""
    other_port = free_port()
    blocks = [server(other_port, *site, f"server_name s{number};") for number, site in enumerate(sites[:-1])]
    nginx.configure(f"user root;\n{http(*blocks, server(nginx.port, *sites[-1]))}")


def searches_of_a_check(nginx, backend, sites: list[tuple]) -> int:
    configure(nginx, sites)
    before = backend.searches()
    nginx.test()
    return backend.searches() - before


def test_key_references(nginx, binaries, backend, certificates, env, authority, tmp_path):
    (tmp_path / "pin").write_text(backend.pin)
    (tmp_path / "pin").chmod(0o600)
    login = ("--api-key-file", tmp_path / "pin") if backend.pin else ()
    sites = [(tmp_path / f"{name}.key", certificate) for name, certificate in certificates.items()]
    for key, _ in sites:
        run(binaries.kmsctl, "key", "reference", key.stem, "--output", key, *login, env=env)
    assert 0 < searches_of_a_check(nginx, backend, sites[:FEW]) == searches_of_a_check(nginx, backend, sites)

    nginx.start()
    assert visit(nginx.port, both_versions(authority.certificate)[0]).error is None

    # A reference to a key that the KMS does not have is still found, also as the last of many.
    key, _ = sites[-1]
    public_key = run("openssl", "x509", "-in", authority.certificate, "-noout", "-pubkey").stdout.decode()
    write_reference(f"pkcs11:object=absent?x-public-key={''.join(public_key.splitlines()[1:-1])}", key)
    configure(nginx, [*sites[:-1], (key, authority.certificate)])
    result = nginx.command("-t", check=False)
    assert result.returncode != 0 and 'does not show the key "absent"' in output_of(result)


def test_names_for_the_engine(nginx, backend, certificates, authority, tmp_path):
    """Only Fortanix's listing has the public keys, which NGINX needs at once."""
    (tmp_path / "openssl.cnf").write_text("openssl_conf=a\n[a]\nengines=b\n[b]\nkms=c\n[c]\ninit=1\n")
    nginx.environment |= {"OPENSSL_CONF": str(tmp_path / "openssl.cnf"), "OPENSSL_ENGINES": str(tmp_path)}
    sites = [(f"engine:kms:label_{name}", certificate) for name, certificate in certificates.items()]
    few, many = searches_of_a_check(nginx, backend, sites[:FEW]), searches_of_a_check(nginx, backend, sites)
    assert many - few == (MANY - FEW) * {"fortanix": 0, "openbao": 1}.get(backend.settings["backend"], 2)
    nginx.start()
    assert visit(nginx.port, both_versions(authority.certificate)[0]).error is None
