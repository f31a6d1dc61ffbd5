"""Chains with two paths, and the uses of a certificate that a new one can break."""

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.serialization import Encoding
from cryptography.x509 import ocsp
from cryptography.x509.oid import ExtendedKeyUsageOID
from fleet import backends
from managed import pem

from certificates import HOST
from clients.tls_client import both_versions, connect
from processes import clean_environment, output_of, run
from services.custom_nginx import PAGE
from tls_material import DAY, NOW, key_der, make_ca, make_key, written

pytestmark = pytest.mark.slow

OLD, NEW = make_ca("Old root"), make_ca("New root")
CA = OLD.intermediate("Issuer")
CROSS = pem(NEW.issue("Issuer", CA.key, san=False, authority=True))
SERVERS_ONLY = [x509.ExtendedKeyUsage([ExtendedKeyUsageOID.SERVER_AUTH])]


def trusting_roots(port: int, folder) -> list:
    """The roots with which a Go client connects. Go tries every path, and lego is such a client."""
    found = []
    for root in (OLD, NEW):
        trusted = written(folder / "only-root.pem", root.pem)
        env = clean_environment(LEGO_CA_CERTIFICATES=str(trusted), LEGO_CA_SERVER_NAME=HOST)
        options = ("--path", folder / "go", "--email", "admin@example.com", "--domains", HOST, "--http")
        said = output_of(run("lego", "--server", f"https://127.0.0.1:{port}/", *options, "run", env=env, check=False))
        assert (PAGE in said) != ("unknown authority" in said), said
        found += [root] * (PAGE in said)
    return found


@backends("fortanix", "openbao", "vault")
@pytest.mark.parametrize("uses_file", [False, True])
def test_both_paths_are_served(site, uses_file, tmp_path):
    site.chain_options = ["--chain-file", tmp_path / "chain.crt"] if uses_file else []
    site.trust(OLD)
    site.store(site.issue(CA) + OLD.pem + CROSS + NEW.pem)
    web = site.add_server()
    assert trusting_roots(web.port, tmp_path) == [OLD, NEW]

    site.let_lego_return(renewed := site.issue(CA) + CROSS)
    site.renew("--force")
    assert web.follow() == x509.load_pem_x509_certificate(renewed) and site.cert("export").encode() == renewed
    assert trusting_roots(web.port, tmp_path) == [OLD, NEW]

    site.admin.env["SSL_CERT_FILE"] = str(written(tmp_path / "roots", OLD.pem + NEW.pem))
    assert 'no path to the current trust anchor "CN = New root"' in site.store(site.issue(CA), code=1)
    reordered = site.issue(CA).replace(CA.pem, CROSS + CA.pem)
    assert "list it first" in site.store(reordered, code=1)
    site.store(reordered, "--allow-downgrade")
    web.deploy()
    connect(web.port, both_versions(written(tmp_path / "new.pem", NEW.pem))[1]).close()

    site.store(site.issue(CA), "--allow-downgrade")
    web.follow()
    assert trusting_roots(web.port, tmp_path) == [OLD]


@backends("fortanix")
def test_an_unusable_path_is_left_out(site, tmp_path):
    signer = written(tmp_path / "new.pem", NEW.pem + key_der(NEW.key, Encoding.PEM))
    self_signed = pem(CA.issue("Issuer", CA.key, san=False, authority=True))
    weak = run("openssl", "x509", "-CA", signer, "-sha1", input=self_signed).stdout
    expired = pem(NEW.issue("Issuer", CA.key, NOW - 3 * DAY, NOW - DAY, san=False, authority=True))
    for issuers in (weak + CA.pem, CA.pem + weak, expired + CA.pem, CA.pem + CA.pem):
        chain = site.issue(CA)
        assert ("is left out" in site.store(chain.replace(CA.pem, issuers))) == (weak in issuers)
        assert site.cert("export").encode() == chain


@backends("fortanix")
def test_short_lifetimes_and_rollbacks_are_accepted(site):
    site.trust(OLD)
    site.store(ending := site.issue(CA, end=NOW + DAY / 5))
    web = site.add_server()
    site.store(site.issue(CA))
    web.follow()
    site.cert("rollback")
    assert web.follow() == x509.load_pem_x509_certificate(ending)
    for days in (30, 6, 0.5, 0.2):
        site.store(chain := site.issue(CA, end=NOW + days * DAY))
        assert web.follow() == x509.load_pem_x509_certificate(chain)


