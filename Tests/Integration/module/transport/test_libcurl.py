"""The versions of libcurl that the module works with; the machine's own is everywhere else."""

import re

import pytest

from platforms.libraries import OLD_LIBCURLS, with_libcurl
from processes import clean_environment, output_of, run

pytestmark = pytest.mark.slow


def test_the_oldest_libcurl(attempt, kms, old_libcurl):
    assert attempt(kms.url, old_libcurl, ca_certs_file=str(kms.ca_file))


def test_the_oldest_libcurl_trusts_no_one_else(attempt, front, kms, old_libcurl):
    with front() as server:
        assert attempt(f"https://localhost:{server.port}", old_libcurl, ca_certs_file=str(kms.ca_file)).failed(
            "certificate"
        )


@pytest.mark.parametrize("version", [None, *OLD_LIBCURLS])
def test_libcurl_leaves_its_default_ca_file_alone(attempt, kms, stand_in, version):
    """That file may be missing, and libcurl would parse all its certificates for each connection."""
    ca_file = re.compile(r"^opened .*\.(crt|pem)$", re.MULTILINE)
    watched = {"LD_PRELOAD": str(stand_in("opened_files"))}
    assert ca_file.search(output_of(run("curl", "--silent", kms.url, env=clean_environment(**watched), check=False)))
    if version:
        watched |= with_libcurl(version)
    result = attempt(kms.url, watched, ca_certs_file=str(kms.ca_file))
    assert result and not ca_file.search(result.output)
