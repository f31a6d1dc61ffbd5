"""The agent, its metrics and doctor describe what NGINX serves."""

import json
import socket

import pytest
from cryptography.hazmat.primitives.serialization import Encoding
from fleet import backends, metrics
from managed import pem

from certificates import HOST
from processes import free_port, output_of, run
from services.custom_nginx import http, server
from tls_material import DAY, NOW, key_der, make_ca, make_key, written

pytestmark = [pytest.mark.slow, backends("fortanix")]
CA = make_ca()
EXPIRY = "kms_deploy_certificate_expiry_timestamp_seconds"


@pytest.fixture
def web(site):
    """The KMS has a newer certificate than this server."""
    site.trust(CA)
    site.store(site.issue(CA, end=NOW + 10 * DAY))
    web = site.add_server()
    site.store(site.issue(CA))
    return web


def key_file(folder, kind="ec", hosts=HOST, ca=CA):
    key = make_key(kind)
    return written(folder / f"{kind}.pem", key_der(key, Encoding.PEM) + pem(ca.issue(hosts, key, end=NOW + 5 * DAY)))


def doctor(web, code: int) -> str:
    options = ["--key", web.site.key, "--nginx-conf", web.nginx.configuration]
    result = run(web.binaries.kmsctl, "doctor", *options, env=web.env, check=False)
    assert result.returncode == code, output_of(result)
    return output_of(result)


def test_a_rejected_reload_fails_until_the_certificate_is_served(site, web):
    old = web.served()
    with site.traffic():
        with socket.create_server(("127.0.0.1", 0)) as taken:
            web.nginx.configure(
                http(server(web.port, web.site_file, web.site_file, f"listen 127.0.0.1:{taken.getsockname()[1]};"))
            )
            assert "still serves another chain" in web.deploy(code=69)
        assert metrics(web.metrics)[EXPIRY] == old.not_valid_after_utc.timestamp()
        assert "serves another chain" in doctor(web, 2)
        # Released versions left no trace of the failure.
        web.site_file.with_suffix(".pem.previous").unlink()
        assert "certificate deployed" in web.deploy()
        assert {web.served() for _ in range(10)} == {site.stored()}
    assert "serves its certificate" in doctor(web, 0)


def test_a_stopped_server_and_an_unused_file_are_errors(web, tmp_path):
    web.nginx.stop()
    for _ in range(2):
        assert "NGINX is not running" in web.deploy("--nginx-conf", web.nginx.configuration, code=69)
    other = key_file(tmp_path)
    web.nginx.configure(http(server(web.port, other, other, f"server_name {HOST};"))).start()
    assert "no server block" in web.deploy(code=78)
    assert metrics(web.metrics)[EXPIRY] == (NOW + 5 * DAY).timestamp()
    web.site_file.unlink()
    assert "certificate installed" in web.deploy()
    web.deploy(code=78)


def test_the_first_file_is_compared_with_the_sites_certificate(web, tmp_path):
    web.site_file.unlink()
    both = f"{HOST} shop.test"
    for names, ca, code in ((both, CA, 65), (HOST, make_ca("Production"), 65), (HOST, CA, 0)):
        old = key_file(tmp_path, hosts=both, ca=ca)
        web.nginx.configure(http(server(web.port, old, old, f"server_name {names};")))
        web.deploy(code=code)
        assert web.site_file.exists() == (code == 0)


def test_an_edit_of_the_wrong_block_is_not_loaded(web, tmp_path):
    web.deploy()
    shop = key_file(tmp_path, hosts="shop.test")
    web.nginx.configure(http(server(web.port, shop, shop, "server_name shop.test;"))).reload()
    workers = web.nginx.workers()
    web.nginx.configure(http(server(web.port, web.site_file, web.site_file, "server_name shop.test;")))
    assert "lacks shop.test" in web.deploy(code=65) and web.nginx.workers() == workers
    assert "is not a certificate for shop.test" in doctor(web, 2)


OURS = "ssl_certificate FILE; ssl_certificate_key FILE;"
OTHER = "ssl_certificate OTHER; ssl_certificate_key OTHER;"
LAYOUTS = {
    "second block": f"server {{ listen PORT ssl; {OTHER} }} server {{ listen PORT; server_name {HOST}; {OURS} }}",
    "wildcard": f"server {{ listen PORT ssl; {OTHER} }} server {{ listen PORT; server_name *.a.test; {OURS} }}",
    "loopback taken": f"server {{ listen 127.0.0.1:PORT ssl; {OTHER} }} server {{ listen PORT ssl; {OURS} }}",
    "inherited": f"{OURS} server {{ listen PORT ssl; server_name _; }}",
    "RSA first": f"server {{ listen PORT ssl; {OTHER} {OURS} ssl_protocols TLSv1.2;"
    " ssl_ciphers aRSA:aECDSA; ssl_prefer_server_ciphers on; }",
    "proxy protocol": f"server {{ listen PORT ssl proxy_protocol; {OURS} }}",
    "client certificates": f"server {{ listen PORT ssl; {OURS} ssl_verify_client on; ssl_client_certificate OTHER; }}",
    "Unix socket": f"server {{ listen unix:FILE.s ssl; {OURS} }}",
    "relative path": "server { listen PORT ssl; ssl_certificate ../site.pem; ssl_certificate_key ../site.pem; }",
    "upstream": "server { listen PORT; proxy_ssl_certificate FILE; proxy_ssl_certificate_key FILE; }",
}


@pytest.mark.parametrize("layout", LAYOUTS)
def test_layouts(web, layout, tmp_path):
    text = LAYOUTS[layout]
    for name, value in {"PORT": free_port(), "FILE": web.site_file, "OTHER": key_file(tmp_path, "rsa")}.items():
        text = text.replace(name, str(value))
    web.nginx.configure(http(text)).reload()
    assert "certificate deployed" in web.deploy()
    assert "certificate unchanged" in web.deploy()
    if layout == "wildcard":
        assert "[wrong-name]" in doctor(web, 2)
    else:
        assert ("serves its certificate" in doctor(web, 0)) == (layout != "upstream")


def test_another_server_is_confirmed_only_with_connect(web):
    unknown = ["--test-command", "true", "--reload-command"]
    text = web.deploy(*unknown, "true", "--json")
    assert json.loads(text[text.index("{") : text.index("}") + 1])["served"] is False
    connect = ["--connect", f"localhost:{web.port}"]
    assert "still serves" in web.deploy(*unknown, "true", *connect, code=69)
    assert "unchanged" in web.deploy(*unknown, "true", *connect, "--no-confirm")
    assert "certificate deployed" in web.deploy(*unknown, f"kill -HUP {web.nginx.master()}", *connect)


def test_a_certificate_that_the_server_cannot_use_is_rolled_back(site, web):
    ec_only = "ssl_conf_command SignatureAlgorithms ECDSA+SHA256;"
    web.nginx.configure(http(server(web.port, web.site_file, web.site_file, ec_only))).reload()
    old = web.served()
    site.key += "-rsa"
    site.admin.generate(site.key, "--type", "rsa")
    site.store(site.issue(CA))
    assert "was rolled back" in web.deploy(code=69)
    assert web.served() == web.installed() == old


def test_doctor_finds_a_key_that_does_not_match(site, web, tmp_path):
    web.nginx.stop()
    rsa = key_file(tmp_path, "rsa")
    for key, certificate in ((web.site_file, rsa), (f"engine:pkcs11:label_{site.key}", rsa)):
        web.nginx.configure(http(server(web.port, key, certificate)))
        assert f"does not match the certificate {certificate}" in doctor(web, 2)
