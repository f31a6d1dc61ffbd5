"""The shards of shards.toml.

As a program, `shards.py NAME [OPTION...]` runs one shard, and passes the options to pytest. Without a name, it only
checks the table. As a pytest plugin, it selects the tests of one run, and rejects a test that no shard runs.
"""

import os
import re
import shutil
import subprocess
import sys
import tomllib
from collections.abc import Generator, Sequence
from dataclasses import dataclass
from functools import cache
from pathlib import Path

import pytest

from debian_roots import SCRIPTS, root_folder
from tiers import TEST_FILES, TESTS, is_declared_slow

# Other make targets run the tests with these marks.
OUTSIDE_SHARDS = {"soak", "arm64"}
NEEDS_NEWER_DEBIAN = {"provider", "http3"}


@dataclass(frozen=True)
class Run:
    """One table of shards.toml, which explains the fields."""

    shard: str
    number: int
    tests: Sequence[str]
    quick: bool = False
    without: Sequence[str] = ()
    first: Sequence[str] = ()
    root: str | None = None
    boots: str | None = None
    openssl: str | None = None
    options: Sequence[str] = ()

    @property
    def name(self) -> str:
        return f"{self.shard}-{self.number}"

    def includes(self, test: str) -> bool:
        return any(is_within(test, place) for place in self.tests) and not self.excludes(test)

    def excludes(self, test: str) -> bool:
        return any(is_within(test, place) for place in self.without)

    def takes(self, item: pytest.Item) -> bool:
        has_newer_debian = bool(self.root or self.boots)
        if marks_of(item) & NEEDS_NEWER_DEBIAN and not has_newer_debian:
            return False
        test = item.nodeid.removeprefix(f"{TESTS}/")
        if self.quick and "slow" not in marks_of(item):
            return not self.excludes(test)
        return self.includes(test)

    def rank(self, item: pytest.Item) -> int:
        return position(item, self.first)

    def files(self) -> list[str]:
        files = sorted(TESTS.rglob(TEST_FILES))
        named = [place.partition("::")[0] for place in self.tests]

        def has_tests(file: Path) -> bool:
            name = str(file.relative_to(TESTS))
            if self.excludes(name):
                return False
            return any(is_within(name, place) for place in named) or (self.quick and not is_declared_slow(file))

        return [str(file) for file in files if has_tests(file)]

    def execute(self, options: list[str]) -> int:
        marks = " and ".join(f"not {mark}" for mark in sorted(OUTSIDE_SHARDS))
        report = f"--junitxml=.build-test/{self.name}.xml"
        arguments = [*self.files(), f"--shard-run={self.name}", "-m", marks, report, *options, *self.options]
        program = [SCRIPTS / "pytest-in-root", self.root] if self.root else [sys.executable, "-m", "pytest"]
        variables = {"DEBIAN13_ROOT": str(root_folder(self.boots))} if self.boots else {}
        if self.openssl:
            variables |= openssl_variables(self.openssl)
        commands = [[*program, *arguments]]
        if self.quick:
            commands.append(self.swift_tests())
        return max(abs(subprocess.run(command, env=os.environ | variables).returncode) for command in commands)

    def swift_tests(self) -> list:
        """The command that runs the quick Swift tests. A root has no Swift, so it gets copies of the libraries."""
        build = Path(os.environ.get("KMS_PKCS11_BUILD", ".build/release"))
        program = build / "kms-pkcs11PackageTests.xctest"
        if not program.exists():
            sys.exit(f"{program} is missing: run `make build BUILD_SYSTEM=native` first.")
        command = ["env", "KMS_QUICK_TESTS=1", "SWT_EXPERIMENTAL_MAXIMUM_PARALLELIZATION_WIDTH=8"]
        if self.root:
            libraries = Path(".build-test/swift-libraries").absolute()
            libraries.mkdir(parents=True, exist_ok=True)
            linked = subprocess.check_output(["ldd", program], text=True)
            for library in re.findall(r"=> (\S+/swift/linux/\S+)", linked):
                shutil.copy(library, libraries)
            command = [SCRIPTS / "in-root", root_folder(self.root), *command, f"LD_LIBRARY_PATH={libraries}"]
        return [*command, program, "--testing-library", "swift-testing"]


