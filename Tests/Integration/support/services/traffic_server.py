"""Apache Traffic Server, which pauses TLS handshakes during a signature, in front of a web server without TLS."""

import sys

from processes import Service, run, wait_until
from services.tls_services import PAGE, PLAIN_SERVER, TLSService

RECORDS = """CONFIG proxy.config.ssl.async.handshake.enabled INT 1
CONFIG proxy.config.http.server_ports STRING {port}:ssl
CONFIG proxy.config.exec_thread.autoconfig INT 0
CONFIG proxy.config.exec_thread.limit INT 1
CONFIG proxy.config.ssl.server.cert.path STRING /
CONFIG proxy.config.ssl.server.private_key.path STRING /
CONFIG proxy.config.http.cache.http INT 0
CONFIG proxy.config.admin.user_id STRING trafficserver
"""

ALLOWED = """ip_allow:
  - apply: in
    ip_addrs: 127.0.0.1
    action: allow
    methods: ALL
"""


class TrafficServer(TLSService):
    """With one thread for connections. It reads everything as its own user."""

    user = "root"
    worker = "trafficserver"

    def command(self):
        self.write("index.html", PAGE)
        command = [sys.executable, "-c", PLAIN_SERVER, self.directory]
        self.plain = Service(command, self.env, self.directory / "plain.log")
        self.plain.start()
        origin = wait_until(lambda: self.plain.text().strip(), "the web server's start")
        for folder in ("etc", "cache", "run", "logs"):
            (self.directory / folder).mkdir()
        self.write("etc/records.config", RECORDS.format(port=self.port))
        self.write("etc/ip_allow.yaml", ALLOWED)
        self.write("etc/storage.config", "")
        self.write("etc/remap.config", f"map / http://127.0.0.1:{origin}\n")
        self.write("etc/ssl_multicert.config", f"dest_ip=* ssl_cert_name={self.certificate} ssl_key_name={self.key}\n")
        programs = {"prefix": "/usr", "exec_prefix": "/usr", "bindir": "/usr/bin", "sbindir": "/usr/sbin",
                    "includedir": "/usr/include", "libdir": "/usr/lib/trafficserver",
                    "libexecdir": "/usr/lib/trafficserver/modules"}  # fmt: skip
        own = {"sysconfdir": "etc", "datadir": "cache", "cachedir": "cache", "runtimedir": "run", "logdir": "logs",
               "localstatedir": "."}  # fmt: skip
        places = programs | {name: f"{self.directory}/{folder}" for name, folder in own.items()}
        self.write("runroot.yaml", "".join(f"{name}: {place}\n" for name, place in places.items()))
        run("chown", "-R", "trafficserver", self.directory)
        return ["traffic_server", f"--run-root={self.directory}"]

    def stop(self):
        super().stop()
        self.plain.stop()
