"""NGINX with the published configuration: `ssl_engine cloudhsm;` and a key file that only names a key."""

import re
from collections import Counter
from pathlib import Path

import pytest

from certificates import HOST, make_rsa_key, public_half
from clients.tls_client import Traffic, both_versions, handshakes
from kms import P256_KEY, RSA_KEY
from nginx import Nginx
from processes import output_of, run, wait_until

PUBLISHED = Path(__file__).with_name("published.conf")

# Of the group that RFC 7919 calls ffdhe2048.
DIFFIE_HELLMAN = ("-algorithm", "DH", "-pkeyopt", "group:ffdhe2048")


class PublishedNginx(Nginx):
    """With the places of this test, and www-data instead of a user that Debian does not have."""

    def __init__(self, site, environment: dict[str, str] | None = None):
        super().__init__(site.directory / "nginx", environment or site.engine)
        self.site = site
        self.parameters = self.directory / "dhparam.pem"
        run("openssl", "genpkey", "-genparam", *DIFFIE_HELLMAN, "-out", self.parameters)

    def configure(self, *pairs: tuple[Path, Path], more: str = "", engine: str = "ssl_engine cloudhsm;"):
        """Pairs of key and certificate."""
        lines = "".join(
            f'ssl_certificate "{certificate}";\nssl_certificate_key "{key}";\n' for key, certificate in pairs
        )
        text = PUBLISHED.read_text()
        for old, new in {
            "ssl_engine cloudhsm;": engine,
            "user nginx;": "",
            "include /etc/nginx/modules-enabled/*.conf;": "",
            "/run/nginx.pid": str(self._pid_file),
            "error_log stderr;": f"error_log {self.directory}/error.log;",
            "listen 443 ssl http2 default_server;": f"listen 127.0.0.1:{self.port} ssl http2;",
            'ssl_certificate "/etc/pki/nginx/server.crt";\n': "",
            'ssl_certificate_key "/etc/pki/nginx/private/server.key";\n': lines,
            "/etc/pki/nginx/dhparam.pem": str(self.parameters),
        }.items():
            assert old in text, old
            text = text.replace(old, new)
        self.configuration.write_text(text.rstrip().removesuffix("}") + more + "}\n")

    def configure_keys(self, *keys: str):
        self.configure(*((self.site.reference(key), self.site.certificate(key)) for key in keys))


@pytest.fixture
def nginx(site):
    server = PublishedNginx(site)
    yield server
    server.stop()


def signatures(kms, key: str) -> int:
    """How many the audit log of the KMS has."""
    return kms.run_kmsctl("audit", "--object", key, "--json").stdout.count(b"\n")


