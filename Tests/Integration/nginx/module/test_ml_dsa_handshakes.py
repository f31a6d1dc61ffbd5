"""NGINX with an ML-DSA key of kmsd, on Debian 13 (`make debian13`)."""

import ssl

import pytest

from certificates import HOST
from clients.tls_client import connect
from kms import P256_KEY
from processes import NEVER
from services.custom_nginx import server
from services.overlap import assert_handshakes_overlap

pytestmark = [pytest.mark.slow, pytest.mark.provider]


@pytest.fixture(scope="module", params=["ml-dsa-44", "ml-dsa-65", "ml-dsa-87"])
def key(request, kms, authority) -> str:
    name = request.param
    kms.run_kmsctl("key", "generate", name, "--type", name, "--group", kms.group)
    kms.certificates[name] = authority.issue(kms.public_key_file(name), name)
    return name


def test_handshakes_overlap_beside_a_p256_certificate(nginx, kms, distant, contexts, key):
    """ML-DSA needs TLS 1.3, so the TLS 1.2 clients get P-256."""
    reference, certificate = nginx.kms_key(key)
    nginx.serve(nginx.site(f"ssl_certificate {certificate}; ssl_certificate_key {reference};"))
    for context, name in zip(contexts, (P256_KEY, key), strict=True):
        with connect(nginx.port, context) as client:
            assert client.getpeercert(binary_form=True) == ssl.PEM_cert_to_DER_cert(kms.certificates[name].read_text())
    assert_handshakes_overlap(distant, nginx.port, contexts, 16)


def test_handshakes_overlap_with_a_key_from_a_variable(nginx, distant, contexts, key):
    path = nginx.kms_key(key)[0].with_suffix("")
    nginx.configure_kms(cache_ttl=NEVER)
    nginx.serve(
        f"map $ssl_server_name $key {{ {HOST} {path}; }}",
        server(nginx.port, "$key.key", "$key.crt"),
        main=nginx.keep_environment(),
    )
    assert_handshakes_overlap(distant, nginx.port, contexts[1:])
