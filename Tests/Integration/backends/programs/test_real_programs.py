"""Programs create a key in each KMS, find it in a new process, sign, and delete it."""

import re
import secrets
import shutil
import subprocess
from contextlib import contextmanager

import pytest
from managed import kind

from certificates import make_rsa_key, public_half
from clients.java_token import JavaToken
from clients.nss_database import NSSDatabase
from clients.pin_prompt import with_pin
from processes import free_port, output_of, run, wait_until
from tls_material import written

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("leaves_nothing")]

NEW_PAIR = "-genkeypair -alias java -keyalg EC -groupname secp256r1 -dname CN=java".split()


def p11tool(token, *arguments):
    return run("p11tool", "--provider", token.module, "--login", "--batch", *arguments, env=token.env).stdout


@contextmanager
def running(*command, env, log):
    with (
        log.open("wb") as file,
        subprocess.Popen(list(map(str, command)), env=env, stdout=file, stderr=file) as process,
    ):
        try:
            yield
        finally:
            process.kill()


@pytest.fixture
def pair(token, authority, tmp_path):
    """The ID of a key with a certificate. p11tool creates both, because the programs that use them cannot."""
    id = secrets.token_hex(4)
    names, uri = ["--label", f"key {id}", "--id", id, "pkcs11:token=Backend"], f"pkcs11:object=key%20{id}"
    public = tmp_path / "public.pem"
    p11tool(token, "--generate-privkey=ecdsa", "--curve=secp256r1", "--mark-sign", "--outfile", public, *names)
    p11tool(token, "--write", "--load-certificate", authority.issue(public, id, usage="clientAuth"), *names)
    yield id
    p11tool(token, "--delete", uri)
    assert list((tmp_path / "objects").iterdir()) == []


def test_p11tool(token, pair):
    p11tool(token, "--test-sign", f"pkcs11:id=%{bytes.fromhex(pair).hex('%')};type=private")


def test_ssh_agent(token, pair, tmp_path):
    askpass = written(tmp_path / "askpass", b"#!/bin/sh\necho configured\n")
    askpass.chmod(0o700)
    socket = tmp_path / "s"
    env = token.env | {"SSH_AUTH_SOCK": str(socket), "SSH_ASKPASS": str(askpass), "SSH_ASKPASS_REQUIRE": "force"}
    with running("ssh-agent", "-D", "-a", socket, "-P", token.module.resolve(), env=env, log=tmp_path / "log"):
        wait_until(socket.exists, "the agent")
        run("ssh-add", "-s", token.module, env=env)
        (line,) = (line for line in run("ssh-add", "-L", env=env).stdout.splitlines() if pair.encode() in line)
        run("ssh-add", "-T", written(tmp_path / "key.pub", line), env=env)


def test_strongswan(token, pair, tmp_path):
    text = "pki {\nplugins {\npkcs11 {\nmodules {\nkms {\n" + f"path = {token.module}\n" + "}\n" * 5
    env = token.env | {"STRONGSWAN_CONF": str(written(tmp_path / "strongswan.conf", text.encode()))}
    request = with_pin(token.pin, f"pki --req --dn CN=vpn --outform pem --keyid {pair}".split(), env)
    assert "verify OK" in output_of(
        run("openssl", "req", "-in", written(tmp_path / "csr", request), "-verify", "-noout")
    )


def test_openvpn(token, pair, authority, tmp_path):
    listed = output_of(run("openvpn", "--show-pkcs11-ids", token.module, env=token.env))
    (id,) = re.findall(rf"(?im)Serialized id: +(\S+/{pair})$", listed)
    key, port, log = make_rsa_key(tmp_path / "server.key"), free_port(), tmp_path / "server.log"
    common = ["openvpn", "--dev", "null", "--verb", "3", "--ca", authority.certificate]
    server = f"--tls-server --dh none --local 127.0.0.1 --lport {port} --key {key} --cert".split()
    client = f"--tls-client --nobind --remote 127.0.0.1 {port} --pkcs11-providers {token.module}".split()
    client += ["--pkcs11-protected-authentication", "1", "--pkcs11-id", id]
    with running(*common, *server, authority.issue(public_half(key), f"vpn-{pair}"), env=token.env, log=log):
        wait_until(lambda: "link local" in log.read_text(), "the server")
        with running(*common, *client, env=token.env, log=tmp_path / "client.log"):
            wait_until(lambda: "Peer Connection Initiated" in log.read_text(), "the handshake")


