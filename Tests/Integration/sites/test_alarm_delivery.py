"""`kmsctl status --alarm` tells the operator, and does not count a lost message as told.

The alarm's files have fixed paths, so kmsctl runs in a root directory that has only the programs and their libraries.
"""

import re
import shutil
from pathlib import Path

import pytest

from processes import clean_environment, output_of, run

pytestmark = pytest.mark.root

# It notes the verdict and the first line of the message, and fails while the file /broken exists.
COMMAND = '#!/bin/sh\nread -r line\necho "$1: $line" >>/sent\ntest ! -e /broken\n'


class Machine:
    def __init__(self, kmsctl: Path, root: Path):
        self.root = root
        for folder in ("bin", "dev", "etc/kms-pkcs11", "run", "var/lib"):
            (root / folder).mkdir(parents=True)
        for program in (kmsctl, Path("/bin/sh")):
            shutil.copy(program, root / "bin")
            for library in re.findall(r"(/\S+) \(0x", output_of(run("ldd", program))):
                (root / library[1:]).parent.mkdir(parents=True, exist_ok=True)
                shutil.copy(library, root / library[1:])
        (root / "dev/null").touch()
        (root / "bin/alarm").write_text(COMMAND)
        (root / "bin/alarm").chmod(0o755)
        (root / "etc/kms-pkcs11/status.conf").write_text("KMSCTL_ALARM=/bin/alarm\n")

    def check(self) -> list[str]:
        """Returns what the alarm command got. With this nginx.conf, status cannot check anything."""
        (self.root / "sent").write_text("")
        status = ("/bin/kmsctl", "status", "--alarm", "--nginx-conf", "/missing.conf")
        result = run("chroot", self.root, *status, env=clean_environment(), check=False)
        sent = (self.root / "sent").read_text().splitlines()
        assert result.returncode != 0 and sent, output_of(result)
        return sent

    def verdicts(self) -> list[str]:
        return [line.partition(":")[0] for line in self.check()]


def test_a_failed_check_is_announced_until_the_message_is_sent(binaries, tmp_path):
    machine = Machine(binaries.kmsctl, tmp_path)
    (tmp_path / "broken").touch()
    (first,) = machine.check()
    assert first.startswith("failure: Sites may be down: `kmsctl status` could not check anything.")
    assert machine.verdicts() == ["failure"]
    (tmp_path / "broken").unlink()
    assert machine.verdicts() == ["failure"]
    assert machine.verdicts() == ["still-failing"]
    # A reboot empties /run.
    shutil.rmtree(tmp_path / "run/kms-status")
    assert machine.verdicts() == ["still-failing"]
