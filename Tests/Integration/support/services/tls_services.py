"""TLS servers that read their private key from a file, run as their own users. The file only names a key of the KMS.

All of them answer with the page that `tls_client` expects, but PostgreSQL, which speaks its own protocol.
"""

import os
import pwd
import signal
import socket
import struct
import sys
from pathlib import Path

from processes import Service, free_port, is_listening, run, wait_until

PAGE = "The private key of this page is in the KMS.\n"


class TLSService:
    """One server in `directory`, where every user can read."""

    # Who reads configuration, authorities and API key, and who signs.
    user = "root"
    worker: str
    reload_signal = signal.SIGHUP
    # What a visitor may meet while it reloads.
    reload_errors: tuple[str, ...] = ()

    def __init__(self, directory: Path, env: dict[str, str], certificate: Path, key: Path):
        self.directory = directory
        self.env = env
        self.certificate, self.key = certificate, key
        self.port = free_port()
        self.log = directory / "log"
        self._service: Service | None = None

    def command(self) -> list:
        """Writes what the program needs and answers how it is started in the foreground."""
        raise NotImplementedError

    def start(self):
        self._service = Service(self.command(), self.env, self.log)
        self._service.start()
        wait_until(lambda: self._lives() and is_listening(self.port), f"{type(self).__name__}'s start")

    def _lives(self) -> bool:
        assert self._service.is_running(), f"{type(self).__name__} ended at once:\n{self.text()}"
        return True

    def reload(self):
        os.kill(self._service.process.pid, self.reload_signal)

    def stop(self):
        if self._service:
            self._service.stop()

    def text(self) -> str:
        return self.log.read_text(errors="replace")

    def users(self) -> set[str]:
        """Who owns the process that was started, and its children."""
        own = self._service.process.pid
        return set(run("ps", "-o", "user:32=", "-p", own, "--ppid", own).stdout.decode().split())

    def write(self, name: str, text: str) -> Path:
        path = self.directory / name
        path.write_text(text)
        return path


class HAProxy(TLSService):
    worker = "haproxy"
    reload_signal = signal.SIGUSR2

    def workers(self) -> set[int]:
        return set(map(int, run("ps", "-o", "pid=", "--ppid", self._service.process.pid, check=False).stdout.split()))

    def _accepts_reload(self) -> bool:
        """After it has forked a worker, the master executes itself again and ignores the signal meanwhile."""
        process = Path(f"/proc/{self._service.process.pid}")
        if b"HAPROXY_MWORKER_WAIT_ONLY" not in (process / "environ").read_bytes():
            return False
        caught = int((process / "status").read_text().split("SigCgt:")[1].split()[0], 16)
        return bool(caught & 1 << (self.reload_signal - 1))

    def reload(self):
        """Returns when a new worker is there and the old one has ended."""
        wait_until(self._accepts_reload, "the end of HAProxy's start")
        old = self.workers()
        super().reload()
        wait_until(lambda: (now := self.workers()) and not now & old, f"HAProxy's reload\n{self.text()}")

    def command(self):
        # Certificate and key are found by their names.
        self.write("site.pem", self.certificate.read_text())
        self.write("site.pem.key", self.key.read_text())
        configuration = self.write("haproxy.cfg", f"""
global
    user haproxy
    group haproxy
    log stdout format raw daemon
defaults
    mode http
    timeout client 60s
    timeout connect 60s
    timeout server 60s
frontend page
    bind 127.0.0.1:{self.port} ssl crt {self.directory}/site.pem
    http-request return status 200 content-type text/plain string "{PAGE.strip()}"
""")  # fmt: skip
        return ["haproxy", "-W", "-f", configuration]


class Apache(TLSService):
    worker = "www-data"
    reload_signal = signal.SIGUSR1
    # Beside those of every server.
    directives = ""

    def command(self):
        (self.directory / "pages").mkdir()
        self.write("pages/index.html", PAGE)
        modules = "\n".join(
            f"LoadModule {name}_module /usr/lib/apache2/modules/mod_{name}.so"
            for name in ("mpm_event", "authz_core", "dir", "socache_shmcb", "ssl")
        )
        configuration = self.write("apache.conf", f"""
{modules}
{self.directives}
ServerRoot {self.directory}
ServerName app.aserracorp.com
PidFile {self.directory}/pid
ErrorLog {self.directory}/log
User www-data
Group www-data
Listen 127.0.0.1:{self.port}
DocumentRoot {self.directory}/pages
SSLEngine on
SSLCertificateFile {self.certificate}
SSLCertificateKeyFile {self.key}
""")  # fmt: skip
        return ["apache2", "-D", "FOREGROUND", "-f", configuration]


