# SPDX-License-Identifier: Apache-2.0
"""A worker connects, logs in and looks up keys before a client needs that. The front shows each request."""

import re
import tempfile
import uuid
from contextlib import suppress
from pathlib import Path

import pytest
from two_slots import running, two  # noqa: F401

from clients.tls_client import Traffic
from pages import code_block
from processes import output_of, run, wait_until
from services.openbao import PROGRAM


def requests_of_handshake(two, *name) -> list[str]:
    """Those that are no readiness check. The handshake must not open a connection."""
    known, connections = len(two.front.requests), len(two.front.peers)
    two.served(*name)
    assert len(two.front.peers) == connections
    return [path for path in two.front.requests[known:] if not re.search("refresh|-self", path)]


def wait_for_checks(front, count=1):
    def checks() -> int:
        return front.count("refresh") + front.count("-self")

    enough = checks() + count
    wait_until(lambda: checks() >= enough, "a readiness check")


def wait_for_idle_connection(two):
    wait_until(lambda: gauges(two).get("Backend") == [1] * two.nginx.worker_count, "readiness")


def gauges(two) -> dict[str, list[int]]:
    found: dict[str, list[int]] = {}
    for worker in two.nginx.workers():
        with suppress(FileNotFoundError):
            text = (two.counters / f"kms-pkcs11-{worker}.prom").read_text()
            for label, value in re.findall(r'kms_pkcs11_ready\{.*label="(\w+)".*\} +(\d)', text):
                found.setdefault(label, []).append(int(value))
    return found


def start(two, workers=1, **settings):
    two.counters = Path(two.enter_context(tempfile.TemporaryDirectory(prefix="counters-", dir="/tmp")))
    two.counters.chmod(0o777)
    two.fallback_settings |= {"keep_ready_interval": 1}
    two.configure(**settings)
    two.settings.write_text(two.settings.read_text() + f'[log]\ncounters_dir = "{two.counters}"\n')
    two.start(workers=workers)


def new_role(two, **fields) -> str:
    """Gives the fallback a role of its own, and returns its path."""
    server, path = two.second.server, f"auth/approle/role/r{uuid.uuid4().hex[:8]}"
    server.ask("POST", path, {"token_policies": "kms-pkcs11", "token_no_default_policy": True} | fields)
    two.role_id = server.ask("GET", f"{path}/role-id")["data"]["role_id"]
    two.credentials[1].write_text(f"{two.role_id}:{server.ask('POST', f'{path}/secret-id')['data']['secret_id']}")
    return path


@pytest.mark.parametrize("two", ["fortanix-openbao", "openbao-fortanix"], indirect=True)
def test_one_request_after_a_start_and_a_reload(two):
    two.add_key()
    start(two, workers=2)
    for _ in range(2):
        wait_for_idle_connection(two)
        (request,) = requests_of_handshake(two)
        assert "/sign" in request
        two.nginx.reload()


@pytest.mark.slow
def test_one_request_after_a_restart_of_the_kms(two):
    two.add_key()
    start(two, keep_ready_interval=1)
    logins = two.front.count("/session/auth")
    two.kms.stop()
    two.kms.start()
    two.front.drop_connections()
    wait_until(lambda: two.front.count("/session/auth") > logins, "the new login")
    two.recover()
    wait_for_checks(two.front)
    signatures = two.front.count("/sign")
    logins = two.front.count("/session/auth")
    assert two.works() and two.front.count("/sign") == signatures + 2 and two.front.count("/session/auth") == logins


@pytest.mark.slow
@pytest.mark.parametrize("two", ["fortanix-openbao", "openbao-fortanix"], indirect=True)
def test_no_lookup_for_the_first_client_of_many_sites(two):
    names = [f"s{number:02}.test" for number in range(12)]
    for name in names:
        two.add_key(name=name)
    start(two)
    wait_for_idle_connection(two)
    assert [len(requests_of_handshake(two, name)) for name in names] == [1] * len(names)


@pytest.mark.slow
def test_the_setting_turns_it_off_and_a_short_program_has_none(two):
    two.add_key()
    start(two, keep_ready_interval=0)
    wait_until(lambda: gauges(two).get("Second") == [1], "the fallback's check")
    assert two.works()
    two.configure()
    (reference,) = two.root.glob("*.ref")
    providers = ("-provider", "default", "-provider", "kms")
    run("openssl", "dgst", *providers, "-sign", reference, two.settings, env=two.env)
    assert two.front.count("refresh") == two.front.count("health") == 0


@pytest.mark.slow
@pytest.mark.parametrize("two", ["aws-fortanix"], indirect=True)
def test_a_cloud_gets_no_billed_request(two):
    two.add_key()
    start(two, keep_ready_interval=1)
    two.front.seen, known = b"", len(two.front.requests)
    wait_until(lambda: len(two.front.requests) >= known + 3, "three checks")
    assert b"authorization" not in two.front.seen.lower() and gauges(two)["Backend"] == [1]


