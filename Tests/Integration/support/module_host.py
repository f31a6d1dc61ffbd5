"""A child process with the module, asked for one thing at a time: `host = ModuleHost(...)`, `host.find(label="x")`.

What it can do are the functions of `Inside`; each answers what the function returns, or raises `ck.Refused` with the
module's return value.
"""

import ctypes
import json
import mmap
import os
import resource
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import cryptoki as ck
from processes import wait_until

ATTRIBUTES = {"label": ck.CKA_LABEL, "id": ck.CKA_ID, "kind": ck.CKA_CLASS}
PRIVATE, PUBLIC, SECRET = ck.CKO_PRIVATE_KEY, ck.CKO_PUBLIC_KEY, ck.CKO_SECRET_KEY


class ModuleHost:
    """Usable with `with`. `log` gets the module's lines."""

    def __init__(self, module: Path, env: dict[str, str], log: Path):
        self._log = log
        with open(log, "ab") as errors:
            self._process = subprocess.Popen(
                [sys.executable, __file__, str(module)],
                env=env | {"PYTHONPATH": str(Path(__file__).parent)},
                stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=errors,
            )  # fmt: skip

    def __getattr__(self, name: str):
        def call(**arguments):
            self._process.stdin.write(json.dumps([name, arguments]).encode() + b"\n")
            self._process.stdin.flush()
            line = self._process.stdout.readline()
            assert line, f"the host died in {name}: {self._process.wait()}\n{self.log()}"
            answer = json.loads(line)
            if "refused" in answer:
                raise ck.Refused(name, answer["refused"])
            return answer["value"]

        return call

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self._process.stdin.close()
        assert self._process.wait(timeout=60) == 0, self.log()

    def log(self) -> str:
        return self._log.read_text(errors="replace")


def despite_timeouts(call, **arguments):
    """The result of a call of a host whose timeout is so short that a busy machine may exceed it with a healthy KMS."""

    def attempt():
        try:
            return [call(**arguments)]
        except ck.Refused as refusal:
            if refusal.value != ck.rv("DEVICE_ERROR"):
                raise

    return wait_until(attempt, "a call without CKR_DEVICE_ERROR")[0]


