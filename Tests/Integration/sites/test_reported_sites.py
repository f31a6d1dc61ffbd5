"""Each sync reports what the server's clients get, and the commands agree about it."""

import json
import re

import pytest
from cryptography import x509
from fleet import backends
from managed import pem

from certificates import HOST
from processes import output_of, run, wait_until
from tls_material import DAY, NOW, written

pytestmark = [pytest.mark.root, backends("fortanix")]
OWN = "own.example.com"


@pytest.fixture
def web(web, backend):
    web.env["SSL_CERT_FILE"] = str(web.folder / "ca.pem")
    return web


def adopt(web, *names):
    for name in names:
        web.add_site(name)
    web.start()
    web.adopt(web.enroll(), "--no-timer", "--no-renewal")
    web("sync")


def reported(web) -> dict:
    """The parts of the server's findings in kmsd, by their kinds."""
    admin = web.kms.admin_session()
    (row,) = [one for one in admin.expect(200, "GET", "/sys/v1/fleet").json()["servers"] if one["name"] == web.name]
    admin.close()
    return {finding["kind"]: finding.get("parts") for finding in row["findings"]}


def test_handshakes_take_turns_and_a_shared_failure_shows_at_once(web):
    adopt(web, *(f"site{number}.example.com" for number in range(20)))
    before = web.backend.signatures()
    web("sync")
    # Each site whose turn it is gets a handshake with TLS 1.2 too.
    assert 2 * 10 <= web.backend.signatures() - before <= 2 * 16
    web.kms.run_kmsctl("app", "update", web.name, "--group", f"{web.name}=VERIFY")
    web("sync", code=3)
    (serving,) = json.loads(web.kms.run_kmsctl("server", "list", web.name, "--json").stdout)[0]["hosts"]
    assert serving["sites"]["failing"] == 20


def test_an_engine_key(web):
    adopt(web, HOST)
    key = f"{web.name}-own"
    web.kms.run_kmsctl("key", "generate", key, "--type", "ec", "--group", web.name)
    request = x509.load_pem_x509_csr(web.kms.run_kmsctl("cert", "request", key, "--domain", OWN).stdout)
    certificate = written(web.root / "own.crt", pem(web.ca.issue(OWN, request, end=NOW + 100 * DAY)))
    web.add_site(OWN, (f"engine:pkcs11:label_{key}", certificate))
    web.nginx.reload()
    web("sync")
    assert reported(web) == {"key-on-disk": [f"{web.root}/{HOST}.key"]}
    assert f'these servers still use "{key}"' in output_of(web.kms.run_kmsctl("key", "disable", key))
    web("sync")
    assert reported(web)["key-disabled"] == [OWN] and web.doctor().returncode != 0
    assert "key-disabled" in web("status", code=1)
    assert f'these servers still use "{key}"' in output_of(web.kms.run_kmsctl("key", "revoke", key, "--yes", "--force"))


def test_a_run_that_ends_early(web):
    adopt(web, HOST)
    (web.root / "sites/typo").write_text("server { listen 81 }")
    web("sync", code=2)
    assert list(reported(web)) == ["start-fails"]
    web.kms.run_kmsctl("app", "update", web.name, "--group", f"{web.name}=VERIFY")
    web("sync", code=2)
    assert reported(web)["handshake-fails"] == [HOST]
    web.nginx.stop()
    web("sync", code=2)
    assert "nginx-stopped" in reported(web)


def test_a_deleted_block_fails_once_nginx_has_reloaded(web):
    adopt(web, HOST, OWN)
    (web.root / "sites" / OWN).unlink()
    web("sync")
    assert "the next reload ends the site" in web("status")
    web.nginx.reload()
    wait_until(lambda: run(*web.command("check"), env=web.env, check=False).returncode, "the reload")
    advice = re.search(r"`kmsctl nginx remove (\S+)", web("sync", code=2))[1]
    assert reported(web)["vanished"] == [OWN] and web.doctor().returncode != 0
    web("remove", advice, "--yes")
    assert "vanished" not in reported(web)
