"""Records what a released version offers and stores, for the tests here. Run it as root, once for each release:

cd Tests/Integration
PYTHONPATH=support:support/backends ../../.venv/bin/python delivery/released/record.py CLONE BUILD NGINX_MODULE FOLDER

CLONE is at the released commit. BUILD has its programs, and NGINX_MODULE is its module for this machine's NGINX.
FOLDER is new and beside this file. Add its name to RELEASES in support/releases.py.
"""

import base64
import gzip
import json
import os
import socket
import sqlite3
import sys
import tempfile
import time
from contextlib import closing
from pathlib import Path

from recorded_fleet import record_fleet, record_theft
from recorded_host import record_host
from recorded_kmsd import backup_folder, key_folder, private_file, record_backup, record_folders
from recorded_reports import record_reports
from recorded_service import record_service

from certificates import Authority
from interface import interface
from kms import KMS, P256_KEY, RSA_KEY, Binaries, running_kms
from processes import run
from releases import INTERFACE

HOST_NAME = "recorded"
TEXT = base64.b64encode(b"sixteen bytes...").decode()
LISTS = ["/sys/v1/groups", "/sys/v1/apps", "/sys/v1/users", "/sys/v1/plugins", "/crypto/v1/keys"]


def fill(kms: KMS) -> list[list]:
    """Answers requests of the app that always have the same answer, each with that answer."""

    def use(path: str, body: dict) -> list:
        return [path, body, kms.ask("POST", path, body, f"Basic {kms.api_key}")]

    member = ["member@example.org", "--group", f"{kms.group}=auditor", "--password-file", kms.password_file]
    kms.run_kmsctl("user", "create", *member)
    kms.run_kmsctl("plugin", "install", "x509-ca", "--name", "ca", "--group", kms.group)
    use("/crypto/v1/keys", {"name": "aes", "obj_type": "AES", "key_size": 256, "custom_metadata": {"pkcs11-id": "%01"}})
    use("/crypto/v1/keys", {"name": "hmac", "obj_type": "HMAC", "key_size": 256})
    use("/crypto/v1/keys", {"name": "off", "obj_type": "AES", "key_size": 128, "enabled": False})
    secret = {"name": "Grüße/secret", "obj_type": "SECRET", "value": TEXT, "key_ops": ["EXPORT"]}
    kms.ask("PUT", "/crypto/v1/keys", secret, f"Basic {kms.api_key}")
    transient = use("/crypto/v1/keys", {"obj_type": "AES", "key_size": 128, "transient": True})[2]["transient_key"]
    message, block = {"hash_alg": "SHA256", "data": TEXT}, {"alg": "AES", "mode": "CBC", "iv": TEXT, "plain": TEXT}
    signature = use("/crypto/v1/sign", {"key": {"name": P256_KEY}, **message})[2]["signature"]
    return [
        use("/crypto/v1/verify", {"key": {"name": P256_KEY}, "signature": signature, **message}),
        use("/crypto/v1/sign", {"key": {"name": RSA_KEY}, "mode": {"PKCS1_V15": {}}, **message}),
        use("/crypto/v1/encrypt", {"key": {"name": "aes"}, **block}),
        use("/crypto/v1/encrypt", {"key": {"transient_key": transient}, **block}),
        use("/crypto/v1/mac", {"key": {"name": "hmac"}, "alg": "SHA256", "data": TEXT}),
        use("/crypto/v1/keys/export", {"name": secret["name"]}),
    ]


def describe(kms: KMS) -> dict:
    return {"lists": {path: kms.ask("GET", path) for path in LISTS}, "log": kms.ask("GET", "/sys/v1/logs")["hits"]}


def create_app(kms: KMS, name: str) -> str:
    kms.run_kmsctl("app", "create", name, "--group", kms.group)
    return api_key_of(kms, name)


def api_key_of(kms: KMS, app: str) -> str:
    file = kms.directory / f"{app}-{time.monotonic_ns()}"
    kms.run_kmsctl("app", "show-key", app, "--output", file)
    return file.read_text().strip()


def create_key(kms: KMS, name: str) -> list:
    """Answers a request that uses the new key, with its constant answer."""
    kms.ask("POST", "/crypto/v1/keys", {"name": name, "obj_type": "HMAC", "key_size": 256}, f"Basic {kms.api_key}")
    body = {"key": {"name": name}, "alg": "SHA256", "data": TEXT}
    return ["/crypto/v1/mac", body, kms.ask("POST", "/crypto/v1/mac", body, f"Basic {kms.api_key}")]