class Inside:
    def __init__(self, module: str):
        self.library = ck.Library(Path(module))
        self.children = []
        self.initialise()

    def initialise(self):
        ck.check(self.library.C_Initialize(None), "C_Initialize")
        self.open()

    def finalise(self):
        ck.check(self.library.C_Finalize(None), "C_Finalize")

    def open(self):
        self.session = self.library.open(self.library.slots()[0])

    def close(self):
        self.session.close()

    def close_all(self):
        ck.check(self.library.C_CloseAllSessions(self.session.slot), "C_CloseAllSessions")

    def fork(self):
        """A child that does what `tell` says; its number."""
        orders, answers = os.pipe(), os.pipe()
        pid = os.fork()
        if pid == 0:
            os.close(orders[1])
            # A child ends when nobody can tell it anything more, its siblings included.
            for _, *pipes in self.children:
                for pipe in pipes:
                    pipe.close()
            serve(self, os.fdopen(orders[0]), os.fdopen(answers[1], "w"))
            os._exit(0)
        os.close(orders[0])
        os.close(answers[1])
        self.children.append((pid, os.fdopen(orders[1], "w"), os.fdopen(answers[0])))
        return len(self.children) - 1

    def tell(self, child: int, name: str, **arguments):
        """Lets a child do one thing; what it answers."""
        _, orders, answers = self.children[child]
        print(json.dumps([name, arguments]), file=orders, flush=True)
        answer = json.loads(answers.readline())
        if "refused" in answer:
            raise ck.Refused(name, answer["refused"])
        return answer["value"]

    def dismiss(self, child: int):
        """Ends a child as a process that calls nothing more of the module."""
        pid, orders, _ = self.children[child]
        orders.close()
        assert os.waitpid(pid, 0)[1] == 0

    def login(self, pin: str | None = None):
        ck.check(self.session.C_Login(ck.CKU_USER, pin and pin.encode(), len(pin or "")), "C_Login")

    def login_user(self, name: str, pin: str):
        texts = (pin.encode(), len(pin), name.encode(), len(name))
        ck.check(self.session.C_LoginUser(ck.CKU_USER, *texts), "C_LoginUser")

    def logout(self):
        ck.check(self.session.C_Logout(), "C_Logout")

    def find(self, **attributes):
        return self._find(self.session, attributes)

    def find_in_threads(self, count: int, **attributes):
        """All at once, each in a session of its own."""
        sessions = [self.library.open(self.session.slot) for _ in range(count)]
        return self._in_threads(sessions, lambda session: self._find(session, attributes))

    def attributes(self, key: int):
        return [self.session.get(key, kind).hex() for kind in (ck.CKA_LABEL, ck.CKA_ID, ck.CKA_KEY_TYPE)]

    def value(self, key: int, is_rsa: bool = False):
        """Of an exportable key, in hexadecimal digits; of an RSA key the private exponent."""
        return self.session.get(key, ck.CKA_PRIVATE_EXPONENT if is_rsa else ck.CKA_VALUE).hex()

    def sign(self, key: int):
        return self._sign(self.session, key)

    def start_signature(self, key: int):
        """Signs in another thread and session, so that the host takes further orders."""
        self.signature = ThreadPoolExecutor(1).submit(self._sign, self.library.open(self.session.slot), key)

    def finish_signature(self):
        return self.signature.result()

    def sign_in_threads(self, key: int, count: int):
        sessions = [self.library.open(self.session.slot) for _ in range(count)]
        return self._in_threads(sessions, lambda session: self._sign(session, key))

    def generate(self, label: str, id: str = ""):
        """An AES key of the token."""
        template = {ck.CKA_TOKEN: True, ck.CKA_LABEL: label, ck.CKA_ID: bytes.fromhex(id), ck.CKA_VALUE_LEN: 32}
        return self.session.generate(ck.Mechanism(ck.CKM_AES_KEY_GEN), template)

    def generate_pair(self, label: str, id: str = ""):
        """The public and the private P-256 key."""
        both = {ck.CKA_TOKEN: True, ck.CKA_LABEL: label} | ({ck.CKA_ID: bytes.fromhex(id)} if id else {})
        public = both | {ck.CKA_EC_PARAMS: bytes.fromhex("06082a8648ce3d030107"), ck.CKA_ENCAPSULATE: False}
        private = both | {ck.CKA_SIGN: True, ck.CKA_DECAPSULATE: False}
        return self.session.generate_pair(ck.Mechanism(ck.CKM_EC_KEY_PAIR_GEN), public, private)

    def create_key(self, mechanism: str, templates: list[dict]):
        """One template gives a secret key, and two a pair. Attributes have their names, and bytes are hexadecimal."""
        filled = [
            {ck.CONSTANTS[name]: bytes.fromhex(value) if isinstance(value, str) else value for name, value in one.items()}
            for one in templates
        ]
        generate = self.session.generate if len(filled) == 1 else self.session.generate_pair
        return generate(ck.Mechanism(ck.CONSTANTS[mechanism]), *filled)

    def read(self, key: int, names: list[str]):
        return {name: self.session.get(key, ck.CONSTANTS[name]).hex() for name in names}

    def cipher(self, verb: str, key: int, mechanism: str, data: str, oaep: list | None = None, iv: str = ""):
        """`verb` is encrypt or decrypt. `oaep` has the names of hash and MGF, and the label."""
        parameter = bytes.fromhex(iv) or None
        if oaep:
            label = {"source": ck.CKZ_DATA_SPECIFIED, "pSourceData": oaep[2].encode() or None}
            hashes = {"hashAlg": ck.CONSTANTS[oaep[0]], "mgf": ck.CONSTANTS[oaep[1]]}
            parameter = ck.pointed(ck.CK_RSA_PKCS_OAEP_PARAMS, **hashes, **label, ulSourceDataLen=len(oaep[2]))
        elif mechanism == "CKM_AES_GCM":
            parameter = ck.pointed(ck.CK_GCM_PARAMS, pIv=parameter[:12], ulIvLen=12, ulIvBits=96, ulTagBits=128)
        chosen = ck.Mechanism(ck.CONSTANTS[mechanism], parameter)
        return getattr(self.session, verb)(chosen, key, bytes.fromhex(data)).hex()

    def begin(self, verb: str, mechanism: int, key: int):
        ck.check(getattr(self.session, f"C_{verb}Init")(ck.Mechanism(mechanism), key), verb)

    def decrypt_gcm(self, key: int, sealed: str, iv: str, associated: str = ""):
        """All in hexadecimal digits; `sealed` ends with a tag of 16 bytes."""
        iv, associated, sealed = (bytes.fromhex(text) for text in (iv, associated, sealed))
        parameter = ck.pointed(
            ck.CK_GCM_PARAMS, pIv=iv, ulIvLen=len(iv), ulIvBits=8 * len(iv), pAAD=associated, ulAADLen=len(associated),
            ulTagBits=128,
        )  # fmt: skip
        return self.session.decrypt(ck.Mechanism(ck.CKM_AES_GCM, parameter), key, sealed).hex()

    def encrypt(self, key: int, size: int):
        """So many zeros with AES-CBC, in one call; the size of the result."""
        return len(self.session.encrypt(ck.Mechanism(ck.CKM_AES_CBC_PAD, bytes(16)), key, bytes(size)))

    def encrypt_in_place(self, key: int, size: int):
        """So many zeros with AES-CBC, replaced by the result."""
        memory, length = mmap.mmap(-1, size), ctypes.c_ulong(size)
        address = ctypes.addressof(ctypes.c_char.from_buffer(memory))
        ck.check(self.session.C_EncryptInit(ck.Mechanism(ck.CKM_AES_CBC, bytes(16)), key), "C_EncryptInit")
        ck.check(self.session.C_Encrypt(address, size, address, length), "C_Encrypt")

    def open_many(self, count: int):
        """Sessions, up to the first that is refused: how many there are, and why there are no more."""
        handle = ctypes.c_ulong()
        for number in range(count):
            value = self.library.C_OpenSession(self.session.slot, ck.CKF_SERIAL_SESSION, None, None, handle)
            if value:
                return number, str(value)
        return count, None

    def limit_memory(self, size: int | None):
        """The process gets no more address space than this, in bytes; None: as much as it likes."""
        resource.setrlimit(resource.RLIMIT_AS, (size or resource.RLIM_INFINITY, resource.RLIM_INFINITY))

    def relabel(self, key: int, label: str):
        self.session.set(key, {ck.CKA_LABEL: label})

    def destroy(self, key: int):
        self.session.destroy(key)

    def mechanisms(self):
        """Names, with the flags of their roles."""
        slot = self.session.slot
        return {
            ck.MECHANISM_NAMES[kind]: self.library.mechanism_info(slot, kind).flags
            for kind in self.library.mechanisms(slot)
        }

    def memory(self):
        """What this process holds of its own, in kB: now, and at most until now with what it shares."""
        status = Path("/proc/self/status").read_text()
        return [int(status.partition(name + ":")[2].split()[0]) for name in ("RssAnon", "VmHWM")]

    @staticmethod
    def _find(session, attributes):
        template = {}
        for name, value in attributes.items():
            template[ATTRIBUTES[name]] = bytes.fromhex(value) if name == "id" else value
        return session.find(template)

    @staticmethod
    def _sign(session, key):
        return session.sign(ck.Mechanism(ck.CKM_ECDSA), key, bytes(32)).hex()

    @staticmethod
    def _in_threads(sessions, work):
        """What each answered: the value, or the name of the return value."""
        results, barrier = {}, threading.Barrier(len(sessions))

        def run(number, session):
            barrier.wait()
            try:
                results[number] = work(session)
            except ck.Refused as refusal:
                results[number] = str(refusal.value)

        threads = [threading.Thread(target=run, args=pair) for pair in enumerate(sessions)]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        for session in sessions:
            session.close()
        return [results[number] for number in range(len(sessions))]


def serve(inside: Inside, orders, answers):
    for line in orders:
        name, arguments = json.loads(line)
        try:
            answer = {"value": getattr(inside, name)(**arguments)}
        except ck.Refused as refusal:
            answer = {"refused": int(refusal.value)}
        print(json.dumps(answer), file=answers, flush=True)


if __name__ == "__main__":
    serve(Inside(sys.argv[1]), sys.stdin, sys.stdout)
