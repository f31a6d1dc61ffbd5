"""The shards and the programs of .ci that run and report them, in a small project of their own."""

import re
import shutil
import sys

import pytest

from processes import clean_environment, output_of, run, wait_until
from shards import TESTS, table_errors

TABLE = """
[[first]]
tests = ["first/test_a.py"]
[[first]]
tests = ["first"]
without = ["first/test_a.py", "first/test_b.py::test_elsewhere"]
[[second]]
tests = ["first/test_b.py::test_elsewhere"]
"""
NOISY_BUILD = """Fetching https://github.com/apple/swift-nio
warning: 'swift-nio': found 1 file(s) which are unhandled
    /clone/.build/checkouts/swift-nio/Docs.docc
/clone/.build/checkouts/swift-nio/A.swift:1:1: warning: this is deprecated
1 | import Old
[1/2] Compiling Site.swift
Site.swift:1:1: error: cannot find 'name' in scope
Site.swift:1:1: error: cannot find 'name' in scope
"""


class Project:
    def __init__(self, root, folder):
        self.folder = folder
        self.support = root / TESTS / "support"
        shutil.copytree(root / ".ci", folder / ".ci")
        run("git", "init", folder)
        self.write(".gitignore", ".build*\n__pycache__\n")
        self.write("pytest.ini", "[pytest]\naddopts = -p shards -p no:cacheprovider\n")
        self.write("Makefile", f"shard-%:\n\t@{sys.executable} {self.support}/shards.py $*\n")
        self.write(TESTS / "shards.toml", TABLE)
        self.write(TESTS / "first/test_a.py", "import os\ndef test_a(): assert 'BROKEN' not in os.environ\n")
        self.write(TESTS / "first/test_b.py", "def test_b(): pass\ndef test_elsewhere(): pass\n")

    def write(self, name, text):
        (self.folder / name).parent.mkdir(parents=True, exist_ok=True)
        (self.folder / name).write_text(text)

    def __call__(self, *command, code=0, **variables) -> str:
        env = clean_environment(PYTHONPATH=str(self.support), PYTEST_DISABLE_PLUGIN_AUTOLOAD="1", **variables)
        result = run(*command, env=env, cwd=self.folder, check=False)
        assert result.returncode == code, output_of(result)
        return output_of(result)

    def summary(self, **options) -> list[tuple[str, str]]:
        output = self(".ci/test", "shard-first", "shard-second", **options)
        return re.findall(r"(?m)^shard \w+ +(\w+) +\d+:\d\d +(.*)$", output)


@pytest.fixture
def project(root, tmp_path):
    return Project(root, tmp_path)


def test_every_file_is_in_a_shard(root):
    assert table_errors(root) == [], "Each test file needs a shard in Tests/Integration/shards.toml."


@pytest.mark.slow
def test_a_failure_stops_nothing_and_the_run_resumes_on_the_same_tree(project):
    assert project.summary(BROKEN="1", code=1) == [("FAILED", "1 failed, 1 passed"), ("ok", "1 passed")]
    project("git", "add", ".")
    assert project.summary(RESUME="1") == [("ok", "2 passed"), ("ok", "1 passed (earlier run)")]
    project(".ci/test", "shard-first", BROKEN="1", code=1)
    assert project.summary(RESUME="1") == [("ok", "2 passed"), ("ok", "1 passed (earlier run)")]
    assert "==== make shard-second" in (project.folder / ".build-test/test.log").read_text()
    project.write("new-source", "")
    assert project.summary(RESUME="1") == [("ok", "2 passed"), ("ok", "1 passed")]
    (project.folder / "new-source").chmod(0o755)
    assert "earlier run" not in project(".ci/test", "shard-second", RESUME="1")
    assert "set RESUME=1" in project(".ci/test", "shard-second", RESUME="yes", code=64)


