"""Squid, acme-tiny and Node.js, set up as provider.md says."""

import base64
import json
import shutil
import sys

import pytest

from clients.tls_client import both_versions, handshakes
from kms import P256_KEY, RSA_KEY
from kmsd_checks.verification import verify_message
from pages import code_block
from processes import Service, clean_environment, free_port, is_listening, output_of, run, wait_until
from services.tls_services import PAGE, PLAIN_SERVER

pytestmark = pytest.mark.slow


@pytest.fixture
def origin(site):
    """The port of a web server without TLS."""
    (site.directory / "index.html").write_text(PAGE)
    server = Service(
        [sys.executable, "-c", PLAIN_SERVER, site.directory], clean_environment(), site.directory / "origin"
    )
    server.start()
    yield wait_until(lambda: server.text().strip(), "the web server's start")
    server.stop()


def with_system_files(root, site) -> list:
    """The start of a command that sees a copy of /etc with the provider and the module's settings."""
    etc = site.directory / "etc"
    run("cp", "-aT", "/etc", etc)
    # Squid's user may be unable to enter the build folder.
    provider = shutil.copy(site.library, site.directory / "kms_openssl.so")
    shutil.copy(site.kms.binaries.module, site.directory / "kms_pkcs11.so")
    command = code_block("provider.md", "/etc/squid/openssl.cnf\n").partition(">")[0]
    sample = run("sh", "-c", command.replace("/usr/share/kms-pkcs11", str(root / "pkcs11-conf"))).stdout.decode()
    (etc / "ssl/openssl.cnf").write_text(sample.replace("/usr/lib/kms-pkcs11/kms_openssl.so", str(provider)))
    (etc / "kms-pkcs11").mkdir(exist_ok=True)
    settings = etc / "kms-pkcs11/kms-pkcs11.conf"
    settings.write_text(f'api_endpoint = "{site.kms.url}"\napi_key = "{site.api_key}"\n{site.settings.read_text()}')
    shutil.chown(settings, "root", "proxy")
    settings.chmod(0o640)
    return [
        "unshare",
        "--mount",
        "sh",
        "-c",
        'mount --bind "$0" /etc && mount -t tmpfs none /dev/shm && exec "$@"',
        etc,
    ]


@pytest.mark.parametrize("key", [RSA_KEY, P256_KEY])
def test_squid(root, site, authority, origin, key):
    port, folder = free_port(), site.directory / "squid"
    folder.mkdir()
    shutil.chown(folder, "proxy")
    line = code_block("provider.md", "https_port 443")
    for old, new in {
        "443": f"127.0.0.1:{port}",
        "/etc/squid/www.crt": site.certificate(key),
        "/etc/squid/www-kms.key": site.reference(key),
    }.items():
        assert old in line
        line = line.replace(old, str(new), 1)
    (folder / "squid.conf").write_text(f"""{line}
cache_peer 127.0.0.1 parent {origin} 0 originserver no-query no-digest no-netdb-exchange
never_direct allow all
http_access allow all
visible_hostname localhost
dns_nameservers 127.0.0.1
pinger_enable off
shutdown_lifetime 0 seconds
access_log none
cache_log {folder}/log
pid_filename {folder}/pid
""")
    for _ in site.api_keys():
        serve_with_squid(root, site, authority, folder, port)


def serve_with_squid(root, site, authority, folder, port):
    squid = [*with_system_files(root, site), "squid", "-f", folder / "squid.conf"]
    run(*squid, "-k", "parse")
    server = Service([*squid, "--foreground", "-d", "1"], clean_environment(), site.directory / "log")
    server.start()
    try:
        wait_until(lambda: not server.is_running() or is_listening(port), "Squid's start")
        assert is_listening(port), server.text()
        visits = handshakes(4, port, both_versions(authority.certificate))
        assert [one.error for one in visits if one.error] == [], server.text()
    finally:
        code = server.stop()
    assert code == 0 and "Exiting normally" in server.text(), server.text()


# Runs acme-tiny up to its first signed request, and prints that instead of sending it.
ACME_CLIENT = """
import acme_tiny, io, json, sys
class Response(io.BytesIO):
    headers = {"Replay-Nonce": "nonce"}
    def getcode(self): return 200
def respond(request):
    if request.data: sys.exit(print(request.data.decode()))
    return Response(json.dumps(dict.fromkeys(["newNonce", "newAccount"], "https://127.0.0.1:1/")).encode())
acme_tiny.urlopen = respond
acme_tiny.main(["--quiet", "--directory-url", "https://127.0.0.1:1/", *sys.argv[1:]])
"""


def test_acme_tiny_with_an_account_key_in_the_kms(site, tmp_path):
    def decode(text: str) -> bytes:
        return base64.urlsafe_b64decode(text + "==")

    key, request, public = site.reference(RSA_KEY), tmp_path / "csr", site.kms.public_key_file(RSA_KEY)
    run("openssl", "req", "-new", "-key", key, "-subj", "/CN=www.example.com", "-out", request, env=site.provider)
    options = ["--account-key", key, "--csr", request, "--acme-dir", tmp_path]
    sent = json.loads(run("/usr/bin/python3", "-c", ACME_CLIENT, *options, env=site.provider).stdout)
    modulus = decode(json.loads(decode(sent["protected"]))["jwk"]["n"]).hex().upper()
    assert output_of(run("openssl", "rsa", "-pubin", "-in", public, "-noout", "-modulus")) == f"Modulus={modulus}\n"
    (tmp_path / "signed").write_text(f"{sent['protected']}.{sent['payload']}")
    (tmp_path / "signature").write_bytes(decode(sent["signature"]))
    verify_message(public, "sha256", tmp_path / "signed", tmp_path / "signature")


NODE_SCRIPT = """
const crypto = require("crypto"), fs = require("fs");
const [reference, certificate, signature] = process.argv.slice(1);
fs.writeFileSync(signature, crypto.sign("sha256", fs.readFileSync(certificate), fs.readFileSync(reference)));
console.log(new crypto.X509Certificate(fs.readFileSync(certificate)).publicKey.asymmetricKeyDetails.namedCurve);
"""


def test_node_signs_and_takes_key_details_from_the_certificate(site, tmp_path):
    files = site.reference(P256_KEY), site.certificate(P256_KEY), tmp_path / "signature"
    assert (
        output_of(run("node", "--openssl-shared-config", "-e", NODE_SCRIPT, *files, env=site.provider))
        == "prime256v1\n"
    )
    verify_message(site.kms.public_key_file(P256_KEY), "sha256", *files[1:])
