"""The remedy that doctor names fits the cause; a certificate authority is asked for only when trust is the problem."""

import http.server
import re
import socket
import socketserver
import threading
from contextlib import ExitStack, suppress
from pathlib import Path

import pytest
from kms import KMS, write_configuration
from kmsd_api import Server
from processes import Service, clean_environment, free_port, run, wait_until

pytestmark = pytest.mark.slow


@pytest.fixture
def diagnose(kmsctl, kms, tmp_path):
    """Runs doctor and returns exit code, and the detail and remedy of the step that failed."""

    def run(*arguments, environment=None, **values):
        settings = {"api_endpoint": kms.url, "api_key": f"file:{kms.api_key_file}"} | values
        configuration = write_configuration(tmp_path / "kms-pkcs11.conf", settings.pop("ca", kms.ca_file), **settings)
        outcome = kmsctl("doctor", "--json", *arguments, **({
            "KMS_PKCS11_CONF": str(configuration), "KMSCTL_ENDPOINT": None, "KMSCTL_CA_FILE": None,
        } | (environment or {})))  # fmt: skip
        step = next((step for step in outcome.json["steps"] if step["state"] == "failed"), None)
        assert step, outcome.all
        return step["step"], outcome.code, step["detail"], step["remedy"]

    return run


def about_trust(text: str) -> bool:
    return "ca_certs_file" in text or "--ca-file" in text


def test_trust(diagnose, authority):
    step, code, _, remedy = diagnose(ca=authority.certificate)
    assert (step, code) == ("tls", 3) and about_trust(remedy)


def test_a_ca_file_of_another_server(kmsctl, kms, authority):
    outcome = kmsctl("key", "list", "--api-key-file", kms.api_key_file, "--ca-file", authority.certificate)
    assert outcome.code == 3 and f"not from the CA in {authority.certificate}" in outcome.err


def test_no_tls(diagnose, kmsctl, kms):
    server = http.server.HTTPServer(("127.0.0.1", 0), http.server.SimpleHTTPRequestHandler)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    try:
        url = f"https://127.0.0.1:{server.server_port}"
        step, code, _, remedy = diagnose(api_endpoint=url)
        assert (step, code) == ("tls", 3) and "does not speak TLS" in remedy and not about_trust(remedy)
        outcome = kmsctl("key", "list", "--api-key-file", kms.api_key_file, "--endpoint", url)
        assert outcome.code == 3 and "does not speak TLS" in outcome.err and not about_trust(outcome.err)
    finally:
        server.shutdown()
        server.server_close()


def test_host_name_that_is_not_in_the_certificate(diagnose, kms):
    step, code, _, remedy = diagnose(api_endpoint=f"https://127.0.0.2:{kms.port}")
    # kmsd listens on 127.0.0.1 only.
    assert (step, code) == ("tcp", 3) and not about_trust(remedy)


def test_the_line_for_a_further_name_keeps_the_present_ones(binaries, kmsctl, tmp_path):
    kms = Server(binaries.kmsd, tmp_path / "kms")
    kms.initialize("--host", "kms.example.com")
    kms.start()
    try:
        settings = write_configuration(tmp_path / "conf", kms.ca_file, api_endpoint=kms.url, tls_server_name="new.test")
        login = ("login", "--user", kms.admin, "--endpoint", kms.url, "--ca-file", kms.ca_file)
        variables = {"KMS_PKCS11_CONF": str(settings), "KMSCTL_PASSWORD": kms.password}
        line = re.search("`(tls.names.*?)`", kmsctl(*login, **variables).err)[1]
        assert '"kms.example.com"' in line
        kms.stop()
        (tmp_path / "kmsd.conf").write_text(line)
        kms.arguments = ["--config", tmp_path / "kmsd.conf"]
        kms.start()
        kmsctl.done(*login, **variables)
        # The saved login has the user.
        kmsctl.done("login", *login[3:], **variables)
    finally:
        kms.stop()


