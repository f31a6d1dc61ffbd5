"""Doctor reports exposed secrets and keys that will not work, and shows no secret itself."""

import tempfile
from pathlib import Path

import pytest
from cryptography.hazmat.primitives.serialization import Encoding

from clients.reference_pem import write_reference
from kms import write_configuration
from processes import free_port
from tls_material import key_der, make_key, written

PIN = "canary-of-this-test"


@pytest.fixture
def api_key(group) -> str:
    return group.add_app(group.name, "SIGN")


@pytest.fixture
def key(group) -> str:
    return group.add_key("www")


@pytest.fixture
def doctor(admin, kms, api_key, key, tmp_path):
    """Returns the steps that do not pass, as lines of text."""
    file = write_configuration(tmp_path / "kms-pkcs11.conf", kms.ca_file, api_endpoint=kms.url, api_key=api_key)

    def doctor(*options, **variables) -> str:
        outcome = admin("doctor", "--json", *options, KMS_PKCS11_CONF=file, **variables)
        assert api_key[:40] not in outcome.all and PIN not in outcome.all
        steps = [step for step in outcome.json["steps"] if step["state"] in ("warning", "failed")]
        assert (outcome.code != 0) == any(step["state"] == "failed" for step in steps)
        return "".join(f"{step['state']}: {step['detail']}\n" for step in steps)

    return doctor


@pytest.fixture
def public_folder():
    """Other users cannot enter pytest's own directories."""
    with tempfile.TemporaryDirectory(dir="/tmp") as name:
        Path(name).chmod(0o755)
        yield Path(name)


def test_credentials_that_every_user_can_read(doctor, api_key, public_folder):
    folder = public_folder
    texts = {
        "pin": f"{PIN}\n",
        "private.cnf": f"PIN = {PIN}\n",
        "public.cnf": f"pkcs11-module-token-pin = {PIN}\n",
        "openssl.cnf": f"PIN = file:{folder}/pin\n.include {folder}/public.cnf\n# {api_key}\n"
        f".include {folder}/private.cnf\n",
        "nginx.conf": f"env CLOUDHSM_PIN={PIN};\nssl_certificate_key 'engine:pkcs11:pkcs11:pin-value={PIN}';\n",
    }
    for name, text in texts.items():
        written(folder / name, text.encode()).chmod(0o640 if name == "private.cnf" else 0o644)
    report = doctor("--nginx-conf", folder / "nginx.conf", OPENSSL_CONF=folder / "openssl.cnf")
    places = {Path(line.split(": ")[1]).name for line in report.splitlines() if "every user of this machine" in line}
    assert places == {"pin:1", "public.cnf:1", "openssl.cnf:3", "nginx.conf:1", "nginx.conf:2"}


def missing(findings: list[str], report: str) -> list[str]:
    return [finding for finding in findings if finding not in report]


def test_remaining_private_keys_and_sites_that_would_fail(doctor, kms, group, key, adopted_nginx):
    private = written(adopted_nginx.with_name("www.key"), key_der(make_key(), Encoding.PEM))
    (stored,) = group.objects()
    uri = f"pkcs11:object={key}?x-public-key={stored['pub_key']}"
    reference = write_reference(uri, adopted_nginx.with_name("reference.key"))
    kms.ask("DELETE", f"/crypto/v1/keys/{stored['kid']}")
    server = f"listen 127.0.0.1:{free_port()} ssl; listen 127.0.0.1:{free_port()} quic; ssl_session_tickets off;"
    server += f"ssl_certificate {group.file(group.ca.issue('www.test', make_key()))}; ssl_certificate_key {reference};"
    with adopted_nginx.open("a") as configuration:
        configuration.write(f"http {{ ssl_certificate_key {private}; server {{ {server} }} }}\n")
    report = doctor("--nginx-conf", adopted_nginx, "--key-file", private)
    findings = [
        f"{private}: this file still has",
        f"{private} is a real private key",
        f"not key references: {private}",
        f": the key {reference} does not match the certificate",
        f'failed: {reference}: the app sees no key "{key}"',
        "failed: the app sees no signing key",
        "cannot resume TLS sessions",
        "without quic_retry",
    ]
    assert missing(findings, report) == [], report


@pytest.mark.slow
def test_the_full_test_touches_no_key_and_its_report_has_no_name(doctor, kms, group, key, last_change, tmp_path):
    kms.ask("PATCH", f"/crypto/v1/keys/{group.objects()[0]['kid']}", {"enabled": False})
    keys = [f"--key={name}" for name in (key, "mistyped", group.add_key("good"))]
    before, file = last_change(), tmp_path / "report.json"
    report = doctor(*keys, "--full", "--scratch", key, "--report", file)
    findings = [f"failed: {key} is disabled", 'failed: the app sees no key "mistyped"', "and was not touched"]
    assert missing(findings, report) == [], report
    assert last_change() == before
    text = file.read_text()
    assert '"exchanges":[{' in text and group.name not in text and group.id not in text
