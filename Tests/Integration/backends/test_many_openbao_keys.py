"""`nginx -t` with the module's own limits, while Transit holds many keys: libp11 reads them all."""

import os
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from any_backend import environment
from backend_openbao import Backend

from certificates import Authority
from nginx import Nginx
from samples import render_openssl_cnf

pytestmark = pytest.mark.slow

# `make soak TEST=cluster` has 1,000.
KEYS = int(os.environ.get("OPENBAO_KEYS", "200"))


def test_nginx_reads_each_key_once(binaries, tmp_path):
    backend = Backend(binaries, tmp_path / "kms")
    backend.start()
    try:
        public_key = backend.make_key("p256", "www")
        with ThreadPoolExecutor(8) as pool:
            list(pool.map(lambda number: add(backend.server, f"other-{number}"), range(1, KEYS)))
        certificate = Authority(tmp_path / "ca").issue(public_key, "www")
        openssl_cnf = render_openssl_cnf(tmp_path / "openssl.cnf", binaries.module, backend.pin)
        server = Nginx(tmp_path / "nginx", environment(backend, tmp_path) | {"OPENSSL_CONF": str(openssl_cnf)})
        server.configure(ec=("engine:pkcs11:label_www", certificate))
        before, began = backend.searches(), time.monotonic()
        server.test()
        print(f"nginx -t with {KEYS} keys of OpenBao: {time.monotonic() - began:.2f} s")
        reads = backend.searches() - before
        # A page of the list has 100 names. The first search is for the label alone.
        assert KEYS <= reads <= KEYS + KEYS // 100 + 2, reads
    finally:
        backend.stop()


def add(server, name: str):
    server.ask("POST", f"transit/keys/{name}", {"type": "ecdsa-p256"})
