"""Agents refuse the certificates that NGINX refuses, and NGINX never logs a private key that an agent loaded.

Open-source NGINX has no key-value store, so a map gives it the entry. The two `data:` lines are those of keyval.conf.
"""

import base64
import textwrap

import pytest
from agent_kms import GROUP, ZONE, certificate_of_this_machine, into, keyval, of, split
from cryptography import x509
from cryptography.hazmat.primitives.asymmetric import rsa
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat
from older_kms import OlderKMS

from nginx import Nginx
from processes import clean_environment, run
from tls_material import CA, key_der, make_ca, make_key, written

pytestmark = pytest.mark.slow

CONFIGURATION = """
pid {directory}/nginx.pid;
error_log {directory}/error.log {level};
worker_processes 2;
events {{}}
http {{
    access_log off;
    map $ssl_server_name $certificate_pem {{ default "{entry}"; }}
    server {{
        listen 127.0.0.1:{port} ssl;
        ssl_protocols TLSv1.2 TLSv1.3;
        {settings}
        ssl_certificate     data:$certificate_pem;
        ssl_certificate_key data:$certificate_pem;
    }}
}}
"""


@pytest.fixture
def serve(ca, tmp_path):
    """Starts NGINX with an entry, and returns whether a handshake succeeds, and the error log."""
    server = Nginx(tmp_path / "nginx", clean_environment())

    def handshake(entry: str, level: str = "error", settings: str = "", root: CA = ca) -> tuple[bool, str]:
        values = {"directory": server.directory, "port": server.port, "level": level, "settings": settings}
        server.configuration.write_text(CONFIGURATION.format(entry=entry, **values))
        (server.directory / "error.log").write_text("")
        server.start()
        trust = ["-CAfile", written(tmp_path / "root.pem", root.pem), "-auth_level", 2, "-verify_return_error"]
        result = run("openssl", "s_client", "-connect", f"127.0.0.1:{server.port}", *trust, check=False)
        server.stop()
        return result.returncode == 0, (server.directory / "error.log").read_text(errors="replace")

    yield handshake
    server.stop()


def pem(*certificates) -> str:
    return "".join(certificate.public_bytes(Encoding.PEM).decode() for certificate in certificates)


def shows(key, log: str) -> bool:
    body = "".join(key_der(key, Encoding.PEM).decode().splitlines()[1:-1])
    # The first part is the same for all keys of a kind, and the last parts of an EC key are public.
    return "PRIVATE KEY" in log or any(part in log for part in textwrap.wrap(body, 16)[1:3])


def issue_with_sha1(issuer: CA, name: str, key, directory, **kind):
    """The cryptography package no longer signs with SHA-1, so openssl signs a self-signed certificate again."""
    certificate = CA(issuer.issue(name, key), key).issue(name, key, **kind)
    signed = run(
        "openssl", "x509", "-sha1", "-in", written(directory / "old.pem", pem(certificate).encode()),
        "-CA", written(directory / "issuer.pem", pem(issuer.certificate).encode()),
        "-CAkey", written(directory / "issuer.key", key_der(issuer.key, Encoding.PEM)),
    )  # fmt: skip
    return x509.load_pem_x509_certificate(signed.stdout)


def weak_key():
    return rsa.generate_private_key(65_537, 1_024)


def intermediate(weakness: str, root: CA, directory) -> CA:
    key = weak_key() if weakness == "intermediate-rsa1024" else make_key()
    if weakness == "intermediate-sha1":
        return CA(issue_with_sha1(root, "Intermediate", key, directory, authority=True), key)
    return CA(root.issue("Intermediate", key, authority=True), key)


def public_key(key) -> bytes:
    return base64.b64encode(key.public_key().public_bytes(Encoding.DER, PublicFormat.SubjectPublicKeyInfo))