def test_keytool(token, tmp_path):
    java = JavaToken(token, tmp_path)
    java.keytool(*NEW_PAIR)
    assert b"CERTIFICATE REQUEST" in java.keytool("-certreq", "-alias", "java").stdout
    java.keytool("-delete", "-alias", "java")


def test_nss(token, tmp_path):
    nss = NSSDatabase(token, tmp_path)
    nss.on_token(*"-S -x -n mine -s CN=nss -t ,, -k ec -q nistp256 -z".split(), nss.noise)
    assert "CERTIFICATE REQUEST" in nss.text("-R", "-a", "-s", "CN=again", "-k", "Backend:mine")
    nss.on_token("-F", "-n", "Backend:mine")


@pytest.mark.parametrize("backend", ["azure", "google", "openbao"], indirect=True)
def test_pk12util(token, authority, tmp_path):
    key, file = make_rsa_key(tmp_path / "key.pem"), tmp_path / "own.p12"
    parts = ["-inkey", key, "-in", authority.issue(public_half(key), tmp_path.name), "-name", "own"]
    run("openssl", "pkcs12", "-export", *parts, "-passout", "pass:x", "-out", file)
    nss = NSSDatabase(token, tmp_path)
    nss.run("pk12util", "-i", file, "-W", "x", "-h", token.label, "-K", token.pin)
    assert len(re.findall(r"(?m)^<.* own$", nss.text("-K"))) == 1
    nss.on_token("-F", "-n", "Backend:own")
    assert list((tmp_path / "objects").iterdir()) == []


def test_knot(token, tmp_path):
    text = f"""
database:
  storage: {tmp_path}
keystore:
  - id: kms
    backend: pkcs11
    config: "pkcs11:token=Backend;pin-value=configured {token.module}"
policy:
  - id: kms
    keystore: kms
    manual: on
zone:
  - domain: example.com
    storage: {tmp_path}
    dnssec-signing: on
    dnssec-policy: kms
"""
    options = ["-c", written(tmp_path / "knot.conf", text.encode()), "example.com"]
    id = run("keymgr", *options, "generate", "algorithm=13", "ksk=yes", "zsk=yes", env=token.env).stdout.split()[0]
    zone = written(tmp_path / "example.com.zone", b"@ 60 SOA ns.test. admin.test. 1 60 60 60 60\n@ 60 NS ns.test.\n")
    run("kzonesign", *options, env=token.env)
    assert "RRSIG" in zone.read_text()
    run("keymgr", *options, "delete", id.decode(), env=token.env)


@pytest.mark.parametrize("backend", ["aws", "azure", "google", "openbao"], indirect=True)
def test_a_failed_creation_leaves_no_key(backend, configure, tmp_path):
    result = JavaToken(configure(), tmp_path).keytool(*NEW_PAIR, check=False)
    assert result.returncode and "object_dir" in output_of(result), output_of(result)
    nss = NSSDatabase(configure(), tmp_path)
    result = nss.on_token(*"-S -x -n mine -s CN=nss -t ,, -k ec -q nistp256 -z".split(), nss.noise, check=False)
    assert result.returncode and "object_dir" in output_of(result), (kind(backend), output_of(result))


@pytest.mark.parametrize("backend", ["openbao"], indirect=True)
def test_doctor_names_an_id_that_two_programs_gave_at_once(binaries, token, tmp_path):
    id, objects, aside = secrets.token_hex(4), tmp_path / "objects", tmp_path / "aside"

    def generate(label):
        names = ("--label", f"{label}-{id}", "--id", id, "pkcs11:token=Backend")
        p11tool(token, "--generate-privkey=ecdsa", "--curve=secp256r1", "--mark-sign", *names)

    generate("one")
    objects.rename(aside)
    objects.mkdir()
    generate("two")
    shutil.copytree(aside, objects, dirs_exist_ok=True)
    diagnosis = output_of(run(binaries.kmsctl, "doctor", env=token.env, check=False))
    for label in ("one", "two"):
        p11tool(token, "--delete", f"pkcs11:object={label}-{id}")
    assert "the same CKA_ID" in diagnosis and "--manageable" not in diagnosis, diagnosis
