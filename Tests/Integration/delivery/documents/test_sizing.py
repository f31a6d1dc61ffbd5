"""The page on sizing says what follows from the measured results."""

import re

import pytest

import pages
from pages import FOLDER, ROOT

TEXT = (FOLDER / "sizing.md").read_text()


def measured(name: str, side: int = 0) -> float:
    """A row of the results: its mean, or one side of a ratio."""
    (row,) = [row for row in pages.rows(ROOT / "Benchmarks/RESULTS.md", "") if row[0] == name]
    return number((row[-1] or row[1]).split(" ÷ ")[side])


def rows(heading: str) -> list[list[str]]:
    """The cells of the first table behind a heading, without its head."""
    section = TEXT.partition(f"\n## {heading}\n")[2].partition("\n## ")[0]
    return [[cell.strip() for cell in line.strip("|").split("|")] for line in re.findall(r"(?m)^\|.*\|$", section)][2:]


def number(cell: str) -> float:
    return float(re.match(r"[\d,.]+", cell)[0].replace(",", ""))


# In seconds.
SIGNATURE = measured("KMS CPU, RSA-2048: kmsd ÷ openssl speed") / 1e6
BLOCKING = 1 / measured("Handshakes/s, RSA-2048: blocking NGINX, kmsd")
CPU, P256_CPU = (measured(f"Worker CPU, {kind}: kmsd ÷ key file") / 1e6 for kind in ("RSA-2048", "P-256"))
KMS = {
    "RSA-2048": measured("KMS CPU, RSA-2048: kmsd ÷ openssl speed") / 1e6,
    "P-256": measured("KMS CPU, P-256: kmsd ÷ OpenBao") / 1e6,
    "OpenBao, P-256": measured("KMS CPU, P-256: kmsd ÷ OpenBao", 1) / 1e6,
}


def test_quantities():
    stated = [number(row[-1]) / 1000 for row in pages.rows(FOLDER / "sizing.md", "quantity")]
    assert stated == pytest.approx([CPU, SIGNATURE, BLOCKING], rel=0.1)


def test_workers():
    table = rows("Web server capacity")
    assert table
    for trip, _, pausing, blocking in table:
        wait = SIGNATURE + number(trip) / 1000
        assert number(pausing) == pytest.approx(min(1 / CPU, 256 / wait), rel=0.1), trip
        assert number(blocking) == pytest.approx(1 / (BLOCKING + number(trip) / 1000), rel=0.1, abs=1), trip


def test_example_of_a_server_that_blocks():
    rate, trip, workers = map(
        int, re.search(r"(\d+) handshakes per second at (\d+) ms need (\d+) workers", TEXT).groups()
    )
    assert workers == pytest.approx(rate * (BLOCKING + trip / 1000) / 0.7, abs=1)


def test_servers():
    core, server = re.search(r"1 ÷ C = ([\d,]+) .* 8 cores ([\d,]+)\.", TEXT).groups()
    assert number(core) == pytest.approx(1 / CPU, rel=0.1)
    assert number(server) == pytest.approx(8 / CPU, rel=0.1)
    kmsd, openbao, _ = rows("KMS capacity")
    assert number(kmsd[1]) == pytest.approx(1 / KMS["RSA-2048"], rel=0.1)
    assert number(kmsd[2]) == pytest.approx(1 / KMS["P-256"], rel=0.1)
    assert number(openbao[2]) == pytest.approx(1 / KMS["OpenBao, P-256"], rel=0.1)


def test_cores():
    for cells in rows("Cores by handshake rate"):
        for cell, seconds in zip(cells[1:], (P256_CPU, KMS["P-256"], KMS["OpenBao, P-256"]), strict=True):
            assert number(cell) == pytest.approx(number(cells[0]) * seconds, rel=0.1, abs=0.1), cells
