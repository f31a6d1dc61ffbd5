"""A bare Debian 12, without a compiler, that has another system's libraries, NGINX and layout."""

from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path

from clients.tls_client import Traffic, both_versions, connect
from platforms.layouts import Layout
from platforms.libraries import prefix_of
from processes import wait_until
from services.bare_server import bare_server, offline, put_packages
from services.data_center import network
from services.nginx_source import build_nginx
from services.pebble import Pebble

# The Debian release that has the source of each NGINX. Newer versions are conda-forge's builds.
NGINX_SOURCES = {"1.18": "bullseye", "1.22": "bookworm", "1.26": "trixie"}
NGINX_PACKAGE = "Package: nginx\nVersion: {}\nArchitecture: all\nMaintainer: tests\nDescription: NGINX\n"


@dataclass(frozen=True)
class System:
    name: str
    # ID, and then ID_LIKE, of /etc/os-release.
    ids: str
    layout: Layout
    openssl: str
    libcurl: str
    nginx: str
    next_nginx: str
    has_engines: bool = True


class Simulation(ExitStack):
    """It has our packages, a running NGINX without sites, and Pebble. Calling it runs a script as root."""

    def __init__(self, system: System, packages: Path, folder: Path):
        super().__init__()
        self.system = system
        self.packages = packages
        self.folder = folder

    def __enter__(self):
        try:
            self.server = self.enter_context(bare_server("bookworm", self.folder / "machine"))
            self.machine = self.server.machine
            self._start_pebble()
            self._install_layout()
            self.install_nginx(self.system.nginx)
            self._install_packages()
            self._install_libraries()
            self("(! command -v cc); systemctl daemon-reload; systemctl enable --now nginx")
        except BaseException:
            self.close()
            raise
        return self

    def __call__(self, script: str, **variables: str) -> str:
        return self.server.shell(script, **variables)

    def _start_pebble(self):
        with network(self.server):
            self.pebble = self.enter_context(Pebble(self.folder / "pebble", 80))
        self.directory = f"https://127.0.0.1:{self.pebble.port}/dir"
        for file in (self.pebble.root, self.pebble.ca_file):
            self.machine.write(f"/usr/local/share/ca-certificates/{file.stem}.crt", file.read_text())

    def _install_layout(self):
        layout = self.system.layout
        self.machine.write("/etc/hosts", "127.0.0.1 localhost web1\n")
        self(f"hostname web1; mkdir -p /etc/nginx/conf.d /var/log/nginx /var/lib/nginx {layout.modules}")
        for path, text in layout.files.items():
            self.machine.write(path, text, "755" if text.startswith("#!") else "644")
        self(layout.setup)
        # NGINX 1.18 needs it.
        (pcre,) = Path("/usr/lib").glob("*/libpcre.so.3")
        self.machine.write(str(pcre), pcre.read_bytes())

    def _nginx_program(self, version: str) -> bytes:
        if version not in NGINX_SOURCES:
            prefix = prefix_of("nginx", version)
            # That build has the usual paths, but below its own prefix.
            self(f"mkdir -p {prefix.parent} /var/tmp/nginx; ln -s / {prefix}")
            # conda pads the prefix with zeros, but NGINX uses the compiled length. Slashes fill that length instead.
            padded = f"{prefix}/".encode().ljust(256, b"\0")
            return (prefix / "sbin/nginx").read_bytes().replace(padded, b"/" * 256)
        options = self.system.layout.configure_options
        if not self.system.has_engines:
            options.append("--with-cc-opt=-DOPENSSL_NO_ENGINE")
        return build_nginx(*options, suite=NGINX_SOURCES[version], needs=("access", "gzip")).read_bytes()

    def install_nginx(self, version: str):
        """Like nginx.org's, this package provides no ABI of Debian's NGINX."""
        program = self._nginx_program(version)
        self.machine.write("/tmp/nginx/usr/sbin/nginx", program, "755")
        self.machine.write("/tmp/nginx/DEBIAN/control", NGINX_PACKAGE.format(f"1:{version}"))
        self("dpkg-deb -Znone --build /tmp/nginx; dpkg --install /tmp/nginx.deb")

    def update_nginx(self):
        self.install_nginx(self.system.next_nginx)
        running = self(f"{self.system.layout.upgrade}; /proc/$(cat /run/nginx.pid)/exe -v")
        assert f"nginx/{self.system.next_nginx}" in running

    def _install_packages(self):
        put_packages(self.server, self.packages)
        if self.system.layout.packages == "deb":
            self.machine.write("/etc/apt/sources.list.d/kms.list", "deb [trusted=yes] file:/root common/\n")
            self(offline("apt-get update; apt-get install kms-nginx kmsd openssl curl"))
        else:
            # Debian's packages are not in the database of rpm.
            self("apt-get install --no-install-recommends rpm lego curl ca-certificates")
            self("rpm --install --nodeps *.rpm")
            self("rm /usr/bin/apt /usr/bin/apt-get /etc/ssl/openssl.cnf")
        own, _, relatives = self.system.ids.partition(" ")
        self.machine.write("/usr/lib/os-release", f'ID="{own}"\nID_LIKE="{relatives}"\n')

    def _install_libraries(self):
        system = self.system
        prefix = prefix_of("openssl", system.openssl)
        files = [prefix / "lib/libssl.so.3", prefix / "lib/libcrypto.so.3"]
        files += (prefix_of("libcurl", system.libcurl) / "alone").iterdir()
        # Debian's curl does not run with an older libcurl.
        self("mkdir /opt/curl; cp /usr/lib/*-linux-gnu/libcurl.so.4 /opt/curl")
        self.machine.write("/usr/local/bin/curl", '#!/bin/sh\nLD_LIBRARY_PATH=/opt/curl /usr/bin/curl "$@"\n', "755")
        self.machine.write("/usr/bin/openssl", (prefix / "bin/openssl").read_bytes(), "755")
        # These paths are compiled into that OpenSSL.
        self(f"mkdir -p {prefix}; ln -s {system.layout.openssl_folder} {prefix}/ssl")
        self(f"ln -s {system.layout.libraries} {prefix}/lib")
        for file in files:
            self.machine.write(f"/tmp/{file.name}", file.read_bytes())
            self(f"cd /usr/lib/$HOSTTYPE-linux-gnu; rm -f {file.name}*; mv /tmp/{file.name} .")
        assert f"Library: OpenSSL {system.openssl}" in self("ldconfig; openssl version")

    def reboot(self):
        """NGINX starts with an empty /run, and before the KMS and any sync."""
        self("systemctl stop 'kms*.timer' 'kms*.service' nginx; rm -rf /run/nginx*")
        self("systemctl start nginx; systemctl start kmsd")

    def serial(self, name: str, ca: Path | None = None) -> str:
        """Makes a verified handshake with TLS 1.2 and with 1.3."""
        serials = set()
        for context in both_versions(ca or self.pebble.root):
            with network(self.server), connect(443, context, name) as connection:
                serials.add(connection.getpeercert()["serialNumber"])
        (serial,) = serials
        return serial

    @contextmanager
    def traffic(self):
        with ExitStack() as stack:
            with network(self.server):
                traffic = stack.enter_context(Traffic(443, both_versions(self.pebble.root), threads=1, pause=0.1))
            wait_until(lambda: traffic.visits, "the first handshake")
            yield
        assert [visit for visit in traffic.visits if visit.error] == []
