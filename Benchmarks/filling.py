"""Fills a KMS through its API: keys as programs make them, and audit records of work with them."""

import time
from base64 import b64encode
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

from cryptography.hazmat.primitives.serialization import Encoding

from servers import HTTPS, Failure, Kmsd
from tls_material import key_der, make_ca, make_key

THREADS = 4
# Requests in one, the most that kmsd takes.
BATCH = 1_000


def key(number: int) -> dict[str, object]:
    return {
        "name": f"key {number:06}",
        "obj_type": "EC",
        "elliptic_curve": "NistP256",
        "custom_metadata": {"pkcs11-label": f"label {number}", "pkcs11-id": f"id-{number}"},
    }


def make_keys(kms: Kmsd, count: int, request: Callable[[int], dict[str, object]] = key) -> None:
    """Adds keys until there are so many. By default, they are EC keys with a label."""
    there = kms.app.json("GET", "/crypto/v1/keys?limit=1&with_metadata=true")["metadata"]["total_count"]

    def make(thread: int) -> None:
        connection = kms.connect(kms.app.headers["Authorization"])
        for begin in range(there + thread * BATCH, count, THREADS * BATCH):
            bodies = [request(number) for number in range(begin, min(begin + BATCH, count))]
            items = [
                {
                    "SingleItem": {
                        "method": "PUT" if "value" in body else "POST",
                        "operation": "/crypto/v1/keys",
                        "body": body,
                    }
                }
                for body in bodies
            ]
            batch = {"Batch": {"batch_execution_type": "Unordered", "items": items}}
            answers = connection.json("POST", "/batch/v1", batch)["Batch"]["items"]
            for answer in answers:
                if answer["SingleItem"]["Result"]["status"] != 201:
                    raise Failure(f"a key cannot be made: {answer}")

    with ThreadPoolExecutor(THREADS) as pool:
        list(pool.map(make, range(THREADS)))


def make_certified_keys(kms: Kmsd, count: int) -> None:
    """Adds objects with default IDs until there are so many. Of ten, two are an imported key and its certificate."""
    ca, keys = make_ca(), {number: make_key() for number in range(count // 10)}

    def request(number: int) -> dict[str, object]:
        name, private_key = f"object {number:06}", keys[number // 10]
        if number % 10 == 0:
            return {"name": name, "obj_type": "EC", "value": b64encode(key_der(private_key)).decode()}
        if number % 10 == 1:
            der = ca.issue(f"s{number}.example.com", private_key).public_bytes(Encoding.DER)
            return {"name": name, "obj_type": "CERTIFICATE", "value": b64encode(der).decode()}
        return {"name": name, "obj_type": "EC", "elliptic_curve": "NistP256"}

    make_keys(kms, count, request)


def make_exportable_keys(kms: Kmsd, count: int) -> None:
    """Adds P-256 keys until the KMS has `count`, at most 1,000."""
    for number in range(len(kms.app.json("GET", "/crypto/v1/keys")), count):
        kms.make_key(f"key-{number}", obj_type="EC", elliptic_curve="NistP256", key_ops=["SIGN", "EXPORT"])


def make_apps(kms: Kmsd, admin: HTTPS, count: int) -> None:
    """Each in a group of its own, until there are so many."""
    for number in range(len(admin.json("GET", "/sys/v1/apps")), count):
        kms.make_app(admin, f"app {number:04}")


class Worker:
    """An app with a group and two keys of its own, one of which it may not use."""

    def __init__(self, kms: Kmsd, admin: HTTPS, name: str):
        self.id, secret, self.group = kms.make_app(admin, name)
        # A session ends when its app does nothing for ten minutes.
        self._kms, self._user = kms, f"{self.id}:{secret}"
        self.session = self.log_in()
        kind = {"obj_type": "AES", "key_size": 128}
        self.key = self.session.json("POST", "/crypto/v1/keys", {"name": f"{name} key", **kind})["kid"]
        body = {"name": f"{name} other key", "key_ops": ["DECRYPT"], **kind}
        self.other_key = self.session.json("POST", "/crypto/v1/keys", body)["kid"]

    def log_in(self) -> HTTPS:
        return self._kms.session(self._user)

    def work(self, times: int) -> None:
        """So many records, the last of which is of a refusal."""
        request = {"alg": "AES", "mode": "CBC", "plain": ""}
        kids = [self.key] * (times - 1) + [self.other_key]
        self.session.send("POST", "/crypto/v1/keys/batch/encrypt", [{"kid": kid, "request": request} for kid in kids])


class Log:
    """An audit log that begins with a little work of a quiet app, and then is long with that of busy ones."""

    def __init__(self, kms: Kmsd, admin: HTTPS):
        self._admin = admin
        self.quiet = Worker(kms, admin, "quiet")
        self.quiet.work(10)
        # Until now there was nothing else; in seconds since 1970.
        self.beginning = int(time.time())
        self.busy = [Worker(kms, admin, f"busy {number}") for number in range(10)]

    @property
    def count(self) -> int:
        """The number of the last record."""
        return int(self._admin.json("GET", "/sys/v1/logs?size=1")["hits"][0]["_id"])

    def fill(self, count: int) -> None:
        """Until there are so many records."""
        batches = max(0, count - self.count + BATCH - 1) // BATCH

        def work(number: int) -> None:
            for _ in range(number, batches, len(self.busy)):
                self.busy[number].work(BATCH)

        with ThreadPoolExecutor(THREADS) as pool:
            list(pool.map(work, range(len(self.busy))))
