"""The KMS's own TLS certificate: its names, a new one while the server runs, and its end."""

import base64
import hashlib
import re
import signal
import socket
import ssl
import time
import urllib.request

import pytest

from certificates import make_rsa_key, public_half
from kmsd_checks.fake_clock import Clock
from processes import clean_environment, free_port, output_of, run, wait_until

pytestmark = pytest.mark.slow

LOCAL = {"localhost", "127.0.0.1", "0:0:0:0:0:0:0:1"}
DAY = 86_400


@pytest.fixture
def configured(new_kms):
    """A server that reads `kms.configuration`."""

    def make(text: str = ""):
        kms = new_kms()
        kms.configuration = kms.directory / "kmsd.conf"
        kms.configuration.write_text(text)
        kms.metrics_port = free_port()
        kms.arguments = ["--config", kms.configuration, "--metrics-listen", f"127.0.0.1:{kms.metrics_port}"]
        return kms

    return make


def certificate(kms, ca_file=None, host="localhost") -> dict:
    """What a client that calls the KMS by that name gets."""
    context = ssl.create_default_context(cafile=ca_file or kms.ca_file)
    with socket.create_connection(("127.0.0.1", kms.port), 30) as plain:
        with context.wrap_socket(plain, server_hostname=host) as connection:
            return connection.getpeercert()


def names(kms, host="localhost") -> set[str]:
    return {value for _, value in certificate(kms, host=host)["subjectAltName"]}


def hang_up(kms, line: str):
    count = kms.log.read_text().count(line)
    kms.send_signal(signal.SIGHUP)
    wait_until(lambda: kms.log.read_text().count(line) > count, line)


def end_in_metrics(kms) -> float:
    with urllib.request.urlopen(f"http://127.0.0.1:{kms.metrics_port}/metrics", timeout=30) as answer:
        text = answer.read().decode()
    return float(re.search(r"^kmsd_tls_certificate_end_timestamp_seconds (\S+)$", text, re.MULTILINE)[1])


def install(authority, directory, name: str, days: int) -> str:
    """Certificate and key for localhost, and the [tls] that names them."""
    key = directory / "server.key"
    if not key.exists():
        make_rsa_key(key)
    issued = authority.issue(public_half(key), name, host="localhost", days=days)
    (directory / "server.pem").write_bytes(issued.read_bytes())
    return f'[tls]\ncertificate = "{directory}/server.pem"\nkey = "{key}"\n'


def test_localhost_is_always_among_the_names(binaries, new_kms):
    kms = new_kms(initialize=False)
    result = run(binaries.kmsd, "init", "--data", kms.data, "--host", "kms.example.com", "--host", "::1")
    assert b"kms.example.com ::1 localhost 127.0.0.1\n" in result.stdout
    kms.start()
    assert names(kms) == LOCAL | {"kms.example.com"}


def test_names_change_while_the_server_runs(configured):
    kms = configured()
    kms.start()
    before = names(kms)
    assert before >= LOCAL
    kms.configuration.write_text('tls.names = ["kms.example.com", "10.1.2.3"]\n')
    hang_up(kms, "reloaded the TLS certificate")
    new = LOCAL | {"kms.example.com", "10.1.2.3"}
    assert names(kms, host="kms.example.com") == names(kms) == new
    # They last, and go with the setting.
    kms.stop()
    serial = None
    for _ in range(2):
        kms.start()
        assert names(kms) == new
        assert serial in (None, certificate(kms)["serialNumber"])
        serial = certificate(kms)["serialNumber"]
        kms.stop()
    kms.configuration.write_text("")
    kms.start()
    assert names(kms) == before


@pytest.mark.parametrize(
    "name", ["https://kms.example.com", "kms.example.com:8443", "kms example", "", "münchen.example"]
)
def test_what_is_no_name(binaries, tmp_path, name):
    result = run(binaries.kmsd, "init", "--data", tmp_path / "data", "--host", name, check=False)
    assert result.returncode == 64 and "is not a host name or an address" in output_of(result)
    result = run(
        binaries.kmsd, "serve", "--check", env=clean_environment(KMSD_TLS_NAMES=name or ","), check=False
    )  # fmt: skip
    assert result.returncode == 78 and "host name or an address" in output_of(result)


def test_names_beside_a_given_certificate(binaries):
    names = {"KMSD_TLS_NAMES": "kms.example.com", "KMSD_TLS_CERTIFICATE": "kms.crt", "KMSD_TLS_KEY": "kms.key"}
    result = run(binaries.kmsd, "serve", "--check", env=clean_environment(**names), check=False)
    assert result.returncode == 78 and "remove one of them" in output_of(result)


def test_a_given_certificate_comes_and_goes_with_a_signal(configured, authority, tmp_path):
    kms = configured()
    kms.start()
    own = certificate(kms)["serialNumber"]
    kms.configuration.write_text("limits.requests = 77\n" + install(authority, tmp_path, "given", days=90))
    hang_up(kms, "restart kmsd to apply the new values of limits.requests")
    given = certificate(kms, authority.certificate)
    assert given["serialNumber"] != own
    assert end_in_metrics(kms) == ssl.cert_time_to_seconds(given["notAfter"])
    kms.configuration.write_text("")
    hang_up(kms, "reloaded the TLS certificate")
    assert certificate(kms)["serialNumber"] == own
    kms.configuration.write_text('[tls]\nnames = ["no name"]\n')
    hang_up(kms, "reloaded the TLS certificate with the earlier settings")
    assert certificate(kms)["serialNumber"] == own
    assert kms.log.read_text().count("restart kmsd") == 1