class Stunnel(TLSService):
    """In front of a web server without TLS."""

    worker = "stunnel4"
    # It closes its port and opens it again.
    reload_errors = ("ConnectionResetError", "ConnectionRefusedError")

    def command(self):
        self.write("index.html", PAGE)
        self.plain = Service(
            [sys.executable, "-c", PLAIN_SERVER, self.directory], self.env, self.directory / "plain.log"
        )
        self.plain.start()
        port = wait_until(lambda: self.plain.text().strip(), "the web server's start")
        configuration = self.write("stunnel.conf", f"""
foreground = yes
setuid = stunnel4
pid =
[page]
accept = 127.0.0.1:{self.port}
connect = 127.0.0.1:{port}
cert = {self.certificate}
key = {self.key}
""")  # fmt: skip
        return ["stunnel4", configuration]

    def stop(self):
        super().stop()
        self.plain.stop()


PLAIN_SERVER = """
import functools, http.server, sys
pages = functools.partial(http.server.SimpleHTTPRequestHandler, directory=sys.argv[1])
pages.protocol_version = "HTTP/1.1"
http.server.SimpleHTTPRequestHandler.protocol_version = "HTTP/1.1"
server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), pages)
print(server.server_port, flush=True)
sys.stderr = open("/dev/null", "w")
server.serve_forever()
"""


class PythonServer(TLSService):
    """One process for each connection, forked after the key was loaded."""

    user = worker = "nobody"

    def command(self):
        program = self.write("server.py", PYTHON_SERVER)
        return ["setpriv", "--reuid=nobody", "--regid=nogroup", "--clear-groups",
                "/usr/bin/python3", program, self.port, self.certificate, self.key]  # fmt: skip


PYTHON_SERVER = f"""
import http.server, signal, socketserver, ssl, sys
port, certificate, key = sys.argv[1:]

class Page(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_GET(self):
        self.send_response(200)
        self.send_header("Content-Length", {len(PAGE)})
        self.end_headers()
        self.wfile.write({PAGE.encode()!r})

def load(*_):
    global context
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(certificate, key)

class Server(socketserver.ForkingMixIn, http.server.HTTPServer):
    def finish_request(self, request, address):
        with context.wrap_socket(request, server_side=True) as secured:
            super().finish_request(secured, address)

load()
signal.signal(signal.SIGHUP, load)
signal.signal(signal.SIGTERM, lambda *_: sys.exit())
Server(("127.0.0.1", int(port)), Page).serve_forever()
"""


class PostgreSQL(TLSService):
    user = worker = "postgres"

    def command(self):
        programs = next(Path("/usr/lib/postgresql").glob("*/bin"))
        account = pwd.getpwnam("postgres")
        # It refuses a key file that others may read.
        key = self.write("server.key", self.key.read_text())
        os.chown(key, account.pw_uid, account.pw_gid)
        key.chmod(0o600)
        os.chown(self.directory, account.pw_uid, account.pw_gid)
        as_user = ["setpriv", "--reuid=postgres", "--regid=postgres", "--clear-groups"]
        data = self.directory / "data"
        plain = {name: value for name, value in self.env.items() if name != "OPENSSL_CONF"}
        run(*as_user, programs / "initdb", "--auth=trust", "--no-sync", "-D", data, env=plain)
        settings = {
            "listen_addresses": "127.0.0.1", "port": self.port, "unix_socket_directories": "", "ssl": "on",
            "ssl_cert_file": self.certificate, "ssl_key_file": key,
        }  # fmt: skip
        options = [word for name, value in settings.items() for word in ("-c", f"{name}={value}")]
        return [*as_user, programs / "postgres", "-D", data, *options]

    def connect(self, context) -> str:
        """The TLS version of a new connection (protocol 3.0: SSLRequest, answered with S)."""
        with socket.create_connection(("127.0.0.1", self.port), timeout=60) as plain:
            plain.sendall(struct.pack("!II", 8, 80877103))
            assert plain.recv(1) == b"S", self.text()
            with context.wrap_socket(plain, server_hostname="app.aserracorp.com") as connection:
                return connection.version()
