"""kmsctl with an environment of the test's choice."""

import json
import re
import shutil
import subprocess
import uuid
from contextlib import nullcontext
from dataclasses import dataclass
from pathlib import Path

import pytest
from processes import PATIENCE, clean_environment, without_progress
from stored_sites import SiteGroup


@dataclass(frozen=True)
class Outcome:
    code: int
    out: str
    err_with_progress: str

    @property
    def err(self) -> str:
        return without_progress(self.err_with_progress.encode()).decode()

    @property
    def json(self):
        return json.loads(self.out)

    @property
    def lines(self) -> list:
        """Of JSON lines."""
        return [json.loads(line) for line in self.out.splitlines()]

    @property
    def error(self) -> dict:
        """The error under --json."""
        return json.loads(self.err_with_progress)["error"]

    @property
    def all(self) -> str:
        return self.out + self.err_with_progress


class Kmsctl:
    def __init__(self, binary: Path, **environment: str):
        self.binary = binary
        self.environment = environment
        self.allowing = lambda arguments: nullcontext()
        self.outcomes: list[Outcome] = []

    def __call__(self, *args, input: bytes = b"", **changes: str | None) -> Outcome:
        """Runs a command; a change of None takes the variable away."""
        environment = clean_environment(**self.environment) | changes
        with self.allowing(args):
            result = subprocess.run(
                [str(self.binary), *map(str, args)],
                env={name: str(value) for name, value in environment.items() if value is not None},
                input=input, capture_output=True, timeout=PATIENCE,
            )  # fmt: skip
        outcome = Outcome(result.returncode, result.stdout.decode(), result.stderr.decode())
        self.outcomes.append(outcome)
        return outcome

    def done(self, *args, **changes) -> Outcome:
        outcome = self(*args, **changes)
        assert outcome.code == 0, f"{args}: exit code {outcome.code}\n{outcome.all}"
        return outcome


@pytest.fixture
def kmsctl(binaries, kms, tmp_path) -> Kmsctl:
    """kmsctl before anybody has logged in."""
    tool = Kmsctl(
        binaries.kmsctl, KMSCTL_ENDPOINT=kms.url, KMSCTL_CA_FILE=str(kms.ca_file), HOME=str(tmp_path),
        KMSCTL_SESSION=str(tmp_path / "kmsctl" / "session.json"),
    )  # fmt: skip
    tool.allowing = kms.allowing
    return tool


@pytest.fixture
def admin(kmsctl, kms) -> Kmsctl:
    """kmsctl after the administrator has logged in. A login costs much, so `kms` shares its own, unless a test ended it."""
    if kms.send("GET", "/sys/v1/groups")[0] != 200:
        kmsctl.done("login", "--user", kms.admin, "--password-file", kms.password_file)
        return kmsctl
    session = Path(kmsctl.environment["KMSCTL_SESSION"])
    session.parent.mkdir(mode=0o700)
    shutil.copy(kms.directory / "session.json", session)
    return kmsctl


@pytest.fixture
def name(request, kms) -> str:
    """A name that no other test uses. The KMS is shared, so keys whose names begin with it are deleted afterwards."""
    own = re.sub(r"[^A-Za-z0-9]+", "-", f"{request.node.name[:60]}-{uuid.uuid4().hex[:8]}")
    yield own
    for key in kms.ask("GET", "/crypto/v1/keys"):
        if key["name"].startswith(own):
            kms.ask("DELETE", f"/crypto/v1/keys/{key['kid']}")


@pytest.fixture
def group(kms, tmp_path) -> SiteGroup:
    return SiteGroup(kms, tmp_path)
