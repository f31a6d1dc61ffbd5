"""Other releases of OpenSSL, libcurl and NGINX, which `make conda-programs` installs."""

from pathlib import Path

from pages import ROOT

# RHEL 9's and Ubuntu 22.04's.
OLD_LIBCURLS = ["7.76.1", "7.81.0"]


def prefix_of(name: str, version: str) -> Path:
    prefix = ROOT / f".build-conda/{name}-{version}"
    assert (prefix / "installed").exists(), f"{prefix} is missing: run `make conda-programs`."
    return prefix


def with_libcurl(version: str) -> dict[str, str]:
    """The variables with which a program loads that libcurl, and the system's OpenSSL."""
    return {"LD_LIBRARY_PATH": str(prefix_of("libcurl", version) / "alone")}
