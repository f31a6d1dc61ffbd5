"""With libp11 installed, a credential goes only to its own token and into no log, and our errors stay."""

import pytest

from kms import P256_KEY, write_configuration
from processes import output_of, run
from services.custom_nginx import http, server

pytestmark = pytest.mark.usefixtures("libp11")

SOFTHSM = "/usr/lib/softhsm/libsofthsm2.so"
OUR_TOKEN = "token=Fortanix%20Token"


def remove_api_key(nginx):
    write_configuration(nginx.directory / "kms-pkcs11.conf", nginx.directory / "kms-ca.pem", endpoints=[nginx.url])


def check(nginx, key_id: str, code: int, main: str = "", certificate=None) -> str:
    """The output of `nginx -t`."""
    site = server(nginx.port, f'"engine:pkcs11:{key_id}"', certificate or nginx.kms_key()[1])
    result = nginx.configure(main + http(site)).command("-t", check=False)
    assert result.returncode == code, output_of(result)
    return output_of(result)


@pytest.mark.parametrize("token", ["", f"{OUR_TOKEN};"], ids=["no token", "our token"])
def test_a_working_uri_prints_nothing(nginx, kms, token):
    remove_api_key(nginx)
    output = check(nginx, f"pkcs11:{token}object={P256_KEY}?pin-value={kms.api_key}", 0)
    assert all(line.startswith("nginx: ") for line in output.splitlines()) and kms.api_key not in output, output


@pytest.mark.parametrize(
    ("uri", "words"),
    [
        ("pkcs11:object=typo", 'no private key "typo"'),
        ("pkcs11:object=typo?pin-value={}", 'no private key "typo"'),
        (f"pkcs11:token=Typo;pin-value={{}};object={P256_KEY}", 'no slot of the module has the label "Typo"'),
    ],
    ids=["name", "name with PIN", "token"],
)
def test_a_mistake_keeps_its_explanation(nginx, kms, uri, words):
    output = check(nginx, uri.format(kms.api_key), 1)
    assert words in output and kms.api_key not in output, output


@pytest.mark.parametrize("key_id", ["pkcs11:object={};pin-value={}", "object={};pin-value={}", "label_{};pin-value={}"])
def test_the_errors_of_nginx_itself_have_no_pin(nginx, kms, key_id):
    output = check(nginx, key_id.format(P256_KEY, kms.api_key), 1, certificate=nginx.file_key()[1])
    assert "pin-value=***" in output and kms.api_key[-20:] not in output, output


def test_a_key_does_not_match_another_keys_certificate(nginx):
    assert "key values mismatch" in check(nginx, f"label_{P256_KEY}", 1, certificate=nginx.file_key()[1])


def test_a_missing_api_key_keeps_its_explanation(nginx):
    remove_api_key(nginx)
    assert "there is no API key" in check(nginx, f"pkcs11:object={P256_KEY}", 1)


def test_the_line_that_selects_libp11_is_named(nginx):
    assert "`ssl_engine pkcs11;` selects libp11" in check(nginx, f"label_{P256_KEY}", 1, "ssl_engine pkcs11;")
    check(nginx, f"label_{P256_KEY}", 0)


class OtherToken:
    """SoftHSM, with the key `other` and the PIN 1234."""

    def __init__(self, nginx):
        self.environment = nginx.environment
        folder = nginx.directory / "softhsm"
        (folder / "tokens").mkdir(parents=True)
        (folder / "conf").write_text(f"directories.tokendir = {folder}/tokens\n")
        self.environment |= {"SOFTHSM2_CONF": str(folder / "conf"), "PKCS11_MODULE_PATH": SOFTHSM}
        key, self.certificate = nginx.file_key()
        for command in (
            ("--init-token", "--free", "--label=other", "--so-pin=1234"),
            ("--import", key, "--token=other", "--label=other", "--id=01"),
        ):
            run("softhsm2-util", *command, "--pin=1234", env=self.environment)

    def has_seen_a_wrong_pin(self) -> bool:
        return "PIN count low" in output_of(run("pkcs11-tool", "--module", SOFTHSM, "-T", env=self.environment))


@pytest.mark.slow
def test_the_other_token_gets_no_credential_of_the_kms(nginx, kms):
    other = OtherToken(nginx)
    for name, code in ((P256_KEY, 0), ("typo", 1)):
        for pin in (f"?pin-value={kms.api_key}", f"?pin-source={kms.api_key_file}", ";pin-value=configured", ""):
            assert "PIN for" not in check(nginx, f"pkcs11:object={name}{pin}", code)
    assert not other.has_seen_a_wrong_pin()
    check(nginx, "pkcs11:token=other;object=other?pin-value=4321", 1, certificate=other.certificate)
    assert other.has_seen_a_wrong_pin()


@pytest.mark.slow
@pytest.mark.parametrize("main", ["", "ssl_engine pkcs11;"])
def test_the_other_token_gets_its_pin_and_the_kms_no_request(nginx, kms, tmp_path, main):
    other = OtherToken(nginx)
    (tmp_path / "pin").write_text("1234")
    logins = kms.admin_session().metric
    before = logins('kmsd_requests_total{route="/sys/v1/session/auth"')
    for uri in (
        "pkcs11:token=other;object=other?pin-value=1234",
        "pkcs11:pin-value=%31234;token=other;object=other",
        "pkcs11:token=other;pin-value=1234",
        "pkcs11:object=other;type=private?pin-value=1234",
        f"pkcs11:object=other?pin-source=file:{tmp_path}/pin",
    ):
        check(nginx, uri, 0, main, other.certificate)
    assert logins('kmsd_requests_total{route="/sys/v1/session/auth"') == before
