"""A child process with the module, so that it can load another OpenSSL than pytest's."""

import ctypes
import pickle
import subprocess
import sys
from pathlib import Path

import cryptoki as ck
from processes import PATIENCE, resident_kib


class Host:
    """Forwards calls to `Program`, or else to its `ck.Session`."""

    def __init__(self, module: Path, env: dict[str, str], log: Path):
        self.log = log.read_text
        env = env | {"PYTHONPATH": str(Path(ck.__file__).parent)}
        with log.open("wb") as errors:
            self._process = subprocess.Popen(
                [sys.executable, __file__, module],
                env=env,
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=errors,
            )

    def __getattr__(self, name: str):
        def call(*arguments, **options):
            pickle.dump((name, arguments, options), self._process.stdin)
            self._process.stdin.flush()
            assert self._process.stdout.peek(1), f"the host exited in {name}:\n{self.log()}"
            code, result = pickle.load(self._process.stdout)
            ck.check(code, f"{self.log()[-1000:]}{name}")
            return result

        return call

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self._process.stdin.close()
        assert self._process.wait(PATIENCE) == 0, self.log()

    def peak_kib(self) -> int:
        return resident_kib(self._process.pid, "VmHWM")

    def pair(self, label: str) -> tuple[int, int]:
        """The public and the private key."""
        classes = (ck.CKO_PUBLIC_KEY, ck.CKO_PRIVATE_KEY)
        (public,), (private,) = (self.find({ck.CKA_CLASS: kind, ck.CKA_LABEL: label}) for kind in classes)
        return public, private


def mechanism(context: bytes | None = None, kind: int = ck.CKM_ML_DSA, raw: bytes | None = None, **fields):
    """`fields` are those of CK_SIGN_ADDITIONAL_CONTEXT; `raw` is the parameter's memory."""
    if context is not None:
        fields = {"pContext": context or None, "ulContextLen": len(context)} | fields
    return ck.Mechanism(kind, ck.pointed(ck.CK_SIGN_ADDITIONAL_CONTEXT, **fields) if fields else raw)


class Program:
    def __init__(self, module: Path):
        self.library = ck.Library(module)

    def start(self, interface):
        self.library.use_interface(interface)
        ck.check(self.library.C_Initialize(None), "C_Initialize")
        self.session = self.library.open(self.library.slots()[0])
        ck.check(self.session.C_Login(ck.CKU_USER, None, 0), "C_Login")

    def open_with(self, flags: int):
        return self.library.C_OpenSession(self.session.slot, flags, None, None, ctypes.c_ulong())

    def version(self) -> tuple[int, ...]:
        info = ck.CK_INFO()
        ck.check(self.library.C_GetInfo(info), "C_GetInfo")
        return tuple(bytes(info.cryptokiVersion))

    def interfaces(self) -> list[tuple[int, ...]]:
        listed, count = (ck.CK_INTERFACE * 8)(), ctypes.c_ulong(8)
        ck.check(self.library.C_GetInterfaceList(listed, count), "C_GetInterfaceList")
        return [tuple(ctypes.string_at(one.pFunctionList, 2)) for one in listed[: count.value]]

    def generate_pair(self, public: dict, private: dict):
        return self.session.generate_pair(ck.Mechanism(ck.CKM_ML_DSA_KEY_PAIR_GEN), public, private)

    def sign(self, key: int, *parts: bytes, **parameter) -> bytes:
        return self.session.sign(mechanism(**parameter), key, *parts)

    def verify(self, key: int, signature: bytes, *parts: bytes, **parameter):
        ck.check(self.session.verify(mechanism(**parameter), key, signature, *parts), "C_Verify")

    def begin(self, function: str, key: int, *more, **parameter):
        ck.check(getattr(self.session, function)(mechanism(**parameter), key, *more), function)

    def output(self, function: str, *arguments, capacity: int | None = None) -> bytes:
        return self.library.sized(lambda *output: getattr(self.session, function)(*arguments, *output), capacity)

    def wrap(self, *arguments) -> bytes:
        return self.session.wrap(ck.Mechanism(ck.CKM_AES_KEY_WRAP_KWP), *arguments)

    def unwrap(self, *arguments) -> int:
        return self.session.unwrap(ck.Mechanism(ck.CKM_AES_KEY_WRAP_KWP), *arguments)


def serve(program: Program):
    while sys.stdin.buffer.peek(1):
        name, arguments, options = pickle.load(sys.stdin.buffer)
        method = getattr(program, name, None) or getattr(program.session, name)
        try:
            response = ck.CKR_OK, method(*arguments, **options)
        except ck.Refused as refusal:
            response = refusal.value, None
        pickle.dump(response, sys.stdout.buffer)
        sys.stdout.flush()


if __name__ == "__main__":
    serve(Program(Path(sys.argv[1])))