def openssl_variables(version: str) -> dict[str, str]:
    """Makes every program use an OpenSSL of `make conda-programs`. That gets the system's libp11."""
    prefix = Path.cwd() / f".build-conda/openssl-{version}"
    (engine,) = Path("/usr/lib").glob("*/engines-3/pkcs11.so")
    (prefix / "lib/engines-3").mkdir(exist_ok=True)
    shutil.copy(engine, prefix / "lib/engines-3")
    return {
        "PATH": f"{prefix}/bin:{os.environ['PATH']}",
        "LD_LIBRARY_PATH": str(prefix / "lib"),
        "SYSTEM_OPENSSL_CONF": str(prefix / "ssl/openssl.cnf"),
    }


def is_within(test: str, place: str) -> bool:
    return test == place or test.startswith((f"{place}/", f"{place}::", f"{place}["))


def position(item: pytest.Item, places: Sequence[str]) -> int:
    """The index of the first place that has the test, or else the number of places."""
    test = item.nodeid.removeprefix(f"{TESTS}/")
    return next((index for index, place in enumerate(places) if is_within(test, place)), len(places))


def marks_of(item: pytest.Item) -> set[str]:
    return {mark.name for mark in item.iter_markers()}


@cache
def all_runs(clone: Path) -> list[Run]:
    shards = tomllib.loads((clone / TESTS / "shards.toml").read_text())
    return [Run(name, number, **table) for name, tables in shards.items() for number, table in enumerate(tables, 1)]


def table_errors(clone: Path) -> list[str]:
    """What no run of pytest would notice: a file outside every shard, and an entry for a test that is gone."""
    runs = all_runs(clone)
    files = sorted(str(file.relative_to(clone / TESTS)) for file in (clone / TESTS).rglob(TEST_FILES))
    errors = [f"No shard has {file}." for file in files if not any(run.includes(file) for run in runs)]
    misnamed = [file.name for file in (clone / TESTS).rglob("*_test.py") if not file.match(TEST_FILES)]
    errors += [f"Rename {name} to test_….py." for name in misnamed]
    places = sorted({place for run in runs for place in (*run.tests, *run.without, *run.first)})
    return errors + [f"{place} does not exist." for place in places if not exists(clone, place)]


def exists(clone: Path, place: str) -> bool:
    name, _, test = place.partition("::")
    path = clone / TESTS / name
    return path.exists() and (not test or f"def {test}(" in path.read_text())


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--shard-run", help="run only the tests of this table of shards.toml, such as nginx-1")


def chosen_run(config: pytest.Config) -> Run | None:
    return next((run for run in all_runs(config.rootpath) if run.name == config.getoption("shard_run")), None)


@pytest.hookimpl(wrapper=True)
def pytest_make_collect_report(
    collector: pytest.Collector,
) -> Generator[None, pytest.CollectReport, pytest.CollectReport]:
    report = yield
    runs = all_runs(collector.config.rootpath)
    for item in report.result:
        needs_shard = isinstance(item, pytest.Item) and not marks_of(item) & OUTSIDE_SHARDS
        if needs_shard and not any(run.takes(item) for run in runs):
            report.outcome = "failed"
            report.longrepr = f"No shard runs {item.nodeid}. Add it to {TESTS}/shards.toml."
    return report


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    if run := chosen_run(config):
        config.hook.pytest_deselected(items=[item for item in items if not run.takes(item)])
        items[:] = sorted(filter(run.takes, items), key=run.rank)


def main(shard: str | None = None, *options: str) -> int:
    if errors := table_errors(Path.cwd()):
        sys.exit("\n".join([*errors, f"Correct {TESTS}/shards.toml."]))
    if shard is None:
        return 0
    codes = [run.execute(list(options)) for run in all_runs(Path.cwd()) if run.shard == shard]
    if not codes:
        sys.exit(f"{TESTS}/shards.toml has no shard {shard}.")
    return int(any(codes))


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