@pytest.mark.parametrize(
    ("weakness", "message"),
    [
        ("sha1", "the certificate has a weak signature"),
        ("rsa1024", "the certificate has a weak key"),
        ("intermediate-sha1", "certificate 2 of the chain has a weak signature"),
        ("intermediate-rsa1024", "certificate 2 of the chain has a weak key"),
    ],
)
def test_stored_keys(agent_kms, agent, api, ca, folder, serve, tmp_path, weakness, message):
    host, issuer = f"{weakness}.example", intermediate(weakness, ca, tmp_path)
    key = weak_key() if weakness == "rsa1024" else make_key()
    leaf = issue_with_sha1(issuer, host, key, tmp_path) if weakness == "sha1" else issuer.issue(host, key)
    works, log = serve(key_der(key, Encoding.PEM).decode() + pem(leaf, issuer.certificate))
    # NGINX logs a key that comes first. OpenSSL 3.5.10 leaves it to the client to refuse SHA-1.
    assert not works and (shows(key, log) or ("sha1" in weakness and "data:" not in log))

    # kmsd imports no RSA-1024 key, so a proxy reports the public key of one.
    stored = make_key("rsa") if weakness == "rsa1024" else key
    agent_kms.bring_key(f"{host}-key", stored)
    agent_kms.bring_certificate(f"{host}-cert", leaf)
    agent_kms.bring_certificate(f"{host}-issuer", issuer.certificate)
    certificate, proxy_key = certificate_of_this_machine(tmp_path)
    with OlderKMS(agent_kms.kms, certificate, proxy_key) as proxy:
        proxy.replacements[public_key(stored)] = public_key(key)
        agent.environment |= {"KMSCTL_ENDPOINT": proxy.url, "KMSCTL_CA_FILE": str(certificate)}
        for arguments in (keyval(host), into(folder, *of(host)), keyval(host, "--dry-run")):
            code, (event,) = agent(*arguments, "--chain", f"{host}-issuer")
            assert (code, event["event"]) == (65, "failed") and message in event["message"], event
            assert not shows(stored, str(event))
    assert api.zones[ZONE] == {} and not list(folder.rglob("*.key"))
    assert not shows(stored, agent_kms.kms.log.read_text())


@pytest.fixture(scope="module")
def plugin(agent_kms) -> str:
    return agent_kms.kms.json("plugin", "install", "x509-ca", "--name", "issuer", "--group", GROUP)["plugin_id"]


def ephemeral(agent_kms, plugin: str, name: str, issuer: CA) -> list:
    agent_kms.bring_key(f"{name}-key", issuer.key, exportable=False)
    agent_kms.bring_certificate(f"{name}-cert", issuer.certificate)
    return ["--plugin", plugin, "--host", "short.example", "--issuer-key", f"{name}-key",
            "--issuer-certificate", f"{name}-cert", "--type", "ec"]  # fmt: skip


@pytest.mark.parametrize("weakness", ["intermediate-sha1", "intermediate-rsa1024"])
def test_short_lived_keys(agent_kms, agent, api, ca, folder, plugin, tmp_path, weakness):
    weak = intermediate(weakness, ca, tmp_path)
    agent_kms.bring_certificate(weakness, weak.certificate)
    arguments = [*ephemeral(agent_kms, plugin, weakness, weak.intermediate("Issuer")), "--chain", weakness]
    for store in ([ZONE], ["--output", folder], [ZONE, "--dry-run"]):
        code, (event,) = agent("ephemeral", *store, *arguments)
        assert code == 65 and "an intermediate CA certificate has a weak" in event["message"], event
    assert api.zones[ZONE] == {} and not list(folder.rglob("*.key"))


@pytest.mark.parametrize("kind", ["ec", "rsa", "ephemeral"])
def test_no_log_level_and_no_refusal_shows_the_key(agent_kms, agent, api, ca, plugin, serve, kind):
    """An NGINX with a higher security level refuses what the agent accepts."""
    if kind == "ephemeral":
        assert agent("ephemeral", ZONE, *ephemeral(agent_kms, plugin, "root", ca))[0] == 0
    else:
        agent_kms.bring(f"{kind}.example", ca, make_key(kind))
        assert agent(*keyval(f"{kind}.example"))[0] == 0
    (entry,) = api.zones[ZONE].values()
    for settings, expected in (("", True), ("ssl_ciphers HIGH:@SECLEVEL=4;", False)):
        works, log = serve(entry, "debug", settings)
        assert works == expected and ("SSL_use_certificate" in log) != expected, log
        assert "BEGIN CERTIFICATE" in log and not shows(split(entry)[0], log)


def test_nginx_ignores_the_signature_of_a_root(agent_kms, agent, api, serve, tmp_path):
    host, key, root = "old-root.example", make_key(), make_ca("Old root")
    agent_kms.bring(host, root, key)
    agent_kms.bring_certificate("old-root", issue_with_sha1(root, "Old root", root.key, tmp_path, authority=True))
    assert agent(*keyval(host, "--chain", "old-root"))[0] == 0
    assert serve(api.zones[ZONE][host], root=root)[0]
