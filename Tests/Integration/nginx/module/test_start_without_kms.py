"""A key reference carries the public key, so NGINX starts and reloads while the KMS is unreachable."""

import shutil

import pytest

from clients.reference_pem import reference_uri, write_reference
from clients.tls_client import handshakes, visit
from kms import P256_KEY, RSA_KEY, write_configuration, wrong_secret
from processes import free_port, output_of, run
from services.custom_nginx import http, server

WARNING = "is unreachable, so its keys are loaded without a check"


@pytest.fixture
def outage(kms):
    """Stops the KMS when it is called. The KMS runs again after the test."""
    yield kms.stop
    if not kms.is_running():
        kms.start()


def check(nginx, *blocks: str) -> tuple[int, str]:
    """The exit code and the output of `nginx -t`."""
    result = nginx.configure(http(*blocks)).command("-t", check=False)
    return result.returncode, output_of(result)


def failures(port: int, contexts, count: int = 8) -> list:
    return [one.error for one in handshakes(count, port, contexts) if one.error]


def new_key(kms, authority, name: str):
    kms.run_kmsctl("key", "generate", name, "--type", "ec", "--curve", "P-256", "--group", kms.group)
    kms.certificates[name] = authority.issue(kms.public_key_file(name), name)


@pytest.mark.slow
def test_start_and_recovery(nginx, kms, contexts, outage):
    """The workers cannot read the API key, and the master never logs in."""
    sites = nginx.site(), nginx.file_site()
    # A paused handshake uses the whole deadline, which must end before NGINX's own timeout.
    nginx.configure_kms(retry_timeout_millis=3000)
    shutil.chown(nginx.directory / "api-key", "root")
    (nginx.directory / "api-key").chmod(0o600)
    outage()
    nginx.serve(*sites)
    assert (nginx.directory / "command.err").read_text().count(WARNING) == 1
    assert failures(nginx.file_port, contexts) == []
    assert visit(nginx.port, contexts[0]).error is not None
    nginx.wait_for_log("the KMS cannot be reached")

    kms.start()
    logins = kms.admin_session().metric
    before = logins('kmsd_requests_total{route="/sys/v1/session/auth",method="POST"')
    assert before > 0
    assert failures(nginx.port, contexts, 16) == []
    assert logins('kmsd_requests_total{route="/sys/v1/session/auth",method="POST"') == before + 1


def test_start_with_a_pin_in_a_file_of_root(nginx, kms, contexts, outage):
    site = nginx.site()
    write_configuration(nginx.directory / "kms-pkcs11.conf", nginx.directory / "kms-ca.pem", endpoints=[nginx.url])
    nginx.environment["CLOUDHSM_PIN"] = f"file:{kms.api_key_file}"
    outage()
    nginx.serve(site)
    kms.start()
    assert failures(nginx.port, contexts) == []


@pytest.mark.slow
def test_reload_adds_a_site(nginx, kms, contexts, outage):
    second_port = free_port()
    second = server(second_port, *nginx.kms_key(RSA_KEY))
    nginx.serve(nginx.site())
    outage()
    nginx.configuration.write_text(
        nginx.configuration.read_text().replace("access_log off;", f"access_log off;{second}")
    )
    nginx.reload()
    nginx.wait_for_log(WARNING)
    kms.start()
    assert failures(nginx.port, contexts) == failures(second_port, contexts) == []


@pytest.mark.slow
def test_a_hanging_kms_is_asked_once(nginx, distant):
    sites = [server(free_port(), *nginx.kms_key(key)) for key in (P256_KEY, RSA_KEY) * 3]
    nginx.configure_kms(retry_timeout_millis=1000)
    distant.hang()
    code, text = check(nginx, *sites)
    assert (code, text.count("C_Login"), text.count(WARNING)) == (0, 1, 1), text


@pytest.mark.slow
def test_a_reachable_kms_reveals_mistakes(nginx, kms, authority):
    new_key(kms, authority, "deleted")
    good, deleted = nginx.site(), nginx.site(key="deleted")
    kms.run_kmsctl("key", "delete", "deleted", "--yes")
    assert check(nginx, good)[0] == 0

    def assert_fails(site: str, words: str):
        code, text = check(nginx, site)
        assert code != 0 and words in text and WARNING not in text, text

    assert 'does not show the key "deleted"' in check(nginx, deleted)[1]
    nginx.configure_kms(api_key=wrong_secret(kms.api_key))
    (nginx.directory / "kms-pkcs11.conf").chmod(0o600)
    assert_fails(good, "does not accept the API key")
    nginx.configure_kms()
    shutil.copy(authority.certificate, nginx.directory / "kms-ca.pem")
    assert_fails(good, "not trusted")


@pytest.mark.slow
def test_an_old_reference_needs_the_kms(nginx, contexts, outage):
    key, _ = nginx.kms_key()
    write_reference(reference_uri(key).partition("?")[0], key)
    nginx.serve(nginx.site())
    assert failures(nginx.port, contexts) == []
    outage()
    result = nginx.command("-t", check=False)
    assert result.returncode != 0 and "the KMS cannot be reached" in output_of(result)


