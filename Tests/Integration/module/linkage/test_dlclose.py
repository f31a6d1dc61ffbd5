"""Hosts that unload the module, or leave it unused."""

import pytest
from host_program import host, program_directory  # noqa: F401, fixtures

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("options", [[], ["--no-finalize"]], ids=["finalized", "not finalized"])
@pytest.mark.parametrize("rounds", [2, 10])
def test_dlopen_and_dlclose_again(host, rounds, options):
    lines = host("dlclose", "--rounds", rounds, *options)
    assert sum(line.endswith("dlclose") for line in lines) == rounds
