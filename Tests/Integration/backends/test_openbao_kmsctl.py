"""kmsctl and its agent with keys of OpenBao and Vault, under a role with the rights of the documentation."""

import json
import signal
from pathlib import Path
from types import SimpleNamespace

import pytest
from any_backend import TRANSIT_PARAMS, environment, make_backend
from backend_openbao import public_key_file
from cryptography import x509
from cryptography.hazmat.primitives.serialization import Encoding, load_pem_private_key, load_pem_public_key

from certificates import HOST
from kms import P256_KEY, toml
from kmsd_checks.verification import verify_message
from pages import inline_code
from processes import Service, output_of, run, wait_until
from tls_material import make_ca

pytestmark = pytest.mark.slow

ROOT = make_ca()
ISSUER = ROOT.intermediate("Issuer")


@pytest.fixture(scope="module", params=TRANSIT_PARAMS)
def bao(request, binaries, tmp_path_factory):
    backend = make_backend(request.param, binaries, tmp_path_factory.mktemp(request.param) / "kms")
    backend.start()
    place = "sys/policies/acl/kms-pkcs11"
    line = inline_code("agents.md", 'path "transit/export')
    backend.server.ask("POST", place, {"policy": f"{backend.server.ask('GET', place)['data']['policy']}\n{line}"})
    backend.make_key("p256", "kept-inside")
    yield backend
    backend.stop()


@pytest.fixture
def env(bao, tmp_path):
    return environment(bao, tmp_path, api_key=bao.pin)


@pytest.fixture
def agent(binaries, tmp_path):
    """The command that loads a key."""
    words = [binaries.kmsctl, "agent", "keyval", "--output", tmp_path / "tls", "--allow-disk", "--json", "--host", HOST]
    return lambda name: [*words, "--key", name, "--certificate", name]


def certify(bao, name: str) -> x509.Certificate:
    public = load_pem_public_key(public_key_file(bao.server, name).read_bytes())
    certificate = ISSUER.issue(HOST, SimpleNamespace(public_key=lambda: public))
    chain = certificate.public_bytes(Encoding.PEM) + ISSUER.pem + ROOT.pem
    bao.server.ask("POST", f"transit/keys/{name}/set-certificate", {"certificate_chain": chain.decode()})
    return certificate


def make_site(bao, name: str, kind: str = "ecdsa-p256") -> x509.Certificate:
    bao.server.ask("POST", f"transit/keys/{name}", {"type": kind, "exportable": True})
    return certify(bao, name)


def assert_loaded(tmp_path, certificate: x509.Certificate):
    folder = tmp_path / "tls/current"
    assert x509.load_pem_x509_certificates((folder / f"{HOST}.crt").read_bytes()) == [certificate, ISSUER.certificate]
    assert load_pem_private_key((folder / f"{HOST}.key").read_bytes(), None).public_key() == certificate.public_key()


def look_until(watch: Service, condition, what: str):
    wait_until(lambda: condition() or watch.process.send_signal(signal.SIGHUP), what, interval=0.3)


@pytest.mark.parametrize("kind", ["rsa-2048", "ecdsa-p256"])
def test_key_and_chain_are_loaded_once(bao, env, agent, tmp_path, kind):
    certificate = make_site(bao, kind, kind)
    assert [json.loads(run(*agent(kind), env=env).stdout)["event"] for _ in range(2)] == ["loaded", "unchanged"]
    assert_loaded(tmp_path, certificate)
    assert bao.server.requests(f"transit/export/signing-key/{kind}/") == 1


def test_a_rotation_is_no_withdrawal_and_a_deletion_is_one(bao, env, agent, tmp_path):
    first = make_site(bao, "www")
    watch = Service([*agent("www"), "--watch"], env, tmp_path / "log")

    def looks() -> int:
        return bao.server.requests("auth/token/revoke-self")

    watch.start()
    try:
        wait_until(lambda: '"loaded"' in watch.text(), "the first look")
        bao.server.ask("POST", "transit/keys/www/rotate")
        enough = looks() + 5
        look_until(watch, lambda: looks() >= enough, "more looks than a withdrawal takes")
        assert '"failed"' not in watch.text()
        assert_loaded(tmp_path, first)

        second = certify(bao, "www")
        look_until(watch, lambda: watch.text().count('"loaded"') == 2, "the new version's turn")
        assert_loaded(tmp_path, second)

        bao.server.ask("POST", "transit/keys/www/config", {"deletion_allowed": True})
        bao.server.ask("DELETE", "transit/keys/www")
        look_until(watch, lambda: '"removed"' in watch.text(), "the withdrawal")
        assert not (tmp_path / f"tls/current/{HOST}.key").exists()
    finally:
        watch.stop()
    assert bao.pin.partition(":")[2] not in watch.text() and "PRIVATE KEY" not in watch.text()


