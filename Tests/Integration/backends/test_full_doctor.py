"""`kmsctl doctor --full` passes with each KMS, finds planted faults, and writes a report without names."""

import json
import math
import re
import time
from pathlib import Path

import pytest
from any_backend import environment
from managed import Manager, full_access, kind

from processes import output_of, run
from services.azure_identity import TENANT, Principal, Response, encode
from services.azure_key_vault import generate
from services.dsm_proxy import DSMProxy

pytestmark = pytest.mark.slow

azure = pytest.mark.parametrize("backend", ["azure"], indirect=True)


@pytest.fixture
def doctor(binaries, backend, tmp_path):
    (tmp_path / "kms.so").symlink_to(binaries.module.with_name("libkms_openssl.so"))
    admin = Manager(binaries, backend, tmp_path / "admin")
    env = admin.env | {"OPENSSL_MODULES": str(tmp_path), "KMS_PKCS11_MODULE": str(binaries.module)}

    def doctor(*options, fails=False):
        result = run(binaries.kmsctl, "doctor", "--full", "--json", "--slot=Backend", *options, env=env, check=False)
        steps = json.loads(result.stdout)["steps"]
        assert bool(result.returncode) == fails, (
            [step for step in steps if step["state"] == "failed"],
            output_of(result),
        )
        return steps

    doctor.keys = lambda: {(key["kid"], key["enabled"]) for key in admin.json("key", "list")}
    return doctor


def test_it_passes_and_its_report_names_nothing(doctor, backend, tmp_path):
    for type in ("rsa", "p256"):
        backend.make_key(type, f"merger-{type}")
    before, report = doctor.keys(), tmp_path / "report.json"
    passed = [step["step"] for step in doctor("--report", report) if step["state"] == "ok"]
    assert [passed.count(name) for name in ("token", "paging", "refusal", "handshake")] == [1, 1, 2, 4]
    assert passed.count("mechanism") >= 6 and doctor.keys() == before
    text = report.read_text()
    private = [
        "merger",
        "localhost",
        "127.0.0.1",
        "projects/",
        "shop",
        "arn:",
        "000000000000",
        TENANT,
        "Backend",
        "/tmp",
    ]
    private += [full_access(backend)["api_key"][-12:], *(kid for kid, _ in before)]
    assert [word for word in private if word in text] == [] and not re.search(r"[\w+/=-]{40}", text)
    assert len({exchange["status"] for exchange in json.loads(text)["exchanges"]}) > 1


def test_scratch_keys(doctor, backend, public_keys):
    before = doctor.keys()
    steps = [step for step in doctor("--scratch", "trial") if step["step"] == "scratch"]
    skipped = {"aws": ["rotate"], "vault": ["disable and enable"]}.get(kind(backend), [])
    # A KMS that stores certificates also gets a fleet's steps.
    count = {"fortanix": 10, "openbao": 9, "vault": 9}.get(kind(backend), 7)
    assert len(steps) == count and [step["subject"] for step in steps if step["state"] != "ok"] == skipped
    assert "was not touched" in doctor("--scratch", "p256", fails=True)[-1]["detail"]
    # The clouds keep the names of deleted keys.
    doctor("--key=p256", "--scratch", "trial")
    assert doctor.keys() == before


@pytest.mark.parametrize("backend", ["google"], indirect=True)
def test_a_late_stop_at_google_is_awaited_and_then_only_a_warning(doctor, backend, public_keys, monkeypatch):
    def warnings(late_signatures: float, *options) -> list[dict]:
        monkeypatch.setattr(backend.server.ring, "late_signatures", late_signatures)
        steps = doctor("--key=p256", "--scratch=late", *options)
        return [step for step in steps if step["step"] == "scratch" and step["state"] != "ok"]

    assert warnings(2) == []
    late = warnings(math.inf, "--timeout=2")
    assert [step["subject"] for step in late] == ["disable and enable", "delete", "delete"]
    assert all("still signs after 6 s" in step["detail"] for step in late)


@pytest.mark.parametrize("backend", ["fortanix"], indirect=True)
def test_it_stays_within_the_api_of_dsm(doctor, backend, public_keys, tmp_path):
    with DSMProxy(backend.server) as proxy:
        environment(backend, tmp_path / "admin", api_key=backend.pin, api_endpoint=proxy.url)
        assert str(proxy.port) in str(doctor("--scratch=dsm")) and proxy.violations == []


def fault(name: str, vault, call):
    algorithm = call.fields.get("alg")
    match name:
        case "one hash is refused" if algorithm == "RS384":
            return Response(400)
        case "one hash is wrong" if algorithm == "PS512":
            return Response(200, {"value": encode(bytes(256))})
        case "the second login fails" if "login-check" in call.path and len(vault.api.matching("login-check")) == 3:
            return Response(401)
        case "a list ends early" if call.query.get("maxresults") == "1":
            return Response(200, {"value": []})
        case "a page repeats" if call.query.get("maxresults") == "1":
            call.query.pop("$skiptoken", None)
        case "a missing key is a server error" if "kms-doctor" in call.path:
            return Response(500)
        case "any token works" if "authorization" in call.headers:
            call.headers["authorization"] = f"Bearer {vault.issue(Principal(['*']), vault.resource, 60)}"
        case "a disabled key signs" if call.method == "PATCH":
            call.body = b"{}"
        case "an import makes another key" if call.method == "PUT":
            return Response(200, vault.add(call.path.split("/")[2], generate("P-256")).bundle(vault.url))
        case "a deleted key signs" if call.method == "DELETE":
            return Response(200, {})


FAULTS = {
    "one hash is refused": "mechanism",
    "one hash is wrong": "mechanism",
    "the second login fails": "token",
    "a list ends early": "paging",
    "a page repeats": "paging",
    "a missing key is a server error": "refusal",
    "any token works": "refusal",
    "a disabled key signs": "scratch",
    "an import makes another key": "scratch",
    "a deleted key signs": "scratch",
}


@azure
@pytest.mark.parametrize("name", FAULTS)
def test_it_finds_a_planted_fault(doctor, backend, public_keys, name, monkeypatch):
    backend.server.api.calls.clear()
    monkeypatch.setattr(backend.server.api, "intercept", lambda call: fault(name, backend.server, call))
    steps = doctor("--key=rsa", "--timeout=3", f"--scratch=t{time.time_ns()}", fails=True)
    assert {step["step"] for step in steps if step["state"] == "failed"} == {FAULTS[name]}


@pytest.mark.parametrize("backend", ["azure", "google"], indirect=True)
def test_the_refusals_of_reports_are_replayed(doctor, backend, public_keys, tmp_path, monkeypatch):
    """It takes a fresh report, and those that users have sent for the folder `reports`."""
    doctor("--key=p256", "--report", own := tmp_path / "report.json")
    for file in [own, *Path(__file__).with_name("reports").glob(f"{kind(backend)}-*.json")]:
        last = {one["step"]: (one["status"], one.get("body", b"")) for one in json.loads(file.read_text())["exchanges"]}
        replayed = set()

        def replay(call, _=None, last=last, replayed=replayed):
            step = "bad credential" if "invalid" in call.headers.get("authorization", "") else "missing key"
            if step == "missing key" and "kms-doctor" not in call.path:
                return None
            replayed.add(step)
            return Response(*last[step]) if kind(backend) == "azure" else last[step]

        monkeypatch.setattr(backend.server.api, "intercept" if kind(backend) == "azure" else "tamper", replay)
        doctor("--key=p256")
        assert len(replayed) == 2
