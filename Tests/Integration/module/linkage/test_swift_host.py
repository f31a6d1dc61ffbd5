"""The module works in a process that has a Swift runtime of its own."""

from pathlib import Path

import pytest

from processes import run

pytestmark = pytest.mark.slow


def test_each_interface_works(binaries, root, module_env, tmp_path):
    run("swiftc", "-I", root / "Include", "-o", tmp_path / "host", Path(__file__).with_name("host.swift"))
    lines = run(tmp_path / "host", binaries.module, env=module_env).stdout.decode().splitlines()
    assert lines == ["2.40 true", "3.0 true", "3.2 true"]