def test_its_end_is_told_before_it_comes(configured, authority, tmp_path):
    """At 60, 14 and 0 days, once each; the file is named that has to be renewed."""
    kms = configured(install(authority, tmp_path, "long", days=61))
    kms.start()
    told = re.compile(r" (notice|warning|error) kmsd: .*the TLS certificate (?:expires in|has expired).*")
    assert told.findall(kms.log.read_text()) == []
    for days, level, text in [
        (59, "notice", "expires in 59 days"),
        (13, "warning", "expires in 13 days"),
        (-1, "error", "has expired, and clients will reject it"),
    ]:
        install(authority, tmp_path, f"days{days}", days=days)
        before = len(told.findall(kms.log.read_text()))
        for _ in range(2):
            hang_up(kms, "reloaded the TLS certificate")
        wait_until(lambda: len(told.findall(kms.log.read_text())) > before, text)
        (line,) = [line for line in kms.log.read_text().splitlines() if text in line]
        assert f" {level} kmsd: " in line and f"{tmp_path}/server.pem" in line and f"{kms.configuration}:2" in line
        assert abs(end_in_metrics(kms) - time.time() - days * DAY) < DAY
    # One that has ended is served, so that clients say what is wrong, and each start tells.
    kms.stop()
    kms.start()
    assert len(told.findall(kms.log.read_text())) == 4


def served_pin(kms) -> str:
    pem = ssl.get_server_certificate(("127.0.0.1", kms.port)).encode()
    public = run("openssl", "x509", "-noout", "-pubkey", input=pem).stdout
    digest = hashlib.sha256(run("openssl", "pkey", "-pubin", "-outform", "DER", input=public).stdout).digest()
    return "sha256//" + base64.b64encode(digest).decode()


def test_only_the_operator_replaces_the_key(configured, tmp_path):
    kms, clock = configured(), Clock(tmp_path / "clock")
    kms.environment = clock.environment
    kms.start()
    old = served_pin(kms)
    kms.configuration.write_text('tls.names = "kms.example.com"\n')
    hang_up(kms, "reloaded the TLS certificate")
    assert "kms.example.com" in names(kms) and served_pin(kms) == old

    rotate = (kms.program, "rotate-tls-key", "--data", kms.data)
    assert run(*rotate, check=False).returncode == 69
    kms.stop()
    new = re.search(r"sha256//\S+", output_of(run(*rotate)))[0]
    kms.start()
    assert names(kms) == LOCAL | {"kms.example.com"} and served_pin(kms) == new != old

    end = end_in_metrics(kms)
    clock.set(end - 30 * DAY)
    hang_up(kms, "reloaded the TLS certificate")
    wait_until(lambda: end_in_metrics(kms) > end + 365 * DAY, "the renewal")
    assert served_pin(kms) == new and kms.verify().endswith("all is well")


def is_trusted(kms, ca_file=None) -> bool:
    try:
        return bool(certificate(kms, ca_file))
    except ssl.SSLCertVerificationError:
        return False


@pytest.mark.parametrize("years", [2, 20])
@pytest.mark.parametrize("restarts", [True, False], ids=["restart", "clock corrected"])
def test_one_start_with_a_wrong_clock_heals(configured, tmp_path, years, restarts):
    kms, clock = configured(), Clock(tmp_path / "clock")
    clients_copy = tmp_path / "ca.pem"
    clients_copy.write_bytes(kms.ca_file.read_bytes())
    kms.environment = clock.environment
    clock.advance(years * 365 * DAY)
    kms.start()
    assert not is_trusted(kms)
    if restarts:
        kms.stop()
    clock.set(time.time())
    if restarts:
        kms.start()
    wait_until(lambda: is_trusted(kms), "a valid certificate")
    assert is_trusted(kms, clients_copy)


def test_a_clock_without_a_battery_changes_no_certificate(configured, tmp_path):
    kms, clock = configured(), Clock(tmp_path / "clock")
    before = kms.ca_file.read_bytes()
    kms.environment = clock.environment
    clock.set(1000)
    kms.start()
    assert is_trusted(kms) and kms.ca_file.read_bytes() == before


def test_the_tls_key_can_be_replaced_after_the_ca_has_expired(configured, tmp_path):
    kms, clock = configured(), Clock(tmp_path / "clock")
    before = kms.ca_file.read_text()
    kms.ca_file.write_text(f"# The operator's comment\n{before}")
    kms.environment = clock.environment
    clock.advance(3_660 * DAY)
    run(kms.program, "rotate-tls-key", "--data", kms.data, env=clean_environment(**clock.environment))
    kms.start()
    after = kms.ca_file.read_text()
    assert after.startswith("# The operator's comment\n") and before not in after
    fields = [
        run("openssl", "x509", "-noout", "-subject", "-pubkey", input=text.encode()).stdout for text in (before, after)
    ]
    assert fields[0] == fields[1]
    served = ssl.get_server_certificate(("127.0.0.1", kms.port)).encode()
    run("openssl", "verify", "-attime", int(clock.now()), "-CAfile", kms.ca_file, input=served)
    assert kms.sql("SELECT count(*) FROM audit WHERE record LIKE '%The CA certificate was renewed%'") == (1,)
