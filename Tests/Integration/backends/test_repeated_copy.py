"""A second `kmsctl key copy` brings the destination up to date."""

import json

import pytest
from cryptography import x509
from managed import Manager, full_access

from kms import toml
from processes import clean_environment, output_of, run
from stored_sites import SiteGroup
from tls_material import DAY, NOW, written

pytestmark = [pytest.mark.slow, pytest.mark.parametrize("backend", ["fortanix", "openbao"], indirect=True)]


class Copies(SiteGroup):
    def __init__(self, kms, backend, folder):
        super().__init__(kms, folder)
        self.destination = Manager(kms.binaries, backend, folder / "destination")
        source = {"label": "old", "api_endpoint": kms.url, "ca_certs_file": str(kms.ca_file)}
        target = {"label": "new"} | backend.settings | full_access(backend)
        slots = written(folder / "slots.conf", "".join(f"[[slot]]\n{toml(one)}" for one in (source, target)).encode())
        self.env = clean_environment(KMS_PKCS11_CONF=str(slots), KMSCTL_SESSION=str(kms.directory / "session.json"))
        self.key = self.add_key("www")
        self.store(self.key, self.issue(self.key, 60, NOW - 20 * DAY), renewal="manual")

    def copy(self, *options, code: int = 0) -> list[dict]:
        command = ("key", "copy", "--group", self.name, "--to", "new", "--json", *options)
        result = run(self.kms.binaries.kmsctl, *command, env=self.env, check=False, timeout=300)
        assert result.returncode == code, output_of(result)
        return [json.loads(line) for line in result.stdout.splitlines()]

    def changes(self, *options) -> int:
        return sum(row["changed"] for row in self.copy(*options))

    def rotate(self):
        self.kms.json("key", "rotate", self.key)
        csr = self.kms.run_kmsctl("cert", "request", self.key).stdout
        self.keys[self.key] = x509.load_pem_x509_csr(csr)

    def renew(self, age: int) -> x509.Certificate:
        new = self.issue(self.key, 80 - age, NOW - age * DAY)
        self.kms.json("cert", "import", f"{self.key}-cert", "--file", self.file(new), "--replace")
        return new

    def copied(self) -> x509.Certificate:
        return x509.load_pem_x509_certificate(self.destination.json("cert", "export", self.key)["pem"].encode())


@pytest.fixture
def site(kms, backend, tmp_path):
    return Copies(kms, backend, tmp_path)


def test_renewals_and_rotations_arrive(site):
    site.add_renewer()
    assert [site.changes(), site.changes()] == [2, 0]
    first, renewed = site.copied(), site.renew(15)
    assert site.changes("--dry-run") == 0 and site.copied() == first
    assert [site.changes(), site.changes()] == [1, 0] and site.copied() == renewed

    # The served version and the newest one are both new to the destination.
    site.rotate()
    served = site.renew(10)
    site.rotate()
    assert [site.changes(), site.changes()] == [3, 0] and site.copied() == served
    assert site.destination.public_key(site.key) == site.keys[site.key].public_key()
    commands = ("--test-command", "true", "--reload-command", "true")
    site.destination("agent", "deploy", site.key, "--output", site.folder / "site.pem", *commands)

    newest = site.renew(5)
    assert [site.changes(), site.changes()] == [1, 0] and site.copied() == newest
    (row,) = site.destination.json("site", "list", site.key)
    assert row["renewal"] == "manual" and int(row["serial"], 16) == newest.serial_number


def test_a_newer_certificate_stays(site):
    site.copy()
    own = site.issue(site.key, 30, NOW - DAY)
    for expected in (True, False):
        command = ("cert", "import", site.destination.certificate_name(site.key), "--replace", "--file", site.file(own))
        assert site.destination.json(*command)["changed"] is expected
    site.renew(10)
    assert site.changes() == 0 and site.copied() == own


def test_an_unrelated_key_and_its_certificate_stay(site):
    site.destination.generate(site.key)
    site.destination.store(site.key, site.destination.issue(site.key, site.ca, "other.test", begin=NOW - 30 * DAY))
    before = site.destination.public_key(site.key), site.copied()
    site.rotate()
    site.renew(1)
    assert not any(row["changed"] for row in site.copy(code=1))
    assert (site.destination.public_key(site.key), site.copied()) == before
