"""The benchmark runs, and its verdicts follow from its samples. No test here depends on a speed."""

import os
import sys

import pytest

from debian_roots import root_folder
from pages import ROOT, rows
from processes import clean_environment, output_of, run

pytestmark = pytest.mark.slow


def python(*arguments, check=True):
    """Another process, because the benchmark and the tests have modules of the same name."""
    environment = clean_environment(PYTHONPATH=str(ROOT / "Tests/Integration/support"))
    environment |= {name: os.environ[name] for name in ("HOME", "XDG_CACHE_HOME") if name in os.environ}
    return run(sys.executable, "-B", *arguments, env=environment, cwd=ROOT / "Benchmarks", check=check, timeout=300)


def bench(*options, check=True):
    return python("bench.py", "--build", ROOT / ".build", "--programs", ROOT / ".bench", *options, check=check)


def test_a_verdict_needs_the_whole_spread():
    script = """
from ratios import *
rounds = [[Sample(rate, 1), Sample(100, 1)] for rate in (80, 80, 90, 100, 100)]
for target in at_least(0.8), at_least(0.85), at_least(1), at_most(0.8), at_most(0.95), at_most(1):
    print(*Ratio("", None, None, target).result(rounds).cells()[1:5], sep="; ")
"""
    verdicts = [
        "≥ 0.8; met",
        "≥ 0.85; within spread",
        "≥ 1; MISSED",
        "≤ 0.8; MISSED",
        "≤ 0.95; within spread",
        "≤ 1; met",
    ]
    assert output_of(python("-c", script)).splitlines() == [f"0.90; 0.81 to 0.99; {one}" for one in verdicts]


def test_growth_has_the_same_verdicts_on_a_slower_machine():
    script = """
from growing.measure import *
for slowdown in 1, 100:
    for target, growth in (CONSTANT, 1.5), (CONSTANT, 10), (LINEAR, 15), (LINEAR, 100):
        print(*Measure("", "", None, target=target).cells([10, 100], [slowdown, slowdown * growth])[2:], sep="; ")
for ratio in 2, 2.1:
    print(*Measure("", "", None, "×", Ratio(2)).cells([10], [ratio]), sep="; ")
print(*Measure("", "", None, target=LINEAR).cells([10], [1]), sep="; ")
"""
    exponents = [
        "0.2; exponent ≤ 0.5; met",
        "1.0; exponent ≤ 0.5; MISSED",
        "1.2; exponent ≤ 1.3; met",
        "2.0; exponent ≤ 1.3; MISSED",
    ]
    one_size = ["2×; ; ≤ 2×; met", "2.10×; ; ≤ 2×; MISSED", "1 s; ; exponent ≤ 1.3; "]
    assert output_of(python("-c", script)).splitlines() == 2 * exponents + one_size


def test_the_results_have_the_rows_of_the_benchmark():
    titles = output_of(python("-c", "from bench import *\nfor row in RATIOS + FIGURES: print(row.title)")).splitlines()
    assert [row[0] for row in rows(ROOT / "Benchmarks/RESULTS.md", "")] == titles


@pytest.mark.parametrize(
    ("option", "message"),
    [("--only=nothing", "lists the titles"), ("--baseline=load", "`make products`"), ("--minutes=nan", "from 0 to")],
)
def test_bad_options(option, message):
    result = bench(option, check=False)
    assert result.returncode in (1, 2)
    assert message in output_of(result) and "Traceback" not in output_of(result)


def test_partial_runs_print_their_rows_and_write_no_page(tmp_path):
    run("make", "bench-programs", cwd=ROOT)
    page, output = tmp_path / "RESULTS.md", tmp_path / "output"
    output.write_bytes(bench("--only=KMS requests", "--results", page).stdout)
    ((title, mean, *_),) = rows(output, "")
    assert title == "KMS requests for each handshake" and 0 < float(mean) < 1
    output.write_bytes(
        bench("--only=÷ libcurl", "--minutes=0", "--baseline", ROOT / ".build", "--results", page).stdout
    )
    assert [row[0].rpartition("÷ ")[2] for row in rows(output, "")] == ["baseline, rate", "baseline, CPU"]
    assert not page.exists()


@pytest.mark.soak
def test_http3_handshakes_complete(tmp_path):
    run("make", "bench-programs", cwd=ROOT)
    root_folder("debian13")
    (tmp_path / "output").write_bytes(bench("--only=HTTP/3", "--minutes=0").stdout)
    ((title, mean, *_),) = rows(tmp_path / "output", "")
    assert title.startswith("HTTP/3") and float(mean) > 0
