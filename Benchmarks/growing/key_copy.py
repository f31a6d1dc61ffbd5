"""`kmsctl key copy` from kmsd to OpenBao."""

import json
import os
import tempfile
from pathlib import Path

from backends import Build
from growing.measure import Measure, Stage, elapsed
from servers import OpenBao, run


def write_slots(file: Path, stage: Stage, openbao: OpenBao) -> None:
    file.touch(0o600)
    with file.open("w") as text:
        for backend, port, ca_file, credential in (
            ("fortanix", stage.kms.port, stage.kms.ca_file, stage.kms.api_key),
            ("openbao", openbao.port, openbao.ca_file, "bench"),
        ):
            slot = {"label": backend, "backend": backend, "api_endpoint": f"https://127.0.0.1:{port}"}
            slot |= {"ca_certs_file": str(ca_file), "api_key": credential}
            print("[[slot]]", *(f"{name} = {json.dumps(value)}" for name, value in slot.items()), sep="\n", file=text)


def copy_all(stage: Stage) -> float:
    """The seconds for copying the stage's keys to an empty OpenBao."""
    directory = Path(tempfile.mkdtemp(dir=stage.directory))
    openbao = OpenBao(Build.bao, directory)
    try:
        write_slots(directory / "slots.conf", stage, openbao)
        environment = os.environ | {"KMS_PKCS11_CONF": str(directory / "slots.conf")}
        command = [stage.kmsctl_program, "key", "copy", "--slot", "fortanix", "--to", "openbao"]
        first, *others = (one["name"] for one in stage.kms.app.json("GET", "/crypto/v1/keys"))
        # OpenBao generates its wrapping key for the first import.
        run([*command, first], environment)
        return elapsed(lambda: run([*command, *others], environment))
    finally:
        openbao.stop()


MEASURES = [Measure("`kmsctl key copy` to OpenBao", "exportable keys", copy_all)]
