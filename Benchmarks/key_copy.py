"""How the time of `kmsctl key copy` grows with the number of keys."""

import json
import os
import time

from servers import run
from sites import P256
from testbed import Testbed


def seconds_per_key(bed: Testbed, prefix: str, count: int) -> float:
    """Copies new P-256 keys from kmsd to OpenBao."""
    kmsd, openbao = bed.kmsd.server, bed.openbao.server
    fields = bed.kmsd.KINDS[P256] | {"key_ops": ["SIGN", "EXPORT"]}
    names = [f"{prefix}-{number}" for number in range(count)]
    for name in names:
        kmsd.make_key(name, **fields)
    file = bed.new_directory() / "slots.conf"
    file.touch(0o600)
    with file.open("w") as text:
        for backend, port, ca_file, credential in (
            ("fortanix", kmsd.port, kmsd.ca_file, kmsd.api_key),
            ("openbao", openbao.port, openbao.ca_file, "bench"),
        ):
            slot = {"label": backend, "backend": backend, "api_endpoint": f"https://127.0.0.1:{port}"}
            slot |= {"ca_certs_file": str(ca_file), "api_key": credential}
            print("[[slot]]", *(f"{key} = {json.dumps(value)}" for key, value in slot.items()), sep="\n", file=text)
    command = [bed.build.products / "kmsctl", "key", "copy", "--slot", "fortanix", "--to", "openbao", *names]
    begin = time.monotonic()
    run(command, os.environ | {"KMS_PKCS11_CONF": str(file)})
    return (time.monotonic() - begin) / count


def growth(bed: Testbed) -> list[float]:
    """Linear growth gives 1."""
    # OpenBao generates its wrapping key for the first import.
    seconds_per_key(bed, "first", 1)
    few = seconds_per_key(bed, "few", 250)
    return [seconds_per_key(bed, "many", 1000) / few]