def test_two_keys_with_one_id(admin, kms, name):
    doctor = ("doctor", "--api-key-file", kms.api_key_file)
    options = ("--type=ec", "--id=0b0b", "--group", kms.group)
    admin.done("key", "generate", name, *options)
    assert f"this --id belongs to {name}" in admin("key", "generate", f"{name}-2", *options).err
    assert "exists" in admin("key", "generate", name, *options).err
    assert "same CKA_ID" not in admin(*doctor).all
    admin.done("key", "delete", name, "--yes")


def test_kmsd_says_how_it_starts(binaries, kms):
    second = run(binaries.kmsd, "init", "--data", kms.data, check=False)
    assert second.returncode == 73 and b"systemctl enable --now kmsd" in second.stderr
    unit = (Path(__file__).parents[3] / "pkcs11-conf/systemd/kmsd.service").read_text()
    address = re.search("KMSD_DEFAULT_LISTEN=(.*)", unit)[1].encode()
    assert address in run(binaries.kmsd, "serve", "--check").stdout
    assert address not in run(binaries.kmsd, "serve", "--check", "--listen=127.0.0.1:1").stdout


def test_proxy(diagnose):
    port = free_port()
    for variable in ("https_proxy", "ALL_PROXY"):
        step, code, _, remedy = diagnose(environment={variable: f"http://user:canary@127.0.0.1:{port}"})
        assert (step, code) == ("proxy", 3) and variable in remedy
        assert "no_proxy" in remedy and not about_trust(remedy) and "canary" not in remedy


def test_proxy_that_is_not_for_this_host(kmsctl, kms):
    environment = {"https_proxy": f"http://127.0.0.1:{free_port()}", "no_proxy": "example.com, 127.0.0.1"}
    kmsctl.done("doctor", "--key", "p256-key", "--api-key-file", kms.api_key_file, **environment)


def test_certificate_and_key_of_the_client(diagnose, tmp_path):
    certificate, key, other = tmp_path / "c.pem", tmp_path / "c.key", tmp_path / "other.key"
    run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=x",
        "-keyout", key, "-out", certificate)  # fmt: skip
    run("openssl", "genpkey", "-algorithm", "EC", "-pkeyopt", "ec_paramgen_curve:P-256", "-out", other)
    other.chmod(0o600)
    step, code, detail, remedy = diagnose(cert_file=str(certificate), key_file=str(other))
    # The configuration is read, and with it the two are compared.
    assert (step, code) == ("configuration", 2) and "key_file: it does not match the certificate" in detail
    assert not about_trust(remedy)


def test_silent_kms(diagnose, kms):
    kms.suspend()
    try:
        step, code, _, remedy = diagnose(retry_timeout_millis=2000)
    finally:
        kms.resume()
    assert (step, code) == ("tls", 3) and "is hung" in remedy and not about_trust(remedy)


@pytest.mark.kmsd_only("it uses a wrong path on purpose")
def test_endpoint_with_a_path(diagnose, kmsctl, kms):
    step, code, _, remedy = diagnose(api_endpoint=f"{kms.url}/kms")
    assert (step, code) == ("authentication", 3)
    assert f"Is {kms.url}/kms the API of the KMS?" in remedy and "without /kms" in remedy
    outcome = kmsctl("key", "list", "--api-key-file", kms.api_key_file, "--endpoint", f"{kms.url}/kms")
    assert outcome.code == 3 and "the API of the KMS?" in outcome.err


def test_certificate_instead_of_a_key(diagnose):
    step, code, detail, remedy = diagnose("--key", "p256-cert")
    assert (step, code) == ("signature", 1) and "is a certificate, not a key" in detail and "private key" in remedy


def test_no_api_key(kmsctl, kms, tmp_path):
    configuration = write_configuration(tmp_path / "kms-pkcs11.conf", kms.ca_file, api_endpoint=kms.url)
    outcome = kmsctl("doctor", KMS_PKCS11_CONF=configuration)
    assert outcome.code == 4 and "--api-key-file /etc/kms-pkcs11/api-key" in outcome.out


