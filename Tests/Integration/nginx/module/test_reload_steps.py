"""Each "reload NGINX" of the manual. Since 1.27.4, NGINX would reuse the keys of unchanged files."""

import shlex
import shutil
from pathlib import Path

import pytest
from any_backend import make_backend
from cryptography import x509

from clients.tls_client import connect
from kms import P256_KEY, toml, wrong_secret
from processes import run, wait_until
from services.custom_nginx import server
from services.reloading import api_key_file, assert_reload_fails, failures, install_new_app, new_key


def serves(nginx, context, certificate: Path) -> bool:
    with connect(nginx.port, context) as connection:
        served = x509.load_der_x509_certificate(connection.getpeercert(binary_form=True))
    return served == x509.load_pem_x509_certificate(certificate.read_bytes())


@pytest.fixture(params=["file", *(pytest.param(way, marks=pytest.mark.slow) for way in ("data", "engine"))])
def app(request, nginx) -> str:
    """The app of a running NGINX, for each way to name a key."""
    name = install_new_app(nginx)
    path, certificate = nginx.kms_key()
    key = {"file": path, "data": f'"data:{path.read_text()}"', "engine": f"engine:kms:label_{P256_KEY}"}
    if request.param == "engine":
        (nginx.directory / "openssl.cnf").write_text("openssl_conf=a\n[a]\nengines=b\n[b]\nkms=c\n[c]\ninit=1\n")
        nginx.environment["OPENSSL_CONF"] = str(nginx.directory / "openssl.cnf")
    nginx.serve(server(nginx.port, key[request.param], certificate), engine="")
    return name


@pytest.mark.slow
def test_an_api_key_with_a_grace_period(kms_clock, nginx, kms, app):
    old = f"Basic {api_key_file(nginx).read_text().strip()}"
    kms.run_kmsctl("app", "reset-key", app, "--keep-old", "1m", "--output", api_key_file(nginx))
    nginx.reload()
    kms_clock.advance(62)
    assert kms.send("POST", "/sys/v1/session/auth", None, old)[0] == 401
    assert failures(nginx) == []


@pytest.mark.slow
def test_a_revoked_api_key(nginx, kms, app):
    kms.run_kmsctl("app", "reset-key", app, "--output", api_key_file(nginx))
    assert len(failures(nginx)) == 2
    nginx.wait_for_log("login: 401")
    nginx.wait_for_log("cannot get a new one")
    nginx.reload()
    assert failures(nginx) == []


def test_another_app(nginx, kms, app):
    install_new_app(nginx)
    nginx.reload()
    kms.run_kmsctl("app", "delete", app, "--yes")
    assert failures(nginx) == []


def test_a_wrong_api_key(nginx, kms, app):
    file = api_key_file(nginx)
    correct = file.read_text().strip()
    for wrong in (wrong_secret(correct), correct[:20], ""):
        file.write_text(wrong)
        assert_reload_fails(nginx, "cannot use the credential")
    file.write_text(correct)
    nginx.reload()
    assert failures(nginx) == [] and correct[:20] not in nginx.error_log()


@pytest.mark.slow
def test_a_reload_after_an_error_in_the_configuration(nginx, kms, app):
    text = nginx.configuration.read_text()
    nginx.configuration.write_text(f"{text}mistake;")
    assert_reload_fails(nginx, "mistake")
    nginx.configuration.write_text(text)
    kms.run_kmsctl("app", "reset-key", app, "--output", api_key_file(nginx))
    nginx.reload(by_signal=True)
    assert failures(nginx) == []


@pytest.mark.slow
def test_a_restored_kms(nginx, kms, tmp_path):
    app = install_new_app(nginx)
    kms.stop()
    shutil.copytree(kms.data, tmp_path / "backup")
    kms.start()
    kms.run_kmsctl("app", "reset-key", app, "--output", api_key_file(nginx))
    nginx.serve(nginx.site())
    kms.stop()
    shutil.rmtree(kms.data)
    shutil.copytree(tmp_path / "backup", kms.data)
    kms.start()
    # kmsd repeats the replacement of the API key.
    assert failures(nginx) == []


@pytest.mark.slow
@pytest.mark.parametrize("rotates", [False, True], ids=["same key", "new key"])
def test_a_new_certificate(nginx, kms, authority, contexts, rotates):
    name = new_key(nginx)
    key, certificate = nginx.kms_key(name)
    old = kms.json("key", "show", name)["kid"]
    nginx.serve(nginx.site(key=name))
    if rotates:
        kms.run_kmsctl("key", "rotate", name)
        kms.run_kmsctl("key", "reference", name, "--output", key)
    shutil.copy(authority.issue(kms.public_key_file(name), f"{name}-new"), certificate)
    nginx.reload()
    if rotates:
        kms.run_kmsctl("key", "delete", old, "--yes")
    assert serves(nginx, contexts[0], certificate)


@pytest.mark.slow
def test_the_agent_deploys_while_another_key_is_missing(nginx, binaries, kms, authority, contexts):
    name, other, file = new_key(nginx), new_key(nginx), nginx.directory / "site.pem"
    command = shlex.join(["nginx", "-c", str(nginx.configuration)])

    def deploy(chain: Path, test: str, reload: str):
        options = ("--output", file, "--chain-file", chain, "--test-command", test, "--reload-command", reload)
        run(binaries.kmsctl, "agent", "deploy", name, *options, env=nginx.environment)

    deploy(kms.certificates[name], "true", "true")
    nginx.serve(server(nginx.port, file, file), server(nginx.file_port, *nginx.kms_key(other)))
    kms.run_kmsctl("key", "delete", other, "--yes")
    kms.run_kmsctl("key", "rotate", name)
    chain = authority.issue(kms.public_key_file(name), f"{name}-new")
    deploy(chain, f"{command} -t -q", f"{command} -s reload")
    wait_until(lambda: serves(nginx, contexts[0], chain), "the reload")


@pytest.fixture(params=["azure", "google"])
def cloud(request, nginx, binaries, authority, tmp_path):
    """The mock KMS of a running NGINX."""
    backend = make_backend(request.param, binaries, tmp_path / "cloud")
    backend.start()
    settings = backend.settings | backend.issue_credential(api_key_file(nginx))
    (nginx.directory / "kms-pkcs11.conf").write_text(toml(settings))
    nginx.environment |= backend.environment
    certificate, key = authority.issue(backend.make_key("p256", "www"), request.param), nginx.directory / "www.key"
    run(binaries.kmsctl, "key", "reference", "www", "--slot", "Fortanix Token", "--output", key, env=nginx.environment)
    nginx.serve(server(nginx.port, key, certificate))
    yield backend
    backend.stop()


@pytest.mark.slow
def test_a_replaced_cloud_credential(nginx, cloud):
    cloud.revoke_credential(api_key_file(nginx))
    cloud.server.revoke_tokens()
    assert len(failures(nginx)) == 2
    nginx.wait_for_log("it may be outdated")
    cloud.issue_credential(api_key_file(nginx))
    nginx.reload()
    cloud.server.revoke_tokens()
    assert failures(nginx) == []


@pytest.mark.slow
def test_a_wrong_cloud_credential(nginx, cloud):
    cloud.issue_credential(api_key_file(nginx))
    cloud.revoke_credential(api_key_file(nginx))
    assert_reload_fails(nginx, "cannot use the credential")
