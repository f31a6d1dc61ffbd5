"""kmsd's metric for stored certificates, and the page that names all metrics."""

import base64
import re
from datetime import UTC, datetime

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

from clients.pkcs11_tool import PKCS11Tool
from kms import write_configuration
from kmsd_api import REST, Server
from pages import page_file, rows
from processes import clean_environment, wait_until
from tls_material import DAY, NOW, make_ca, make_key

KEYS = "/crypto/v1/keys"


@pytest.fixture
def app(binaries, tmp_path):
    server = Server(binaries.kmsd, tmp_path, None)
    server.initialize()
    server.arguments = ["--set", f"audit.forward={tmp_path}/audit.jsonl"]
    server.start()
    try:
        rest = REST(server, f"Basic {server.make_app('app')}")
        yield rest
        rest.close()
    finally:
        server.stop()


def store_certificate(app, year: int) -> str:
    """Imports a certificate that expires when `year` begins, and returns its ID."""
    key, name = ec.generate_private_key(ec.SECP256R1()), x509.Name.from_rfc4514_string("CN=www")
    validity = datetime(2000, 1, 1, tzinfo=UTC), datetime(year, 1, 1, tzinfo=UTC)
    certificate = x509.CertificateBuilder(name, name, key.public_key(), year, *validity).sign(key, hashes.SHA256())
    value = base64.b64encode(certificate.public_bytes(serialization.Encoding.DER)).decode()
    return app.expect(201, "PUT", KEYS, {"name": f"c{year}", "obj_type": "CERTIFICATE", "value": value}).json()["kid"]


def expect_expiry(app, *years: int):
    pattern = r"(?m)^kmsd_stored_certificate_expiry_timestamp_seconds (.*)$"
    expected = [str(int(datetime(year, 1, 1, tzinfo=UTC).timestamp())) for year in years]
    wait_until(lambda: re.findall(pattern, app.expect(200, "GET", "/metrics").text) == expected, f"expiry in {years}")


def test_earliest_expiry_of_certificates_in_use(app):
    key = {"name": "key", "obj_type": "AES", "key_size": 128, "deactivation_date": "20800101T000000Z"}
    app.expect(201, "POST", KEYS, key)
    expect_expiry(app)
    ids = {year: store_certificate(app, year) for year in (2093, 2001, 2091, 2094, 2092)}
    expect_expiry(app, 2001)
    app.expect(200, "PATCH", f"{KEYS}/{ids[2001]}", {"enabled": False})
    expect_expiry(app, 2091)
    for year, code in ((2091, "Superseded"), (2092, "KeyCompromise")):
        app.expect(204, "POST", f"{KEYS}/{ids[year]}/revoke", {"code": code})
        expect_expiry(app, year + 1)
    # The second replacement is a rollback.
    for old, new in ((2093, 2094), (2094, 2093)):
        request = {"replaced": {"kid": ids[old]}, "replacement": {"kid": ids[new]}, "replaced_new_name": f"old-{old}"}
        app.expect(204, "POST", f"{KEYS}/replace", request)
        expect_expiry(app, new)
    app.expect(204, "DELETE", f"{KEYS}/{ids[2093]}")
    expect_expiry(app)


def test_a_short_certificate_is_expiring_only_near_its_end(app):
    for used, expected in ((0.5, 0), (0.9, 1)):
        certificate = make_ca().issue("www", make_key(), NOW - used * DAY, NOW + (1 - used) * DAY)
        value = base64.b64encode(certificate.public_bytes(serialization.Encoding.DER)).decode()
        app.expect(201, "PUT", KEYS, {"name": f"used {used}", "obj_type": "CERTIFICATE", "value": value})
        line = f"\nkmsd_stored_certificate_expiring {expected}\n"
        wait_until(lambda line=line: line in app.expect(200, "GET", "/metrics").text, line)


def test_the_page_names_exactly_the_metrics_of_module_and_kmsd(app, kms, binaries, tmp_path):
    store_certificate(app, 2091)
    settings = {"api_endpoint": kms.url, "log.counters_dir": str(tmp_path)}
    configuration = write_configuration(tmp_path / "kms-pkcs11.conf", kms.ca_file, **settings)
    PKCS11Tool(binaries.module, clean_environment(KMS_PKCS11_CONF=str(configuration)))("-L")
    (counters,) = tmp_path.glob("*.prom")
    real = set(re.findall(r"(?m)^# TYPE (\S+)", counters.read_text() + app.expect(200, "GET", "/metrics").text))
    named = {name for row in rows(page_file("monitoring.md"), "metric") for name in row[0].split(", ")}
    assert real == {name for name in named if not name.startswith(("kms_renewal_", "kms_deploy_", "kms_site_"))}
