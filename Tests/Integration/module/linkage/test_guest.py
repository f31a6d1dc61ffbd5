"""The module in hosts of all kinds, which stay as they were: signals, threads, environment, locale and more."""

import re
from pathlib import Path

import pytest

from host_program import host, program_directory  # noqa: F401, fixtures
from processes import run

ALLOCATOR = "libjemalloc.so.2"
SPECIAL_HOSTS = [["--deepbind"], ["--clearenv"], ["--deepbind", "--clearenv"], ["--ticks"], ["--traps"], ["--at-exit"]]


@pytest.mark.parametrize(
    "options", [[], *(pytest.param(options, marks=pytest.mark.slow) for options in SPECIAL_HOSTS)], ids=" ".join
)
def test_the_host_is_as_it_was(host, options):
    host("guest", *options)


@pytest.mark.slow
def test_the_runtime_does_not_catch_the_hosts_crashes(host, tmp_path):
    """The Swift runtime would, where it finds its helper program; and would say so where it does not."""
    helper = tmp_path / "libexec/swift/linux/swift-backtrace"
    helper.parent.mkdir(parents=True)
    helper.write_text("#!/bin/sh\n")
    helper.chmod(0o755)
    host.env |= {"SWIFT_ROOT": str(tmp_path)}
    host("guest")
    host.env |= {"SWIFT_ROOT": "/nowhere", "SWIFT_BACKTRACE": "enable=yes"}
    assert not [line for line in host("guest") if "swift" in line.lower()]


@pytest.mark.slow
def test_a_host_with_another_allocator(host):
    """The module's own calls of malloc and free go to the C library then, those of its libraries to the host's."""
    found = re.search(rf"{re.escape(ALLOCATOR)} .* => (\S+)", run("ldconfig", "-p").stdout.decode())
    assert found, f"{ALLOCATOR} is missing: run `make test-packages`."
    host.env |= {"LD_PRELOAD": found[1]}
    for options in ([], ["--deepbind"]):
        host("guest", *options)


@pytest.fixture(scope="module")
def german(tmp_path_factory) -> Path:
    """A folder with a locale that writes numbers with a comma."""
    folder = tmp_path_factory.mktemp("locales")
    # 1: there were warnings.
    made = run("localedef", "-i", "de_DE", "-f", "UTF-8", folder / "de_DE.UTF-8", check=False)
    assert made.returncode in (0, 1) and (folder / "de_DE.UTF-8").is_dir(), made.stderr.decode()
    return folder


@pytest.mark.slow
def test_a_host_that_writes_numbers_with_a_comma(host, german):
    host.env |= {"LOCPATH": str(german), "LC_ALL": "de_DE.UTF-8"}
    host("guest")
