"""An NGINX module that the user has built: the manual's rebuild repairs an update of NGINX."""

import re

import pytest

from pages import code_block
from platforms.layouts import NGINX_ORG
from platforms.simulation import NGINX_SOURCES
from reader import reader_of_the_pages
from services.nginx_source import build_nginx, nginx_source

BUILD = code_block("platforms.md", "NGINX_SRC=")
CHECK = "systemctl restart nginx; kmsctl nginx check; grep ngx_kms_pause /proc/$(cat /run/nginx.pid)/maps"

# The first run compiles two versions of NGINX.
pytestmark = [pytest.mark.slow, pytest.mark.timeout(1200)]


@pytest.fixture
def reader(binaries, tmp_path):
    with reader_of_the_pages(binaries, tmp_path) as reader:
        reader.shell("useradd --system nginx")
        reader.machine.write("/etc/nginx/nginx.conf", NGINX_ORG.files["/etc/nginx/nginx.conf"])
        reader.start_kmsd()
        yield reader


def install_nginx(reader, version: str):
    suite = NGINX_SOURCES[version]
    program = build_nginx(*NGINX_ORG.configure_options, suite=suite, needs=("access", "gzip"))
    reader.machine.write("/usr/sbin/nginx", program.read_bytes(), "755")
    reader.shell("rm -rf /path/to; mkdir -p /path/to/nginx-source")
    reader._copy(nginx_source(suite), "/path/to/nginx-source")


def test_updates(reader):
    install_nginx(reader, "1.22")
    reader.shell(BUILD)
    assert "blocks a worker" not in reader.adopt_site()
    line = code_block("platforms.md", "load_module").strip()
    assert line in reader.machine.read("/etc/nginx/nginx.conf")

    install_nginx(reader, "1.26")
    remedy = re.search("`(NGINX_SRC=.*?)`", reader.shell("! kmsctl status"))[1]
    assert remedy.replace("SOURCE", "/path/to/nginx-source") == BUILD.strip()
    reader.shell(BUILD + CHECK)

    # The other remedy needs no compiler. Adopt must not take the module for the wrong version again.
    install_nginx(reader, "1.22")
    assert "delete its `load_module` line" in reader.shell("! kmsctl status")
    output = reader.shell("sed -i /load_module/d /etc/nginx/nginx.conf; kmsctl nginx adopt --yes")
    assert "/1.22.1/ngx_kms_pause_module.so" in output
    reader.shell("systemctl restart nginx; kmsctl nginx check")

    # The module can also be added after an adoption.
    reader.shell(f"{BUILD}sed -i -e '1i {line}' -e /load_module/d /etc/nginx/nginx.conf; {CHECK}")
