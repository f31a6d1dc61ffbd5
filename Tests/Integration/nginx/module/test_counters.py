"""The counter files of NGINX's workers are current as soon as a handshake has ended."""

import json
import re
import shutil
from collections import Counter

import pytest

from clients.tls_client import handshakes
from kms import P256_KEY
from processes import run, wait_until

pytestmark = pytest.mark.slow


@pytest.fixture
def folder(nginx):
    folder = nginx.directory / "counters"
    folder.mkdir()
    shutil.chown(folder, "nobody")
    nginx.configure_kms(**{"log.counters_dir": str(folder)})
    return folder


def totals(folder) -> Counter:
    found = Counter()
    for file in folder.glob("*.prom"):
        for name, value in re.findall(r"(?m)^kms_pkcs11_(\w+)_total\{.*\} +(\d+)$", file.read_text()):
            found[name] += int(value)
    return found


def successes(count: int, nginx, contexts) -> int:
    return sum(not visit.error for visit in handshakes(count, nginx.port, contexts))


@pytest.mark.parametrize("pauses", [True, False], ids=["non-blocking", "blocking"])
def test_counters_are_current_after_an_outage(binaries, nginx, kms, folder, contexts, pauses):
    if not pauses:
        nginx.module = None
    nginx.configure_kms(retry_timeout_millis=500, **{"log.counters_dir": str(folder)})
    nginx.serve(nginx.site(), engine="" if pauses else "kms")
    wait_until(lambda: successes(1, nginx, contexts), "the login")
    start = totals(folder)
    for _ in range(20):
        wait_until(lambda: successes(1, nginx, contexts), "a handshake")
    good = totals(folder) - start
    assert good["requests"] - good["failures"] == 20
    kms.stop()
    try:
        # Concurrent signatures would share a request.
        assert not any(successes(1, nginx, contexts) for _ in range(5))
    finally:
        kms.start()
    end = totals(folder)
    failed = end - start - good
    assert (failed["requests"], failed["failures"], failed["sign_errors"]) == (5, 5, 5)
    doctor = run(binaries.kmsctl, "doctor", "--json", "--key", P256_KEY, env=nginx.environment, check=False)
    (step,) = (step for step in json.loads(doctor.stdout)["steps"] if step["step"] == "counters")
    assert f"requests {end['requests']}, failures {end['failures']}," in step["detail"]


def test_a_disabled_key_is_counted(nginx, kms, folder, contexts):
    nginx.serve(nginx.site())
    assert successes(1, nginx, contexts) == 1
    assert totals(folder)["sign_errors"] == 0
    path = "/crypto/v1/keys/" + kms.ask("POST", "/crypto/v1/keys/info", {"name": P256_KEY})["kid"]
    kms.ask("PATCH", path, {"enabled": False})
    try:
        for _ in range(5):
            before = totals(folder)["sign_errors"]
            assert successes(1, nginx, contexts) == 0
            assert totals(folder)["sign_errors"] > before
    finally:
        kms.ask("PATCH", path, {"enabled": True})


# Reading a worker's descriptors needs CAP_SYS_PTRACE.
def test_the_file_is_updated_in_place_and_survives_a_cleanup(nginx, folder, contexts):
    nginx.serve(nginx.site())
    assert successes(1, nginx, contexts) == 1
    (worker,) = nginx.workers()
    file = folder / f"kms-pkcs11-{worker}.prom"
    with file.open() as opened:
        assert successes(20, nginx, contexts) == 20
        assert opened.read() == file.read_text()
    for clean_up in (file.unlink, lambda: file.write_text("")):
        before = totals(folder)["requests"]
        clean_up()
        assert successes(1, nginx, contexts) == 1
        assert totals(folder)["requests"] == before + 1
    assert [target for target in nginx.descriptors() if ".prom" in target] == [str(file)]
