"""A site survives the loss of its KMS. kmsd and OpenBao are real, AWS is an emulator, and Google a mock."""

import os
import re
import signal

import pytest
from managed import kind
from two_slots import running, two  # noqa: F401

from certificates import HOST
from clients.tls_client import Traffic, handshakes
from module_host import ModuleHost
from pages import blocks, page_file
from processes import clean_environment, output_of, run, wait_until
from services.aws_kms import NO_METADATA
from tls_material import written

PAIRS = ["fortanix-openbao", *(pytest.param(pair, marks=pytest.mark.slow) for pair in ("openbao-fortanix", "aws-aws"))]
each_pair = pytest.mark.parametrize("two", PAIRS, indirect=True)


@each_pair
@pytest.mark.parametrize("rounds", [1, pytest.param(20, marks=[pytest.mark.slow, pytest.mark.soak])])
@pytest.mark.slow
def test_outages_under_constant_handshakes(two, rounds, bound):
    two.add_key("rsa", copy="-copy")
    two.start()
    server, before = two.first.server, two.second.signatures()
    with Traffic(two.port, two.clients, threads=4, pause=0.02) as traffic:

        def serve():
            enough = len(traffic.visits) + 60
            wait_until(lambda: len(traffic.visits) > enough, "more handshakes")

        for state in ("killed", "hanging", "throttling") * rounds:
            serve()
            assert two.second.signatures() == before
            two.front.become(state)
            # The emulator would lose its keys.
            if state == "killed" and kind(two.first) != "aws":
                server.kill9() if kind(two.first) == "fortanix" else server._service.stop(signal.SIGKILL)
                server.start()
            serve()
            two.recover()
            serve()
            assert two.second.signatures() > before
            before = two.second.signatures()
    assert [visit for visit in traffic.visits if visit.error] == []
    assert 0 < two.lines("switches to its fallback") <= 3 * rounds
    assert two.second.pin == two.first.pin or two.second.pin[-20:].encode() not in two.front.seen
    print(f"{len(traffic.visits)} handshakes, the longest {max(visit.seconds for visit in traffic.visits):.2f} s")
    bound(sum(visit.seconds > 0.5 for visit in traffic.visits), 4 * rounds + 1, "delayed handshakes")
    bound(max(visit.seconds for visit in traffic.visits), 2.3, "seconds for a handshake")


@pytest.mark.slow
@each_pair
@pytest.mark.parametrize("state", ["killed", pytest.param("hanging", marks=pytest.mark.slow)])
def test_start_and_reload_during_an_outage(two, state):
    two.add_key()
    two.configure(retry_timeout_millis=4000)
    two.credentials[1].write_text(two.second.pin[:-8] + "AAAAAAAA" if kind(two.second) != "aws" else two.second.pin)
    two.front.become(state)
    two.start()
    two.credentials[1].write_text(two.second.pin)
    two.nginx.reload(by_signal=True)
    assert [visit for visit in handshakes(40, two.port, two.clients) if visit.error] == []
    two.recover()
    before = two.second.signatures()
    assert two.works() and two.second.signatures() == before


@pytest.mark.slow
def test_a_reload_with_a_wrong_credential_keeps_the_fallback(two):
    two.add_key()
    two.start()
    two.front.become("killed")
    two.credentials[1].write_text(two.second.pin[:-8] + "AAAAAAAA")
    os.kill(two.nginx.master(), signal.SIGHUP)
    wait_until(lambda: two.lines('the new credential of the fallback "Second"'), "the refusal")
    assert two.works()
    assert 'cannot use the fallback "Second"' in two.doctor(code=3)


@pytest.mark.slow
def test_disabling_a_key_names_its_copy(two):
    two.add_key()
    assert 'the fallback "Second" has its own copy' in two.kmsctl("key", "disable", two.key, "--slot=Backend")


@pytest.mark.slow
def test_keys_that_a_worker_has_not_looked_up(two):
    names = [f"s{number:02}.test" for number in range(12)]
    for name in names:
        two.add_key(name=name)
    two.start()
    two.front.become("hanging")
    assert all(two.served(name) for name in reversed(names))
    two.recover()
    wait_until(lambda: all(two.uses_kms(name) for name in names), "the return of each key")


