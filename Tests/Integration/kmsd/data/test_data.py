"""kmsd backup, restore, verify and rotate-master-key, and where the master key may be."""

import base64
import http.client
import json
import os
import shutil
import sqlite3
import ssl
import threading
from contextlib import closing
from pathlib import Path

import pytest
from kmsd_process import key_file_of
from processes import PATIENCE, Service, clean_environment, output_of, run, wait_until

KEYS = "/crypto/v1/keys"
DIGITS = "5a" * 32
PASSPHRASE = "a rather long passphrase"
OK, USAGE, DATA, NO_INPUT, UNAVAILABLE, CANNOT_CREATE, PERMISSION, CONFIGURATION = 0, 64, 65, 66, 69, 73, 77, 78


def kmsd(kms, command, *arguments, code=OK, data=None, **environment) -> str:
    """Runs a command on a data directory and answers its output; a refusal is one line."""
    result = run(
        kms.program, command, "--data", data or kms.data, *arguments, check=False, env=clean_environment(**environment)
    )
    assert result.returncode == code, output_of(result)
    if code not in (OK, DATA):
        assert result.stdout == b"" and result.stderr.count(b"\n") == 1, output_of(result)
    return output_of(result)


def sign(rest, name: str) -> None:
    """Signs, and has openssl verify the signature."""
    message = b"what is signed"
    body = {"key": {"name": name}, "hash_alg": "SHA256", "data": base64.b64encode(message).decode()}
    answer = rest.expect(200, "POST", "/crypto/v1/sign", body).json()
    public = rest.expect(200, "GET", f"{KEYS}/{answer['kid']}").json()["pub_key"]
    directory = rest.kms.directory
    (directory / "public.der").write_bytes(base64.b64decode(public))
    (directory / "signature").write_bytes(base64.b64decode(answer["signature"]))
    run("openssl", "dgst", "-sha256", "-keyform", "DER", "-verify", directory / "public.der", "-signature",
        directory / "signature", input=message)  # fmt: skip


def filled(kms, rest_client):
    """A running server with an app and an EC key; a connection as the app."""
    kms.start()
    rest = rest_client(kms, f"Basic {kms.make_app('app')}")
    rest.expect(201, "POST", KEYS, {"name": "key", "obj_type": "EC", "elliptic_curve": "NistP256"})
    return rest


@pytest.mark.slow
def test_backup_under_load(new_kms, rest_client, tmp_path):
    """A backup of a serving kmsd is a state that there was: it verifies elsewhere, and serves and signs there."""
    kms = new_kms()
    rest = filled(kms, rest_client)
    stop = threading.Event()
    imported = []

    def load(number: int):
        own = rest_client(kms, rest.authorization)
        while not stop.is_set():
            body = {"name": f"{number}-{len(imported)}", "obj_type": "SECRET", "value": "AAAA"}
            imported.append(own.expect(201, "PUT", KEYS, body).json()["name"])
            sign_body = {"key": {"name": "key"}, "hash_alg": "SHA256", "data": "AAAA"}
            own.expect(200, "POST", "/crypto/v1/sign", sign_body)
        own.close()

    workers = [threading.Thread(target=load, args=(number,)) for number in range(3)]
    for worker in workers:
        worker.start()
    try:
        for number in range(4):
            wait_until(lambda: len(imported) > 20 * number, "imports")
            before = set(imported)
            text = kmsd(kms, "backup", tmp_path / f"backup{number}")
            assert "does not hold" in text and "master key" in text
            assert "all is well" in kmsd(kms, "verify")
    finally:
        stop.set()
        for worker in workers:
            worker.join()
    rest.close()
    kms.kill9()
    assert {path.name for path in tmp_path.iterdir() if "backup" in path.name} == {f"backup{n}" for n in range(4)}

    backup = tmp_path / "backup3"
    assert backup.stat().st_mode & 0o777 == 0o600
    assert bytes.fromhex(kms.master_key_file.read_text()) not in backup.read_bytes()
    key = shutil.move(kms.master_key_file, tmp_path / "kept.key")
    shutil.rmtree(kms.data)
    text = kmsd(kms, "restore", "--master-key-file", key, backup)
    assert "all is well" in text
    assert {path.name for path in kms.data.iterdir()} >= {"kmsd.sqlite", "ca.pem"}
    assert list(kms.data.glob("master.key*")) == [] and kms.master_key_file.stat().st_mode & 0o777 == 0o600
    for path in kms.data.iterdir():
        assert path.stat().st_mode & 0o777 == (0o644 if path.name == "ca.pem" else 0o600), path
    assert kms.data.stat().st_mode & 0o777 == 0o700
    assert "all is well" in kmsd(kms, "verify")
    kms.start()
    rest = rest_client(kms, rest.authorization)
    sign(rest, "key")
    pages = (rest.expect(200, "GET", f"{KEYS}?limit=100&offset={start}") for start in range(0, len(imported) + 2, 100))
    assert before <= {item["name"] for page in pages for item in page.json()}
    kms.admin_session().close()
    rest.close()


