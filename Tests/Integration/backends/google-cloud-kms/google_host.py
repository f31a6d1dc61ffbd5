"""A child process with the module, like `ModuleHost`, whose calls take any mechanism and template."""

import os
import pickle
import subprocess
import sys
from pathlib import Path

import cryptoki as ck
from processes import PATIENCE


class Host:
    """Forwards calls to a `ck.Session`. Pass a mechanism as a tuple of its name and optional hash and salt length."""

    def __init__(self, module: Path, env: dict[str, str], log: Path):
        self.log = log.read_text
        with open(log, "ab") as errors:
            self._process = subprocess.Popen(
                [sys.executable, __file__, module], env=env | {"PYTHONPATH": os.path.dirname(ck.__file__)},
                stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=errors,
            )  # fmt: skip

    def __getattr__(self, name: str):
        def call(*arguments):
            pickle.dump((name, arguments), self._process.stdin)
            self._process.stdin.flush()
            assert self._process.stdout.peek(), f"the host died in {name}:\n{self.log()}"
            result, refusal = pickle.load(self._process.stdout)
            if refusal:
                print(self.log()[-2000:])
                raise ck.Refused(*refusal)
            return result

        return call

    def close(self):
        self._process.communicate(timeout=PATIENCE)
        assert self._process.returncode == 0, self.log()

    def key(self, label: str = "www", kind: int = ck.CKO_PRIVATE_KEY) -> int:
        found = self.find({ck.CKA_CLASS: kind, ck.CKA_LABEL: label})
        assert len(found) == 1, self.log()
        return found[0]

    def ids_by_label(self) -> dict[str, str]:
        keys = self.find({ck.CKA_CLASS: ck.CKO_PRIVATE_KEY})
        return {self.get(key, ck.CKA_LABEL).decode(): self.get(key, ck.CKA_ID).decode() for key in keys}

    def ecdsa(self, key: int | None = None) -> bytes:
        return self.sign(("ECDSA",), key or self.key(), bytes(32))


def _mechanism(name: str, digest: str = "", salt: int = 0) -> ck.Mechanism:
    parameter = None
    if digest:
        hashes = ck.CONSTANTS["CKM_" + digest.replace("SHA1", "SHA_1")], ck.CONSTANTS[f"CKG_MGF1_{digest}"]
        oaep, pss = ck.CK_RSA_PKCS_OAEP_PARAMS(*hashes, ck.CKZ_DATA_SPECIFIED), ck.CK_RSA_PKCS_PSS_PARAMS(*hashes, salt)
        parameter = oaep if "OAEP" in name else pss
    return ck.Mechanism(ck.CONSTANTS[f"CKM_{name}"], parameter)


def _serve(library: ck.Library):
    ck.check(library.C_Initialize(None), "C_Initialize")
    session = library.open(library.slots()[0])
    while sys.stdin.buffer.peek():
        name, arguments = pickle.load(sys.stdin.buffer)
        arguments = [_mechanism(*value) if isinstance(value, tuple) else value for value in arguments]
        try:
            response = getattr(session, name)(*arguments), None
        except ck.Refused as refusal:
            response = None, (refusal.function, refusal.value)
            if refusal.function == "C_FindObjects":
                session.C_FindObjectsFinal()
        pickle.dump(response, sys.stdout.buffer)
        sys.stdout.buffer.flush()


if __name__ == "__main__":
    _serve(ck.Library(Path(sys.argv[1])))