@pytest.mark.parametrize(
    "is_reachable", [True, pytest.param(False, marks=pytest.mark.slow)], ids=["at start", "after an outage"]
)
def test_a_reference_stays_with_its_key(nginx, kms, authority, contexts, outage, is_reachable):
    name = f"rotated-{is_reachable}"
    new_key(kms, authority, name)
    site, public_key = nginx.site(key=name), kms.public_key_pem(name)
    kms.ask("POST", "/crypto/v1/keys/rekey", {"name": name})
    assert kms.public_key_pem(name) != public_key
    if not is_reachable:
        outage()
    nginx.serve(site)
    if not is_reachable:
        kms.start()
    assert failures(nginx.port, contexts) == []


@pytest.mark.slow
def test_a_key_that_was_deleted_during_the_outage(nginx, kms, authority, contexts, outage):
    new_key(kms, authority, "late")
    site = nginx.site(key="late")
    kms.run_kmsctl("key", "delete", "late", "--yes")
    outage()
    nginx.serve(site)
    kms.start()
    assert visit(nginx.port, contexts[0]).error is not None
    nginx.wait_for_log('no private key "late" with the public key of the key reference')


@pytest.mark.slow
@pytest.mark.parametrize("during", ["nothing", "start", "reload"], ids=lambda name: f"outage during {name}")
def test_reload_takes_a_new_api_key(nginx, kms, contexts, outage, during):
    """Only the master can read the file."""
    app, file = f"replaced-{during}", nginx.directory / "own-api-key"
    kms.run_kmsctl("app", "create", app, "--group", kms.group)
    kms.run_kmsctl("app", "show-key", app, "--output", file)
    nginx.configure_kms(api_key=f"file:{file}")
    site = nginx.site()
    if during == "start":
        outage()
    nginx.serve(site)
    if during == "start":
        kms.start()
    kms.run_kmsctl("app", "reset-key", app, "--output", file)
    if during == "reload":
        outage()
    nginx.reload(by_signal=True)
    if during == "reload":
        kms.start()
    assert failures(nginx.port, contexts, 1) == failures(nginx.port, contexts) == []


@pytest.mark.slow
@pytest.mark.parametrize("query", ["x-public-key=AAAA", "x-public-key=%%%", "x-public-key=A", "{0}&{0}"])
def test_a_damaged_public_key(nginx, query):
    key, _ = nginx.kms_key()
    path, _, valid = reference_uri(key).partition("?")
    write_reference(f"{path}?{query.format(valid)}", key)
    result = run("openssl", "pkey", "-engine", "kms", "-in", key, "-pubout", env=nginx.environment, check=False)
    assert result.returncode == 1 and "the key reference is damaged" in output_of(result)


@pytest.mark.slow
def test_slots_share_no_connection(nginx, kms, authority, contexts, outage):
    """Both slots have one endpoint and the same first CA certificate, so libcurl cannot tell their trust apart."""
    key, certificate = nginx.kms_key()
    other = write_reference(reference_uri(key).replace("Fortanix%20Token", "Other"), key.with_name("other.key"))
    both = nginx.directory / "both.pem"
    both.write_text(authority.certificate.read_text() + kms.ca_file.read_text())
    slots = (("Fortanix Token", both), ("Other", authority.certificate))
    (nginx.directory / "kms-pkcs11.conf").write_text(
        "".join(
            f'[[slot]]\nlabel = "{label}"\napi_endpoint = "{nginx.url}"\nca_certs_file = "{ca}"\n'
            f'api_key = "file:{kms.api_key_file}"\n'
            for label, ca in slots
        )
    )
    outage()
    nginx.serve(nginx.site(), server(nginx.file_port, other, certificate))
    kms.start()
    assert failures(nginx.port, contexts) == []
    assert len(failures(nginx.file_port, contexts)) == 8
    nginx.wait_for_log("set ca_certs_file")


@pytest.mark.slow
def test_two_slots_wait_for_a_hanging_kms_once(nginx, distant, kms):
    """Only the failover timeout ends the wait."""
    key, certificate = nginx.kms_key()
    other = write_reference(reference_uri(key).replace("Fortanix%20Token", "Other"), key.with_name("other.key"))
    common = f'ca_certs_file = "{kms.ca_file}"\nfailover_timeout_millis = 1000\nretry_timeout_millis = 3600000\n'
    slots = (
        f'[[slot]]\nlabel = "{label}"\napi_endpoint = "{nginx.url}"\napi_key = "file:{kms.api_key_file}"\n'
        for label in ("Fortanix Token", "Other")
    )
    (nginx.directory / "kms-pkcs11.conf").write_text(common + "".join(slots))
    distant.hang()
    code, text = check(nginx, nginx.site(), server(nginx.file_port, other, certificate))
    assert (code, text.count("C_Login"), text.count(WARNING)) == (0, 1, 2), text
