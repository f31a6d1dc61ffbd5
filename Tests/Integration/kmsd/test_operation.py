"""kmsd as a service: limits, metrics, signals, systemd, logs."""

import json
import os
import re
import signal
import socket
import ssl
import time
import urllib.request
from contextlib import ExitStack, suppress

import pytest
from kmsd_checks import wire
from certificates import make_rsa_key, public_half
from processes import NEVER, PATIENCE, free_port, is_listening, wait_until
from prometheus_client.parser import text_string_to_metric_families

pytestmark = pytest.mark.slow

READY = "/sys/v1/health/ready"
KEYS = "/crypto/v1/keys"


def connect(kms, stack: ExitStack, tls: bool = True, source: str = "127.0.0.1"):
    plain = stack.enter_context(socket.create_connection(("127.0.0.1", kms.port), 30, source_address=(source, 0)))
    if not tls:
        return plain
    context = ssl.create_default_context(cafile=kms.ca_file)
    return stack.enter_context(context.wrap_socket(plain, server_hostname="127.0.0.1"))


def is_closed(connection) -> bool:
    """Whether the server ends the connection without an answer."""
    connection.settimeout(PATIENCE)
    try:
        return connection.recv(1) == b""
    except TimeoutError:
        return False
    except OSError:
        return True


def metrics(kms) -> dict[str, dict[tuple, float]]:
    """Samples by name and labels."""
    with urllib.request.urlopen(f"http://127.0.0.1:{kms.metrics_port}/metrics", timeout=30) as answer:
        text = answer.read().decode()
    found = {}
    for family in text_string_to_metric_families(text):
        assert family.documentation and family.type != "unknown"
        for sample in family.samples:
            found.setdefault(sample.name, {})[tuple(sorted(sample.labels.items()))] = sample.value
    return found


def value(kms, name: str, **labels) -> float:
    return metrics(kms).get(name, {}).get(tuple(sorted(labels.items())), 0)


@pytest.fixture
def start(new_kms):
    """Starts a server with settings of its own."""

    def start(**variables):
        kms = new_kms()
        kms.metrics_port = free_port()
        kms.environment = {"KMSD_METRICS_LISTEN": f"127.0.0.1:{kms.metrics_port}"} | {
            f"KMSD_{name.upper()}": str(setting) for name, setting in variables.items()
        }
        kms.start()
        return kms

    return start


# --- Limits


@pytest.fixture
def start_with_timeout(start):
    """Starts a server in which only the named timeout expires, after a second."""
    others = {f"limits_{name}_seconds": NEVER for name in ("handshake", "head", "body", "idle")}
    return lambda name: start(**others | {f"limits_{name}_seconds": 1})


def test_slow_handshakes(start_with_timeout):
    kms = start_with_timeout("handshake")
    with ExitStack() as stack:
        silent, half = (connect(kms, stack, tls=False) for _ in range(2))
        with suppress(OSError):
            half.sendall(bytes.fromhex("160301020001"))
        assert is_closed(silent) and is_closed(half)
        wait_until(lambda: value(kms, "kmsd_handshake_timeouts_total") == 2, "the count of both")


def test_slow_heads(start_with_timeout):
    """A byte now and then does not help: the time counts from the beginning."""
    kms = start_with_timeout("head")
    with ExitStack() as stack, pytest.raises((ConnectionError, ssl.SSLError)):
        slow = connect(kms, stack)
        slow.sendall(b"GET /sys/v1/version HTTP/1.1\r\nHost: a\r\nX: ")
        wait_until(lambda: slow.sendall(b"y"), "the end of the connection", interval=0.1)
    # On a busy machine the time is over during the handshake.
    with ExitStack() as stack, suppress(ConnectionError, ssl.SSLError):
        assert is_closed(connect(kms, stack))


@pytest.mark.parametrize(
    "timeout, sent, status",
    [
        ("body", b"POST /sys/v1/session/auth HTTP/1.1\r\nHost: a\r\nContent-Length: 9\r\n\r\n{", 401),
        ("idle", b"GET /sys/v1/version HTTP/1.1\r\nHost: a\r\n\r\n", 200),
    ],
    ids=["body", "idle"],
)
def test_connections_end_after_the_response(start_with_timeout, timeout, sent, status):
    assert wire.statuses(wire.exchange(start_with_timeout(timeout), sent)) == [status]


