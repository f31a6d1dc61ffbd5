"""Doctor's advice for an expired intermediate fits the site."""

import pytest
from fleet import backends
from managed import pem

from certificates import HOST
from processes import output_of, run
from tls_material import CA, DAY, NOW, key_der, make_key, written

pytestmark = [pytest.mark.slow, backends("fortanix")]


def test_a_site_with_its_own_files_needs_no_import(web):
    key, issuer_key = make_key(), make_key()
    issuer = CA(web.ca.issue("Issuer", issuer_key, NOW - 2 * DAY, NOW - DAY, san=False, authority=True), issuer_key)
    chain = written(web.root / "own.crt", pem(issuer.issue(HOST, key), issuer.certificate))
    web.add_site("adopted.test")
    web.start()
    web.adopt(web.enroll())
    web.kms.json("key", "import", web.name, "--file", written(web.folder / "key", key_der(key)), "--group", web.name)
    reference = ("key", "reference", web.name, "--output", web.root / "own.key")
    run(web.binaries.kmsctl, *reference, "--api-key-file", web.settings.with_name("api-key"), env=web.env)
    web.add_site(files=(web.root / "own.key", chain))
    web.nginx.reload()
    report = output_of(web.doctor())
    assert "clients reject the chain" in report and "Install a new certificate" in report, report
    assert "into the KMS." not in report, report
