"""The audit log of a kmsd in great numbers, and its archives, as anybody with gzip sees them."""

import gzip
import json
from pathlib import Path

from processes import clean_environment, output_of, run

KEYS = "/crypto/v1/keys"
BATCH = 1000


def make_signer(rest) -> str:
    """An EC key, with which signing costs least."""
    body = {"name": "signer", "obj_type": "EC", "elliptic_curve": "NistP256"}
    return rest.expect(201, "POST", KEYS, body).json()["kid"]


def sign(rest, kid: str, count: int):
    """So many signatures, each with its record."""
    item = {"key": {"kid": kid}, "hash_alg": "SHA256", "data": "AAAA"}
    while count > 0:
        answers = rest.expect(200, "POST", f"{KEYS}/batch/sign", [item] * min(count, BATCH)).json()
        assert {answer["status"] for answer in answers} == {200}
        count -= BATCH


def archives(data: Path) -> list[Path]:
    return sorted((data / "audit-archive").glob("audit-*.jsonl.gz"))


def lines(archive: Path) -> list[bytes]:
    return gzip.decompress(archive.read_bytes()).splitlines()


def records(archive: Path) -> list[dict]:
    """Without the lines that say where in the chain they stand."""
    return [record for record in map(json.loads, lines(archive)) if "mark" not in record]


def archive_log(kms, *arguments) -> str:
    """Runs `kmsd archive-log`, also beside a running server."""
    environment = clean_environment(**getattr(kms, "environment", {}))
    program = getattr(kms, "program", None) or kms.binaries.kmsd
    return output_of(run(program, "archive-log", "--data", kms.data, *arguments, env=environment))
