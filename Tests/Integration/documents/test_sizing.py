"""The page on sizing says what follows from the measured results."""

import re

import pytest

from pages import FOLDER, ROOT

TEXT = (FOLDER / "sizing.md").read_text()


def measured(name: str) -> float:
    """A line of the results."""
    found = re.search(rf"(?m)^\| {re.escape(name)} +\| ([\d,.]+)", (ROOT / "Benchmarks/RESULTS.md").read_text())
    assert found, f"RESULTS.md has no line {name!r}"
    return float(found[1].replace(",", ""))


def rows(heading: str) -> list[list[str]]:
    """The cells of the first table behind a heading, without its head."""
    section = TEXT.partition(f"\n## {heading}\n")[2].partition("\n## ")[0]
    return [[cell.strip() for cell in line.strip("|").split("|")] for line in re.findall(r"(?m)^\|.*\|$", section)][2:]


def number(cell: str) -> float:
    return float(re.match(r"[\d,.]+", cell)[0].replace(",", ""))


# In seconds.
SIGNATURE = 1 / measured("Module and kmsd, one thread: signatures/s")
TLS = 1 / measured("NGINX, module and kmsd, one worker: handshakes/s") - SIGNATURE
KMS = {name: measured(f"{name}: server CPU per request") / 1e6 for name in ("RSA-2048", "P-256", "OpenBao, P-256")}
CPU = TLS + (measured("Client CPU of bare libcurl") + measured("Client CPU beyond libcurl, instant KMS")) / 1e6


def test_workers():
    table = rows("A web server")
    assert table
    for trip, _, pausing, blocking in table:
        wait = SIGNATURE + number(trip) / 1000
        assert number(pausing) == pytest.approx(min(1 / CPU, 256 / wait), rel=0.1), trip
        assert number(blocking) == pytest.approx(1 / (TLS + wait), rel=0.1, abs=1), trip


def test_example_of_a_server_that_blocks():
    rate, trip, workers = map(
        int, re.search(r"(\d+) handshakes per second at (\d+) ms need (\d+) workers", TEXT).groups()
    )
    assert workers == pytest.approx(rate * (TLS + SIGNATURE + trip / 1000) / 0.7, abs=1)


def test_servers():
    core, server = re.search(r"1 ÷ C = ([\d,]+) .* 8 cores ([\d,]+)\.", TEXT).groups()
    assert number(core) == pytest.approx(1 / CPU, rel=0.1)
    assert number(server) == pytest.approx(8 / CPU, rel=0.1)
    kmsd, openbao, _ = rows("The KMS")
    assert number(kmsd[1]) == pytest.approx(1 / KMS["RSA-2048"], rel=0.1)
    assert number(kmsd[2]) == pytest.approx(1 / KMS["P-256"], rel=0.1)
    assert number(openbao[2]) == pytest.approx(1 / KMS["OpenBao, P-256"], rel=0.1)


def test_cores():
    for cells in rows("From a thousand to a million"):
        for cell, seconds in zip(cells[1:], (CPU, KMS["P-256"], KMS["OpenBao, P-256"]), strict=True):
            assert number(cell) == pytest.approx(number(cells[0]) * seconds, rel=0.1, abs=0.1), cells