@pytest.mark.slow
@pytest.mark.parametrize("target", ["conda-programs", "shards-check", "build", "products", "quick-build"])
def test_no_shard_runs_without_its_prerequisites(project, target):
    project.write("Makefile", f"{target}:\n\tfalse\n")
    assert "shard first" not in project(".ci/test", target, "shard-first", code=1)


@pytest.mark.slow
def test_a_second_run_waits_for_the_first(project):
    second = "{ .ci/test second >output 2>&1 & }; until grep -sq Waiting output; do sleep 0.1; done; touch ended"
    project.write("Makefile", f"first:\n\t{second}\nsecond:\n\ttest -e ended\n")
    project(".ci/test", "first")
    output = project.folder / "output"
    wait_until(lambda: "The full log" in output.read_text(), "the second run")
    assert re.search(r"second +ok", output.read_text())


@pytest.mark.slow
@pytest.mark.parametrize(
    "file, text, error",
    [
        ("other/test_c.py", "def test_c(): pass", "No shard has other/test_c.py."),
        ("first/c_test.py", "def test_c(): pass", "Rename c_test.py"),
        ("first/test_b.py", "def test_b(): pass", "first/test_b.py::test_elsewhere does not exist."),
        ("first/test_c.py", "import pytest\n@pytest.mark.http3\ndef test_c(): pass", "No shard runs"),
    ],
    ids=["folder", "file name", "renamed", "newer Debian"],
)
def test_a_test_without_a_shard_is_an_error(project, file, text, error):
    project.write(TESTS / file, text)
    assert error in project("make", "shard-first", code=2)


@pytest.mark.slow
def test_an_unknown_shard_is_refused_before_the_build(root):
    result = run("make", "test-all", "SHARD=ngnix", cwd=root, check=False)
    assert result.returncode == 2 and result.stdout == b""
    assert re.search(r"no shard ngnix.* nginx ", output_of(result))


@pytest.mark.slow
@pytest.mark.parametrize("name", ["nginx/test_nginx.py", "Tests/Integration/test_none.py", ""])
def test_an_unknown_test_is_refused_before_the_build(root, name):
    result = run("make", "test", f"TEST={name}", cwd=root, check=False)
    assert result.returncode == 2 and result.stdout == b"" and "is neither a Swift suite" in output_of(result)


@pytest.mark.slow
def test_a_variable_in_lower_case_is_refused(root):
    result = run("make", "--dry-run", "test-all", "shard=nginx", cwd=root, check=False)
    assert result.returncode == 2 and result.stdout == b""
    assert re.search(r"no variable shard.* SHARD", output_of(result))


@pytest.mark.slow
def test_the_demo_checks_before_it_builds_and_prints_only_the_errors(project):
    for script in (".ci/packages", "pkcs11-conf/demo/demo"):
        project.write(script, '#!/bin/sh\necho "${1:-packages}"; test "$BROKEN" != "${1:-packages}"\n')
        (project.folder / script).chmod(0o755)
    project.write("output", NOISY_BUILD)
    project.write("Makefile", 'nginx-module quick-products:\n\t@cat output; test "$$BROKEN" != $@\n')
    *checks, build = project(".ci/prepare-demo").splitlines()
    assert checks == ["--check-settings", "packages", "--check-programs"] and build.startswith("== Building")
    for check in checks:
        assert project(".ci/prepare-demo", BROKEN=check, code=1).splitlines()[-1] == check
    project.write("df", "#!/bin/sh\necho ' 900'\n")
    (project.folder / "df").chmod(0o755)
    assert "has 900 MB" in project(".ci/prepare-demo", PATH=f"{project.folder}:/usr/bin", code=1)
    *lines, of_make, last = project(".ci/prepare-demo", BROKEN="nginx-module", code=1).splitlines()
    assert lines == [*checks, build, NOISY_BUILD.splitlines()[-1]] and "Error 1" in of_make
    assert NOISY_BUILD in (project.folder / last.split()[-1].rstrip(".")).read_text()
