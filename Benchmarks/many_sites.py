"""The time of `nginx -t` with many sites: key references and a distant KMS, beside key files."""

import os
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from pathlib import Path

import nginx
from backends import Build, Kms
from measures import run
from sites import P256, Site, with_private_key
from table import median, verdict
from tokens import Token
from turns import alternating

LATENCY_MS = 50
# The target.
MAX_EXTRA_SECONDS = 2

HEAD = ["sites", "keys", "`nginx -t`", "longer than with key files", "target"]
KEY_FILES = "key files"

CONFIGURATION = """
load_module {module};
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


def timed_check(directory: Path, sites: list[Site], module: Path, token: Token | None) -> Callable[[], float]:
    """Writes a configuration. The result runs `nginx -t` with it, and returns the seconds."""
    directory.mkdir()
    port = nginx.free_port()
    servers = "".join(SERVER.format(port=port, site=site) for site in sites)
    (directory / "nginx.conf").write_text(CONFIGURATION.format(module=module, directory=directory, servers=servers))
    environment = os.environ | {"PATH": nginx.PATH}
    if token:
        openssl, variables = nginx.provider(token)
        (directory / "openssl.cnf").write_text(openssl)
        environment |= variables | {"OPENSSL_CONF": str(directory / "openssl.cnf")}

    def check() -> float:
        begin = time.monotonic()
        run(["nginx", "-t", "-p", directory, "-c", directory / "nginx.conf"], environment)
        return time.monotonic() - begin

    return check


def rows(build: Build, kmss: list[Kms], count: int, rounds: int, directory: Path) -> Iterator[list[str]]:
    """Rows for HEAD. Each site has its own key."""
    names = [f"site-{number}" for number in range(count)]
    files = [with_private_key(P256, name, directory) for name in names]
    checks = {KEY_FILES: timed_check(directory / "check-files", files, build.nginx_module, None)}
    with ExitStack() as running:
        for kms in kmss:
            sites, token = kms.sites(P256, names), kms.at_distance(LATENCY_MS, running)
            checks[kms.name] = timed_check(directory / f"check-{kms.backend}", sites, build.nginx_module, token)
        times = alternating(checks, rounds)

    def seconds(name: str) -> str:
        return f"{median(times, lambda one: one[name]):.2f} s"

    yield [f"{count:,}", KEY_FILES, seconds(KEY_FILES), "", ""]
    for kms in kmss:
        extra = median(times, lambda one: one[kms.name] - one[KEY_FILES])
        target = f"≤ {MAX_EXTRA_SECONDS} s: {verdict(extra <= MAX_EXTRA_SECONDS)}"
        yield [
            f"{count:,}",
            f"key references, {kms.name} at {LATENCY_MS} ms",
            seconds(kms.name),
            f"{extra:.2f} s",
            target,
        ]
