#!/usr/bin/env python3
"""NGINX with a distant KMS: handshake rates, and the time to load many sites. See README.md."""

import argparse
import os
import re
import subprocess
import sys
import tempfile
from collections.abc import Iterable, Iterator
from contextlib import ExitStack
from pathlib import Path

import handshake_rates
import many_sites
import nginx
from backends import Build, Kms, KmsdKms, OpenBaoKms
from handshake_rates import HandshakeRates
from servers import Failure, Kmsd, OpenBao
from sites import P256, RSA
from table import machine

SECTION = """## Figures

`make bench-distance` measures these figures and writes this section. Clients, server and KMS share one machine, and a
relay adds the latency.

Full TLS 1.3 handshakes of {clients} clients with one worker or thread. Each ratio comes from alternating turns.

{rates}
The time to load a configuration in which each site has its own P-256 key:

{sites}
{about}

"""
OLD_SECTION = re.compile(r"(?ms)^## Figures\n.*?(?=^## )")


def nginx_version() -> str:
    answer = subprocess.run(["nginx", "-v"], capture_output=True, text=True, env=os.environ | {"PATH": nginx.PATH})
    return answer.stderr.split("/")[1].split()[0]


def find_build(options: argparse.Namespace) -> Build:
    module = options.nginx_modules.resolve() / nginx_version() / "ngx_kms_pause_module.so"
    if not module.exists():
        raise Failure(f"{module} is missing: install nginx-dev, and run `make nginx-module`.")
    return Build(options.module.resolve(), module, options.programs)


def table(head: list[str], rows: Iterable[list[str]]) -> str:
    """Markdown. Each row also goes to standard error as soon as it is measured."""
    lines = [head, ["---"] * len(head)]
    for row in rows:
        print("==", ", ".join(filter(None, row)), file=sys.stderr, flush=True)
        lines.append(row)
    return "".join(f"| {' | '.join(line)} |\n" for line in lines)


def rate_rows(rates: HandshakeRates, kmss: list[Kms]) -> Iterator[list[str]]:
    yield from rates.without_module(kmss[0])
    for kms in kmss:
        for kind in (RSA, P256):
            yield from rates.key_in_kms(kms, kind)
    yield from rates.key_in_file()
    yield from rates.other_servers(kmss[0])


def measure(options: argparse.Namespace, directory: Path) -> str:
    """Returns the section of the page."""
    build = find_build(options)
    with ExitStack() as running:
        kmsd = Kmsd(options.kmsd.resolve(), directory)
        running.callback(kmsd.stop)
        bao = OpenBao(options.bao.absolute(), directory)
        running.callback(bao.stop)
        kmss = [KmsdKms(kmsd, build, directory), OpenBaoKms(bao, build, directory)]
        rates = HandshakeRates(build, directory, options.rounds, options.seconds)
        site_rows = many_sites.rows(build, kmss, options.sites, min(options.rounds, 3), directory)
        return SECTION.format(
            clients=handshake_rates.CLIENTS,
            rates=table(handshake_rates.HEAD, rate_rows(rates, kmss)),
            sites=table(many_sites.HEAD, site_rows),
            about=f"{machine(options.kmsd, with_openbao=True)}; NGINX {nginx_version()}",
        )


def write(page: Path, section: str) -> None:
    text, count = OLD_SECTION.subn(lambda _: section, page.read_text())
    if count != 1:
        raise Failure(f"{page} needs one section “Figures”, and another section after it")
    page.write_text(text)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--kmsd", type=Path, required=True, help="the KMS")
    parser.add_argument("--module", type=Path, required=True, help="the module, with the provider and kmsctl beside it")
    parser.add_argument("--nginx-modules", type=Path, required=True, help="folder with the builds of the NGINX module")
    parser.add_argument("--programs", type=Path, required=True, help="folder with the programs of load/")
    parser.add_argument("--bao", type=Path, required=True, help="OpenBao's program")
    parser.add_argument("--rounds", type=int, default=7, help="turns of each server (%(default)s)")
    parser.add_argument("--seconds", type=float, default=1, help="length of a turn (%(default)s)")
    parser.add_argument("--sites", type=int, default=1000, help="sites for `nginx -t` (%(default)s)")
    parser.add_argument("--page", type=Path, help="the page whose section “Figures” is replaced")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="distance-bench-") as directory:
        try:
            section = measure(options, Path(directory))
            print(section, end="")
            if options.page:
                write(options.page, section)
        except Failure as failure:
            print(f"distance: {failure}", file=sys.stderr)
            return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
