# SPDX-License-Identifier: Apache-2.0
"""Jobs whose round trips the tests and the benchmarks count, with any PKCS#11 module.

As a program, this is the host of `CALLS`: `trip_jobs.py MODULE JOB`, with the PIN in the variable PIN.
"""

import os
import secrets
import subprocess
import sys
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import partial
from pathlib import Path

import cryptoki as ck
from processes import run
from samples import render_openssl_cnf
from services.trip_counter import TripCounter

MIB = 1 << 20
P256 = bytes.fromhex("06082a8648ce3d030107")
AES = {ck.CKA_CLASS: ck.CKO_SECRET_KEY, ck.CKA_KEY_TYPE: ck.CKK_AES, ck.CKA_ENCRYPT: True, ck.CKA_DECRYPT: True}
READABLE = {ck.CKA_SENSITIVE: False, ck.CKA_EXTRACTABLE: True}

# Prepares, yields, and then does what is counted. A second yield ends the count before the job cleans up.
Job = Callable[[ck.Session], Iterator[None]]


@dataclass
class Client:
    """A token behind the relays of `counter`."""

    module: Path
    pin: str
    environment: dict[str, str]
    counter: TripCounter
    directory: Path

    @property
    def pin_file(self) -> Path:
        file = self.directory / "pin"
        file.touch(0o600)
        file.write_text(self.pin)
        return file

    def program(self, goal: int, *command: str | Path, **variables: str) -> int:
        def count() -> int:
            before = self.counter.trips
            run(*command, env=self.environment | {"PIN": self.pin} | variables, input=bytes(32))
            return self.counter.trips - before

        return self.counter.fewest(count, goal)

    def pkcs11_tool(self, key_id: str, goal: int = 5) -> int:
        options = f"--login --pin env:PIN --sign --id {key_id} -m ECDSA"
        return self.program(goal, "pkcs11-tool", "--module", self.module, *options.split())

    def libp11(self, label: str, goal: int = 5) -> int:
        settings = render_openssl_cnf(self.directory / "openssl.cnf", self.module, self.pin)
        options = f"pkeyutl -sign -engine pkcs11 -keyform engine -inkey pkcs11:object={label};type=private"
        return self.program(goal, "openssl", *options.split(), OPENSSL_CONF=str(settings))

    def provider(self, key: str | Path, goal: int = 5) -> int:
        providers = ["-provider-path", str(self.module.parent), "-provider", "libkms_openssl", "-provider", "default"]
        variables = {"KMS_PKCS11_MODULE": str(self.module), "CLOUDHSM_PIN": f"file:{self.pin_file}"}
        return self.program(goal, "openssl", "pkeyutl", *providers, "-sign", "-inkey", key, **variables)

    def calls(self, job: str, goal: int) -> int:
        return self.counter.fewest(partial(self._calls, job), goal)

    def _calls(self, job: str) -> int:
        command = [sys.executable, __file__, str(self.module), job]
        environment = self.environment | {"PIN": self.pin, "PYTHONPATH": os.pathsep.join(sys.path)}
        with subprocess.Popen(
            command, env=environment, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0
        ) as host:
            assert host.stdin and host.stdout
            readings = []
            while host.stdout.readline():
                readings.append(self.counter.trips)
                host.stdin.write(b"\n")
        assert host.returncode == 0, f"{job} failed"
        return readings[1] - readings[0]


def _aes_key(session: ck.Session) -> int:
    usages = {ck.CKA_VALUE_LEN: 32, ck.CKA_WRAP: True, ck.CKA_UNWRAP: True}
    return int(session.generate(ck.Mechanism(ck.CKM_AES_KEY_GEN), AES | usages | _stored()))


def _stored() -> dict[int, object]:
    return {ck.CKA_TOKEN: True, ck.CKA_LABEL: f"trips-{secrets.token_hex(6)}"}


def _pair(session: ck.Session, usage: int = ck.CKA_SIGN) -> tuple[int, int]:
    both = _stored()
    public, private = both | {ck.CKA_EC_PARAMS: P256}, both | {usage: True}
    return session.generate_pair(ck.Mechanism(ck.CKM_EC_KEY_PAIR_GEN), public, private)


