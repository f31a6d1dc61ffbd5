"""The provider cannot decrypt, so each recipe without the NGINX module must switch off RSA key exchange."""

import re
import ssl

import pytest

from clients.tls_client import client_context, visit
from kms import RSA_KEY
from pages import inline_code
from processes import wait_until
from services.custom_nginx import CustomNginx, http, server

pytestmark = pytest.mark.slow

# A line with which HAProxy or Squid serves TLS.
TLS_SERVER = re.compile(r"^ *(bind .* ssl |https_port )", re.MULTILINE)


def test_a_client_that_lists_rsa_key_exchange_first(site, authority):
    client = client_context(authority.certificate, ssl.TLSVersion.TLSv1_2)
    client.set_ciphers("AES128-GCM-SHA256:ECDHE-RSA-AES128-GCM-SHA256")
    line = f"ssl_ciphers {inline_code('provider.md', 'HIGH:')};"
    nginx = CustomNginx(site.directory / "nginx", site.provider, None)
    files = site.reference(RSA_KEY), site.certificate(RSA_KEY)
    with nginx.configure(http(server(nginx.port, *files, line))):
        assert visit(nginx.port, client).error is None
    with nginx.configure(http(server(nginx.port, *files))):
        assert visit(nginx.port, client).error
        wait_until(lambda: "add !kRSA to the cipher list" in nginx.error_log(), "the remedy in the error log")


def test_each_recipe_and_sample_excludes_it(root):
    folder = root / "pkcs11-conf"
    texts = {
        path: path.read_text()
        for pattern in ("*/*.conf", "*/*.cfg", "container/*/*.conf")
        for path in folder.glob(pattern)
    }
    for page in [root / "README.md", *root.glob("docs/**/*.md")]:
        texts |= {f"{page}, block {n}": block for n, block in enumerate(page.read_text().split("```")[1::2], 1)}
    servers = {name: text for name, text in texts.items() if TLS_SERVER.search(text)}
    assert servers
    assert [name for name, text in servers.items() if "!kRSA" not in text] == []
