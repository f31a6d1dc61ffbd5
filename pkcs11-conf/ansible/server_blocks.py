"""Decides which names get a server block from the playbook. It runs on the web server, and changes nothing.

The arguments are the path of nginx.conf, and each site as JSON: its `names`, and its `rows` of `kmsctl site list`.
"""

from __future__ import annotations

import json
import os
import re
import socket
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path
from typing import Any

# The first line of site.conf.j2.
MARK = "# Written by the playbook of kms-pkcs11"


@dataclass
class Server:
    """A block of `kmsctl nginx blocks`."""

    names: list[str]
    listen: list[list[str]]
    certificates: list[str]
    file: str = ""


def read(path: str) -> str:
    return Path(path).read_text(encoding="utf-8", errors="replace")


def matches(pattern: str, name: str) -> bool:
    """Whether an argument of `server_name` matches. An expression that Python cannot read is assumed to match."""
    if pattern.startswith("~"):
        try:
            return re.search(re.sub(r"\(\?<(?=\w)", "(?P<", pattern[1:]), name, re.IGNORECASE) is not None
        except re.error:
            return True
    pattern = (socket.gethostname() if pattern == "$hostname" else pattern).lower()
    if pattern.startswith((".", "*.")):
        return name.endswith(pattern.lstrip("*")) or f".{name}" == pattern
    return name.startswith(pattern[:-1]) if pattern.endswith(".*") else name == pattern


def listeners(server: Server) -> dict[str, list[str]]:
    """The parameters of each `listen`, by its address. A port of all IPv4 addresses is only the number."""
    found = [words for words in server.listen if words] or [["80"]]
    return {re.sub(r"^(\*|0\.0\.0\.0):", "", words[0]): words[1:] for words in found if "quic" not in words}


class Configuration:
    def __init__(self, path: str):
        self.folder = os.path.dirname(path)
        result = subprocess.run(["kmsctl", "nginx", "blocks", "--nginx-conf", path], stdout=subprocess.PIPE)
        if result.returncode != 0:
            sys.exit(result.returncode)
        blocks = json.loads(result.stdout)
        self.includes: list[str] = blocks["includes"]
        self.servers = [Server(**server) for server in blocks["servers"]]
        self.defaults: dict[str, Server] = {}
        for server in self.servers:
            for address, parameters in listeners(server).items():
                if address not in self.defaults or {"default_server", "default"} & set(parameters):
                    self.defaults[address] = server

    def path_for(self, name: str) -> str:
        """The site's file. NGINX reads a new one last, because the first block of a port is its default server."""
        earlier = f"{self.folder}/conf.d/{name}.conf"
        if os.path.isfile(earlier) and read(earlier).startswith(MARK):
            return earlier
        file = f"zz-kms-{name.replace('*', '_')}.conf"
        patterns = [os.path.split(pattern) for pattern in self.includes]
        paths = [f"{folder}/{file}" for folder, files in patterns if files in ("*", "*.conf") and os.path.isdir(folder)]
        if not paths:
            sys.exit(f"The http block includes no folder for {name}. Add `include {self.folder}/conf.d/*.conf;`.")
        return next(filter(os.path.exists, paths), paths[-1])

    def defaults_with(self, certificates: list[str]) -> list[Server]:
        """The default servers on port 443 that have one of these certificates, and so serve all of its names."""
        return [
            server
            for address, server in self.defaults.items()
            if address.rpartition(":")[2] == "443" and any(file in certificates for file in server.certificates)
        ]


def has_name(server: Server, name: str, port: str) -> bool:
    return port in listeners(server) and bool({name, f".{name}"} & {*map(str.lower, server.names)})


def plan(configuration: Configuration, site: dict[str, Any], notes: list[str]) -> dict[str, Any] | None:
    """What site.conf.j2 needs for one site, or None if the site's file stays as it is."""
    rows = [row for row in site["rows"] if "serial" in row]
    certificates = [f"/etc/nginx/kms/{row['key']}.pem" for row in rows]
    path = configuration.path_for(site["names"][0])
    own = [server for server in configuration.servers if server.file == path]
    others = [server for server in configuration.servers if server.file != path]
    # A KMS that has lost the certificate must not take the site down.
    if not rows and any("443" in listeners(server) for server in own):
        return None
    names: dict[str, list[str]] = {"80": [], "443": []}
    for name in site["names"]:
        if any(name in server.names for server in own):
            # A block that is already in use gives way only to one with the same name and port.
            rivals = {port: [server for server in others if has_name(server, name, port)] for port in names}
        else:
            serving = [server for server in others if any(matches(x, name) for x in server.names)]
            if any(name in row["names"] for row in rows):
                serving += [server for server in configuration.defaults_with(certificates) if server.file != path]
            rivals = dict.fromkeys(names, serving)
        for port, servers in rivals.items():
            if servers:
                notes.append(f"{name} is served by {servers[0].file}.")
            elif port == "80" or certificates:
                names[port].append(name)
    is_needed = any(names.values())
    previous = read(path) if os.path.exists(path) else None
    if not is_needed and previous is None:
        return None
    return {
        "path": path,
        "is_needed": is_needed,
        "http_names": names["80"],
        "https_names": names["443"],
        "certificates": certificates,
        # Without an IPv6 address that other blocks have, its clients would get one of those blocks.
        "addresses": sorted({address for server in others for address in listeners(server)}),
        "previous": previous,
    }


def main() -> None:
    notes: list[str] = []
    try:
        configuration = Configuration(sys.argv[1])
        files = [plan(configuration, json.loads(site), notes) for site in sys.argv[2:]]
    except OSError as error:
        sys.exit(f"Cannot read {error.filename}: {error.strerror}.")
    print(json.dumps({"files": [file for file in files if file], "notes": sorted(set(notes))}))


if __name__ == "__main__":
    main()