def test_request_limit(start, rest_client):
    """One more than the limit is refused at once, with the time to wait; the others are answered."""
    kms = start(limits_requests=1)
    body = json.dumps({"name": "held", "obj_type": "AES", "key_size": 256}).encode()
    request = wire.request("POST", KEYS, f"Basic {kms.make_app('app')}", body, "Connection: close")
    with ExitStack() as stack:
        # Both lack their last byte, so the one that comes first keeps the only place.
        answers = {connect(kms, stack): b"" for _ in range(2)}
        for connection in answers:
            connection.sendall(request[:-1])
            connection.setblocking(False)

        def answered():
            for connection in answers:
                with suppress(ssl.SSLWantReadError):
                    answers[connection] += connection.recv(4096)
            return any(b"try again soon" in answer for answer in answers.values())

        wait_until(answered, "a refusal")
        held, refused = sorted(answers, key=answers.get)
        assert answers[held] == b"" and wire.statuses(answers[refused]) == [503]
        assert b"\r\nretry-after: 1\r\n" in answers[refused].lower() and b"handling 1 requests" in answers[refused]
        assert value(kms, "kmsd_requests_refused_total") == 1
        held.settimeout(PATIENCE)
        held.sendall(request[-1:])
        assert wire.statuses(wire.read_all(held)) == [201]
    rest = rest_client(kms)
    rest.expect(200, "GET", "/sys/v1/version")
    rest.close()


def test_connection_limits(start, rest_client):
    """Who opens connections and says nothing loses the oldest of them, and keeps nobody out."""
    kms = start(limits_connections=8, limits_connections_per_address=6, limits_head_seconds=NEVER)
    with ExitStack() as stack:
        held = [connect(kms, stack) for _ in range(6)]
        rest = rest_client(kms)
        for _ in range(3):
            rest.expect(200, "GET", "/sys/v1/version")
        assert is_closed(held[0])
        elsewhere = [connect(kms, stack, source="127.0.0.2") for _ in range(6)]
        rest.expect(200, "GET", "/sys/v1/version")
        found = metrics(kms)
        assert found["kmsd_connections"][()] <= 8
        assert found["kmsd_connections_evicted_total"][()] >= 5
        assert found["kmsd_connections_refused_total"][()] == 0
        elsewhere[-1].sendall(b"GET /sys/v1/version HTTP/1.1\r\nHost: a\r\n\r\n")
        assert elsewhere[-1].recv(12) == b"HTTP/1.1 200"
        rest.close()


def test_login_limits(start, rest_client):
    kms = start(limits_login_failures=2, limits_login_wait_seconds=1)
    rest = rest_client(kms, "Basic YWRtaW5AbG9jYWxob3N0Ong=")
    answers = []

    def log_in() -> int:
        answers.append(rest.ask("POST", "/sys/v1/session/auth"))
        return answers[-1].status

    assert [log_in(), log_in()] == [401, 401]
    # On a busy machine the second may be over before the next attempt.
    wait_until(lambda: log_in() == 429, "a refusal")
    assert answers[-1].headers["Retry-After"] == "1"
    wait_until(lambda: log_in() == 401, "the end of the wait")
    assert value(kms, "kmsd_logins_total", outcome="throttled") >= 1
    assert value(kms, "kmsd_logins_total", outcome="failed") == [answer.status for answer in answers].count(401)
    rest.close()


def test_a_credential_from_a_denied_address_is_a_failed_login(start, rest_client):
    kms = start(limits_login_failures=2)
    with_key = rest_client(kms, f"Basic {kms.make_app('app')}")
    with_key.expect(201, "POST", KEYS, {"name": "key", "obj_type": "EC", "elliptic_curve": "NistP256"})
    session = with_key.expect(200, "POST", "/sys/v1/session/auth").json()
    with_token = rest_client(kms, f"Bearer {session['access_token']}")
    sign = ("POST", "/crypto/v1/sign", {"key": {"name": "key"}, "hash_alg": "SHA256", "data": "AAAA"})
    with_token.expect(200, *sign)
    admin, app = kms.admin_session(), session["entity_id"]
    admin.expect(200, "PATCH", f"/sys/v1/apps/{app}", {"ip_address_policy": {"whitelist": ["192.0.2.1"]}})
    accepted = value(kms, "kmsd_logins_total", outcome="accepted")
    for _ in range(3):
        with_key.expect(403, "POST", "/sys/v1/session/auth")
        with_token.expect(403, *sign)
    assert [value(kms, "kmsd_logins_total", outcome=outcome) for outcome in ("accepted", "failed")] == [accepted, 6]
    assert admin.expect(200, "GET", f"/sys/v1/logs?actor_id={app}&size=50").text.count("Login failed") == 6
    for client in (with_key, with_token, admin):
        client.close()


# --- Metrics and readiness


