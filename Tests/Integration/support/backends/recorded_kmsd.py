"""The folders that a release's kmsd left: how they are recorded, and how a test gets them back."""

import base64
import gzip
import json
import sqlite3
from contextlib import closing, contextmanager
from pathlib import Path

from kms import KMS
from processes import run

# Use changes them.
MOVING = {"lastused_at", "last_logged_in_at"}


def key_folder(kms: KMS) -> Path:
    return kms.directory / "data-key"


def backup_folder(kms: KMS) -> Path:
    return kms.directory / "data-backup"


def private_file(path: Path, content: str | bytes) -> Path:
    path.parent.mkdir(mode=0o700, exist_ok=True)
    path.write_bytes(content.encode() if isinstance(content, str) else content)
    path.chmod(0o600)
    return path


def unpacked(file: Path) -> bytes:
    return gzip.decompress(base64.b64decode(file.read_bytes()))


def record_backup(kms: KMS, file: Path) -> dict[str, str]:
    """Takes an automatic backup now, and packs it into the file, because an SQL dump would lose its header.

    Returns the file's name by the backup's name.
    """
    run(kms.program, "backup", "--data", kms.data)
    backup = max(backup_folder(kms).glob("kmsd-*Z"))
    file.write_bytes(base64.encodebytes(gzip.compress(backup.read_bytes(), mtime=0)))
    return {backup.name: file.name}


def record_folders(kms: KMS, facts: dict, folder: Path):
    """Records a stopped kmsd with these facts. Of its backups, the sample has only those in `facts["backups"]`."""
    # The reserve is 8 MiB of zeros, which kmsd writes again.
    entries = [file for file in kms.data.iterdir() if ".sqlite" not in file.name and file.name != "reserve"]
    files = [file for file in entries if not file.is_symlink()]
    beside_backups = [file for file in backup_folder(kms).iterdir() if not file.name.startswith("kmsd-")]
    found = {
        "directory": str(kms.directory),
        "password": kms.password_file.read_text(),
        "master_key": (key_folder(kms) / "master.key").read_text(),
        "files": {file.name: file.read_text() for file in files if file.suffix != ".mac"},
        "binary_files": {file.name: file.read_bytes().hex() for file in files if file.suffix == ".mac"},
        "links": {file.name: str(file.readlink()) for file in entries if file.is_symlink()},
        "key_folder": {file.name: file.read_text() for file in key_folder(kms).iterdir()},
        "backup_folder": {file.name: file.read_text() for file in beside_backups},
    }
    (folder / "facts.json").write_text(json.dumps(facts | found, indent=1, sort_keys=True) + "\n")
    with closing(sqlite3.connect(kms.data / "kmsd.sqlite")) as database:
        (folder / "kmsd.sql").write_text("\n".join(database.iterdump()) + "\n")


def facts_of(sample: Path) -> dict:
    facts = json.loads((sample / "facts.json").read_text())
    # Before format 7, the master key was in the data directory.
    return facts if "master_key" in facts else facts | {"master_key": facts["files"]["master.key"]}


def restored_kmsd(binaries, sample: Path, directory: Path) -> KMS:
    """A kmsd that is not started, with the sample's `data`, and from format 7 on `data-key` and `data-backup`."""
    kms, facts = KMS(binaries, directory), facts_of(sample)

    def moved(text: str) -> str:
        return text.replace(facts["directory"], str(directory)) if "directory" in facts else text

    kms.data.mkdir(mode=0o700, parents=True)
    with closing(sqlite3.connect(private_file(kms.data / "kmsd.sqlite", ""))) as database:
        database.executescript((sample / "kmsd.sql").read_text())
        database.execute("PRAGMA journal_mode = WAL")
    for kind, folder in {"files": kms.data, "key_folder": key_folder(kms), "backup_folder": backup_folder(kms)}.items():
        for name, text in facts.get(kind, {}).items():
            private_file(folder / name, moved(text))
    for name, digits in facts.get("binary_files", {}).items():
        private_file(kms.data / name, bytes.fromhex(digits))
    for name, target in facts.get("links", {}).items():
        (kms.data / name).symlink_to(moved(target))
    for name, file in facts.get("backups", {}).items():
        private_file(backup_folder(kms) / name, unpacked(sample / file))
    private_file(kms.password_file, facts["password"])
    return kms


def assert_kept(old, new, place: str):
    """Answers may have more fields than they had."""
    if isinstance(old, dict):
        for name in old.keys() - MOVING:
            assert name in new, f"{place}.{name}"
            assert_kept(old[name], new[name], f"{place}.{name}")
    elif isinstance(old, list):
        for index, pair in enumerate(zip(old, new, strict=True)):
            assert_kept(*pair, f"{place}[{index}]")
    else:
        assert new == old, place


def assert_is_whole(kms, facts):
    for path, answer in facts["lists"].items():
        assert_kept(answer, kms.ask("GET", path), path)
    assert kms.ask("GET", "/sys/v1/logs")["hits"][-len(facts["log"]) :] == facts["log"]
    for path, body, answer in facts["uses"]:
        assert_kept(answer, kms.ask("POST", path, body, f"Basic {facts['api_key']}"), path)


@contextmanager
def serving(kms: KMS):
    kms.start()
    try:
        yield
    finally:
        kms.stop()
