"""Handshakes of NGINX's stream and mail modules pause, too."""

import socket
from functools import partial

import pytest

from certificates import HOST
from clients.tls_client import connect
from processes import PATIENCE
from services.overlap import overlapping

pytestmark = pytest.mark.slow


@pytest.fixture(params=["loaded first", "loaded last"])
def start(request, nginx):
    """Starts NGINX without `http`. The NGINX module is loaded before or after the module of the given context."""

    def start(context, directives):
        lines = f"load_module /usr/lib/nginx/modules/ngx_{context}_module.so;"
        if request.param == "loaded last":
            lines += f"load_module {nginx.module};"
            nginx.module = None
        key, certificate = nginx.kms_key()
        tls = f"ssl_protocols TLSv1.2 TLSv1.3; ssl_certificate {certificate}; ssl_certificate_key {key};"
        nginx.configure(f"{lines} ssl_engine kms; {context} {{ server {{ {tls} {directives} }} }}").start()

    return start


def assert_both_versions_overlap(distant, contexts, client):
    """`client(context)` returns the version of TLS."""
    assert client(contexts[0]) == "TLSv1.2"
    assert overlapping(distant, [partial(client, context) for context in contexts * 2]) == ["TLSv1.2", "TLSv1.3"] * 2


def test_stream(start, nginx, distant, contexts):
    start("stream", f"listen 127.0.0.1:{nginx.port} ssl; return $ssl_protocol;")

    def client(context):
        with connect(nginx.port, context) as connection:
            return connection.recv(100).decode()

    assert_both_versions_overlap(distant, contexts, client)


@pytest.mark.parametrize("is_starttls", [False, True], ids=["implicit", "STARTTLS"])
def test_mail(start, nginx, distant, contexts, is_starttls):
    """No client logs in, so NGINX never connects to `auth_http`."""
    listen = f"listen 127.0.0.1:{nginx.port}" + ("; starttls only;" if is_starttls else " ssl;")
    start("mail", f"{listen} protocol pop3; auth_http 127.0.0.1:{nginx.file_port};")

    def command(connection, line):
        connection.sendall(line)
        assert connection.recv(100).startswith(b"+OK")

    def client(context):
        plain = socket.create_connection(("127.0.0.1", nginx.port), timeout=PATIENCE)
        if is_starttls:
            assert plain.recv(100).startswith(b"+OK")
            command(plain, b"STLS\r\n")
        with context.wrap_socket(plain, server_hostname=HOST) as connection:
            if not is_starttls:
                assert connection.recv(100).startswith(b"+OK")
            version = connection.version()
            command(connection, b"QUIT\r\n")
            return version

    assert_both_versions_overlap(distant, contexts, client)
