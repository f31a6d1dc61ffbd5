"""A pytest plugin: with `--dsm`, the programs reach kmsd through the strict proxy of services/dsm_proxy.py.

A request that Fortanix's published API does not have fails the test that caused it. Tests with the mark `kmsd_only` are
left out.
"""

from collections.abc import Generator

import pytest

from kms import KMS

VIOLATIONS: list[str] = []


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--dsm", action="store_true", help="allow only requests of Fortanix DSM's published API")


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line("markers", "kmsd_only(reason): cannot pass through the proxy of --dsm")
    if config.getoption("dsm"):
        # Other runs need no `sdkms`.
        from services.dsm_proxy import DSMProxy

        KMS.make_proxy = lambda kms: DSMProxy(kms, VIOLATIONS)


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    if config.getoption("dsm"):
        config.hook.pytest_deselected(items=[item for item in items if item.get_closest_marker("kmsd_only")])
        items[:] = [item for item in items if not item.get_closest_marker("kmsd_only")]


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport() -> Generator[None, pytest.TestReport, pytest.TestReport]:
    report = yield
    if VIOLATIONS:
        lines = "\n".join(dict.fromkeys(VIOLATIONS))
        VIOLATIONS.clear()
        report.outcome = "failed"
        report.longrepr = f"Requests that Fortanix DSM's API does not have:\n{lines}\n\n{report.longrepr or ''}"
    return report