def test_metrics(start, rest_client):
    kms = start()
    key = kms.make_app("app")
    app = rest_client(kms, f"Basic {key}")
    app.expect(201, "POST", KEYS, {"name": "secret-name", "obj_type": "EC", "elliptic_curve": "NistP256"})
    for _ in range(5):
        app.expect(200, "POST", "/crypto/v1/sign", {"key": {"name": "secret-name"}, "hash_alg": "SHA256", "data": "AAAA"})
    found = metrics(kms)
    sign = (("method", "POST"), ("route", "/crypto/v1/sign"), ("status", "2xx"))
    assert found["kmsd_requests_total"][sign] == 5
    assert found["kmsd_crypto_operations_total"][(("algorithm", "ECDSA SHA256"), ("operation", "sign"))] == 5
    buckets = found["kmsd_request_duration_seconds_bucket"]
    assert buckets[(("le", "+Inf"),)] == found["kmsd_request_duration_seconds_count"][()] >= 6
    assert found["kmsd_request_duration_seconds_sum"][()] > 0
    assert found["kmsd_audit_batch_records_count"][()] >= 1
    assert found["kmsd_database_bytes"][()] > 10_000 and found["kmsd_audit_records"][()] > 6
    assert found["kmsd_ready"][()] == 1 and found["kmsd_requests_in_flight"][()] >= 1
    assert found["process_resident_memory_bytes"][()] > 1_000_000 and found["process_open_fds"][()] > 5
    assert found["process_cpu_seconds_total"][()] > 0
    assert abs(found["process_start_time_seconds"][()] - time.time()) < 600
    # The same from the API, with the API key as Prometheus sends it; and no name or id in it.
    text = app.expect(200, "GET", "/metrics").text
    assert "secret-name" not in text and re.search(r"[0-9a-f]{8}-[0-9a-f]{4}-", text) is None
    assert rest_client(kms).ask("GET", "/metrics").status == 401
    assert list(text_string_to_metric_families(text))
    app.close()


def test_public_metrics_and_readiness(start, rest_client):
    kms = start(metrics_public="true")
    rest = rest_client(kms)
    assert "kmsd_build_info" in rest.expect(200, "GET", "/metrics").text
    rest.expect(204, "GET", READY)
    with urllib.request.urlopen(f"http://127.0.0.1:{kms.metrics_port}{READY}", timeout=30) as answer:
        assert answer.status == 204
    rest.close()


def test_several_addresses(start):
    kms = start()
    kms.stop()
    other = free_port()
    kms.arguments = ["--listen", f"127.0.0.1:{other}"]
    kms.start()
    assert is_listening(kms.port) and is_listening(other)
    assert f"kmsd: listening on https://127.0.0.1:{other}\n" in kms.log.read_text()
    assert kms.stop() == 0


# --- Signals


def test_stop_finishes_requests(start):
    """A slow request is answered; nobody new is let in; the answer says that the connection ends."""
    kms = start(limits_stop_seconds=NEVER)
    body = json.dumps({"name": "slow", "obj_type": "AES", "key_size": 256}).encode()
    request = wire.request("POST", KEYS, f"Basic {kms.make_app('app')}", body)
    with ExitStack() as stack:
        slow = connect(kms, stack)
        slow.sendall(request[:-1])
        # The metrics listener, which is the last to stop, is asked itself: its own request counts.
        wait_until(lambda: value(kms, "kmsd_requests_in_flight") == 2, "the request")
        kms.send_signal(signal.SIGTERM)
        wait_until(lambda: not is_listening(kms.port), "the end of listening")
        slow.sendall(request[-1:])
        answer = wire.read_all(slow)
    assert wire.statuses(answer) == [201] and b"\r\nconnection: close\r\n" in answer.lower(), answer
    assert kms.stop(0) == 0
    log = kms.log.read_text()
    assert re.search(r" notice kmsd: stopping reason=\S*(TERM|15)", log), log
    assert " notice kmsd: stopped" in log


@pytest.mark.parametrize("how", ["second signal", "deadline"])
def test_stop_does_not_wait_for_ever(start, rest_client, how):
    kms = start(limits_stop_seconds=2 if how == "deadline" else NEVER, limits_body_seconds=NEVER)
    app = f"Basic {kms.make_app('app')}"
    with ExitStack() as stack:
        hanging = connect(kms, stack)
        head = f"POST /crypto/v1/sign HTTP/1.1\r\nHost: a\r\nAuthorization: {app}\r\nContent-Length: 100\r\n\r\n{{"
        hanging.sendall(head.encode())
        wait_until(lambda: value(kms, "kmsd_requests_in_flight") >= 2, "the request")
        kms.send_signal(signal.SIGTERM)
        wait_until(lambda: "kmsd: stopping" in kms.log.read_text(), "the beginning of the end")
        assert kms.stop(signal.SIGTERM if how == "second signal" else 0) == 0
    assert "aborting the requests in progress" in kms.log.read_text()