# Vault has no soft deletion.
@pytest.mark.parametrize("bao", ["openbao"], indirect=True)
def test_a_soft_deletion_withdraws_an_older_version(bao, env, agent, tmp_path):
    make_site(bao, "soft")
    bao.server.ask("POST", "transit/keys/soft/rotate")
    before = bao.server.requests("transit/keys/soft")
    watch = Service([*agent("soft"), "--watch"], env, tmp_path / "log")
    watch.start()
    try:
        wait_until(lambda: '"loaded"' in watch.text(), "the first look")
        # The look, the export, and the search for a continuation of another type.
        assert bao.server.requests("transit/keys/soft") == before + 3
        bao.server.ask("DELETE", "transit/keys/soft/soft-delete")
        look_until(watch, lambda: '"removed"' in watch.text(), "the withdrawal")
        assert not (tmp_path / f"tls/current/{HOST}.key").exists()
    finally:
        watch.stop()


def test_versions_after_a_reboot(bao, env, agent, tmp_path):
    first = make_site(bao, "old")
    bao.server.ask("POST", "transit/keys/old/rotate")
    run(*agent("old"), env=env)
    assert_loaded(tmp_path, first)
    assert "Store a certificate" in output_of(run(*agent("old/2"), env=env, check=False))
    for name, certificate in (("old/2", certify(bao, "old")), ("old/1", first)):
        run(*agent(name), env=env)
        assert_loaded(tmp_path, certificate)


def test_doctor_in_an_administrators_shell(binaries, bao, kms, env, tmp_path):
    shell = env | {"BAO_TOKEN": bao.server.root, "KMSCTL_ENDPOINT": kms.url, "KMSCTL_CA_FILE": str(kms.ca_file)}
    assert "ECDSA" in output_of(run(binaries.kmsctl, "doctor", "--key", "kept-inside/1", env=shell))
    elsewhere = environment(bao, tmp_path, api_key=bao.pin, mount="typo")
    for words in (["doctor"], ["key", "list"]):
        assert "Check the mount setting" in output_of(run(binaries.kmsctl, *words, env=elsewhere, check=False))


def test_each_slot_of_several(binaries, bao, kms, env):
    slots = {
        "Bao": bao.settings | {"api_key": bao.pin},
        "Own": {"api_endpoint": kms.url, "ca_certs_file": str(kms.ca_file)},
    }

    def show(*words: str) -> str:
        return output_of(run(binaries.kmsctl, "key", "show", *words, env=env, check=False))

    for order in (["Own", "Bao"], ["Bao", "Own"]):
        Path(env["KMS_PKCS11_CONF"]).write_text("".join(f"[[slot]]\n{toml(slots[n] | {'label': n})}" for n in order))
        assert "engine:pkcs11:pkcs11:token=Bao;" in show("kept-inside/1", "--slot", "Bao")
        assert "token=Bao;" in show("kept-inside", "--endpoint", bao.server.url)
        assert "token=Own;" in show(P256_KEY, "--slot", "Own", "--api-key-file", kms.api_key_file)
        assert f"Configured: {', '.join(order)}" in show(P256_KEY, "--slot", "Typo")
    assert "--slot to select another" in show(P256_KEY)


@pytest.mark.parametrize(("name", "code", "words"), [("kept-inside", 77, "not exportable"), ("typo", 66, "no object")])
def test_keys_that_cannot_be_loaded(env, agent, name, code, words):
    result = run(*agent(name), env=env, check=False)
    assert result.returncode == code and words in output_of(result)


def test_a_certificate_under_another_name(bao, env, agent):
    make_site(bao, "shop")
    result = run(*agent("shop")[:-1], "shop-cert", env=env, check=False)
    assert result.returncode == 66 and "use the key's name as the certificate" in output_of(result)


def test_short_lived_keys_need_another_kms(binaries, env, tmp_path):
    order = ["--plugin", "ca", "--issuer-key", "ca", "--issuer-certificate", "ca", "--host", HOST]
    place = ["--output", tmp_path / "tls", "--allow-disk"]
    result = run(binaries.kmsctl, "agent", "ephemeral", *order, *place, env=env, check=False)
    assert result.returncode == 78 and "kmsctl agent keyval" in output_of(result)


def test_a_key_file_outlives_a_rotation(binaries, bao, env, tmp_path):
    """The site's certificate is still that of the old version."""
    public = bao.make_key("p256", "named")
    file, signature = tmp_path / "named.key", tmp_path / "signature"
    run(binaries.kmsctl, "key", "reference", "named", "--output", file, env=env)
    bao.server.ask("POST", "transit/keys/named/rotate")
    providers = ["-provider", "default", "-provider", binaries.module.with_name("libkms_openssl.so")]
    run("openssl", "dgst", *providers, "-sha256", "-sign", file, "-out", signature, file, env=env)
    verify_message(public, "sha256", file, signature)
