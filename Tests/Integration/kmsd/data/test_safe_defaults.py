"""A kmsd that nobody has set up backs itself up, and stops on an edit. The Swift tests have the rules."""

import shutil
import sqlite3
from contextlib import closing

import pytest

from kms import running_kms
from processes import output_of, run, wait_until


@pytest.fixture
def kms(binaries, tmp_path):
    with running_kms(binaries, tmp_path / "kms") as kms:
        kms.run_kmsctl("group", "create", "web")
        kms.run_kmsctl("key", "generate", "www", "--type", "ec", "--group", "web")
        yield kms


def kinds(kms):
    return {finding.get("kind", "ok") for finding in kms.ask("GET", "/sys/v1/backup")["findings"]}


def test_from_the_first_backup_to_a_restore(kms, tmp_path):
    data = ("--data", kms.data)
    kms.run_kmsctl("app", "create", "web1", "--group", "web=SIGN")
    stolen = "Basic " + kms.run_kmsctl("app", "show-key", "web1").stdout.decode().strip()
    wait_until(lambda: kinds(kms) == {"master-key-untested"}, "the automatic backup")
    copied = shutil.copytree(kms.directory / "data-backup", tmp_path / "copied")
    backup = max(copied.glob("kmsd-*Z"))

    run("tar", "-cf", tmp_path / "data.tar", "-C", kms.directory, "data", "data-backup", check=False)
    assert (kms.data / "master.key").read_bytes().strip() not in (tmp_path / "data.tar").read_bytes()

    test = (kms.program, "test-backup", *data, "--master-key-file", shutil.copy(kms.data / "master.key", tmp_path))
    assert "would be lost with kmsd's disk" in output_of(run(*test, copied))
    assert kinds(kms) == {"backup-on-data-disk"}
    run(*test, "-", input=backup.read_bytes())
    assert kinds(kms) == {"ok"}

    kms.run_kmsctl("app", "delete", "web1", "--yes")
    kms.stop()
    (tmp_path / "safe").mkdir()
    assert "your new copy restores" in output_of(
        run(kms.program, "rotate-master-key", *data, "--copy-to", tmp_path / "safe")
    )
    assert 'revoked again:  app "web1": deleted' in output_of(run(kms.program, "restore", *data, "--replace", backup))
    assert (kms.data / "master.key").read_text() == (tmp_path / "safe/master.key").read_text()
    kms.start()
    assert kms.send("GET", "/crypto/v1/keys", None, stolen)[0] == 401
    assert kms.json("key", "show", "www")["enabled"]


def test_an_edit_stops_kmsd_until_the_printed_restore(kms):
    run(kms.program, "backup", "--data", kms.data)
    with closing(sqlite3.connect(kms.data / "kmsd.sqlite")) as database, database:
        database.execute("DELETE FROM sobject")
    assert kms.stop(0) == 65 and "kmsd restore --replace" in kms.log.read_text()
    run(kms.program, "restore", "--replace", "--data", kms.data)
    kms.start()
    assert kms.json("key", "show", "www")["enabled"]


def test_a_restore_across_a_rotation_keeps_later_api_keys_and_names_what_differs(binaries, tmp_path):
    with running_kms(binaries, tmp_path / "kms") as kms:

        def kmsd(*arguments, data=kms.data) -> str:
            return output_of(run(binaries.kmsd, *arguments, "--data", data))

        def new_key(name: str):
            kms.run_kmsctl("key", "generate", name, "--type=ec", "--group=web")

        kms.run_kmsctl("group", "create", "web")
        kms.run_kmsctl("app", "create", "web1", "--group=web")
        new_key("deleted")
        for folder in ("safe", "elsewhere"):
            (tmp_path / folder).mkdir()
        saved, old = tmp_path / "safe/master.key", tmp_path / "elsewhere/backup"
        shutil.copy(kms.data / "master.key", saved)
        kmsd("backup", old)
        api_key = kms.run_kmsctl("app", "reset-key", "web1").stdout
        kms.run_kmsctl("key", "delete", "deleted", "--yes")
        new_key("later")
        kms.stop()
        kmsd("rotate-master-key", "--copy-to", saved.parent)
        kmsd("restore", "--master-key-file", saved, old, data=tmp_path / "new-machine")
        output = kmsd("restore", "--replace", old)
        assert 'only there:     "later"' in output and 'back again:     "deleted"' in output
        kms.start()
        assert kms.run_kmsctl("app", "show-key", "web1").stdout == api_key
        kms.stop()
        kmsd("backup", tmp_path / "before", data=kms.data.with_name("data-before"))
        kmsd("restore", "--replace", tmp_path / "before")
        kms.start()
        kms.run_kmsctl("key", "show", "later")
