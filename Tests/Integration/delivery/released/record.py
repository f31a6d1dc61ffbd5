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
import shutil
import socket
import sqlite3
import sys
import tempfile
from contextlib import closing
from pathlib import Path

from recorded_fleet import record_fleet, record_theft
from recorded_host import record_host
from recorded_reports import record_reports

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


def record_backup(kms: KMS, folder: Path):
    """An SQL dump would lose the file's header. The test of the backup leaves its proof in the data folder."""
    backup = kms.directory / "backup"
    run(kms.program, "backup", "--data", kms.data, backup)
    saved_key = shutil.copy(kms.data / "master.key", kms.directory)
    run(kms.program, "test-backup", "--data", kms.data, "--master-key-file", saved_key, backup)
    (folder / "backup.gz.base64").write_bytes(base64.encodebytes(gzip.compress(backup.read_bytes(), mtime=0)))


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
            facts = {"api_key": kms.api_key, "password": kms.password_file.read_text(), "uses": fill(kms)}
            web_server = record_host(kms, nginx_module, Path(place))
            fleet, failure = record_fleet(kms, nginx_module, Path(place))
            theft = record_theft(kms, nginx_module, Path(place))
            facts["lists"] = {path: kms.ask("GET", path) for path in LISTS}
            facts["log"] = kms.ask("GET", "/sys/v1/logs")["hits"]
            record_backup(kms, folder)
        # The reserve is 8 MiB of zeros, which kmsd writes again.
        files = [file for file in kms.data.iterdir() if ".sqlite" not in file.name and file.name != "reserve"]
        facts["files"] = {file.name: file.read_text() for file in files if file.suffix != ".mac"}
        facts["binary_files"] = {file.name: file.read_bytes().hex() for file in files if file.suffix == ".mac"}
        with closing(sqlite3.connect(kms.data / "kmsd.sqlite")) as database:
            (folder / "kmsd.sql").write_text("\n".join(database.iterdump()) + "\n")
        record_archives(binaries.kmsd, kms.data, folder)
        reports = record_reports(binaries, nginx_module, Path(place))
    (folder / "cluster-reports.json").write_text(json.dumps(reports, indent=1) + "\n")
    (folder / "web-server.json").write_text(json.dumps(web_server, indent=1) + "\n")
    (folder / "failure.json").write_text(json.dumps(failure, indent=1) + "\n")
    (folder / "fleet.json").write_text(json.dumps(fleet, indent=1) + "\n")
    (folder / "theft.json").write_text(json.dumps(theft, indent=1) + "\n")
    (folder / "facts.json").write_text(json.dumps(facts, indent=1, sort_keys=True) + "\n")


if __name__ == "__main__":
    # Reports and records name their machine.
    if socket.gethostname() != HOST_NAME:
        renamed = ["unshare", "--uts", "sh", "-ec", f'hostname {HOST_NAME}; exec "$@"', "sh"]
        os.execvp(renamed[0], [*renamed, sys.executable, *sys.argv])
    record(*(Path(argument).absolute() for argument in sys.argv[1:]))
