"""`kmsd serve` applies its settings, and makes its checks before it serves. The Swift tests have the rules."""

import sqlite3
import time
from contextlib import closing

import pytest

from kmsd_api import basic
from kmsd_checks.authentic_rows import authentic_change
from processes import clean_environment, output_of, run

LONG_AGO = "20200101T000000Z"
KEYS = "/crypto/v1/keys"
LOGIN = "/sys/v1/session/auth"
SIGN = ("POST", "/crypto/v1/sign", {"key": {"name": "key"}, "hash_alg": "SHA256", "data": "AAAA"})


@pytest.fixture(scope="module")
def stopped(new_module_kms):
    """A data directory with an app, its key, and a key whose deletion is overdue."""
    kms = new_module_kms()
    kms.start()
    kms.app = f"Basic {kms.make_app('app')}"
    with closing(kms.connect(kms.app)) as app:
        for name in ("key", "overdue"):
            body = {"name": name, "obj_type": "EC", "elliptic_curve": "NistP256"}
            kms.overdue = app.expect(201, "POST", KEYS, body).json()["kid"]
        app.expect(200, "POST", f"{KEYS}/{kms.overdue}/scheduled_deletion")
    kms.stop()
    return kms


def make_overdue(kms):
    with authentic_change(kms.data) as db:
        change = f"json_set(attributes, '$.scheduled_deletion.date', '{LONG_AGO}')"
        db.execute(f"UPDATE sobject SET attributes = {change} WHERE name GLOB 'overdue*'")


@pytest.fixture
def serve(stopped):
    def start(*settings: str):
        stopped.arguments = [f"--set={setting}" for setting in settings]
        make_overdue(stopped)
        stopped.start()
        return stopped

    yield start
    stopped.stop()


def test_a_start_keeps_an_overdue_key_and_refuses_shared_data(serve):
    kms = serve()
    with closing(kms.connect(kms.app)) as app, closing(kms.connect()) as stranger:
        overdue = app.expect(200, "GET", f"{KEYS}/{kms.overdue}?show_deleted=true").json()
        assert overdue["scheduled_deletion"]["date"] > "2021"
        stranger.expect(401, "GET", "/metrics")
        stranger.expect(200, "GET", "/console/")
    # The port is taken too, so a kmsd that misses these checks still exits.
    second = (kms.program, "serve", "--data", kms.data, "--listen", f"127.0.0.1:{kms.port}")
    for mode, words in ((0o750, "accessible to other users"), (0o700, "another kmsd is already running")):
        kms.data.chmod(mode)
        assert words in output_of(run(*second, env=clean_environment(), check=False))


def test_a_standby_signs_and_changes_nothing(serve):
    kms = serve("standby=true")
    password = {"current_password": kms.password, "new_password": "another long password"}
    with closing(kms.connect(kms.app)) as app, closing(kms.admin_session()) as admin:
        app.expect(200, *SIGN)
        assert app.expect(200, "GET", "/sys/v1/backup").json()["standby"]
        assert "standby" in app.expect(403, "DELETE", f"{KEYS}/{kms.overdue}").text
        assert "standby" in admin.expect(403, "POST", "/sys/v1/users/change_password", password).text
    make_overdue(kms)
    # A primary looks for due deletions every second.
    time.sleep(2.5)
    with closing(sqlite3.connect(kms.data / "kmsd.sqlite")) as db:
        assert LONG_AGO in db.execute("SELECT attributes FROM sobject WHERE name GLOB 'overdue*'").fetchone()[0]


def test_settings_reach_the_server(serve):
    limits = ("body_bytes=2048", "header_field_bytes=1024", "header_count=20", "login_failures=1")
    kms = serve("console.enabled=false", "audit.flush=true", *(f"limits.{limit}" for limit in limits))
    with closing(kms.connect(kms.app)) as app:
        app.expect(200, *SIGN)
        # `kms.sql` would wait for the record.
        with closing(sqlite3.connect(f"file:{kms.data / 'kmsd.sqlite'}?mode=ro", uri=True)) as db:
            assert "signed with" in db.execute("SELECT record FROM audit ORDER BY sequence DESC").fetchone()[0]
        app.expect(404, "GET", "/console/")
        app.expect(400, "POST", "/crypto/v1/sign", b" " * 2048)
        app.expect(413, "POST", "/crypto/v1/sign", b" " * 2049)
    for headers in ({"X": "y" * 2000}, {f"X{number}": "y" for number in range(30)}):
        with closing(kms.connect()) as client:
            assert client.ask("GET", "/sys/v1/version", headers=headers).status == 400
    with closing(kms.connect(basic("00000000-0000-0000-0000-000000000000:guess"))) as guesser:
        # Each failure doubles the delay, so a slow machine needs more attempts. The default limit allows five.
        assert 429 in (guesser.ask("POST", LOGIN).status for _ in range(5))
