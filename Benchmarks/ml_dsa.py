"""ML-DSA-65 signatures of kmsd and of `openssl speed`, both with OpenSSL 3.5."""

import base64
import os
from dataclasses import dataclass
from pathlib import Path

from servers import Failure, Kmsd, http_request, run
from signatures import CONNECTIONS, MESSAGE, load_command, speed_turn
from testbed import Testbed
from turns import LoadGenerator, Turn

PREFIX = Path(__file__).resolve().parents[1] / ".build-conda/openssl-3.5"


def openssl() -> Path:
    program = PREFIX / "bin/openssl"
    if not program.exists():
        raise Failure(f"{program} is missing: run `make conda-programs`.")
    return program


@dataclass(frozen=True)
class KmsdSignsMLDSA:
    seconds = 0.3

    def start(self, bed: Testbed) -> LoadGenerator:
        verifier, directory = openssl(), bed.new_directory()
        kmsd = bed.own(Kmsd(bed.build.products / "kmsd", directory, os.environ | {"LD_LIBRARY_PATH": f"{PREFIX}/lib"}))
        kid = kmsd.make_key("ML-DSA-65", obj_type="MLDSA", mldsa={"param_set": "MlDsa65"})
        body = {"key": {"kid": kid}, "data": base64.b64encode(MESSAGE).decode()}
        key, signature, message = (directory / name for name in ("key.der", "signature", "message"))
        key.write_bytes(base64.b64decode(kmsd.app.json("GET", f"/crypto/v1/keys/{kid}")["pub_key"]))
        signature.write_bytes(base64.b64decode(kmsd.app.json("POST", "/crypto/v1/sign", body)["signature"]))
        message.write_bytes(MESSAGE)
        run([verifier, "pkeyutl", "-verify", "-pubin", "-inkey", key, "-sigfile", signature, "-in", message])
        request = http_request(kmsd.port, "/crypto/v1/sign", kmsd.app.headers, body)
        return LoadGenerator(load_command(bed, "load", kmsd, request, CONNECTIONS), bed, kmsd.pid)


@dataclass(frozen=True)
class MLDSASpeed:
    seconds = 1.0

    def start(self, bed: Testbed) -> Turn:
        # The report R18 counts generated keys.
        return speed_turn(openssl(), "ML-DSA-65", report="R19")