@backends("fortanix")
def test_renewal_replaces_a_chain_file_in_any_form(site, tmp_path):
    site.chain_options = ["--chain-file", file := tmp_path / "chain.crt"]
    for old in (b"", b"\n", site.issue(CA).decode().encode("utf-16")):
        file.write_bytes(old)
        site.let_lego_return(chain := site.issue(CA))
        site.renew("--force")
        assert file.read_bytes().startswith(chain)


@backends("fortanix")
def test_adoption_with_renewal_keeps_both_paths(web, pebble, tmp_path):
    files = web.pair(HOST, key=(key := make_key()))
    written(files[1], chain := pem(CA.issue(HOST, key)) + CA.pem + CROSS)
    web.add_site(files=files)
    web.start()
    web.adopt(web.enroll(), *web.renewal(pebble))
    assert trusting_roots(web.port, tmp_path) == [OLD, NEW] and web.cert("export").encode() == chain
    web.cert("import", "--file", written(tmp_path / "next.pem", pem(CA.issue(HOST, key)) + CA.pem + CROSS))
    assert trusting_roots(web.port, tmp_path) == [OLD, NEW]


@backends("fortanix")
@pytest.mark.parametrize("protocol", ["proxy", "grpc", "uwsgi"])
def test_a_lost_client_usage(site, protocol):
    site.trust(OLD)
    assert "clientAuth" not in site.store(site.issue(CA))
    web = site.add_server()
    upstream = f"{protocol}_ssl_certificate {web.site_file}; {protocol}_ssl_certificate_key {web.site_file};"
    web.nginx.configuration.write_text(
        web.nginx.configuration.read_text().replace("location /", upstream + " location /")
    )
    assert "clientAuth" not in doctor(web)
    chain = site.issue(CA, extensions=SERVERS_ONLY)
    site.let_lego_return(chain)
    assert "lacks clientAuth" in (site.renew("--force") if protocol == "grpc" else site.store(chain))
    assert "lacks clientAuth" in web.deploy() and web.served() == x509.load_pem_x509_certificate(chain)
    assert f"the {protocol}_ssl_certificate {web.site_file} lacks clientAuth" in doctor(web, code=2)


def doctor(web, code: int = 0) -> str:
    result = run(web.binaries.kmsctl, "doctor", "--nginx-conf", web.nginx.configuration, env=web.env, check=False)
    assert result.returncode == code, output_of(result)
    return output_of(result)


def response_for(certificate: x509.Certificate) -> bytes:
    builder = ocsp.OCSPResponseBuilder().add_response(
        certificate, CA.certificate, hashes.SHA1(), ocsp.OCSPCertStatus.GOOD, NOW - DAY, NOW + DAY, None, None
    )
    builder = builder.responder_id(ocsp.OCSPResponderEncoding.HASH, CA.certificate)
    return builder.sign(CA.key, hashes.SHA256()).public_bytes(Encoding.DER)


@backends("fortanix")
@pytest.mark.parametrize("place", ["location /", "server {"], ids=["own", "inherited"])
def test_a_stapling_file(site, place, tmp_path):
    site.trust(OLD)
    site.store(site.issue(CA))
    web = site.add_server()
    web.deploy()
    response = written(tmp_path / "response.der", response_for(web.installed()))
    directive = f"ssl_stapling_file {response};"
    text = web.nginx.configuration.read_text()
    web.nginx.configuration.write_text(text.replace(place, f"ssl_stapling on; {directive} {place}"))
    web.nginx.reload()

    def curl() -> int:
        options = ("--cacert", written(tmp_path / "root.pem", OLD.pem), "--resolve", f"{HOST}:{web.port}:127.0.0.1")
        return run("curl", "--cert-status", *options, f"https://{HOST}:{web.port}/", check=False).returncode

    assert curl() == 0 and "has no OCSP response" not in doctor(web)
    site.store(site.issue(CA))
    assert f"warning: the ssl_stapling_file {response}" in web.deploy()
    assert curl() == 91 and "has no OCSP response for the certificate" in doctor(web, code=2)

    response.write_bytes(response_for(web.installed()))
    web.nginx.reload()
    assert curl() == 0 and "has no OCSP response" not in doctor(web)
    web.nginx.configuration.write_text(web.nginx.configuration.read_text().replace(directive, ""))
    web.nginx.reload()
    assert "ssl_stapling_file" not in doctor(web)
