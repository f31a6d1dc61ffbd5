"""The page of the CloudHSM recipe, followed from nothing, and then the published configuration as it is."""

from pathlib import Path

import pytest

from processes import run, wait_until
from reader import reader_of_the_pages
from samples import engines_directory

pytestmark = pytest.mark.slow

PAGE = "The private key of this page is in the KMS."
PUBLISHED = Path(__file__).with_name("published.conf")


@pytest.fixture(scope="module")
def reader(binaries, tmp_path_factory):
    with reader_of_the_pages(binaries, tmp_path_factory.mktemp("pages")) as reader:
        yield reader


def workers(reader) -> set[bytes]:
    return set(reader.machine("pgrep", "--full", "^nginx: worker process", check=False).stdout.split())


def reload(reader):
    """Returns when the old workers have ended: one that stops drops an HTTP/2 connection that has no request yet."""
    old = workers(reader)
    assert old
    reader.shell("systemctl reload nginx")
    wait_until(lambda: not old & workers(reader), "the old workers' end")


def test_page(reader):
    reader.follow("kmsd")
    text = reader.follow("cloudhsm")
    assert PAGE in text
    assert f"engine cloudhsm ({engines_directory()}/cloudhsm.so)" in text
    assert "Certificate request self-signature ok" in text


def test_haproxy_in_front_of_nginx(reader):
    """It continues the page before. Debian's unit wants the system's log, which the machine has not."""
    reader.machine("touch", "/dev/log")
    text = reader.follow("async")
    assert "The private key of this page is in the KMS. You are 127.0.0.1." in text
    for protocol in ("--http1.1", "--http2"):
        assert PAGE in reader.shell(f"curl {protocol} --cacert ca.crt https://www.example.com/", "/root/async")
    reader.shell("systemctl stop haproxy")


def test_published_configuration_word_for_word(reader):
    """On port 443, with its own user, and its files in their places."""
    parameters = run("openssl", "genpkey", "-genparam", "-algorithm", "DH", "-pkeyopt", "group:ffdhe2048").stdout
    reader.machine.write("/etc/pki/nginx/dhparam.pem", parameters)
    reader.machine.write("/etc/nginx/nginx.conf", PUBLISHED.read_text())
    reader.shell("useradd --system nginx; systemctl restart nginx")
    for version in ("1.2", "1.3"):
        for _ in range(2):
            ask = f"curl --http2 --tlsv{version} --tls-max {version} --cacert ca.crt https://www.example.com/"
            assert PAGE in reader.shell(ask, "/root/cloudhsm")
            reload(reader)
    assert "nginx" in reader.shell("ps -C nginx -o user=")
    reader.shell("test $(kmsctl audit --object site --json | wc -l) -ge 4")
