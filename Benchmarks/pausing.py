"""The servers that pause a TLS handshake while the KMS signs, each with one thread for its connections."""

import json
from pathlib import Path
from typing import Any

import nginx
from processes import clean_environment, free_port, run
from sites import Site
from tokens import Token

HAPROXY = """
global
    nbthread 1
    maxconn 2000
    insecure-fork-wanted
    {mode}
defaults
    mode http
    timeout client 60s
    timeout connect 60s
    timeout server 60s
frontend page
    bind 127.0.0.1:{port} ssl crt {file} ssl-min-ver TLSv1.3 no-tls-tickets
    http-request return status 204
"""

# The user #-1 is whoever starts it.
RECORDS = """
CONFIG proxy.config.admin.user_id STRING #-1
CONFIG proxy.config.crash_log_helper STRING NULL
CONFIG proxy.config.exec_thread.autoconfig INT 0
CONFIG proxy.config.exec_thread.limit INT 1
CONFIG proxy.config.http.cache.http INT 0
CONFIG proxy.config.http.server_ports STRING {port}:ssl:ip-in=127.0.0.1
CONFIG proxy.config.log.logging_enabled INT 0
CONFIG proxy.config.ssl.async.handshake.enabled INT 1
CONFIG proxy.config.ssl.server.cert.path STRING /
CONFIG proxy.config.ssl.server.private_key.path STRING /
"""


def haproxy(
    directory: Path, file: Path, port: int, environment: dict[str, str] | None = None, pauses: bool = True
) -> nginx.Server:
    configuration = directory / "haproxy.cfg"
    configuration.write_text(HAPROXY.format(port=port, file=file, mode="ssl-mode-async" if pauses else ""))
    return nginx.Server(["haproxy", "-db", "-f", configuration], directory, port, None, environment)


def add_service(directory: Path, token: Token, key: str, site: Site, port: int) -> Any:
    """The empty NGINX only keeps the command away from this machine's own."""
    settings = directory / "kms-pkcs11.conf"
    settings.touch(0o600)
    settings.write_text(Path(token.environment["KMS_PKCS11_CONF"]).read_text() + f'api_key = "{token.pin}"\n')
    (directory / "nginx.conf").write_text(f"pid {directory}/pid; events {{}}")
    (directory / "kms.so").symlink_to(token.module.with_name("libkms_openssl.so"))
    command = (token.module.with_name("kmsctl"), "service", "add", "haproxy", "--json", "--no-timer", "--new-listener")
    options = ("--site", key, "--chain-file", site.certificate, f"--address={port}", "--reload-command=true")
    environment = clean_environment(KMS_PKCS11_CONF=str(settings), OPENSSL_MODULES=str(directory))
    return json.loads(run(*command, *options, "--nginx-conf", directory / "nginx.conf", env=environment).stdout)


def traffic_server(directory: Path, token: Token, site: Site) -> nginx.Server:
    port = free_port()
    folders = "prefix exec_prefix bindir sbindir includedir libdir libexecdir sysconfdir datadir cachedir runtimedir"
    files = {
        "runroot.yaml": "".join(f"{name}: {directory}\n" for name in [*folders.split(), "logdir", "localstatedir"]),
        "records.config": RECORDS.format(port=port),
        "ip_allow.yaml": "ip_allow: [{apply: in, ip_addrs: 127.0.0.1, action: allow, methods: ALL}]\n",
        "ssl_multicert.config": f"dest_ip=* ssl_cert_name={site.certificate} ssl_key_name={site.key}\n",
        "remap.config": "",
        "storage.config": "",
    }
    for name, text in files.items():
        (directory / name).write_text(text)
    return nginx.Server(["traffic_server", f"--run-root={directory}"], directory, port, *nginx.provider(token))