def _parts(data: bytes, size: int) -> list[bytes]:
    return [data[start : start + size] for start in range(0, len(data), size)]


def generate_pairs(session: ck.Session) -> Iterator[None]:
    yield
    pairs = [_pair(session) for _ in range(4)]
    yield
    for _, private in pairs:
        session.destroy(private)


def create_and_delete(session: ck.Session) -> Iterator[None]:
    """In Fortanix's API, these are four writes, and a read before each deletion."""
    yield
    public, private = _pair(session)
    session.destroy(private)
    session.destroy(public)
    yield


def open_gcm(session: ck.Session) -> Iterator[None]:
    key, data = _aes_key(session), os.urandom(MIB)
    parameter = ck.pointed(ck.CK_GCM_PARAMS, pIv=bytes(12), ulIvLen=12, ulIvBits=96, ulTagBits=128)
    gcm = ck.Mechanism(ck.CKM_AES_GCM, parameter)
    sealed = session.encrypt(gcm, key, data)
    yield
    assert session.decrypt(gcm, key, *_parts(sealed, 1024)) == data
    yield


def update_and_final(kind: int, session: ck.Session) -> Iterator[None]:
    """As Java's doFinal calls them, in both directions."""
    key, data = _aes_key(session), os.urandom(32)
    mechanism = ck.Mechanism(
        kind, (128).to_bytes(8, sys.byteorder) + bytes(16) if kind == ck.CKM_AES_CTR else bytes(16)
    )
    yield
    assert session.decrypt(mechanism, key, session.encrypt(mechanism, key, data, b""), b"") == data
    yield


def agree_and_read(session: ck.Session) -> Iterator[None]:
    public, private = _pair(session, ck.CKA_DERIVE)
    point = session.get(public, ck.CKA_EC_POINT)[2:]
    parameter = ck.pointed(ck.CK_ECDH1_DERIVE_PARAMS, kdf=ck.CKD_NULL, pPublicData=point, ulPublicDataLen=len(point))
    secret = {ck.CKA_CLASS: ck.CKO_SECRET_KEY, ck.CKA_KEY_TYPE: ck.CKK_GENERIC_SECRET, ck.CKA_VALUE_LEN: 32}
    yield
    derived = session.derive(ck.Mechanism(ck.CKM_ECDH1_DERIVE, parameter), private, secret | READABLE)
    assert len(session.get(derived, ck.CKA_VALUE)) == 32
    yield


def unwrap_and_encrypt(session: ck.Session) -> Iterator[None]:
    key, wrap, cbc = _aes_key(session), ck.Mechanism(ck.CKM_AES_KEY_WRAP), ck.Mechanism(ck.CKM_AES_CBC, bytes(16))
    original = session.create(AES | READABLE | {ck.CKA_VALUE: os.urandom(32)})
    wrapped, expected = session.wrap(wrap, key, original), session.encrypt(cbc, original, bytes(MIB))
    yield
    assert (
        session.encrypt(cbc, session.unwrap(wrap, key, wrapped, AES | READABLE), *_parts(bytes(MIB), 8192)) == expected
    )
    yield


# Each job with the trips that it may take with kmsd. The last needs `session_keys = "local"`.
CALLS: dict[str, tuple[Job, int]] = {
    "four key generations": (generate_pairs, 5),
    "a key pair created and deleted": (create_and_delete, 6),
    "multi-part GCM decryption, 1 MiB": (open_gcm, 6),
    "32 bytes with CBC and back": (partial(update_and_final, ck.CKM_AES_CBC_PAD), 2),
    "32 bytes with CTR and back": (partial(update_and_final, ck.CKM_AES_CTR), 2),
    "ECDH with the secret read": (agree_and_read, 3),
    "an unwrapped key, multi-part 1 MiB": (unwrap_and_encrypt, 2),
}

if __name__ == "__main__":
    library = ck.Library(Path(sys.argv[1]))
    ck.check(library.C_Initialize(None), "C_Initialize")
    host_session = library.open(library.slots()[0])
    host_session.login(os.environ["PIN"])
    for _ in CALLS[sys.argv[2]][0](host_session):
        print(flush=True)
        input()