@pytest.mark.slow
def test_the_token_of_an_idle_fallback_stays_valid(two):
    """The role cannot log in a second time."""
    front = two.put_front_before_fallback()
    two.add_key()
    new_role(two, token_period="4s", secret_id_num_uses=1)
    start(two)
    wait_until(lambda: front.count("renew-self") >= 4, "two lifetimes of the token")
    two.front.become("killed")
    assert two.works() and front.count("/login") == 1


@pytest.mark.slow
def test_a_dead_fallback_shows_in_the_gauge_and_the_log(two):
    front = two.put_front_before_fallback()
    two.add_key()
    start(two)
    wait_until(lambda: gauges(two).get("Second") == [1], "readiness")
    front.become("killed")
    wait_until(lambda: gauges(two)["Second"] == [0] and two.lines('"Second" is not ready'), "the outage")
    front.become("well")
    wait_until(lambda: gauges(two)["Second"] == [1], "the return")
    two.admins[1]("key", "delete", two.key, "--yes")
    wait_until(lambda: gauges(two)["Second"] == [0] and two.lines("no usable copy of the key"), "the missing key")


@pytest.mark.slow
def test_a_fallback_that_denies_signatures_is_not_ready(two):
    front = two.put_front_before_fallback()
    two.add_key()
    start(two)
    wait_until(lambda: gauges(two).get("Second") == [1], "readiness")
    front.rewrite = lambda body, *response: (403, b'{"errors":["no"]}') if b"prehashed" in body else response
    two.front.become("killed")
    assert not two.works()
    wait_until(lambda: gauges(two)["Second"] == [0], "the refusal")
    front.rewrite = lambda body, *response: response
    wait_until(lambda: two.works() and gauges(two)["Second"] == [1], "the return")


@pytest.mark.slow
def test_a_retired_version_in_the_fallback_is_not_ready(two):
    two.add_key()
    start(two)
    wait_until(lambda: gauges(two).get("Second") == [1], "readiness")
    path = f"{two.second.settings.get('mount', 'transit')}/keys/{two.key}"
    two.second.server.ask("POST", f"{path}/config", {"min_encryption_version": 1})
    two.second.server.ask("POST", f"{path}/rotate")
    two.second.server.ask("POST", f"{path}/config", {"min_encryption_version": 2})
    wait_until(lambda: gauges(two)["Second"] == [0], "the retirement")


@pytest.mark.slow
def test_doctor_tries_a_rejected_role_once(two):
    front = two.put_front_before_fallback()
    two.add_key()
    new_role(two)
    two.credentials[1].write_text(f"{two.role_id}:wrong")
    report = two.kmsctl("doctor", "--key", two.key, code=4)
    assert 'cannot use the fallback "Second"' in report and "Lockout" in report
    assert front.count("/login") == 1


@pytest.mark.slow
def test_a_key_that_is_enabled_again_can_use_the_fallback(two):
    two.add_key()
    start(two, keep_ready_interval=1)
    assert two.works()
    refused = []
    two.front.rewrite = lambda body, *response: refused.append(1) or (403, b"no") if b"hash" in body else response
    assert not two.works()
    two.front.rewrite = lambda body, *response: response
    signatures = two.first.signatures()
    wait_until(lambda: two.first.signatures() > signatures, "the recheck")
    wait_for_checks(two.front)
    two.front.become("killed")
    assert refused and two.works()


@pytest.mark.slow
def test_workers_and_traffic_do_not_lock_a_role(two):
    front = two.put_front_before_fallback()
    two.add_key()
    role = new_role(two, token_ttl="2s", token_max_ttl="2s", secret_id_num_uses=1)
    start(two, workers=8)
    two.front.become("killed")
    with Traffic(two.port, two.clients, threads=8) as traffic:
        wait_until(lambda: gauges(two).get("Second") == [0] * 8, "the expiry")
        failures = len(traffic.failures())
        wait_until(lambda: len(traffic.failures()) > failures + 100, "refused handshakes")
    assert front.count("/login") <= 4
    result = two.nginx.test()
    assert 'the fallback "Second" cannot sign' in output_of(result)

    server = two.second.server
    server.ask("POST", role, {"secret_id_num_uses": 0, "token_ttl": "1h", "token_max_ttl": "1h"})
    two.credentials[1].write_text(f"{two.role_id}:{server.ask('POST', f'{role}/secret-id')['data']['secret_id']}")
    two.nginx.reload()
    assert two.works()


@pytest.mark.slow
def test_the_manual_unlocks_a_role(two):
    new_role(two)
    server = two.second.server

    def logs_in(secret: str) -> bool:
        return server.send("POST", "auth/approle/login", {"role_id": two.role_id, "secret_id": secret})[0] == 200

    secret = two.credentials[1].read_text().partition(":")[2]
    assert not any([logs_in("wrong") for _ in range(5)] + [logs_in(secret)])
    command = code_block("openbao.md", "/unlock/").replace("ROLE_ID", two.role_id)
    variables = {"BAO_ADDR": server.url, "BAO_CACERT": str(server.ca_file), "BAO_TOKEN": server.root}
    run("sh", "-ec", command, env=two.env | variables | {"PATH": f"{PROGRAM.parent}:/usr/bin:/bin"})
    assert logs_in(secret)
