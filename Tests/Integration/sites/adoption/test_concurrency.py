# SPDX-License-Identifier: Apache-2.0
"""Handshakes and test orders wait for a distant KMS or CA together."""

import time
from concurrent.futures import ThreadPoolExecutor
from itertools import accumulate
from pathlib import Path

import pytest
from fleet import backends
from legos import install_lego, lego_command

from services.distant_kms import DistantKMS

pytestmark = backends("fortanix")


def test_status_makes_its_handshakes_concurrently(web):
    for number in range(16):
        web.add_site(f"s{number}.example.com")
    web.start()
    with DistantKMS(web.kms.port) as relay, ThreadPoolExecutor() as pool:
        web.adopt(web.enroll("--server-endpoint", relay.url))
        relay.latency, most = 0.3, 0
        status = pool.submit(web, "status")
        while not status.done():
            most = max(most, Path("/proc/net/tcp").read_text().count(f":{web.port:04X} 01 "))
            time.sleep(0.02)
        assert "no handshake" not in status.result()
    assert most >= 8


@pytest.mark.slow
@pytest.mark.parametrize(("has_webroot", "most"), [(True, 3), (False, 1)], ids=["webroot", "own_port"])
def test_test_orders_overlap_after_the_first(web, pebble, has_webroot, most):
    for number in range(4):
        web.add_site(f"s{number}.example.com")
    web.start(f"server {{ listen 127.0.0.1:{pebble.challenge_port}; }}" if has_webroot else "")
    log, script = web.folder / "orders", web.folder / "counting"
    script.write_text(f"""
        case "$*" in *--csr*) echo 1 >>{log}; trap 'echo -1 >>{log}' EXIT; sleep 2;; esac
        {lego_command("debian")} "$@"
    """)
    install_lego(web.folder, web.env, f"sh {script}")
    web.adopt(web.enroll(), *web.renewal(pebble))
    running = list(accumulate(map(int, log.read_text().split())))
    assert running[:2] == [1, 0] and max(running) == most