@pytest.mark.slow
def test_backup_and_restore_refuse(new_kms, tmp_path):
    kms, other = new_kms(), new_kms("other")
    backup = tmp_path / "backup"
    kmsd(kms, "backup", backup)
    before = backup.read_bytes()
    assert "was not changed" in kmsd(kms, "backup", backup, code=CANNOT_CREATE)
    assert backup.read_bytes() == before
    kmsd(kms, "backup", "--force", backup)
    for text in ("short\n", "a long passphrase, with ümlauts\r\n"):
        (tmp_path / "passphrase").write_text(text)
        assert "may hold a key" in kmsd(kms, "backup", "--force", tmp_path / "passphrase", code=CANNOT_CREATE)
    assert "No such file" in kmsd(kms, "backup", tmp_path / "missing" / "backup", code=CANNOT_CREATE)
    kmsd(kms, "backup", tmp_path / "none", data=tmp_path / "nowhere", code=NO_INPUT)

    key = ("--master-key-file", kms.master_key_file)
    new = tmp_path / "new"
    text = tmp_path / "text"
    text.write_text("nothing\n" * 100)
    text.chmod(0o644)
    password = tmp_path / "password"
    password.write_text("not a master key\n")
    password.chmod(0o600)
    foreign = tmp_path / "foreign"
    with closing(sqlite3.connect(foreign)) as database:
        database.execute("CREATE TABLE a (b)")
    cut = tmp_path / "cut"
    cut.write_bytes(before[: len(before) // 2])
    newer = tmp_path / "newer"
    newer.write_bytes(before)
    with closing(sqlite3.connect(newer)) as database, database:
        database.execute("INSERT INTO grdb_migrations VALUES ('999: what is to come')")
    for arguments, code, part in [
        ((*key, tmp_path / "no file"), NO_INPUT, "No such file"),
        ((*key, text), DATA, "not a backup of kmsd"),
        ((*key, foreign), DATA, "another program"),
        ((*key, kms.data / "kmsd.sqlite"), DATA, "not a backup"),
        ((*key, cut), DATA, "malformed"),
        ((*key, newer), CONFIGURATION, "newer kmsd"),
        ((backup,), NO_INPUT, "--master-key-file"),
        (("--master-key-file", tmp_path / "no key", backup), NO_INPUT, "no key does not exist"),
        (("--master-key-file", other.master_key_file, backup), CONFIGURATION, "does not belong"),
        (("--master-key-file", text, backup), PERMISSION, "if the file holds the master key, run: chmod 600"),
        (("--master-key-file", password, backup), DATA, "specify the right file"),
    ]:
        assert part in kmsd(kms, "restore", *arguments, data=new, code=code)
        assert not new.exists()
    assert "not an empty directory" in kmsd(kms, "restore", *key, backup, code=CANNOT_CREATE)
    new.mkdir(mode=0o700)
    kmsd(kms, "restore", *key, backup, data=new)
    assert [path for path in tmp_path.iterdir() if "unfinished" in path.name] == []


def test_restore_refuses_what_does_not_verify(new_kms, rest_client, tmp_path):
    kms = new_kms()
    filled(kms, rest_client).close()
    with closing(sqlite3.connect(kms.data / "kmsd.sqlite")) as database, database:
        database.execute("UPDATE sobject SET sealed_value = zeroblob(150)")
    text = kmsd(kms, "backup", tmp_path / "backup", code=DATA)
    assert '"key": its value cannot be decrypted' in text and "kmsd restore --replace" in text
    text = kmsd(kms, "restore", "--master-key-file", kms.master_key_file, tmp_path / "backup",
                data=tmp_path / "new", code=DATA)  # fmt: skip
    assert '"key": its value cannot be decrypted' in text and "nothing was restored" in text and "--accept-damage" in text
    assert not (tmp_path / "new").exists()


def test_verify_names_what_was_changed(new_kms, rest_client):
    kms = new_kms()
    rest = filled(kms, rest_client)
    sign(rest, "key")
    sign(rest, "key")
    kid = rest.expect(200, "GET", KEYS).json()[0]["kid"]
    rest.close()
    assert "all is well" in kmsd(kms, "verify")
    kms.stop()
    with closing(sqlite3.connect(kms.data / "kmsd.sqlite")) as database, database:
        triggers = database.execute("SELECT name, sql FROM sqlite_master WHERE name LIKE 'audit_no%'").fetchall()
        for name, _ in triggers:
            database.execute(f"DROP TRIGGER {name}")
        database.execute("UPDATE sobject SET sealed_value = zeroblob(150)")
        database.execute("UPDATE audit SET record = replace(record, 'created', 'deleted') WHERE sequence = 1")
        database.execute("DELETE FROM audit WHERE sequence = 3")
        (last,) = database.execute("SELECT max(sequence) FROM audit").fetchone()
        database.execute("DELETE FROM audit WHERE sequence = ?", [last])
        for _, sql in triggers:
            database.execute(sql)
    lines = kmsd(kms, "verify", code=DATA).splitlines()
    assert lines[0] == f'object {kid} "key": its value cannot be decrypted with the master key'
    assert lines[1].startswith("audit record 1 (20") and 'deleted")' in lines[1] and "chain" in lines[1]
    assert lines[2].startswith("audit record 3: removed; the next one is audit record 4 (20")
    assert lines[3].startswith(f"audit record {last}: removed from the end; the log now ends with audit record {last - 1} (")
    assert lines[4].startswith("verified 1 objects, 1 apps, 2 TLS keys") and lines[4].endswith(": 4 findings")
    assert len(lines) == 5


@pytest.mark.slow
def test_verify_of_a_damaged_file(new_kms, rest_client):
    kms = new_kms()
    filled(kms, rest_client).close()
    kms.stop()
    database = kms.data / "kmsd.sqlite"
    with closing(sqlite3.connect(database)) as connection:
        connection.execute("PRAGMA wal_checkpoint(TRUNCATE)")
        (root,) = connection.execute("SELECT rootpage FROM sqlite_master WHERE name = 'sobject'").fetchone()
        (size,) = connection.execute("PRAGMA page_size").fetchone()
    with open(database, "r+b") as file:
        file.seek((root - 1) * size)
        file.write(b"\xff" * size)
    text = kmsd(kms, "verify", code=DATA)
    assert text.startswith("database: ")
    text = kmsd(kms, "backup", kms.directory / "backup", code=DATA)
    assert "damaged: database: " in text
    restore = ("restore", "--replace", kms.directory / "backup")
    assert "--accept-damage" in kmsd(kms, *restore, code=DATA)
    assert "damaged:" in kmsd(kms, *restore, "--accept-damage")
    assert "verified 0 objects, 1 apps" in kmsd(kms, "verify")


@pytest.mark.slow
def test_rotation(new_kms, rest_client, tmp_path):
    kms = new_kms()
    rest = filled(kms, rest_client)
    transient = {"obj_type": "AES", "key_size": 128, "transient": True}
    blob = rest.expect(201, "POST", KEYS, transient).json()["transient_key"]
    old = kms.master_key_file.read_bytes()
    assert "already running" in kmsd(kms, "rotate-master-key", code=UNAVAILABLE)
    kms.stop()
    rest.close()
    kmsd(kms, "backup", tmp_path / "backup")
    assert "copy the new master key" in kmsd(kms, "rotate-master-key")
    assert kms.master_key_file.read_bytes() != old
    assert not any(old.strip() in file.read_bytes() for file in kms.directory.rglob("master.key*"))
    assert "all is well" in kmsd(kms, "verify")
    kms.start()
    sign(rest, "key")
    body = {"key": {"transient_key": blob}, "alg": "AES", "mode": "ECB", "plain": base64.b64encode(bytes(16)).decode()}
    rest.expect(200, "POST", "/crypto/v1/encrypt", body)
    rest.close()
    kms.stop()
    # The old key opens what it was for, and nothing else.
    (tmp_path / "old.key").write_bytes(old)
    (tmp_path / "old.key").chmod(0o600)
    kmsd(kms, "verify", "--master-key-file", tmp_path / "old.key", code=CONFIGURATION)
    kmsd(kms, "restore", "--master-key-file", tmp_path / "old.key", tmp_path / "backup", data=tmp_path / "new")


@pytest.mark.slow
def test_key_of_another_kind(new_kms):
    """From a file to a passphrase to another one to a variable and back to a file."""
    kms = new_kms()
    rotate = "rotate-master-key"
    kmsd(kms, rotate, "--new-master-key", "passphrase", KMSD_NEW_PASSPHRASE="too short", code=USAGE)
    kmsd(kms, rotate, "--new-master-key", "passphrase", KMSD_NEW_PASSPHRASE=PASSPHRASE)
    assert kms.master_key_file.read_text().startswith("scrypt$")
    assert "--passphrase-file" in kmsd(kms, "verify", code=NO_INPUT)
    kmsd(kms, "verify", KMSD_PASSPHRASE=PASSPHRASE + "?", code=PERMISSION)
    file = kms.directory / "passphrase"
    file.write_text("another long passphrase\n")
    file.chmod(0o600)
    kmsd(kms, rotate, "--new-passphrase-file", file, KMSD_PASSPHRASE=PASSPHRASE)
    kmsd(kms, "verify", "--passphrase-file", file)
    # Another passphrase alone needs no other master key.
    kmsd(kms, "change-passphrase", "--passphrase-file", file, KMSD_NEW_PASSPHRASE=PASSPHRASE)
    kmsd(kms, "verify", "--passphrase-file", file, code=PERMISSION)
    kmsd(kms, "change-passphrase", "--new-passphrase-file", file, KMSD_PASSPHRASE=PASSPHRASE)
    variable = ("--passphrase-file", file, "--new-master-key", "environment")
    assert "KMSD_NEW_MASTER_KEY is not set" in kmsd(kms, rotate, *variable, code=NO_INPUT)
    kmsd(kms, rotate, *variable, KMSD_NEW_MASTER_KEY=DIGITS)
    assert not kms.master_key_file.exists()
    kmsd(kms, "verify", KMSD_MASTER_KEY=DIGITS)
    kmsd(kms, "verify", KMSD_MASTER_KEY=DIGITS[::-1], code=CONFIGURATION)
    kmsd(kms, rotate, "--new-master-key", "file", KMSD_MASTER_KEY=DIGITS)
    assert "all is well" in kmsd(kms, "verify")
    assert "has no passphrase" in kmsd(kms, "change-passphrase", KMSD_NEW_PASSPHRASE=PASSPHRASE, code=USAGE)


@pytest.mark.parametrize("kind", ["environment", pytest.param("passphrase", marks=pytest.mark.slow)])
def test_master_key_without_a_file(binaries, tmp_path, kind):
    """The key or its passphrase comes in a variable, which the running server shows to nobody."""
    data = tmp_path / "data"
    name, value = {"environment": ("KMSD_MASTER_KEY", DIGITS), "passphrase": ("KMSD_PASSPHRASE", PASSPHRASE)}[kind]
    init = [binaries.kmsd, "init", "--data", data, "--master-key", kind]
    result = run(*init, check=False)
    assert result.returncode == NO_INPUT and name.encode() in result.stderr
    assert not data.exists()
    run(*init, env=clean_environment(**{name: value}))
    assert key_file_of(data).exists() == (kind == "passphrase")
    result = run(binaries.kmsd, "serve", "--data", data, "--listen", "127.0.0.1:0", check=False)
    assert result.returncode == NO_INPUT and result.stderr.count(b"\n") == 1

    service = Service([binaries.kmsd, "serve", "--data", data, "--listen", "127.0.0.1:0"],
                      clean_environment(**{name: value}), tmp_path / "log")  # fmt: skip
    service.start()
    try:
        wait_until(lambda: "listening on" in service.text(), "kmsd's start")
        assert value.encode() not in Path(f"/proc/{service.process.pid}/environ").read_bytes()
        run(binaries.kmsd, "verify", "--data", data, env=clean_environment(**{name: value}))
    finally:
        service.stop()
    for path in data.iterdir():
        assert value.encode() not in path.read_bytes()





@pytest.mark.slow
def test_master_key_elsewhere(new_kms, tmp_path):
    """--master-key-file: the data directory is of no use without it."""
    kms = new_kms()
    key = tmp_path / "elsewhere.key"
    shutil.move(kms.master_key_file, key)
    assert "master.key does not exist" in kmsd(kms, "verify", code=NO_INPUT)
    kmsd(kms, "verify", "--master-key-file", key)
    before = key.read_bytes()
    kmsd(kms, "rotate-master-key", "--master-key-file", key)
    assert key.read_bytes() != before and not os.path.exists(kms.master_key_file)
    kmsd(kms, "verify", "--master-key-file", key)
    new = tmp_path / "new"
    kmsd(kms, "init", "--master-key-file", key, data=new, code=CANNOT_CREATE)
    assert not new.exists()
    kmsd(kms, "init", "--master-key-file", tmp_path / "new.key", data=new)
    assert not key_file_of(new).exists()
    kmsd(kms, "verify", "--master-key-file", tmp_path / "new.key", data=new)
