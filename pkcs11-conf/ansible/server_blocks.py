"""Decides which names get a server block from the playbook. It runs on the web server, and changes nothing.

The arguments are the path of nginx.conf, and each site as JSON: its `names`, and its `rows` of `kmsctl site list`.
It reads the files itself, because `nginx -T` prints nothing while a certificate file is missing.
"""

from __future__ import annotations

import glob
import json
import os
import re
import socket
import sys
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

# The first line of site.conf.j2.
MARK = "# Written by the playbook of kms-pkcs11"
# The first release wrote this text, without the mark.
UNMARKED = """server { include /etc/nginx/kms/acme-challenge.inc; listen 80; server_name NAME;
    return 301 https://$host$request_uri; }
    server { include /etc/nginx/kms/acme-challenge.inc; listen 443 ssl; server_name NAME;
    ssl_certificate FILE; ssl_certificate_key FILE; ssl_ciphers HIGH:!aNULL:!kRSA; root /var/www/html; }"""
QUOTED = r""""(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'"""
TOKEN = re.compile(rf"#[^\n]*|{QUOTED}|[;{{}}]|(?:\\.|\$\{{|[^\s;{{])+", re.DOTALL)
LUA_TOKEN = re.compile(rf"(?:--)?\[(=*)\[.*?\]\1\]|--[^\n]*|{QUOTED}|[{{}}]", re.DOTALL)


@dataclass
class Directive:
    name: str
    arguments: list[str]
    file: str
    children: list[Directive] = field(default_factory=list)

    def all(self, name: str) -> list[Directive]:
        return [child for child in self.children if child.name == name]

    def values(self, name: str) -> list[str]:
        return [argument for child in self.all(name) for argument in child.arguments]


def read(path: str) -> str:
    return Path(path).read_text(encoding="utf-8", errors="replace")


def tokens(text: str) -> Iterator[str]:
    """The words and punctuation of a configuration file, without comments and Lua code."""
    position, is_lua = 0, False
    while found := TOKEN.search(text, position):
        token, position = found[0], found.end()
        if token == "{" and is_lua:
            depth = 1
            while depth and (found := LUA_TOKEN.search(text, position)):
                depth += {"{": 1, "}": -1}.get(found[0], 0)
                position = found.end()
            token = ";"
        is_lua = token.endswith("_by_lua_block") or (is_lua and token != ";")
        if not token.startswith("#"):
            yield token


def unquoted(word: str) -> str:
    return re.sub(r"""\\(["'\\])""", r"\1", word[1:-1] if word[0] in "\"'" else word)


def parse(path: str, folder: str, parents: tuple[str, ...] = ()) -> list[Directive]:
    """The directives of a file. Each `include` gets an absolute path, and is followed by what it includes."""
    if path in parents:
        sys.exit(f"{path} includes itself.")
    levels: list[list[Directive]] = [[]]
    words: list[str] = []
    for token in tokens(read(path)):
        if token not in (";", "{", "}"):
            words.append(unquoted(token))
        elif token == "}" and len(levels) > 1 and not words:
            levels.pop()
        elif token == "}" or not words:
            sys.exit(f'{path} has an unexpected "{token}".')
        else:
            directive, words = Directive(words[0], words[1:], path), []
            levels[-1].append(directive)
            if token == "{":
                levels.append(directive.children)
            elif directive.name == "include" and directive.arguments:
                directive.arguments = [os.path.join(folder, directive.arguments[0])]
                for file in filter(os.path.isfile, sorted(glob.glob(directive.arguments[0]))):
                    levels[-1] += parse(file, folder, (*parents, path))
    if words or len(levels) > 1:
        sys.exit(f"{path} ends inside a directive.")
    return levels[0]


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


def listeners(server: Directive) -> dict[str, list[str]]:
    """The parameters of each `listen`, by its address. A port of all IPv4 addresses is only the number."""
    found = [directive.arguments for directive in server.all("listen") if directive.arguments] or [["80"]]
    return {re.sub(r"^(\*|0\.0\.0\.0):", "", words[0]): words[1:] for words in found if "quic" not in words}


class Configuration:
    def __init__(self, path: str):
        self.folder = os.path.dirname(path)
        main = Directive("", [], path, parse(path, self.folder))
        if not main.all("http"):
            sys.exit(f"{path} has no http block.")
        self.http = main.all("http")[0]
        self.servers = self.http.all("server")
        self.defaults: dict[str, Directive] = {}
        for server in self.servers:
            for address, parameters in listeners(server).items():
                if address not in self.defaults or {"default_server", "default"} & set(parameters):
                    self.defaults[address] = server

    def path_for(self, name: str, certificates: list[str]) -> str:
        """The site's file. NGINX reads a new one last, because the first block of a port is its default server."""
        earlier = f"{self.folder}/conf.d/{name}.conf"
        if os.path.isfile(earlier):
            text = read(earlier)
            unmarked = [UNMARKED.replace("NAME", name).replace("FILE", file).split() for file in certificates]
            if text.startswith(MARK) or text.split() in unmarked:
                return earlier
        file = f"zz-kms-{name.replace('*', '_')}.conf"
        patterns = [os.path.split(pattern) for pattern in self.http.values("include")]
        paths = [f"{folder}/{file}" for folder, files in patterns if files in ("*", "*.conf") and os.path.isdir(folder)]
        if not paths:
            sys.exit(f"The http block includes no folder for {name}. Add `include {self.folder}/conf.d/*.conf;`.")
        return next(filter(os.path.exists, paths), paths[-1])

    def defaults_with(self, certificates: list[str]) -> list[Directive]:
        """The default servers on port 443 that have one of these certificates, and so serve all of its names."""
        return [
            server
            for address, server in self.defaults.items()
            if address.rpartition(":")[2] == "443"
            and any(
                os.path.join(self.folder, file) in certificates
                for file in server.values("ssl_certificate") or self.http.values("ssl_certificate")
            )
        ]


def has_name(server: Directive, name: str, port: str) -> bool:
    return port in listeners(server) and bool({name, f".{name}"} & {*map(str.lower, server.values("server_name"))})


def plan(configuration: Configuration, site: dict[str, Any], notes: list[str]) -> dict[str, Any] | None:
    """What site.conf.j2 needs for one site, or None if the site's file stays as it is."""
    rows = [row for row in site["rows"] if "serial" in row]
    certificates = [f"/etc/nginx/kms/{row['key']}.pem" for row in rows]
    path = configuration.path_for(site["names"][0], certificates)
    own = [server for server in configuration.servers if server.file == path]
    others = [server for server in configuration.servers if server.file != path]
    # A KMS that has lost the certificate must not take the site down.
    if not rows and any("443" in listeners(server) for server in own):
        return None
    names: dict[str, list[str]] = {"80": [], "443": []}
    for name in site["names"]:
        if any(name in server.values("server_name") for server in own):
            # A block that is already in use gives way only to one with the same name and port.
            rivals = {port: [server for server in others if has_name(server, name, port)] for port in names}
        else:
            serving = [server for server in others if any(matches(x, name) for x in server.values("server_name"))]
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
