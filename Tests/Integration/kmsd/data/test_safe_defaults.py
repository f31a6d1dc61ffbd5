"""A kmsd that nobody has set up backs itself up, and stops on an edit. The Swift tests have the rules."""

import shutil
import sqlite3
from contextlib import closing

from advice import advised
from kms import running_kms
from processes import output_of, run, wait_until


def backups_of(kms) -> list[bytes]:
    return [file.read_bytes() for file in kms.backups.glob("kmsd-*Z")]


def test_from_the_first_backup_to_a_restore(kms, tmp_path):
    data = ("--data", kms.data)
    kms.run_kmsctl("app", "create", "web1", "--group", "web=SIGN")
    stolen = "Basic " + kms.run_kmsctl("app", "show-key", "web1").stdout.decode().strip()
    wait_until(lambda: any(b"web1" in content for content in backups_of(kms)), "the automatic backup")
    assert kms.backup_findings() == {"master-key-untested", "backup-on-data-disk"}
    copied = shutil.copytree(kms.backups, tmp_path / "copied")
    backup = max(copied.glob("kmsd-*Z"))

    run("tar", "--dereference", "-cf", tmp_path / "data.tar", "-C", kms.directory, "data", "data-backup", check=False)
    assert kms.master_key_file.read_bytes().strip() not in (tmp_path / "data.tar").read_bytes()

    test = (kms.program, "test-backup", *data, "--master-key-file", shutil.copy(kms.master_key_file, tmp_path))
    assert "would be lost with kmsd's disk" in output_of(run(*test, copied))
    assert kms.backup_findings() == {"master-key-on-data-disk", "backup-on-data-disk"}
    run(*test, "-", input=backup.read_bytes())
    assert kms.backup_findings() == {"master-key-on-data-disk"}
    run(*test[:-1], "/dev/stdin", backup, input=kms.master_key_file.read_bytes())
    assert kms.backup_findings() == {"ok"}

    kms.run_kmsctl("app", "delete", "web1", "--yes")
    assert kms.backup_findings() == {"backup-pending"}
    kms.stop()
    (tmp_path / "safe").mkdir()
    assert "your new copy restores" in output_of(
        run(kms.program, "rotate-master-key", *data, "--copy-to", tmp_path / "safe")
    )
    assert 'revoked again:  app "web1": deleted' in output_of(run(kms.program, "restore", *data, "--replace", backup))
    assert kms.master_key_file.read_text() == (tmp_path / "safe/master.key").read_text()
    kms.start()
    assert kms.send("GET", "/crypto/v1/keys", None, stolen)[0] == 401
    assert kms.json("key", "show", "www")["enabled"]


def test_a_flipped_bit_in_the_audit_log_fails_status_until_the_printed_restore(kms):
    run(kms.program, "backup", "--data", kms.data)
    intact = max(kms.backups.glob("kmsd-*Z"))
    kms.stop()
    database = kms.data / "kmsd.sqlite"
    (record,) = kms.sql("SELECT CAST(record AS BLOB) FROM audit WHERE sequence = 1")
    database.write_bytes(database.read_bytes().replace(record, record.replace(b"created", b"breated")))
    kms.start()
    kms.run_kmsctl("key", "generate", "later", "--type", "ec", "--group", "web")
    wait_until(lambda: "backup-damaged" in kms.backup_findings(), "the check of the automatic backup")
    wait_until(lambda: "damaged: audit record 1 " in kms.log.read_text(), "the log's line")
    status = kms.run_kmsctl("status", "--quiet", check=False)
    assert status.returncode == 2 and intact.exists()

    backup = run(kms.program, *advised(output_of(status), "kmsd backup(?=`)"), "--data", kms.data, check=False)
    assert backup.returncode == 65 and "the backup has every key" in output_of(backup)
    kms.stop()
    assert "audit record 1 " in output_of(run(kms.program, *advised(output_of(backup), "kmsd restore")))
    kms.start()
    assert {key["name"] for key in kms.json("key", "list")} == {"www", "later"}
    run(kms.program, "backup", "--data", kms.data)
    kms.prove_copy(max(kms.backups.glob("kmsd-*Z")))
    assert kms.backup_findings() == {"ok"}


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
        shutil.copy(kms.master_key_file, saved)
        kmsd("backup", old)
        api_key = kms.run_kmsctl("app", "reset-key", "web1").stdout
        kms.run_kmsctl("key", "delete", "deleted", "--yes")
        new_key("later")
        kms.stop()
        kmsd("rotate-master-key", "--copy-to", saved.parent)
        kmsd("restore", "--master-key-file", saved, old, data=tmp_path / "new-machine")
        output = kmsd("restore", "--replace", old)
        assert 'only there:     "later"' in output
        assert 'revoked again:  key "deleted": deleted' in output and "back again" not in output
        kms.start()
        assert [key["name"] for key in kms.json("key", "list", "--deleted")] == ["deleted"]
        assert kms.run_kmsctl("app", "show-key", "web1").stdout == api_key
        kms.stop()
        kmsd("backup", tmp_path / "before", data=kms.data.with_name("data-before"))
        kmsd("restore", "--replace", tmp_path / "before")
        kms.start()
        kms.run_kmsctl("key", "show", "later")
