"""The examples of own-ca.md, and the pages that they build on, followed on Debian 13 (`make debian13`)."""

import re

import pytest

from processes import output_of, run

pytestmark = [pytest.mark.slow, pytest.mark.provider]


def test_ml_dsa(reader):
    reader.start_kmsd()
    reader.install_for_nginx()
    reader.adopt_site()
    printed = reader.follow("own-ca")
    lines = " ".join(re.findall(r"ssl_certificate\S* +/etc/nginx/kms/www-mldsa.pem;", printed))
    reader.shell(f"sed -i '/server_name/a {lines}' /etc/nginx/conf.d/www.conf; kmsctl nginx sync")
    client = "openssl s_client -connect www.example.com:443 -verify_return_error -CAfile pq.crt </dev/null"
    sessions = []
    for command in ("true", "kmsctl site renew www-mldsa", "kmsctl site rotate www-mldsa --compromised --yes"):
        sessions.append(reader.shell(f"{command}; kmsctl nginx sync; {client}", "/root/own-ca"))
        assert "signature type: mldsa65" in sessions[-1]
    assert len({re.search("(?s)BEGIN CERTIFICATE(.*?)END", session)[1] for session in sessions}) == 3
    reader.shell("kmsctl nginx status; kmsctl service list")

    # The old client is the host's OpenSSL: 3.0 on Debian 12. A newer one must be told to omit ML-DSA.
    is_new = "ML-DSA" in output_of(run("openssl", "list", "-signature-algorithms"))
    certificate = reader.site / "ca.crt"
    client = ["openssl", "s_client", "-brief", "-connect", "127.0.0.1:443", "-servername", "www.example.com"]
    client += ["-CAfile", certificate, "-verify_return_error", *(["-sigalgs", "RSA-PSS+SHA256"] if is_new else [])]
    text = output_of(reader.machine.run_host_program(*client, input=b""))
    assert "TLSv1.3" in text and "signature type: rsa" in text.lower()
