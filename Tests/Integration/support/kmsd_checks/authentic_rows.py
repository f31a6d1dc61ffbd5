"""Changes kmsd's database as kmsd would, with another implementation of its row MACs."""

import hmac
import os
import sqlite3
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path

from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.ciphers.aead import AESGCM
from cryptography.hazmat.primitives.kdf.hkdf import HKDF

from kmsd_process import key_file_of
from processes import PATIENCE

# The primary key and the other authenticated columns of the tables that tests change.
TABLES = {
    "sobject": ("kid", "acct_id group_id name obj_type attributes"),
    "group": ("group_id", "acct_id name client_configurations approval_policy"),
    "app": (
        "app_id",
        "acct_id name app_type enabled default_group secret_hash role ip_addresses client_configurations credential"
        " certificate_hash previous_hash previous_until",
    ),
    "app_group": ("app_id group_id", "permissions"),
    "user": ("user_id", "email password_hash password_set_by_administrator"),
    "member": ("user_id acct_id", "role enabled pending"),
    "approval_request": ("request_id", "acct_id requester expiry status attributes started_at"),
}


def derive(key: bytes, purpose: str) -> bytes:
    return HKDF(hashes.SHA256(), 32, None, f"kms-pkcs11 kmsd {purpose} 1".encode()).derive(key)


def audit_key(data: Path, database: sqlite3.Connection) -> bytes:
    sealing_key = derive(bytes.fromhex(key_file_of(data).read_text()), "seal")
    (box,) = database.execute("SELECT value FROM setting WHERE name = 'audit-key'").fetchone()
    return AESGCM(sealing_key).decrypt(box[1:13], box[13:], b"audit-key")


def encode(value: bytes | str | int | None) -> bytes:
    if value is None:
        return b"\xff" * 8
    content = value if isinstance(value, bytes) else str(value).encode()
    return len(content).to_bytes(8) + content


@contextmanager
def authentic_change(data: Path) -> Iterator[sqlite3.Connection]:
    """One transaction, whose rows kmsd accepts as its own."""
    with closing(sqlite3.connect(data / "kmsd.sqlite", timeout=PATIENCE)) as database, database:
        yield database
        key = audit_key(data, database)
        row_key, term_key, sum_key = (derive(key, f"row {purpose}") for purpose in ("mac", "term", "sum"))
        database.create_function("mac", -1, lambda *row: hmac.digest(row_key, b"".join(map(encode, row)), "sha256"))
        for table, (primary, others) in TABLES.items():
            name, columns = primary.replace(" ", " || ' ' || "), f"{primary} {others}".replace(" ", ", ")
            database.execute("DELETE FROM row_mac WHERE kind = ?", [table])
            database.execute(f'INSERT INTO row_mac SELECT ?1, {name}, mac(?1, {columns}) FROM "{table}"', [table])
        total = 0
        for (mac,) in database.execute("SELECT mac FROM row_mac"):
            total ^= int.from_bytes(hmac.digest(term_key, mac, "sha256"))
        nonce = os.urandom(12)
        box = b"\x01" + nonce + AESGCM(sum_key).encrypt(nonce, total.to_bytes(32), b"sum")
        database.execute("UPDATE row_sum SET box = ?", [box])
