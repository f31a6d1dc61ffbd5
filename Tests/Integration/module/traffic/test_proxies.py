# SPDX-License-Identifier: Apache-2.0
"""A reverse proxy drops the request of a client that has left, so behind one the module waits for its logout."""

import pytest

from clients.pkcs11_tool import PKCS11Tool
from kms import write_configuration
from processes import Service, clean_environment, free_port, is_listening, wait_until
from services.distant_kms import DistantKMS

NGINX = """
daemon off; master_process off; pid {folder}/pid; error_log stderr; events {{}}
http {{
    access_log off;
    client_body_temp_path {folder}; proxy_temp_path {folder}; fastcgi_temp_path {folder};
    uwsgi_temp_path {folder}; scgi_temp_path {folder};
    server {{
        listen 127.0.0.1:{port} ssl; ssl_certificate {pem}; ssl_certificate_key {pem};
        location / {{ proxy_pass https://127.0.0.1:{kms}; proxy_http_version 1.1; proxy_set_header Connection ""; }}
    }}
}}
"""
HAPROXY = """
listen kms
    mode http
    option abortonclose
    bind 127.0.0.1:{port} ssl crt {pem} alpn http/1.1
    server kmsd 127.0.0.1:{kms} ssl verify none
"""
PROXIES = {
    "nginx": (NGINX, ["/usr/sbin/nginx", "-e", "stderr", "-c"]),
    "haproxy": (HAPROXY, ["/usr/sbin/haproxy", "-db", "-f"]),
}


@pytest.mark.parametrize("name", PROXIES)
def test_no_session_outlives_its_program(site, name, tmp_path):
    text, command = PROXIES[name]
    port, pem = free_port(), tmp_path / "front.pem"
    pem.write_bytes(site.certificate.read_bytes() + (site.directory / "front.key").read_bytes())
    settings = write_configuration(tmp_path / "tool.conf", site.ca_file, api_endpoint=f"https://localhost:{port}")
    tool = PKCS11Tool(site.module, clean_environment(KMS_PKCS11_CONF=str(settings)))
    with DistantKMS(site.kms.port, latency=0.02) as distant:
        (tmp_path / "proxy.conf").write_text(text.format(folder=tmp_path, port=port, pem=pem, kms=distant.port))
        proxy = Service([*command, tmp_path / "proxy.conf"], clean_environment(), tmp_path / "proxy.log")
        proxy.start()
        try:
            wait_until(lambda: is_listening(port), "the proxy")
            alive = site.kms.sessions()
            for _ in range(3):
                assert ("Private", site.key) in tool.objects(site.pin)
                assert site.kms.sessions() <= alive
        finally:
            proxy.stop()
