"""The first start on the data of 0.5.0 and 0.6.0: its backup, the rows' MACs, and the removal of key or link."""

import base64
import os
import shutil
import signal
import sqlite3
from contextlib import closing

import pytest
from recorded_kmsd import backup_folder, key_folder, restored_kmsd, serving, unpacked

from kmsd_checks.small_disk import FaultyDisk
from processes import clean_environment, output_of, run

WITH_KEY, WITH_LINK = "format-6-b82171b2", "format-7-8ca51352"


def uses(kms, facts):
    return [kms.send("POST", path, body, f"Basic {facts['api_key']}")[0] for path, body, _ in facts["uses"]]


@pytest.mark.parametrize("release", [WITH_LINK], indirect=True)
def test_the_first_start_removes_the_link(old, facts):
    assert (old.data / "master.key").is_symlink()
    with serving(old):
        assert list(old.data.glob("master.key*")) == [] and set(uses(old, facts)) == {200}
    assert "removed the link" in old.log.read_text() and old.master_key_file.read_text() == facts["master_key"]


@pytest.mark.parametrize("release", [WITH_KEY, WITH_LINK], indirect=True)
@pytest.mark.parametrize("stride", [23, pytest.param(1, marks=pytest.mark.slow)])
def test_the_next_start_finishes_a_killed_one(binaries, old, release, facts, tmp_path, stride):
    disk = FaultyDisk(tmp_path, old.data)
    # An address that is not this machine's ends a start that was not killed.
    serve = (old.program, "serve", "--data", old.data, "--listen", "192.0.2.1:8443")
    number = 0
    while True:
        number += stride
        for folder in tmp_path.glob("data*"):
            shutil.rmtree(folder)
        restored_kmsd(binaries, release, tmp_path)
        result = run(*serve, env=clean_environment(**disk.environment, FAULTY_DISK_KILL=str(number)), check=False)
        old.start()
        try:
            assert set(uses(old, facts)) == {200}
        finally:
            old.stop()
        assert old.verify().endswith("all is well")
        assert not os.path.lexists(old.data / "master.key")
        assert (key_folder(old) / "master.key").read_text() == facts["master_key"]
        assert any(backup_folder(old).glob("kmsd-*Z"))
        if result.returncode != -signal.SIGKILL:
            break
    assert result.returncode == 69 and number > 3 * stride, output_of(result)


@pytest.mark.parametrize("release", [WITH_KEY], indirect=True)
def test_a_restore_repeats_what_that_release_has_revoked(old, release, facts, tmp_path):
    backup = tmp_path / "backup"
    backup.write_bytes(unpacked(release / "backup.gz.base64"))
    app = base64.b64decode(facts["api_key"]).decode().partition(":")[0]
    with closing(sqlite3.connect(old.data / "kmsd.sqlite")) as database, database:
        database.execute("PRAGMA foreign_keys = ON")
        database.execute("DELETE FROM app WHERE app_id = ?", [app])
    old.start()
    old.stop()
    assert ": deleted" in output_of(run(old.program, "restore", "--replace", "--data", old.data, backup))
    old.start()
    try:
        assert set(uses(old, facts)) - {429} == {401}
    finally:
        old.stop()
