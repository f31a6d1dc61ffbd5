"""kmsctl finds the sites that NGINX finds, or refuses the configuration."""

import json
import os
import random
import re
from pathlib import Path

import pytest
from cryptography.hazmat.primitives.serialization import Encoding
from managed import pem

from processes import clean_environment, output_of, run
from tls_material import key_der, make_ca, make_key, written

pytestmark = pytest.mark.slow

SEEDS = int(os.environ.get("CONFIGURATION_SEEDS", "30"))
MAX_SITES = 40
LUA = "".join(f"load_module /usr/lib/nginx/modules/{name}_module.so;" for name in ("ndk_http", "ngx_http_lua"))
PIECES = [*"{}\"'#;\\ \n$[]=-é", "--", "[[", "]]", "[=[", "]=]", "--[[", '\\"', "${", "\r\n", "x"]


class Folder:
    """Site N has the certificate sN.crt and the name sN."""

    def __init__(self, kmsctl: Path, path: Path):
        self.kmsctl, self.path, self.main = kmsctl, path, path / "nginx.conf"
        key = make_key()
        written(path / "site.key", key_der(key, Encoding.PEM))
        certificate = pem(make_ca().issue("example.com", key))
        for number in range(MAX_SITES):
            written(path / f"s{number}.crt", certificate)
        self.env = clean_environment(KMS_PKCS11_CONF=str(written(path / "kms-pkcs11.conf", b"")), HOME=str(path))

    def site(self, number: int) -> list[str]:
        files = [f"ssl_certificate s{number}.crt;", "ssl_certificate_key site.key;"]
        return [f"listen unix:{self.path}/s ssl;", f"server_name s{number};", *files]

    def server(self, number: int, more: str = "") -> str:
        return f"server {{ {more} {' '.join(self.site(number))} }}"

    def write(self, http: str, modules: str = LUA, more: str = ""):
        """The first block has all names, so NGINX warns of a conflict for each site that it finds."""
        names = " ".join(f"s{number}" for number in range(MAX_SITES))
        first = self.server(0).replace("server_name s0", f"server_name {names}")
        main = f"{modules} pid {self.path}/pid; error_log stderr warn; events {{}} {more}"
        self.main.write_text(f"{main} http {{ access_log off; {first}\n{http}\n}}\n")

    def sites_of_nginx(self) -> set[str] | None:
        result = run("nginx", "-t", "-c", self.main, check=False)
        found = re.findall(r'conflicting server name "(s\d+)"', output_of(result))
        return None if result.returncode else {"s0", *found}

    def __call__(self, *command):
        return run(self.kmsctl, *command, "--nginx-conf", self.main, env=self.env, check=False)

    def sites(self) -> set[str] | None:
        result = self("nginx", "status", "--json")
        if not result.stdout.startswith(b"["):
            assert result.returncode == 2 and re.search(r": line \d+ ", output_of(result)), output_of(result)
            return None
        return set(re.findall(r"/(s\d+)\.crt", json.dumps(json.loads(result.stdout))))