def test_reload(start, authority, tmp_path):
    """SIGHUP takes a new certificate for new connections, and keeps the old one when the new one is no good."""
    kms = start()
    kms.stop()
    key = make_rsa_key(tmp_path / "server.pem")
    files = tmp_path / "current.pem", tmp_path / "current.key"

    def install(name: str):
        certificate = authority.issue(public_half(key), name, host="localhost")
        files[0].write_bytes(certificate.read_bytes())
        files[1].write_bytes(key.read_bytes())

    def connected(stack):
        context = ssl.create_default_context(cafile=authority.certificate)
        plain = stack.enter_context(socket.create_connection(("127.0.0.1", kms.port), 30))
        return stack.enter_context(context.wrap_socket(plain, server_hostname="localhost"))

    def serial() -> str:
        with ExitStack() as stack:
            return connected(stack).getpeercert()["serialNumber"]

    def ask(connection):
        connection.sendall(b"GET /sys/v1/version HTTP/1.1\r\nHost: a\r\n\r\n")
        answer = b""
        while not answer.endswith(b"}"):
            answer += connection.recv(4096)
        assert answer.startswith(b"HTTP/1.1 200")

    def hang_up(line: str):
        count = kms.log.read_text().count(line)
        kms.send_signal(signal.SIGHUP)
        wait_until(lambda: kms.log.read_text().count(line) > count, line)

    install("first")
    configuration = tmp_path / "kmsd.conf"
    configuration.write_text(f'[tls]\ncertificate = "{files[0]}"\nkey = "{files[1]}"\n')
    kms.arguments = ["--config", configuration]
    kms.start()
    with ExitStack() as stack:
        old = connected(stack)
        ask(old)
        first = serial()
        install("second")
        assert serial() == first
        hang_up("reloaded the TLS certificate")
        second = serial()
        assert second != first
        files[0].write_text("nonsense")
        hang_up("keeping the current TLS certificate")
        assert "contains no certificate" in kms.log.read_text()
        assert serial() == second
        assert " debug kmsd: request" not in kms.log.read_text()
        install("third")
        configuration.write_text(configuration.read_text() + '[log]\nlevel = "debug"\n')
        hang_up("reloaded the TLS certificate")
        # The first connection has lived through all that.
        ask(old)
        wait_until(lambda: " debug kmsd: request" in kms.log.read_text(), "the new log level")
        configuration.write_text("[log]\nlevel = 5\n")
        hang_up("cannot read the settings; keeping the current ones")


# --- systemd


@pytest.mark.parametrize("kind", ["path", "abstract"])
def test_systemd_notification(new_kms, tmp_path, kind):
    name = str(tmp_path / "notify") if kind == "path" else f"@kmsd-test-{os.getpid()}-{time.monotonic_ns()}"
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        manager.bind(name if kind == "path" else "\0" + name[1:])
        manager.settimeout(60)

        def expect(line: str) -> list[str]:
            while True:
                lines = manager.recv(4096).decode().splitlines()
                if line in lines:
                    return lines

        kms = new_kms()
        kms.environment = {"NOTIFY_SOCKET": name, "WATCHDOG_USEC": "200000"}
        kms.start()
        assert any(line.startswith("STATUS=Serving on https://127.0.0.1:") for line in expect("READY=1"))
        for _ in range(3):
            expect("WATCHDOG=1")
        assert kms.stop() == 0
        expect("STOPPING=1")


# --- Logs


def test_json_log(start, rest_client):
    kms = start(log_format="json", log_level="debug")
    rest = rest_client(kms)
    answer = rest.expect(200, "GET", "/sys/v1/version?token=secret")
    rest.close()
    assert kms.stop() == 0
    events = [json.loads(line) for line in kms.log.read_text().splitlines() if line.startswith("{")]
    (started,) = [event for event in events if event["message"] == "started"]
    assert started["data"] == str(kms.data) and started["version"] and started["listen"] == kms.url
    (request,) = [event for event in events if event.get("route") == "/sys/v1/version"]
    assert request["request_id"] == answer.headers["x-request-id"]
    assert (request["method"], request["status"], request["path"]) == ("GET", "200", "/sys/v1/version")
    assert events[-1]["message"] == "stopped"
    assert "secret" not in kms.log.read_text()
