"""The time of `nginx -t` with many sites: key references and a distant KMS, beside key files."""

import os
import time
from collections.abc import Callable
from pathlib import Path

import nginx
from processes import free_port
from servers import run
from sites import P256, Site, with_private_key
from testbed import Testbed
from tokens import Token

SITES = 1000
LATENCY_MS = 50

CONFIGURATION = """
{main}
pid {directory}/nginx.pid;
error_log {directory}/error.log;
events {{}}
http {{
    access_log off;
    server_names_hash_max_size 65536;
{servers}
}}
"""
SERVER = """    server {{
        listen 127.0.0.1:{port} ssl;
        server_name {site.key.stem}.example.com;
        ssl_certificate {site.certificate};
        ssl_certificate_key {site.key};
    }}
"""


def timed_check(directory: Path, sites: list[Site], module: Path, token: Token) -> Callable[[], float]:
    """Writes a configuration. The result runs `nginx -t` with it, and returns the seconds."""
    port = free_port()
    servers = "".join(SERVER.format(port=port, site=site) for site in sites)
    main, variables = nginx.kms_setup(token, directory, module)
    (directory / "nginx.conf").write_text(CONFIGURATION.format(main=main, directory=directory, servers=servers))
    environment = os.environ | {"PATH": nginx.PATH} | variables

    def check() -> float:
        begin = time.monotonic()
        run(["nginx", "-t", "-p", directory, "-c", directory / "nginx.conf"], environment)
        return time.monotonic() - begin

    return check


def extra_seconds(bed: Testbed) -> list[float]:
    """How much longer the check takes with key references. Each site has its own key."""
    names, directory, module = (
        [f"site-{number}" for number in range(SITES)],
        bed.new_directory(),
        bed.build.nginx_module,
    )
    token = bed.kmsd.at_distance(LATENCY_MS, bed)
    files = timed_check(directory, [with_private_key(P256, name, directory) for name in names], module, token)
    references = timed_check(bed.new_directory(), bed.kmsd.sites(P256, names), module, token)
    return [references() - files() for _ in range(3)]
