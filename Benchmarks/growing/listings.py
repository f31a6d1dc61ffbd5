# SPDX-License-Identifier: Apache-2.0
"""The CPU time of real programs that list the token."""

import os
import resource
import statistics
import subprocess
from collections.abc import Callable

from growing.hosts import token
from growing.measure import Exponent, Measure, Stage
from servers import Failure

# Ten times the keys cost at most twelve times as much.
TWELVEFOLD = Exponent(1.08)
# The machine's speed varies. A short run can fit into a fast moment and a long one cannot, so each size runs this long.
SECONDS = 10
KEYTOOL = "-providerClass sun.security.pkcs11.SunPKCS11 -providerArg java.cfg -keystore NONE -storetype PKCS11"
COMMANDS = {
    "pkcs11-tool -O": "pkcs11-tool --module {module} -O --login --pin env:PIN",
    "p11tool --list-all": "p11tool --provider {module} --login --list-all pkcs11:",
    "keytool -list": f"keytool {KEYTOOL} -storepass:env PIN -list",
    "certutil -K": "certutil -d sql:. -K -h all -f pin",
    "certutil -L": "certutil -d sql:. -L -h all -f pin",
}


def cpu_seconds(command: str) -> Callable[[Stage], float]:
    def measure(stage: Stage) -> float:
        one, folder = token(stage), stage.directory
        with open(one.environment["KMS_PKCS11_CONF"], "a") as settings:
            settings.write(f'api_key = "{one.pin}"\n')
        (folder / "java.cfg").write_text(f"name = KMS\nlibrary = {one.module}\n")
        (folder / "pin").write_text(f"{one.label}:{one.pin}\n")
        (folder / "pkcs11.txt").write_text(f"library={one.module}\nname=kms\n\n")
        environment = os.environ | one.environment | {"PIN": one.pin, "GNUTLS_PIN": one.pin}

        def seconds(words: str) -> float:
            before = resource.getrusage(resource.RUSAGE_CHILDREN)
            result = subprocess.run(words.split(), cwd=folder, env=environment, capture_output=True, text=True)
            if result.returncode != 0:
                raise Failure(f"{words} failed:\n{result.stderr}")
            after = resource.getrusage(resource.RUSAGE_CHILDREN)
            return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime

        if not (folder / "cert9.db").exists():
            seconds("certutil -d sql:. -N --empty-password")
        times: list[float] = []
        while sum(times) < SECONDS:
            times.append(seconds(command.format(module=one.module)))
        return statistics.fmean(times)

    return measure


MEASURES = [
    Measure(f"`{name}`: CPU", "listed keys", cpu_seconds(command), target=TWELVEFOLD)
    for name, command in COMMANDS.items()
]
