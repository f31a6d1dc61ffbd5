"""Fortanix's own command line client, and the table that says what became of each of its commands."""

import argparse
import functools
import json
import os
import re
import select
import shutil
import signal
import subprocess
import sys
import tempfile
from pathlib import Path
from unittest import mock

from processes import PATIENCE, clean_environment, output_of

KID = re.compile(r"[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}")

# The name under which a test's report carries the verdicts of its commands.
PROPERTY = "sdkms-cli"


@functools.cache
def _loaded_client() -> subprocess.Popen:
    """One for all tests of this process. It ends with its standard input."""
    command = [sys.executable, Path(__file__).with_name("loaded_client.py")]
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
    return subprocess.Popen(command, env=clean_environment(), start_new_session=True, **pipes)


def _run_in_loaded_client(order: dict) -> int:
    """The exit code of a command."""
    client = _loaded_client()
    client.stdin.write(json.dumps(order).encode() + b"\n")
    client.stdin.flush()
    is_over = select.select([client.stdout], [], [], PATIENCE)[0]
    if code := is_over and client.stdout.readline():
        return int(code)
    _loaded_client.cache_clear()
    os.killpg(client.pid, signal.SIGKILL)
    client.wait()
    raise AssertionError(f"{' '.join(order['command'])} did not end")


class Client:
    """The client as it is installed, with a token file of its own. Certificates are verified."""

    def __init__(self, url: str, ca_file: Path, directory: Path):
        self.directory = directory
        self.used: list[str] = []
        self._program = shutil.which("sdkms-cli", path=f"{Path(sys.executable).parent}:{clean_environment()['PATH']}")
        assert self._program, "sdkms-cli is not installed: run `make venv`"
        self._options = ["--ssl-ca-cert", ca_file]
        self._environment = clean_environment(
            SDKMS_CLI_TOKEN_FILE=str(directory / "token"), FORTANIX_API_ENDPOINT=url, HOME=str(directory)
        )

    def run(self, *arguments, input: bytes | None = None):
        self.used.append(arguments[0])
        command = [str(word) for word in (self._program, *self._options, *arguments)]
        with tempfile.TemporaryDirectory() as directory:
            streams = [Path(directory, name) for name in ("input", "output", "errors")]
            for stream, content in zip(streams, (input or b"", b"", b""), strict=True):
                stream.write_bytes(content)
            order = {
                "command": command, "streams": list(map(str, streams)), "directory": str(self.directory),
                "environment": self._environment,
            }  # fmt: skip
            code = _run_in_loaded_client(order)
            return subprocess.CompletedProcess(command, code, streams[1].read_bytes(), streams[2].read_bytes())

    def raw(self, *arguments, input: bytes | None = None) -> bytes:
        result = self.run(*arguments, input=input)
        assert result.returncode == 0, f"sdkms-cli {' '.join(map(str, arguments))}\n{output_of(result)}"
        return result.stdout

    def __call__(self, *arguments, input: bytes | None = None) -> str:
        """What a command prints that must succeed."""
        return self.raw(*arguments, input=input).decode()

    def kid(self, *arguments) -> str:
        """The id in what it prints."""
        return KID.search(self(*arguments))[0]

    def refused(self, *arguments) -> str:
        """What a command says that must fail, in the client's own words: no traceback."""
        text = self.fails(*arguments)
        assert "[E] " in text and "Traceback" not in text, text
        return text

    def fails(self, *arguments) -> str:
        result = self.run(*arguments)
        assert result.returncode == 1, f"sdkms-cli {' '.join(map(str, arguments))}\n{output_of(result)}"
        return result.stderr.decode()


def all_commands() -> set[str]:
    """Every command of the installed client, from the client's own argument parser."""
    import sdkms_cli.__main__ as program

    class Found(Exception):
        pass

    def intercept(parser, *_):
        raise Found(next(a.choices for a in parser._actions if isinstance(a, argparse._SubParsersAction)))

    with mock.patch.object(argparse.ArgumentParser, "parse_args", intercept):
        try:
            program.main()
        except Found as found:
            return set(found.args[0])
    raise AssertionError("sdkms-cli parses its arguments in another way than it did")


def print_verdicts(reporter):
    """At the end of a run: each command that was tried, and what was found."""
    verdicts: dict[str, dict[str, None]] = {}
    for category in ("passed", "failed", "error"):
        for report in reporter.getreports(category):
            for name, value in getattr(report, "user_properties", []):
                if name == PROPERTY:
                    command, proof = value
                    verdict = proof if category == "passed" else f"FAILED in {report.nodeid.rpartition('::')[2]}"
                    verdicts.setdefault(command, {})[verdict] = None
    if verdicts:
        reporter.section("sdkms-cli: verdicts")
        width = max(map(len, verdicts))
        for command, found in sorted(verdicts.items()):
            reporter.write_line(f"{command:{width}}  {'; '.join(found)}")
        reporter.write_line(f"{len(verdicts)} commands")
