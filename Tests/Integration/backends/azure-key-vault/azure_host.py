"""A `ModuleHost` that forwards any method of `cryptoki.Session`: `host.call("get", key, ck.CKA_ID)`."""

import ast
import subprocess
import sys
from pathlib import Path

import cryptoki as ck
from module_host import PRIVATE, Inside, ModuleHost, serve


def mechanism(name: str, digest: str = "", **fields) -> tuple:
    """A mechanism for `call`. PSS and OAEP take a digest such as `SHA256`, and fields of their parameter."""
    if digest:
        fields = {
            "hashAlg": getattr(ck, f"CKM_{digest}"),
            "mgf": getattr(ck, f"CKG_MGF1_{digest.replace('_', '')}"),
        } | fields
    return name, fields


class SessionHost(ModuleHost):
    def __init__(self, module: Path, env: dict[str, str], log: Path):
        self._log = log
        env = env | {"PYTHONPATH": str(Path(ck.__file__).parent)}
        with open(log, "ab") as errors:
            self._process = subprocess.Popen(
                [sys.executable, __file__, module],
                env=env,
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=errors,
            )

    def call(self, method: str, *arguments):
        return ast.literal_eval(self.forward(method=method, literals=repr(arguments)))

    def key(self, label: str) -> int:
        (key,) = self.find(label=label, kind=PRIVATE)
        return key

    def ids(self, kind: int = PRIVATE, **attributes) -> dict[str, str]:
        """The CKA_ID of each object that a search finds, by label."""
        found = self.find(kind=kind, **attributes)
        ids = {self.call("get", one, ck.CKA_LABEL).decode(): self.call("get", one, ck.CKA_ID).decode() for one in found}
        assert len(ids) == len(found)
        return ids


class _Inside(Inside):
    def find(self, **attributes):
        try:
            return super().find(**attributes)
        except ck.Refused:
            self.session.C_FindObjectsFinal()
            raise

    def forward(self, method: str, literals: str) -> str:
        arguments = [self._mechanism(*one) if isinstance(one, tuple) else one for one in ast.literal_eval(literals)]
        return repr(getattr(self.session, method)(*arguments))

    @staticmethod
    def _mechanism(name: str, fields: dict) -> ck.Mechanism:
        parameter = None
        if name.endswith("PSS"):
            parameter = ck.pointed(ck.CK_RSA_PKCS_PSS_PARAMS, **fields)
        elif name.endswith("OAEP"):
            parameter = ck.pointed(ck.CK_RSA_PKCS_OAEP_PARAMS, source=ck.CKZ_DATA_SPECIFIED, **fields)
        return ck.Mechanism(getattr(ck, f"CKM_{name}"), parameter)


if __name__ == "__main__":
    serve(_Inside(sys.argv[1]), sys.stdin, sys.stdout)
