"""A program ends normally whenever it frees its keys and library contexts."""

from pathlib import Path

import pytest

from kms import P256_KEY
from processes import output_of, run

pytestmark = [pytest.mark.slow, pytest.mark.every_openssl]


def end(site, mode: str, **environment: str) -> str:
    program = site.openssl.compile(Path(__file__).with_name("late_free.c"), site.directory / "late_free")
    return output_of(run(program, mode, site.reference(P256_KEY), env=site.provider | environment))


@pytest.mark.parametrize(("mode", "keys"), [("exit", 1), ("cleanup", 1), ("contexts", 3)])
def test_end(site, mode, keys):
    assert end(site, mode) == "freed\n" * keys


@pytest.mark.system_openssl
def test_contexts_under_the_address_sanitizer(site, sanitized):
    assert end(site, "contexts", **sanitized) == "freed\n" * 3
