"""A pytest plugin that fails each skipped test unless the file of the option `expected_skips` lists it."""

from collections.abc import Generator

import pytest

EXPECTED = pytest.StashKey[set[str]]()
# Any test may skip for what the machine lacks. The summary names these tests.
NEEDS_ROOT = "Left out without root"
NEEDS_LIBP11 = "Left out because this libp11 cannot sign RSA handshakes with this OpenSSL"
MACHINE_LIMITS = (NEEDS_ROOT, NEEDS_LIBP11)


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addini("expected_skips", "file of `PATH::TEST: REASON` lines, with paths relative to its folder")


def pytest_configure(config: pytest.Config) -> None:
    file = config.rootpath / config.getini("expected_skips")
    lines = [line for line in file.read_text().splitlines() if line and not line.startswith("#")]
    config.stash[EXPECTED] = {str(file.parent / line) for line in lines}


def _fail_unless_expected(report: pytest.TestReport | pytest.CollectReport, config: pytest.Config) -> None:
    if not report.skipped:
        return
    reason = report.longrepr[2].removeprefix("Skipped: ") if isinstance(report.longrepr, tuple) else "xfail"
    if reason in MACHINE_LIMITS:
        return
    if f"{config.rootpath / report.nodeid.partition('[')[0]}: {reason}" not in config.stash[EXPECTED]:
        report.outcome = "failed"
        report.longrepr = f"Skipped: {reason}\nThis skip is not listed in {config.getini('expected_skips')}."
        # pytest does not count a failure that has this attribute.
        vars(report).pop("wasxfail", None)


@pytest.hookimpl(wrapper=True, tryfirst=True)
def pytest_runtest_makereport(item: pytest.Item) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    report = yield
    _fail_unless_expected(report, item.config)
    return report


@pytest.hookimpl(wrapper=True)
def pytest_make_collect_report(
    collector: pytest.Collector,
) -> Generator[None, pytest.CollectReport, pytest.CollectReport]:
    report = yield
    _fail_unless_expected(report, collector.config)
    return report
