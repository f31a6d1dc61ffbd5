"""A busy kmsd at the limit of its database: new audit records push out those that were archived ahead."""

import os
import sqlite3
from contextlib import closing, suppress

import pytest

from kmsd_checks.audit_archives import archives, make_signer, records, sign
from processes import wait_until

pytestmark = pytest.mark.slow

REMOVABLE = "SELECT ifnull((SELECT archived - removed FROM audit_link), 0)"


class Busy:
    def __init__(self, kms):
        self.kms = kms
        kms.arguments = ["--set", "audit.database_megabytes=64", "--set", "audit.archive_days=1"]
        kms.start()
        self.key = kms.make_app("app")
        self.connect()
        self.kid = make_signer(self.app)
        self.signatures = 0

    def connect(self):
        self.app = self.kms.connect(f"Basic {self.key}")

    def sign(self):
        sign(self.app, self.kid, 777)
        self.signatures += 777

    def sign_until_replacing(self):
        """The archiver itself removes whole thousands."""
        for _ in range(400):
            self.sign()
            (removable,) = self.kms.sql(REMOVABLE)
            if removable > 5000 and removable % 1000:
                return
        pytest.fail("no new record took the place of an archived one")

    def recorded(self, after_kill: bool = False) -> int:
        """Signatures in the archives and in the database, when none waits for its removal.

        A kill can leave a finished archive that the link does not name yet. The database still has those records.
        """
        self.kms.settle()
        wait_until(lambda: self.kms.sql(REMOVABLE)[0] == 0, "the removal of archived records")
        stored, archived = self.kms.sql(
            "SELECT count(*), (SELECT archived FROM audit_link) FROM audit WHERE record LIKE '% signed with %'"
        )
        paths = archives(self.kms.data)
        if after_kill:
            paths = [path for path in paths if path.name <= f"audit-{archived:012}.jsonl.gz"]
        return stored + sum(" signed with " in r["message"] for path in paths for r in records(path))


@pytest.fixture(scope="module")
def busy(new_module_kms):
    server = Busy(new_module_kms())
    yield server
    server.app.close()


def test_each_record_is_in_one_place_when_the_load_has_ended(busy):
    busy.sign_until_replacing()
    assert busy.recorded() == busy.signatures


def test_killed_meanwhile(busy):
    busy.sign_until_replacing()
    busy.kms.kill9()
    busy.app.close()
    assert busy.kms.sql(REMOVABLE)[0] > 0
    assert "all is well" in busy.kms.verify()
    busy.kms.start()
    busy.connect()
    assert busy.recorded(after_kill=True) == busy.signatures


def test_a_changed_link_removes_no_record_and_stops_no_signature(busy):
    busy.sign_until_replacing()
    assert busy.recorded() == busy.signatures
    with closing(sqlite3.connect(busy.kms.data / "kmsd.sqlite")) as database:
        with database:
            database.execute("UPDATE audit_link SET archived = archived + 500")
        for _ in range(5):
            busy.sign()
        with database:
            database.execute("UPDATE audit_link SET archived = archived - 500")
    assert busy.recorded() == busy.signatures
    assert "all is well" in busy.kms.verify()


def test_records_of_a_deleted_archive_do_not_stay(busy):
    busy.sign_until_replacing()
    for path in archives(busy.kms.data):
        with suppress(FileNotFoundError):
            os.utime(path, (1, 1))
    for _ in range(100):
        busy.sign()
        assert busy.kms.sql("SELECT removed >= deleted FROM audit_link")[0]
        if not path.exists():
            break
    assert not path.exists()
    assert busy.kms.sql("SELECT removed >= deleted FROM audit_link")[0]
    assert "all is well" in busy.kms.verify()
