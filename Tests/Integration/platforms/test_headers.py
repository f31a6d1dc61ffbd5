"""The code that uses libcurl compiles with the headers of the oldest supported systems."""

import os

import pytest

from platforms.libraries import OLD_LIBCURLS, prefix_of
from processes import run

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("version", OLD_LIBCURLS)
def test_the_transport_compiles(root, tmp_path, version):
    (tmp_path / "include").mkdir()
    (tmp_path / "include/curl").symlink_to(prefix_of("libcurl", version) / "include/curl")
    options = ("--scratch-path", tmp_path / "build", "--target", "KMSTransport", "-Xcc", f"-I{tmp_path}/include")
    run("swift", "build", *options, cwd=root, env=dict(os.environ), timeout=550)
    dependencies = "".join(file.read_text() for file in tmp_path.glob("build/**/*.d") if file.is_file())
    assert f"{tmp_path}/include/curl/curl.h" in dependencies and "-linux-gnu/curl/curl.h" not in dependencies
