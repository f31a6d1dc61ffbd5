"""The KMS's disk fills up under TLS handshakes: it is announced, and one command makes room while kmsd runs."""

import json
import os
import re
import sqlite3
import urllib.error
import urllib.request
from contextlib import closing

import pytest

from clients.tls_client import Traffic, both_versions
from kms import KMS, P256_KEY
from kmsd_checks.audit_archives import archive_log, archives, records, sign
from kmsd_checks.small_disk import SmallDisk, wait_for_reserve
from processes import free_port, output_of, run, wait_until, wait_until_settled
from services.web_server import ec_by_label, recipe, rsa_by_label

pytestmark = pytest.mark.slow


class Caller:
    """What `sign` wants, for this kind of KMS."""

    def __init__(self, kms: KMS):
        self.kms = kms

    def expect(self, status: int, method: str, path: str, body):
        answer = self.kms.read(method, path, body, f"Basic {self.kms.api_key}")

        class Answer:
            @staticmethod
            def json():
                return json.loads(answer)

        return Answer


@pytest.fixture
def disk(tmp_path):
    with SmallDisk(tmp_path / "disk", 64) as disk:
        yield disk


@pytest.fixture
def kms(binaries, authority, disk, tmp_path):
    server = KMS(binaries, tmp_path / "kms")
    server.data = disk.directory / "data"
    server.ca_file = server.data / "ca.pem"
    server.metrics_port = free_port()
    server.arguments = ["--metrics-listen", f"127.0.0.1:{server.metrics_port}"]
    server.initialize()
    yield server
    server.stop()


def ready(kms) -> tuple[int, str]:
    try:
        with urllib.request.urlopen(f"http://127.0.0.1:{kms.metrics_port}/sys/v1/health/ready", timeout=30) as answer:
            return answer.status, ""
    except urllib.error.HTTPError as error:
        return error.code, error.read().decode()


def recorded_signatures(kms) -> int:
    """In the database and in archives."""
    wait_until_settled(kms.data)
    with closing(sqlite3.connect(f"file:{kms.data / 'kmsd.sqlite'}?mode=ro", uri=True)) as database:
        (count,) = database.execute("SELECT count(*) FROM audit WHERE record LIKE '% signed with %'").fetchone()
    return count + sum(" signed with " in record["message"] for path in archives(kms.data) for record in records(path))


def test_archiving_says_when_it_is_not_enough(disk, kms):
    """Another program has filled the disk, and the log is short."""
    kms.start()
    wait_for_reserve(kms.data)
    assert "not enough" not in archive_log(kms)
    disk.fill()
    wait_until(lambda: ready(kms)[0] == 503, "the outage")
    (lack,) = re.findall(r"^not enough: +signing resumes when (\d+) MB more are free", archive_log(kms), re.MULTILINE)
    assert 4 <= int(lack) <= 6 and ready(kms)[0] == 503
    filler = disk.directory / "filler"
    # One more for what kmsd writes meanwhile.
    os.truncate(filler, filler.stat().st_size - (int(lack) + 1) * 1_000_000)
    wait_until(lambda: ready(kms)[0] == 204, "readiness")


def test_the_reserve_is_deleted_to_make_room(disk, kms):
    kms.start()
    reserve = kms.data / "reserve"
    wait_for_reserve(kms.data)
    disk.fill()
    wait_until(lambda: ready(kms)[0] == 503, "the outage")
    reserve.unlink()
    disk.free()
    wait_until(lambda: ready(kms)[0] == 204, "readiness")
    assert reserve.stat().st_size > 0


@pytest.mark.parametrize("can_shrink", [True, False], ids=["new database", "database of an older kmsd"])
def test_full_disk_under_handshakes(binaries, authority, disk, kms, tmp_path, can_shrink):
    if not can_shrink:
        with closing(sqlite3.connect(kms.data / "kmsd.sqlite")) as database:
            database.execute("PRAGMA journal_mode = DELETE")
            database.execute("PRAGMA auto_vacuum = NONE")
            database.execute("VACUUM")
    kms.start()
    kms.populate(authority)
    before = 15_000
    sign(Caller(kms), kms.json("key", "show", P256_KEY)["kid"], before)
    nginx = recipe(binaries, kms, tmp_path)
    nginx.configure(rsa=rsa_by_label(kms), ec=ec_by_label(kms))
    nginx.start()
    try:
        with Traffic(nginx.port, both_versions(authority.certificate), pause=0.01) as traffic:
            wait_until(lambda: len(traffic.successes()) > 20, f"handshakes\n{nginx.error_log()}")
            disk.leave(5 << 20)
            wait_until(lambda: "nearly full" in kms.log.read_text(), "the announcement")
            assert ready(kms)[0] == 204 and traffic.failures() == []

            disk.fill()
            wait_until(lambda: len(traffic.failures()) > 5, "refused handshakes")
            assert ready(kms) == (503, "The disk that holds the data directory is full; nothing was stored")
            wait_until(lambda: "or run kmsd archive-log" in kms.log.read_text(), "the remedy in the log")
            kms.run_kmsctl("login", "--user", kms.admin, "--password-file", kms.password_file)
            assert "logged in" in kms.run_kmsctl("audit", "--limit", "5").stdout.decode()
            assert "`kmsd archive-log`" in output_of(kms.run_kmsctl("group", "create", "new", check=False))

            print(archive_log(kms))
            wait_until(lambda: ready(kms)[0] == 204, f"readiness\n{kms.log.read_text()[-2000:]}")
            successes = len(traffic.successes())
            wait_until(lambda: len(traffic.successes()) > successes + 50, f"handshakes\n{nginx.error_log()[-2000:]}")
    finally:
        nginx.stop()
    assert recorded_signatures(kms) >= before + len(traffic.successes())
    assert output_of(run(binaries.kmsd, "verify", "--data", kms.data)).strip().endswith("all is well")
