# SPDX-License-Identifier: Apache-2.0
"""Programs use a key that needs two approvals."""

import hashlib
from pathlib import Path

import pytest

from clients.quorum import SETTINGS, Quorum
from kmsd_checks.verification import verify_message
from module_host import PRIVATE, ModuleHost
from processes import output_of, run

MESSAGE = b"release 1.0"
DIGEST = "SHA256 " + hashlib.sha256(MESSAGE).hexdigest()


@pytest.fixture(scope="module")
def people(kms):
    return Quorum(kms)


@pytest.fixture
def pair(own, people, tmp_path):
    pair = own.generate_pair("EC:prime256v1", tmp_path.name, "01")
    people.guard(own.token.pin)
    return pair


def configure(own, text: str):
    with Path(own.env["KMS_PKCS11_CONF"]).open("a") as settings:
        settings.write(text)


def sign(own):
    files = ("--input-file", own.file("message", MESSAGE), "--output-file", own.directory / "signature")
    return own.login("--sign", "-m", "ECDSA-SHA256", "--signature-format", "openssl", "--id", "01", *files, check=False)


def test_one_approval_signs_one_digest_once(kms, own, people, pair):
    configure(own, SETTINGS.format(300))
    before = kms.signatures()
    for count in (1, 2):
        with people.waiting(lambda: sign(own)) as (program, request):
            assert request["digest"] == DIGEST and pair.label in request["names"].values()
            people.vote(request, "approve")
            assert not program.done()
            people.people[1].ask("POST", f"/sys/v1/approval_requests/{request['request_id']}/approve")
        result = program.result()
        assert result.returncode == 0, output_of(result)
        assert (
            f"{DIGEST}. Each approver runs: kmsctl approval approve {request['request_id']}" in result.stderr.decode()
        )
        verify_message(pair.public_key, "sha256", own.directory / "message", own.directory / "signature")
        assert kms.signatures() == before + count
    records = kms.run_kmsctl("audit", "--no-routine").stdout.decode()
    assert sum(DIGEST in line and " approved " in line for line in records.splitlines()) >= 4


def test_a_denial_is_shown_although_the_log_is_a_file(own, people, pair, tmp_path):
    configure(own, SETTINGS.format(300) + f'[log]\nfile = "{tmp_path}/module.log"\n')
    with people.waiting(lambda: sign(own)) as (program, request):
        people.vote(request, "approve", "deny")
    text = output_of(program.result())
    assert "waiting up to 300 s" in text and "was denied" in text and "(0x200)" in text


def test_doctor_accepts_a_key_that_waits(kms, own, pair):
    configure(own, SETTINGS.format(1))
    key_file = own.file("key", own.token.pin.encode())
    key_file.chmod(0o600)
    assert "signs only after an approval" in output_of(
        run(kms.binaries.kmsctl, "doctor", "--api-key-file", key_file, env=own.env)
    )


def test_a_timeout_withdraws_the_request(own, people, pair):
    configure(own, SETTINGS.format(1))
    text = output_of(sign(own))
    assert "was not approved within 1 s, and is withdrawn" in text and "max_wait_for_secs" in text
    assert not people.pending()


def test_the_refusal_names_the_setting(own, people, pair):
    advice = output_of(sign(own)).partition("wait for it, set ")[2].partition(".\n")[0]
    assert not people.pending()
    configure(own, advice + "\nquorum_approval.wait_for_quorum_approval.poll_interval_secs = 1\n")
    assert people.approved(lambda: sign(own)).returncode == 0


def test_a_fork_during_the_wait_hangs_nobody(own, people, pair, tmp_path):
    configure(own, SETTINGS.format(300))
    with ModuleHost(own.module, own.env, tmp_path / "log") as host:
        host.login(pin=own.token.pin)
        (key,) = host.find(label=pair.label, kind=PRIVATE)
        host.start_signature(key=key)
        request = people.next_request()
        child = host.fork()
        assert host.tell(child=child, name="find", label=pair.label, kind=PRIVATE) == [key]
        host.tell(child=child, name="finalise")
        host.dismiss(child=child)
        people.vote(request, "approve", "approve")
        assert len(bytes.fromhex(host.finish_signature())) == 64
