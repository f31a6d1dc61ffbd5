"""What is wrong is found when the key is loaded, by `nginx -t` too, and said in a sentence with the remedy."""

import pytest

from certificates import make_rsa_key, public_half
from kms import P256_KEY, RSA_KEY, write_configuration, wrong_secret
from nginx import Nginx
from processes import output_of, run
from services.recording_server import RecordingServer

pytestmark = pytest.mark.every_openssl


def error(site, key_file, **environment: str) -> str:
    result = run("openssl", "pkey", "-in", key_file, "-pubout", env=site.provider | environment, check=False)
    assert result.returncode != 0, output_of(result)
    return output_of(result)


def test_pin(site):
    file = site.reference(RSA_KEY)
    assert "does not accept the API key" in error(site, file, CLOUDHSM_PIN=wrong_secret(site.kms.api_key))
    assert "kmsctl app show-key" in error(site, file, CLOUDHSM_PIN="alice:correct horse")
    assert "set CLOUDHSM_PIN" in error(site, file, CLOUDHSM_PIN="")


def test_forms_of_the_pin(site):
    file = site.reference(RSA_KEY)
    for pin in (f"file:{site.kms.api_key_file}", "env:WEB_KEY"):
        environment = site.provider | {"CLOUDHSM_PIN": pin, "WEB_KEY": site.kms.api_key}
        shown = run("openssl", "pkey", "-in", file, "-pubout", env=environment)
        assert shown.stdout.decode() == site.kms.public_key_pem(RSA_KEY)


def test_the_pin_is_not_for_the_slot_after_an_empty_one(site):
    second = f'label = "Second"\napi_endpoint = "{site.kms.url}"\n'
    site.settings.write_text(f'{site.settings.read_text()}[[slot]]\nlabel = "First"\n[[slot]]\n{second}')
    assert "there is no API key" in error(site, f"kms:{RSA_KEY}", FORTANIX_API_ENDPOINT="")


def test_key(site):
    site.kms.run_kmsctl("key", "generate", "deleted", "--type", "ec", "--curve", "P-256", "--group", site.kms.group)
    file, old_file = site.reference("deleted"), site.hardware_reference("deleted")
    site.kms.run_kmsctl("key", "delete", "deleted", "--yes")
    assert 'no private key "deleted"' in error(site, file)
    assert "import the key" in error(site, old_file)
    assert 'no private key "other"' in error(site, "kms:other")


def test_a_slot_with_a_new_label(site):
    file = site.reference(RSA_KEY)
    site.settings.write_text(f'label = "Renamed"\n{site.settings.read_text()}')
    assert 'no slot of the module has the label "Fortanix Token"' in error(site, file)


def test_damaged_file(site):
    file = site.reference(P256_KEY)
    first, second, *_, last = file.read_text().splitlines(keepends=True)
    file.write_text(first + second + last)
    assert "recreate it with `kmsctl key reference" in error(site, file)


def test_authority_and_address(site, authority):
    file = site.reference(RSA_KEY)
    assert "kmsctl doctor" in error(site, f"kms:{RSA_KEY}", FORTANIX_API_ENDPOINT="https://127.0.0.1:1")
    write_configuration(site.settings, authority.certificate)
    assert "not trusted" in error(site, file)


class FailingSearch(RecordingServer):
    """Accepts each login, and responds to other requests with `status`."""

    status = 403

    def response(self, path):
        status, body = super().response(path)
        return (self.status if status == 403 else status), body


def test_each_failure_of_the_search_has_its_own_sentence(site, authority, tmp_path):
    key = make_rsa_key(tmp_path / "server.key")
    identity = tmp_path / "identity.pem"
    identity.write_text(authority.issue(public_half(key), "search", "localhost").read_text() + key.read_text())
    write_configuration(site.settings, authority.certificate)
    with FailingSearch(identity) as server:
        for server.status, words in (
            (403, 'accepts the credential, but denies the search for the key "www"'),
            (401, 'no longer accepts the credential, so the key "www" cannot be looked up'),
            (200, 'the search for the key "www" got no usable response'),
        ):
            text = error(site, "kms:www", FORTANIX_API_ENDPOINT=server.url)
            assert words in text and "login to the KMS failed" not in text, text


def test_module(site, tmp_path):
    file = site.reference(RSA_KEY)
    assert "KMS_PKCS11_MODULE" in error(site, file, KMS_PKCS11_MODULE=str(tmp_path / "missing.so"))
    text = error(site, file, KMS_PKCS11_CONF=str(tmp_path / "missing.conf"))
    assert "kmsctl config check" in text


@pytest.mark.system_openssl
@pytest.mark.parametrize("mistake", ["key", "pin"])
def test_configuration_check_of_nginx(site, tmp_path, mistake):
    environment = site.provider
    if mistake == "pin":
        environment["CLOUDHSM_PIN"] = wrong_secret(site.kms.api_key)
    site.kms.run_kmsctl("key", "generate", "gone", "--type", "ec", "--group", site.kms.group)
    key = site.reference("gone" if mistake == "key" else RSA_KEY)
    site.kms.run_kmsctl("key", "delete", "gone", "--yes")
    server = Nginx(tmp_path / "nginx", environment)
    server.configure(rsa=(str(key), site.certificate(RSA_KEY)))
    result = server.command("-t", check=False)
    assert result.returncode != 0
    words = {"key": "no private key", "pin": "does not accept the API key"}[mistake]
    assert words in result.stderr.decode(), result.stderr.decode()
