"""Chromium and curl load a page over HTTP/3, although a pause splits the server's first flight.

The two roots have one of NGINX's two QUIC interfaces each.
"""

import base64
import hashlib
import shlex
import shutil
from functools import partial

import pytest
from cryptography import x509
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat
from playwright.sync_api import sync_playwright

from certificates import HOST
from clients.tls_client import visit
from debian_roots import nginx_module_for, program_of
from processes import PATIENCE, run
from services.overlap import paused

pytestmark = pytest.mark.slow


@pytest.fixture(params=["debian13", "debian-testing"])
def system(request):
    return request.param


@pytest.fixture
def nginx_module(system):
    return nginx_module_for(system)


@pytest.fixture
def url(nginx, system, contexts, tmp_path):
    """A page that shows its protocol. The worker has logged in."""
    program = tmp_path / "nginx"
    program.write_text(f'#!/bin/sh\nexec {shlex.join(program_of(system, "/usr/sbin/nginx"))} "$@"\n')
    program.chmod(0o755)
    nginx.environment["PATH"] = f"{tmp_path}:{nginx.environment['PATH']}"
    directives = f"listen 127.0.0.1:{nginx.port} quic; location /protocol {{ return 200 $server_protocol; }}"
    nginx.serve(nginx.site(directives), nginx.file_site())
    assert visit(nginx.port, contexts[0]).error is None
    return f"https://{HOST}:{nginx.port}/protocol"


def load_with_chromium(nginx, url: str) -> str:
    """The browser resolves no name but the site's."""
    key = x509.load_pem_x509_certificate(nginx.kms_key()[1].read_bytes()).public_key()
    digest = hashlib.sha256(key.public_bytes(Encoding.DER, PublicFormat.SubjectPublicKeyInfo)).digest()
    options = [
        "--disable-background-networking",
        "--no-proxy-server",
        f"--host-resolver-rules=MAP {HOST} 127.0.0.1, MAP * ~NOTFOUND",
        f"--origin-to-force-quic-on={HOST}:{nginx.port}",
        f"--ignore-certificate-errors-spki-list={base64.b64encode(digest).decode()}",
    ]
    with sync_playwright() as playwright:
        page = playwright.chromium.launch(executable_path=shutil.which("chromium"), args=options).new_page()
        page.goto(url, timeout=PATIENCE * 1000)
        return page.inner_text("body")


def test_chromium(nginx, url, distant, contexts):
    with paused(distant, [partial(load_with_chromium, nginx, url)]) as (page,):
        assert visit(nginx.file_port, contexts[0]).error is None
        assert not page.done()
    assert page.result() == "HTTP/3.0"


def test_curl(nginx, url, distant, system, authority):
    options = ["--http3-only", "--cacert", authority.certificate, "--resolve", f"{HOST}:{nginx.port}:127.0.0.1"]
    with paused(distant, [partial(run, *program_of(system, "/usr/bin/curl"), *options, url)] * 4) as pages:
        assert not any(page.done() for page in pages)
    assert [page.result().stdout for page in pages] == [b"HTTP/3.0"] * 4