class Generator:
    """Most text is well-formed, and much of it looks like a site. Only NGINX decides what it means."""

    def __init__(self, folder: Folder, seed: int):
        self.folder, self.random, self.sites, self.files = folder, random.Random(seed), 0, 0

    def number(self) -> int:
        self.sites = min(self.sites + 1, MAX_SITES - 1)
        return self.sites

    def noise(self) -> str:
        if self.random.random() < 0.15:
            return "} " + self.folder.server(self.number())
        return "".join(self.random.choices(PIECES, k=self.random.randrange(5)))

    def line(self) -> str:
        return self.noise().replace("\n", " ").replace("\r", " ")

    def quoted(self, text: str) -> str:
        quote = self.random.choice("\"'")
        return quote + text.replace("\\", "\\\\").replace(quote, "\\" + quote) + quote

    def some(self, *makers) -> str:
        space = self.random.choice([" ", "\n", "\r\n", "\t"])
        return space.join(make() for make in self.random.choices(makers, k=self.random.randrange(4)))

    def lua(self) -> str:
        level = "=" * self.random.randrange(3)
        return self.some(
            lambda: f"ngx.say({self.quoted(self.line())}, #t)",
            lambda: f"local t = {{{self.lua()}}}",
            lambda: f"--{self.line()}\n",
            lambda: f"{self.random.choice(['--', 'x = '])}[{level}[{self.noise()}]{level}]",
            lambda: self.noise() if self.random.random() < 0.3 else "x = t[u[1]];",
        )

    def comment(self) -> str:
        return f"#{self.line()}\n"

    def included(self, text: str) -> str:
        """Returns the text, or an `include` of it."""
        if self.random.random() < 0.7:
            return text
        self.files += 1
        (self.folder.path / f"{self.files}.inc").write_text(text)
        return f"include {self.random.choice(['{}.inc', '{}.i*', '{}.in[c]']).format(self.files)};"

    def setting(self) -> str:
        text = self.noise().replace("$", "")
        return self.random.choice(
            [
                f"add_header X {self.quoted(text)};",
                "add_header X a#b}${host}\\;'\";",
                f"location /{self.random.random()}\\${{ content_by_lua_block {{{self.lua()}}} }}",
                f"set_by_lua_block $x {{{self.lua()} }}",
                'if ($host = "}"){ return 204; }',
            ]
        )

    def server(self) -> str:
        lines = [self.included(line) for line in self.folder.site(self.number())]
        lines.append(self.included(self.some(self.setting, self.comment)))
        self.random.shuffle(lines)
        return self.included(self.random.choice(["server {", "server{", "'server' #{\n{"]) + " ".join(lines) + "}")

    def table(self) -> str:
        entries = " ".join(line.replace(" ssl;", ";") for line in self.folder.site(self.number()))
        return f"map $host $v{self.sites} {{ {self.included(entries + self.comment())} }}"

    def http(self) -> str:
        parts = [self.some(self.server, self.server, self.table, self.comment) for _ in range(2)]
        return f" log_by_lua_block {{{self.lua()} }} ".join(parts) + " " + self.server()


@pytest.fixture
def folder(binaries, tmp_path_factory):
    """Its path is short enough for a socket."""
    return Folder(binaries.kmsctl, tmp_path_factory.mktemp("n"))


def test_generated_configurations(folder):
    accepted, refused = 0, []
    for seed in range(SEEDS):
        folder.write(Generator(folder, seed).http())
        expected, found = folder.sites_of_nginx(), folder.sites()
        if expected is None:
            continue
        accepted += 1
        if found is None:
            refused.append(seed)
        else:
            assert found == expected, f"seed {seed}:\n{folder.main.read_text()}"
    print(f"NGINX accepted {accepted} of {SEEDS}. kmsctl refused these seeds: {refused}")
    assert accepted > SEEDS / 2 and len(refused) <= accepted / 100


@pytest.mark.parametrize(
    "command", ["nginx status", "nginx sync", "nginx check", "nginx adopt --yes", "nginx adopt --undo --yes", "doctor"]
)
def test_an_unbalanced_file_is_an_error(folder, command):
    site = written(folder.path / "site", f"# A site\n{folder.server(1)[:-1]}".encode())
    folder.write("include site;")
    result = folder(*command.split())
    output = " ".join(output_of(result).split())
    assert result.returncode != 0 and folder.sites_of_nginx() is None
    assert f"{site}: line 2 opens a block that is not closed" in output and "`nginx -t`" in output


def test_a_masked_file(folder):
    (folder.path / "masked.inc").symlink_to("/dev/null")
    folder.write(f"include masked.inc; include *.inc; {folder.server(1)}")
    assert folder.sites() == folder.sites_of_nginx() == {"s0", "s1"}


def test_a_server_without_listen(folder):
    folder.write("server { listen 80 ssl; ssl_reject_handshake on; } " + re.sub("listen .*?;", "", folder.server(1)))
    assert folder.sites() == {"s0", "s1"}


def test_a_file_in_two_contexts(folder):
    """Its block inherits another certificate in each."""
    (folder.path / "site").write_text("server { listen 127.0.0.1:8443 ssl; }")
    first, second = (" ".join(folder.site(number)[2:]) + " include site;" for number in (1, 2))
    folder.write(first, more=f"stream {{ {second} }}")
    assert folder.sites() == {"s0", "s1", "s2"}
