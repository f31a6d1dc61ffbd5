"""The pytest plugins of these tests: tiers, short tables, bounds and expected skips."""

import re
import sys

import pytest

from expected_skips import MACHINE_LIMITS
from processes import clean_environment, output_of, run

TABLES = """
@pytest.mark.parametrize("key", [{"bits": bits} for bits in range(20)], ids=str)
@pytest.mark.parametrize(("hash", "padding"), [("sha1", 1), ("sha1", 2), ("sha2", 1), ("sha2", 2)])
def test_long(key, hash, padding):
    print(f"long {key['bits']} {hash} {padding}.")

@pytest.mark.parametrize("first", range(4))
@pytest.mark.parametrize("second", range(2))
def test_short(first, second):
    print(f"short {first} {second}.")
"""


@pytest.fixture
def project(root, tmp_path):
    """Writes test files, and returns a function that runs pytest on them and returns the exit code and output."""
    (tmp_path / "pytest.ini").write_text("[pytest]\nexpected_skips = Tests/Integration/skips.txt\n")
    folder = tmp_path / "Tests/Integration"
    folder.mkdir(parents=True)
    (folder / "skips.txt").write_text("# A comment.\ntest_a.py::test_listed: a reason\n")
    support = str(root / "Tests/Integration/support")
    environment = clean_environment(PYTHONPATH=support, PYTEST_DISABLE_PLUGIN_AUTOLOAD="1")

    def run_pytest(*arguments):
        command = [sys.executable, "-m", "pytest", "-ptiers", "-pbounds", "-pexpected_skips", "-rA", *arguments]
        result = run(*command, env=environment, cwd=folder, check=False)
        return result.returncode, output_of(result)

    def write(files):
        for name, text in files.items():
            (folder / name).parent.mkdir(exist_ok=True)
            (folder / name).write_text(f"import pytest\n{text}\n")
        return run_pytest

    return write


def names(outcome, output):
    return set(re.findall(rf"^{outcome} \S+::(\w+)", output, re.MULTILINE))


@pytest.mark.slow
@pytest.mark.parametrize("option", ["--quick", "--short-tables"])
def test_a_short_table_keeps_each_value(project, option):
    run_pytest = project({"test_a.py": TABLES})
    quick, whole = (re.findall(r"(?m)^(long|short) (\S+) (.*)\.$", run_pytest(*a)[1]) for a in ([option], []))
    long = [case for case in quick if case[0] == "long"]
    assert {key for _, key, _ in long} == {str(bits) for bits in range(20)}
    assert {word for *_, rest in long for word in rest.split()} == {"sha1", "sha2", "1", "2"}
    assert len(long) < 30 and len(quick) - len(long) == 8
    assert len(whole) == 80 + 8


def test_the_quick_tier_has_all_that_is_not_declared_slow(project):
    run_pytest = project(
        {
            "test_a.py": "def test_quick(): pass\n@pytest.mark.slow\ndef test_slow(): pass",
            "new/test_b.py": "pytestmark = []  # not pytest.mark.slow\ndef test_new(): pass",
            "test_c.py": "import not_installed\npytestmark = pytest.mark.slow",
            "test_e.py": "import not_installed\npytestmark: list = [mark.slow]",
            "test_f.py": "pytestmark = [] if True else [pytest.mark.slow]\ndef test_condition(): pass",
            "test_g.py": "pytestmark = pytest.mark.slow\npytestmark = []\ndef test_replaced(): pass",
            "browser/conftest.py": "import not_installed",
            "browser/test_d.py": "pytestmark = [pytest.mark.root, pytest.mark.slow]",
        }
    )
    code, output = run_pytest("--quick")
    assert (code, names("PASSED", output)) == (0, {"test_quick", "test_new", "test_condition", "test_replaced"}), output
    assert names("PASSED", run_pytest("test_a.py", "--short-tables")[1]) == {"test_quick", "test_slow"}


@pytest.mark.slow
def test_a_syntax_error_names_its_file(project):
    code, output = project({"test_a.py": "def test_a(:"})("--quick")
    assert code != 0 and 'test_a.py", line 2' in output, output


@pytest.mark.parametrize("limit", MACHINE_LIMITS)
def test_the_summary_names_what_the_machine_cannot_run(project, limit):
    code, output = project({"test_a.py": f"def test_other(): pytest.skip({limit!r})"})("--quick")
    assert code == 0 and re.search(rf"(?m)^{limit}: \S+::test_other$", output), output


@pytest.mark.slow
def test_a_size_is_short_only_with_the_tables(project):
    run_pytest = project({"test_a.py": "def test_size(size): print(f'{size(short=5, whole=100)} rounds')"})
    assert "5 rounds" in run_pytest("--short-tables")[1] and "100 rounds" in run_pytest()[1]


@pytest.mark.slow
def test_bounds_are_checked_on_request(project):
    cases = "def test_over(bound): bound(3, 2, 'seconds')\ndef test_under(bound): bound(1, 2, 'seconds')"
    run_pytest = project({"test_a.py": f"{cases}\ndef test_other(): pass"})
    assert run_pytest()[0] == 0
    _, output = run_pytest("-m", "bounded", "--bounds")
    assert (names("PASSED", output), names("FAILED", output)) == ({"test_under"}, {"test_over"})
    assert "seconds: 3.00 is over the bound of 2.00" in output


@pytest.mark.slow
@pytest.mark.parametrize(
    "text, code",
    [
        ("def test_listed(): pytest.skip('a reason')", 0),
        ("def test_listed(): pytest.skip('another reason')", 1),
        ("def test_other(): pytest.skip('a reason')", 1),
        ("@pytest.mark.skip\ndef test_other(): pass", 1),
        ("@pytest.mark.xfail\ndef test_other(): assert False", 1),
        ("pytest.importorskip('not_installed')", 2),
    ],
    ids=["listed", "reason", "call", "mark", "xfail", "file"],
)
def test_only_listed_tests_may_skip(project, text, code):
    found, output = project({"test_a.py": text})()
    assert found == code and ("not listed in Tests/Integration/skips.txt" in output) == bool(code), output
