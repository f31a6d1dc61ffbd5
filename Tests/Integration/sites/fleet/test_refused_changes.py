"""`kmsctl site remove` and `cert rollback` refuse a change that would take a site down, or bring a stolen key back."""

import pytest
from managed import pem
from renewer_host import DAY, ReportingServer, key_digest

from tls_material import NOW, make_key, written

WWW, KEY = "www.example.com", "www-example-com"


@pytest.mark.kmsd_only("DSM keeps no reports")
def test_a_served_site_stays_and_a_stolen_key_does_not_return(host, tmp_path):
    host.kms.ask("POST", "/sys/v1/groups", {"name": "web"})
    web1 = ReportingServer(host, "web1")
    key = make_key()
    old, new = (host.ca.issue(f"{WWW} example.com", key, NOW - age * DAY, NOW + DAY) for age in (2, 1))
    compromise = {"publicKey": key_digest(old), "time": 1}
    host.adopt(WWW, key=key, certificate=old, renewal="manual", compromise=compromise)
    host("cert", "import", "--site", WWW, "--file", written(tmp_path / "new.pem", pem(new)))
    web1.report({KEY: new})

    before = host.objects()
    assert "its key is compromised" in host("cert", "rollback", "--site", WWW, code=1)
    assert "example.com: web1" in host("site", "remove", WWW, "--yes", code=1)
    assert "only one name" in host("site", "remove", "example.com", "--yes", "--force", code=1)
    assert "--yes" in host("site", "remove", WWW, "--force", code=64)
    assert host.objects() == before

    web1.report()
    assert "in 7 days" in host("site", "remove", WWW, "--yes")
    assert host.objects() == {} and KEY in host("key", "list", "--deleted")
