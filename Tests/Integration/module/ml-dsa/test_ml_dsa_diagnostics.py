"""What kmsctl reports if a machine's OpenSSL lacks ML-DSA."""

from contextlib import ExitStack

import pytest
from ml_dsa_slot import NEW, OLD, Slot, libraries, openssl35, running_backend

from processes import output_of, run
from tls_material import written

pytestmark = pytest.mark.slow

CAUSE = "ML-DSA-65 needs OpenSSL 3.5"


@pytest.mark.parametrize("leaf, issuer", [("ML-DSA-65", "ed25519"), ("ed25519", "ML-DSA-65")])
def test_a_certificate_that_nginx_cannot_load(connect, name, tmp_path, leaf, issuer):
    ca, key, certificate, reference = (tmp_path / file for file in ("ca.pem", "key.pem", "www.crt", "www.key"))
    new = ["req", "-x509", "-noenc", "-newkey"]
    openssl35(*new, issuer, "-keyout", ca, "-out", ca, "-subj", "/CN=CA")
    openssl35(*new, leaf, "-keyout", key, "-out", certificate, "-subj", "/CN=www", "-CA", ca)
    slot = connect("kmsd", OLD)
    slot.import_key(name, key.read_bytes())
    slot.store(name, certificate)
    slot("key", "reference", name, "--output", reference)
    server = f"listen unix:{tmp_path}/s ssl; ssl_certificate www.crt; ssl_certificate_key www.key;"
    conf = written(tmp_path / "nginx.conf", f"events {{}} http {{ server {{ {server} }} }}".encode())
    assert "SSL_CTX_use_certificate" in output_of(run("/usr/sbin/nginx", "-t", "-e", "stderr", "-c", conf, check=False))

    report = slot.doctor("--nginx-conf", conf, fails=True, codes=(2,))
    assert f"cannot load {certificate}: {CAUSE}" in report
    assert (f"cannot load {reference}: {CAUSE}" in report) == (leaf == "ML-DSA-65")
    assert (": www.key" in report) == (leaf != "ML-DSA-65")
    assert CAUSE not in connect("kmsd", NEW).doctor("--nginx-conf", conf)

    commands = ["--test-command", "true", "--reload-command", "true"]
    assert CAUSE in slot("agent", "deploy", name, "--output", tmp_path / "site.pem", *commands, code=65)
    assert not (tmp_path / "site.pem").exists()


def test_doctor_does_not_blame_permissions_for_an_older_kmsd(binaries, tmp_path):
    with running_backend("kmsd", binaries, tmp_path) as backend, ExitStack() as stack:
        slot = Slot(binaries, backend, tmp_path / "slot", NEW, {}, stack)
        slot.make_key("signer")
        backend.server.stop()
        backend.server.environment = libraries(OLD)
        backend.server.start()
        report = slot.doctor(fails=True)
    assert CAUSE in report and "-> Check that the KMS supports ML-DSA-65." in report
