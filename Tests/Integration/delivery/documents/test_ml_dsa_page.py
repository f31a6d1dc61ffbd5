"""The ML-DSA examples of mechanisms.md, and the pages that they build on, followed on Debian 13 (`make debian13`)."""

import pytest

from processes import output_of, run

pytestmark = [pytest.mark.slow, pytest.mark.provider]


def test_ml_dsa(reader):
    reader.start_kmsd()
    reader.install_for_nginx()
    reader.adopt_site()
    text = reader.follow("mechanisms", without=("Large data",))
    assert "Signature type: mldsa65" in text and "Signature type: rsa_pss_rsae_sha256" in text
    reader.shell("kmsctl nginx sync; kmsctl nginx status")

    # The old client is the host's OpenSSL: 3.0 on Debian 12. A newer one must be told to omit ML-DSA.
    is_new = "ML-DSA" in output_of(run("openssl", "list", "-signature-algorithms"))
    certificate = reader.site / "ca.crt"
    client = ["openssl", "s_client", "-brief", "-connect", "127.0.0.1:443", "-servername", "www.example.com"]
    client += ["-CAfile", certificate, "-verify_return_error", *(["-sigalgs", "RSA-PSS+SHA256"] if is_new else [])]
    text = output_of(reader.machine.run_host_program(*client, input=b""))
    assert "TLSv1.3" in text and "signature type: rsa" in text.lower()
