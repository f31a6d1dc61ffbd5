"""Apache, HAProxy and curl with key files that only name a key."""

import os
import shutil

import pytest

from clients.client_certificate import ask_with_certificate
from clients.tls_client import Traffic, both_versions, handshakes
from kms import P256_KEY, RSA_KEY
from processes import Service, free_port, is_listening, output_of, run, wait_until
from services.tls_services import Apache, HAProxy, PythonServer

pytestmark = pytest.mark.slow


class ApacheWithEngine(Apache):
    """As the vendor's documentation has it."""

    directives = "SSLCryptoDevice cloudhsm"


@pytest.mark.parametrize("key", [RSA_KEY, P256_KEY])
@pytest.mark.parametrize("kind", [ApacheWithEngine, Apache, HAProxy])
def test_server(site, authority, kind, key):
    """TLS 1.2 and 1.3 over several threads; nobody is turned away while the server reloads."""
    directory = site.directory / "service"
    directory.mkdir()
    environment = site.engine if kind is ApacheWithEngine else site.provider
    service = kind(directory, environment, site.certificate(key), site.reference(key))
    service.start()
    try:
        contexts = both_versions(authority.certificate)
        visits = handshakes(100, service.port, contexts)
        assert [one.error for one in visits if one.error] == [], service.text()
        assert kind.worker in service.users()
        with Traffic(service.port, contexts, threads=2) as traffic:
            service.reload()
            enough = len(traffic.successes()) + 30
            wait_until(lambda: len(traffic.successes()) > enough, f"traffic after a reload\n{service.text()}")
        assert [one.error for one in traffic.failures()] == [], service.text()
    finally:
        service.stop()


@pytest.mark.parametrize("key", [RSA_KEY, P256_KEY])
@pytest.mark.parametrize("version", ["1.2", "1.3"])
@pytest.mark.parametrize("way", ["engine", "provider"])
def test_curl_shows_a_client_certificate(site, authority, tmp_path, way, key, version):
    options = ["--engine", "cloudhsm"] if way == "engine" else []
    page = ask_with_certificate(
        authority, tmp_path, site.kms.public_key_file(key), site.reference(key), version, getattr(site, way), *options
    )
    assert page == f"app.aserracorp.com TLSv{version}"


@pytest.mark.every_openssl
@pytest.mark.parametrize("kind", ["rsa", "ed25519"])
@pytest.mark.parametrize("mode", [[], ["-async"]], ids=["blocking", "async"])
def test_s_server(site, way, authority, kind, mode):
    """openssl's own server. A signature in an async job runs on a thread of the module."""
    port, key = free_port(), RSA_KEY if kind == "rsa" else site.new_key(kind)
    files = ["-cert", authority.issue(site.kms.public_key_file(key), site.directory.name), "-key", site.reference(key)]
    command = ["openssl", "s_server", *way[1], *mode, "-accept", f"127.0.0.1:{port}", "-www", *files]
    server = Service(command, way[0], site.directory / "log")
    server.start()
    try:
        wait_until(lambda: is_listening(port), "the server's start")
        words = ["-connect", f"127.0.0.1:{port}", "-CAfile", authority.certificate, "-verify_return_error"]
        assert "Verify return code: 0 (ok)" in output_of(run("openssl", "s_client", *words))
        if mode:
            assert len(os.listdir(f"/proc/{server.process.pid}/task")) > 1
    finally:
        server.stop()


@pytest.mark.parametrize("sample", ["openssl-cloudhsm.cnf"])
def test_the_samples_with_a_further_provider(root, site, authority, sample):
    """OpenSSL sorts providers by name when it loads it, and ours must stay behind `default`."""
    text = (root / "pkcs11-conf" / sample).read_text().replace("/usr/lib/kms-pkcs11/kms_openssl.so", str(site.library))
    path = site.directory / "sample.cnf"
    path.write_text(f"{text}[provider_sect]\nnull=default_sect\n")
    environment = site.engine | {"OPENSSL_CONF": str(path)}
    service = HAProxy(site.directory, environment, site.certificate(P256_KEY), site.hardware_reference(P256_KEY))
    service.start()
    try:
        visits = handshakes(4, service.port, both_versions(authority.certificate))
        assert [one.error for one in visits if one.error] == [], service.text()
    finally:
        service.stop()


@pytest.mark.parametrize("kind", [Apache, HAProxy, PythonServer])
def test_a_restart_with_a_new_api_key(site, authority, kind):
    files = site.certificate(P256_KEY), site.reference(P256_KEY)
    for number, _ in enumerate(site.api_keys()):
        directory = site.directory / f"service-{number}"
        directory.mkdir()
        environment = site.provider
        if kind is PythonServer:
            for file in (environment["KMS_PKCS11_CONF"], *files):
                shutil.chown(file, kind.user)
        service = kind(directory, environment, *files)
        service.start()
        try:
            visits = handshakes(4, service.port, both_versions(authority.certificate))
            assert [one.error for one in visits if one.error] == [], service.text()
        finally:
            service.stop()