def revoke_after_backup(kms: KMS, folder: Path) -> dict:
    """Replaces an API key, deletes an app, revokes a key and soft-deletes another, all after a backup."""
    api_keys = {name: create_app(kms, name) for name in ("replaced", "deleted")}
    uses = {name: create_key(kms, name) for name in ("revoked", "soft-deleted")}
    backups = record_backup(kms, folder / "earlier-backup.gz.base64")
    kms.run_kmsctl("app", "reset-key", "replaced")
    kms.run_kmsctl("app", "delete", "deleted", "--yes")
    kms.run_kmsctl("key", "revoke", "revoked", "--compromised", "--yes")
    kms.run_kmsctl("key", "delete", "soft-deleted", "--yes")
    return {
        "backups": backups,
        "revoked_api_keys": api_keys,
        "new_api_key": api_key_of(kms, "replaced"),
        "revoked_use": uses["revoked"],
        "deleted_uses": [uses["soft-deleted"]],
    }


def record_tested_backup(kms: KMS, folder: Path) -> dict[str, str]:
    """The test of the backup leaves its proof in the data folder."""
    backups = record_backup(kms, folder / "backup.gz.base64")
    saved_key = private_file(kms.directory / "master.key", (key_folder(kms) / "master.key").read_text())
    run(kms.program, "test-backup", "--data", kms.data, "--master-key-file", saved_key, backup_folder(kms))
    return backups


def record_rotation(binaries: Binaries, directory: Path, folder: Path):
    """A small KMS with one backup from before the rotation of its master key, and one from after it."""
    folder.mkdir()
    with running_kms(binaries, directory) as kms:
        kms.run_kmsctl("group", "create", kms.group)
        kms.api_key_file.write_text(create_app(kms, kms.app))
        facts = {"api_key": kms.api_key, "uses": [create_key(kms, "before")]}
        facts["backups"] = record_backup(kms, folder / "earlier-backup.gz.base64")
        facts["old_master_key"] = (key_folder(kms) / "master.key").read_text()
        kms.stop()
        run(kms.program, "rotate-master-key", "--data", kms.data)
        # A backup's name has the time in seconds.
        time.sleep(1)
        kms.start()
        facts["uses"].append(create_key(kms, "after"))
        facts |= describe(kms)
        facts["backups"] |= record_tested_backup(kms, folder)
    record_folders(kms, facts, folder)


def record_archives(kmsd: Path, data: Path, folder: Path):
    """Archives the log, and records the archives and the rows that this has changed."""
    run(kmsd, "archive-log", "--data", data)
    files = {file.name: gzip.decompress(file.read_bytes()).decode() for file in data.glob("audit-archive/*")}
    with closing(sqlite3.connect(data / "kmsd.sqlite")) as database:
        rows = [line for line in database.iterdump() if line.startswith('INSERT INTO "audit')]
    (folder / "archives.json").write_text(json.dumps({"files": files, "rows": rows}, indent=1) + "\n")


def record(clone: Path, build: Path, nginx_module: Path, folder: Path):
    binaries = Binaries(build / "libkms_pkcs11.so", build / "kmsd", build / "kmsctl")
    folder.mkdir()
    INTERFACE.write_text("".join(f"{line}\n" for line in sorted(interface(clone, binaries))))
    with tempfile.TemporaryDirectory() as place:
        with running_kms(binaries, Path(place, "kms")) as kms:
            kms.populate(Authority(Path(place, "ca")))
            facts = {"api_key": kms.api_key, "uses": fill(kms)}
            facts |= revoke_after_backup(kms, folder)
            web_server = record_host(kms, nginx_module, Path(place))
            fleet, failure = record_fleet(kms, nginx_module, Path(place))
            theft = record_theft(kms, nginx_module, Path(place))
            service = record_service(kms, nginx_module, Path(place))
            facts |= describe(kms)
            facts["deleted"] = kms.json("key", "list", "--deleted")
            facts["backups"] |= record_tested_backup(kms, folder)
        record_folders(kms, facts, folder)
        record_archives(binaries.kmsd, kms.data, folder)
        record_rotation(binaries, Path(place, "rotated"), folder / "rotated")
        reports = record_reports(binaries, nginx_module, Path(place))
    (folder / "cluster-reports.json").write_text(json.dumps(reports, indent=1) + "\n")
    (folder / "web-server.json").write_text(json.dumps(web_server, indent=1) + "\n")
    (folder / "failure.json").write_text(json.dumps(failure, indent=1) + "\n")
    (folder / "fleet.json").write_text(json.dumps(fleet, indent=1) + "\n")
    (folder / "theft.json").write_text(json.dumps(theft, indent=1) + "\n")
    (folder / "service.json").write_text(json.dumps(service, indent=1) + "\n")


if __name__ == "__main__":
    # Reports and records name their machine.
    if socket.gethostname() != HOST_NAME:
        renamed = ["unshare", "--uts", "sh", "-ec", f'hostname {HOST_NAME}; exec "$@"', "sh"]
        os.execvp(renamed[0], [*renamed, sys.executable, *sys.argv])
    record(*(Path(argument).absolute() for argument in sys.argv[1:]))