def assert_all_served(nginx, visits, count):
    assert [one.error for one in visits if one.error] == [], nginx.error_log()
    assert Counter(one.version for one in visits) == {"TLSv1.2": count // 2, "TLSv1.3": count // 2}


def curl(nginx, authority, *options) -> str:
    address = ("--connect-to", f"{HOST}:443:127.0.0.1:{nginx.port}", f"https://{HOST}/")
    words = ("--silent", "--show-error", "--cacert", authority.certificate, "--write-out", "%{http_version}")
    return output_of(run("curl", *words, *options, *address))


@pytest.mark.parametrize("key", [RSA_KEY, pytest.param(P256_KEY, marks=pytest.mark.slow)])
def test_published_configuration(nginx, site, authority, key):
    """A thousand visitors with TLS 1.2 and 1.3, before and after reloads: one signature for each. From a worker's first
    handshake on, none fails.
    """
    nginx.configure_keys(key)
    nginx.test()
    nginx.start()
    before = signatures(site.kms, key)
    contexts = both_versions(authority.certificate)
    assert_all_served(nginx, handshakes(600, nginx.port, contexts), 600)
    for _ in range(4):
        nginx.reload()
        assert_all_served(nginx, handshakes(100, nginx.port, contexts), 100)
    assert signatures(site.kms, key) - before == 1000
    assert curl(nginx, authority, "--http2").endswith("KMS.\n2")
    assert nginx.error_log() == ""


@pytest.mark.parametrize(("group", "name"), [("X25519", "X25519"), ("P-256", "prime256v1"), ("P-384", "secp384r1")])
def test_key_exchange(nginx, authority, group, name):
    nginx.configure_keys(RSA_KEY)
    nginx.start()
    words = ["-connect", f"127.0.0.1:{nginx.port}", "-CAfile", authority.certificate, "-verify_return_error"]
    shown = output_of(run("openssl", "s_client", *words, "-groups", group))
    assert "Verify return code: 0 (ok)" in shown and re.search(f"Temp Key: .*{name}", shown), shown


@pytest.mark.slow
def test_kms_restarts(nginx, site, authority):
    """Handshakes wait for it, and none fails."""
    nginx.configure_keys(RSA_KEY)
    nginx.start()
    with Traffic(nginx.port, both_versions(authority.certificate)) as traffic:
        for _ in range(3):
            site.kms.stop()
            site.kms.start()
            enough = len(traffic.successes()) + 100
            wait_until(lambda: len(traffic.successes()) > enough, f"traffic after a restart\n{nginx.error_log()}")
    assert [one.error for one in traffic.failures()] == [], nginx.error_log()


def test_a_real_key_beside_a_reference(nginx, site, authority, tmp_path):
    """For another certificate of the same server, which also fetches pages from a server with TLS."""
    key = make_rsa_key(tmp_path / "own.pem")
    certificate = authority.issue(public_half(key), "own")
    more = f"""
    server {{
        listen unix:{nginx.directory}/back ssl;
        ssl_certificate {certificate};
        ssl_certificate_key {key};
        location / {{ return 200 "From behind.\\n"; }}
    }}
    server {{
        listen 127.0.0.1:{nginx.port} ssl http2;
        server_name {HOST};
        ssl_certificate {certificate};
        ssl_certificate_key {key};
        location / {{
            proxy_pass https://unix:{nginx.directory}/back;
            proxy_ssl_verify on;
            proxy_ssl_name {HOST};
            proxy_ssl_trusted_certificate {authority.certificate};
        }}
    }}
"""
    nginx.configure((site.reference(P256_KEY), site.certificate(P256_KEY)), more=more)
    nginx.start()
    assert "From behind." in curl(nginx, authority)
    # Another name is the default server's, whose key is in the KMS.
    other = ("--insecure", "--connect-to", f"::127.0.0.1:{nginx.port}", "https://other.example.com/")
    assert b"in the KMS" in run("curl", "--silent", "--show-error", *other).stdout


def test_without_engine_directive(site, authority):
    """The provider comes by openssl.cnf, as OpenSSL 4 will have it."""
    server = PublishedNginx(site, site.provider)
    server.configure((site.reference(RSA_KEY), site.certificate(RSA_KEY)), engine="env OPENSSL_CONF;")
    server.start()
    try:
        assert_all_served(server, handshakes(40, server.port, both_versions(authority.certificate)), 40)
        server.reload()
        assert_all_served(server, handshakes(40, server.port, both_versions(authority.certificate)), 40)
    finally:
        server.stop()


@pytest.mark.slow
@pytest.mark.parametrize("first_version", ["-tls1_2", "-tls1_3"])
def test_ecdh_after_any_first_handshake(nginx, first_version):
    """OpenSSL 3.0.2 can cache our EC key manager in place of its own, which must generate the ephemeral keys."""
    nginx.configure_keys(P256_KEY)
    nginx.start()
    client = ("openssl", "s_client", "-connect", f"127.0.0.1:{nginx.port}")
    for _ in range(12):
        run(*client, first_version, "-groups", "X25519:P-256")
        for version in ("-tls1_2", "-tls1_3") * 2:
            run(*client, version, "-groups", "P-256")
        nginx.reload()
