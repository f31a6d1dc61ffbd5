"""Status sees what would end kmsd's TLS: time, or its next start."""

import signal

import pytest
from cryptography.hazmat.primitives.serialization import Encoding

from kms import running_kms
from processes import output_of, wait_until
from tls_material import DAY, NOW, key_der, make_ca, make_key, written

pytestmark = pytest.mark.slow


@pytest.fixture
def kms(binaries, tmp_path):
    with running_kms(binaries, tmp_path / "kms") as kms:
        kms.settings = written(tmp_path / "kmsd.conf", b'tls.names = ["kms.example.com"]')
        kms.stop()
        kms.arguments = ["--config", kms.settings]
        kms.start()
        yield kms


def failures(kms, **variables):
    result = kms.run_kmsctl("status", "--quiet", check=False, **variables)
    assert result.returncode == (2 if output_of(result) else 0), output_of(result)
    return output_of(result)


def test_a_name_leaves_the_settings(kms):
    assert failures(kms) == ""
    kms.settings.write_text('tls.names = ["other.example.com"]')
    assert "kms.example.com: kmsd's TLS certificate would lose this name" in failures(kms)
    kms.settings.write_text('tls.names = ["other.example.com", "kms.example.com"]')
    assert failures(kms) == ""


def test_a_given_certificate(kms, tmp_path):
    ca, key = make_ca(), make_key()
    key_file = written(tmp_path / "tls.key", key_der(key, Encoding.PEM))
    kms.settings.write_text(f'tls.certificate = "{tmp_path}/tls.crt"\ntls.key = "{key_file}"')
    place = {
        "KMSCTL_ENDPOINT": f"https://localhost:{kms.port}",
        "KMSCTL_CA_FILE": str(written(tmp_path / "ca.pem", ca.pem)),
    }

    def serve(days_left):
        certificate = ca.issue("localhost", key, begin=NOW - 300 * DAY, end=NOW + days_left * DAY)
        written(tmp_path / "tls.crt", certificate.public_bytes(Encoding.PEM))
        reloads = kms.log.read_text().count("reloaded the TLS")
        kms.send_signal(signal.SIGHUP)
        wait_until(lambda: kms.log.read_text().count("reloaded the TLS") > reloads, "the reload")

    serve(days_left=2)
    kms.run_kmsctl("login", "--user", kms.admin, "--password-file", kms.password_file, **place)
    assert "the KMS's TLS certificate expires" in failures(kms, **place)
    serve(days_left=50)
    assert failures(kms, **place) == ""
    away = key_file.rename(tmp_path / "away")
    assert "kmsd would not start again" in failures(kms, **place)
    away.rename(key_file)
    assert failures(kms, **place) == ""