@each_pair
@pytest.mark.parametrize(
    ("change", "during_outage"),
    [
        ("disable", False),
        ("delete", True),
        pytest.param("disable", True, marks=pytest.mark.slow),
        pytest.param("delete", False, marks=pytest.mark.slow),
    ],
)
def test_a_refusal_is_final(two, change, during_outage):
    two.add_key()
    two.start()
    two.front.become("killed")
    assert two.works()
    if during_outage:
        two.admins[0]("key", change, two.key, "--yes")
    two.recover()
    before = two.second.signatures()
    if not during_outage:
        # `recover` waits until the fallback stops signing, so it would hide signatures that follow a refusal.
        two.admins[0]("key", change, two.key, "--yes")
    assert not two.works() and two.second.signatures() == before
    two.front.become("killed")
    assert not two.works()
    two.recover()
    two.nginx.reload()
    assert not two.works()
    two.front.become("killed")
    assert not two.works() and two.second.signatures() == before


@pytest.mark.slow
def test_a_rejected_credential_is_final_even_when_kmsd_throttles_it(two):
    two.kms.run_kmsctl("app", "create", two.name, "--group", "web=SIGN")
    two.kms.run_kmsctl("app", "show-key", two.name, "--output", two.credentials[0])
    two.add_key()
    two.start()
    before = two.second.signatures()
    two.kms.run_kmsctl("app", "reset-key", two.name)
    login = ("POST", "/sys/v1/session/auth", None, f"Basic {two.credentials[0].read_text().strip()}")
    wait_until(lambda: two.kms.send(*login)[0] == 429, "the throttling")
    assert not two.works() and two.second.signatures() == before


@pytest.mark.slow
def test_another_key_with_the_same_name_is_never_used(two):
    two.add_key()
    two.start()
    assert "makes the same signatures" in two.doctor()
    two.front.become("killed")
    assert two.works()
    two.admins[1]("key", "delete", two.key, "--yes", *(["--now"] if two.admins[1].kind == "openbao" else []))
    two.admins[1].generate(two.key)
    assert not two.works() and two.lines("does not match this key") == 1
    before = two.second.signatures()
    assert not two.works() and two.second.signatures() == before
    two.recover()
    assert "has no usable key" in two.doctor(code=5)


@pytest.mark.slow
@pytest.mark.parametrize("two", ["fortanix-google"], indirect=True)
def test_doctor_fails_for_a_fixed_padding(two):
    two.add_key("rsa")
    two.start()
    assert "allows only PSS with SHA256" in two.doctor(code=1)


@pytest.mark.slow
def test_a_rotation_that_leaves_the_fallback_behind(two, pebble):
    two.add_key()
    two.start()
    two.adopt(*two.renewal(pebble))
    assert two("sync") == ""
    first = two.served()
    two.admins[0]("key", "rotate", two.key, "--yes")
    assert 'the fallback "Second" has no' in two("sync", code=5) and two.served() != first
    assert "has no usable key" in two.doctor(code=5)
    renew = ("cert", "renew", two.key, "--slot=Backend", f"--state={two.folder}/acme", f"--domain={HOST}")
    chain = f"--chain-file={two.root}/kms/{two.sites()[0]['name']}.crt"
    assert "fallback" in two.kmsctl(*renew, chain, "--", f"--server=https://127.0.0.1:{pebble.port}/dir", code=5)


def test_a_threaded_program_and_the_counter(two, binaries):
    two.add_key()
    two.settings.write_text(two.settings.read_text() + f'[log]\ncounters_dir = "{two.folder}"\n')
    with ModuleHost(binaries.module, two.env, two.folder / "host.log") as host:
        host.login()
        (key,) = host.find(label=two.key, kind=3)
        two.front.become("killed")
        host.sign_in_threads(key=key, count=5)
        (file,) = two.folder.glob("*.prom")
        assert re.search(r'fallback_signatures_total\{.*"Backend".*\} +0*5\n', file.read_text())
        two.front.become("well")
        wait_until(lambda: "is back" in host.log(), "the return")


def check(binaries, tmp_path, text: str):
    file = written(tmp_path / "conf", text.encode())
    os.chmod(file, 0o600)
    return run(binaries.kmsctl, "config", "check", file, env=clean_environment(**NO_METADATA), check=False)


@pytest.mark.slow
def test_the_examples_of_the_manual(binaries, two, tmp_path):
    examples = [block.text for block in blocks(page_file("failover.md")) if block.section == "Fallback"]
    assert len(examples) == 2
    for text in examples:
        text = re.sub(r"/etc/kms-pkcs11/\w+-key", str(two.credentials[0]), text).replace(
            "/etc/kms-pkcs11", str(tmp_path)
        )
        assert (result := check(binaries, tmp_path, text)).returncode == 0, output_of(result)