@pytest.fixture
def two_addresses():
    """For tests in which localhost is ::1 as well as 127.0.0.1."""
    try:
        with socket.create_server(("::1", 0), family=socket.AF_INET6):
            pass
    except OSError:
        pytest.fail("This test needs the address ::1: enable IPv6 on the loopback device.")


def test_every_address_is_tried(binaries, kmsctl, two_addresses, tmp_path):
    """localhost has two addresses; the KMS listens on the second only."""
    kms = KMS(binaries, tmp_path / "kms")
    kms.initialize()
    for address in ("[::1]", "127.0.0.1"):
        log = tmp_path / f"log of {address}"
        # Port 0 would give one that another test's server may have at the other address.
        port = free_port()
        command = [binaries.kmsd, "serve", "--data", kms.data, "--listen", f"{address}:{port}"]
        service = Service(command, clean_environment(), log)
        service.start()
        try:
            wait_until(lambda: "kmsd: listening on https://" in service.text(), "start")
            outcome = kmsctl("doctor", "--json", KMSCTL_ENDPOINT=f"https://localhost:{port}", KMSCTL_CA_FILE=kms.ca_file)
            steps = {step["step"]: step for step in outcome.json["steps"]}
            assert steps["tcp"]["state"] == "ok" and address.strip("[]") in steps["tcp"]["detail"], outcome.all
            assert steps["tls"]["state"] == "ok" and "health check returned 204;" in steps["tls"]["detail"], outcome.all
        finally:
            service.stop()


@pytest.mark.parametrize("answer", [b"HTTP/1.1 400 Bad Request\r\n\r\n", None], ids=["no TLS", "silence"])
def test_several_servers_behind_one_name(diagnose, two_addresses, answer):
    """Each address has a server of its own."""
    port = free_port()

    class Stranger(socketserver.BaseRequestHandler):
        def handle(self):
            with suppress(ConnectionError):
                # The step for TCP sends nothing.
                while self.request.recv(4096):
                    if answer:
                        self.request.sendall(answer)

    class ServerOfIPv6(socketserver.ThreadingTCPServer):
        address_family = socket.AF_INET6

    with ExitStack() as stack:
        for kind, address in ((ServerOfIPv6, "::1"), (socketserver.ThreadingTCPServer, "127.0.0.1")):
            server = stack.enter_context(kind((address, port), Stranger))
            threading.Thread(target=server.serve_forever, args=(0.02,), daemon=True).start()
            stack.callback(server.shutdown)
        options = [] if answer else ["--timeout", "3"]
        step, _, _, remedy = diagnose(*options, api_endpoint=f"https://localhost:{port}")
        assert step == "tls" and "Several addresses of localhost accept connections (::1, 127.0.0.1)." in remedy
        step, _, _, remedy = diagnose(*options, api_endpoint=f"https://127.0.0.1:{port}")
        assert step == "tls" and "Several addresses" not in remedy


def test_the_address_that_answers_is_named(binaries, kmsctl, two_addresses, tmp_path):
    """Both addresses could be trusted copies of a KMS, of which one lacks a key."""
    kms = KMS(binaries, tmp_path / "kms")
    kms.initialize()
    kms.arguments = ["--listen", f"[::1]:{kms.port}"]
    kms.start()
    try:
        outcome = kmsctl("doctor", "--json", KMSCTL_ENDPOINT=f"https://localhost:{kms.port}", KMSCTL_CA_FILE=kms.ca_file)
    finally:
        kms.stop()
    details = {step["step"]: step["detail"] for step in outcome.json["steps"]}
    assert details["tcp"] == f"::1, 127.0.0.1 port {kms.port} accepts connections"
    assert re.search(r"health check returned 204 from (::1|127\.0\.0\.1);", details["tls"]), outcome.all
