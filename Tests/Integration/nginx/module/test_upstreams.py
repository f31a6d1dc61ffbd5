"""Handshakes with an upstream pause while the KMS signs for NGINX's client certificate."""

import http.client
from functools import partial

import pytest

from clients.tls_client import REQUEST, reset, send_to
from processes import wait_until
from services.custom_nginx import PAGE
from services.overlap import one_by_one, overlapping

pytestmark = pytest.mark.slow

STREAM = "load_module /usr/lib/nginx/modules/ngx_stream_module.so;"


def response_to(client):
    with client, http.client.HTTPResponse(client) as response:
        response.begin()
        return response.read().decode() if response.status == 200 else response.status


def fetch(nginx, path="/"):
    return response_to(send_to(nginx.port, REQUEST.replace(b"/", path.encode(), 1)))


def serve(nginx, more="", context="http"):
    """`port` has no TLS, so each signature belongs to an upstream connection."""
    front, upstream = f"listen 127.0.0.1:{nginx.port}; {nginx.upstream_key()} {more}", f"127.0.0.1:{nginx.file_port}"
    if context == "stream":
        main = f"{STREAM} stream {{ server {{ {front} proxy_ssl on; proxy_pass {upstream}; }} }}"
        nginx.serve(nginx.upstream_site(), main=main)
    else:
        proxy = f"proxy_pass https://{upstream};"
        locations = f"location / {{ {proxy} }} location /short {{ {proxy} proxy_connect_timeout 500ms; }}"
        nginx.serve(f"server {{ {front} {locations} }}", nginx.upstream_site())
    assert fetch(nginx) == PAGE


@pytest.mark.parametrize("version", ["TLSv1.2", "TLSv1.3"])
@pytest.mark.parametrize("context", ["http", "stream"])
def test_handshakes_overlap(nginx, distant, context, version):
    serve(nginx, f"proxy_ssl_protocols {version};", context)
    assert overlapping(distant, [partial(fetch, nginx)] * 8) == [PAGE] * 8


def test_a_request_that_ends_cancels_the_signature(nginx, distant):
    serve(nginx)
    distant.hang()
    staying, *leaving = one_by_one([partial(send_to, nginx.port, REQUEST)] * 8, distant)
    eventfds = nginx.eventfds()
    for client in leaving:
        reset(client)
    assert fetch(nginx, "/short") == 504
    wait_until(lambda: nginx.eventfds() == eventfds - 7, "the cancellations, while the KMS hangs")
    distant.go_on()
    assert response_to(staying) == PAGE


def test_a_stream_session_times_out_and_tries_the_next_upstream(nginx, distant):
    """Both connections use the pool of the session."""
    servers = f"server 127.0.0.1:{nginx.file_port} max_fails=0;" * 50
    proxy = f"{nginx.upstream_key()} proxy_ssl on; proxy_pass all; proxy_connect_timeout 1s;"
    stream = f"stream {{ upstream all {{ {servers} }} server {{ listen 127.0.0.1:{nginx.port}; {proxy} }} }}"
    nginx.serve(nginx.upstream_site(), main=STREAM + stream)
    assert fetch(nginx) == PAGE
    distant.hang()
    client = send_to(nginx.port, REQUEST)
    wait_until(lambda: len(distant.held) >= 2, "the signature for the second upstream")
    distant.go_on()
    assert response_to(client) == PAGE
