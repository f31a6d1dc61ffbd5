"""Packages of the programs under test."""

import shutil
from functools import cache
from pathlib import Path

import pytest

from debian_roots import in_root
from packages import COMMIT, build_packages
from processes import clean_environment, run
from services.bare_server import RELEASE_KEY


@pytest.fixture(scope="session")
def pack(binaries, tmp_path_factory):
    """Makes packages of a kind in a new folder, as if the commit had been made so many seconds later."""

    def pack(kind: str, later: int = 0) -> Path:
        return build_packages(binaries, kind, tmp_path_factory.mktemp(kind), later)

    return pack


@pytest.fixture(scope="session")
def module_package(root, pack, tmp_path_factory):
    """The NGINX module's package for a Debian release. `later` is as in `pack`."""

    @cache
    def module_package(suite: str, later: int = 0) -> Path:
        if suite == "bookworm":
            # This machine unpacks nginx-dev.
            folder = pack("nginx-deb", later)
        else:
            # These roots have nginx-dev installed, and no Swift.
            folder = tmp_path_factory.mktemp(suite)
            system = in_root({"trixie": "debian13", "testing": "debian-testing"}[suite])
            script = f"PACKAGES=/tmp/new SOURCE_DATE_EPOCH={COMMIT + later} make nginx-deb >&2 && tar -C /tmp/new -c ."
            archive = run(*system, "sh", "-c", script, cwd=root, timeout=600)
            run("tar", "-C", folder, "-x", input=archive.stdout)
        (package,) = folder.glob("*.deb")
        return package

    return module_package


@pytest.fixture(scope="session")
def debs(pack, module_package, tmp_path_factory):
    """A folder with all packages for a Debian release."""
    common = cache(lambda: pack("deb"))

    def debs(suite: str) -> Path:
        folder = tmp_path_factory.mktemp("debs")
        for package in (*common().iterdir(), module_package(suite)):
            shutil.copy(package, folder)
        return folder

    return debs


@pytest.fixture(scope="session")
def gnupg(tmp_path_factory):
    environment = clean_environment(HOME=str(Path.home()), GNUPGHOME=str(tmp_path_factory.mktemp("gpg")))
    run("gpg", "--batch", "--passphrase", "", "--quick-generate-key", RELEASE_KEY, "ed25519", env=environment)
    yield environment
    run("gpgconf", "--kill", "all", env=environment)


@pytest.fixture(scope="session")
def release(root, binaries, gnupg, tmp_path_factory) -> Path:
    """The working tree may have changes, which `release-check` would refuse."""
    folder = tmp_path_factory.mktemp("release") / "dist"
    settings = (f"DIST={folder}", f"GPG_KEY={RELEASE_KEY}", f"BUILT={binaries.kmsd.parent}", "COMPRESSION=-Zgzip -z1")
    run("make", "-o", "release-check", "-o", "products", "release", *settings, cwd=root, env=gnupg, timeout=1800)
    return folder
