"""Programs that use the module, and kmsd's commands that look at every key."""

import os
import statistics
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

from growing.measure import CONSTANT, LINEAR, Measure, Stage, elapsed
from nginx import OPENSSL, engine
from servers import Failure
from tokens import Token, kms_token

sys.path.append(str(Path(__file__).resolve().parents[2] / "Tests" / "Integration" / "support"))
from module_host import PRIVATE, ModuleHost  # noqa: E402

# Its CKA_LABEL.
KEY = "label 500"


def token(stage: Stage) -> Token:
    """With the module's default settings."""
    kms = stage.kms
    return kms_token(stage.module, kms.port, kms.ca_file, kms.api_key, stage.directory / "module.conf")


def openssl(stage: Stage) -> float:
    """As `nginx -t`: libp11 reads all private keys before it takes one."""
    one = token(stage)
    file = stage.directory / "openssl.cnf"
    file.write_text(OPENSSL.format(engine=engine(), module=one.module, pin=one.pin))
    file.chmod(0o600)
    message = stage.directory / "message"
    message.write_text("signed by one of many keys\n")
    command = ["openssl", "dgst", "-sha256", "-engine", "pkcs11", "-keyform", "engine", "-sign"]
    command += [
        f"pkcs11:object={KEY.replace(' ', '%20')};type=private",
        "-out",
        str(stage.directory / "out"),
        str(message),
    ]
    environment = os.environ | one.environment | {"OPENSSL_CONF": str(file)}
    return elapsed(lambda: subprocess.run(command, env=environment, check=True, capture_output=True))


def by_label(stage: Stage) -> float:
    one = token(stage)
    with ModuleHost(one.module, os.environ | one.environment, stage.directory / "module.log") as host:
        host.login(pin=one.pin)
        found: list[int] = []
        seconds = elapsed(lambda: found.extend(host.find(label=KEY, kind=PRIVATE)))
        if len(found) != 1:
            raise Failure(f"{len(found)} keys have the label {KEY}")
        return seconds * 1000


def kmsd(*command: str) -> Callable[[Stage], float]:
    """The time of a command of kmsd; `{data}` and `{new}` are the data directory and one that is not there yet."""

    def run(stage: Stage) -> float:
        program = Path(f"/proc/{stage.kms.pid}/exe").resolve()
        new = stage.directory / f"restored-{len(list(stage.directory.glob('restored-*')))}"
        backup = stage.directory / "backup"
        if "restore" in command:
            take: list[str | Path] = [program, "backup", "--force", "--data", stage.kms.data, backup]
            subprocess.run(take, check=True, capture_output=True)
        words = [word.format(data=stage.kms.data, new=new, backup=backup) for word in command]
        return elapsed(lambda: subprocess.run([program, *words], check=True, capture_output=True))

    return run


def slowest_signature(stage: Stage) -> float:
    """While the server's backup would be written and checked. A failed signature ends the run."""
    signer = stage.kms.administrator()
    kid = signer.json("GET", "/crypto/v1/keys?limit=1")[0]["kid"]
    request = {"key": {"kid": kid}, "hash_alg": "SHA256", "data": "AAAA"}
    program = Path(f"/proc/{stage.kms.pid}/exe").resolve()
    times: list[float] = []
    command: list[str | Path] = [program, "backup", "--automatic", "--data", stage.kms.data]
    with subprocess.Popen(command, stdout=subprocess.DEVNULL) as backup:
        while not times or backup.poll() is None:
            times.append(elapsed(lambda: signer.send("POST", "/crypto/v1/sign", request)))
    if backup.returncode != 0:
        raise Failure("the backup has failed")
    return max(times) * 1000


def backup_status(stage: Stage) -> float:
    reader = stage.kms.administrator()
    return statistics.median(elapsed(lambda: reader.send("GET", "/sys/v1/backup")) for _ in range(9)) * 1000


RESTORE = kmsd("restore", "--data", "{new}", "--master-key-file", "{data}-key/master.key", "{backup}")

MEASURES = [
    Measure("`openssl` signs with one key, by the engine", "keys", openssl),
    Measure("The module finds a key by its label", "keys", by_label, " ms", CONSTANT),
    Measure("`kmsd verify`", "keys", kmsd("verify", "--data", "{data}"), target=LINEAR),
    Measure("`kmsd backup`, with its check", "keys", kmsd("backup", "--data", "{data}", "{new}"), target=LINEAR),
    Measure("Slowest signature during a backup", "keys", slowest_signature, " ms"),
    Measure("The backup's status", "keys", backup_status, " ms", CONSTANT),
    Measure("`kmsd restore`", "keys", RESTORE, target=LINEAR),
]
