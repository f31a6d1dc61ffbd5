"""OpenBao would accept these requests, so kmsctl itself refuses them."""

import json

import pytest
from cryptography.hazmat.primitives.serialization import Encoding, load_pem_public_key
from transit_admin import TransitAdmin

from services.openbao import OpenBao
from tls_material import DAY, NOW, make_ca, written

pytestmark = [pytest.mark.slow, pytest.mark.kmsd_only("it uses OpenBao")]


@pytest.fixture(scope="module")
def openbao(tmp_path_factory):
    server = OpenBao(tmp_path_factory.mktemp("transit") / "openbao")
    server.start()
    yield server
    server.stop()


class PublicHalf:
    def __init__(self, pem: str):
        self.pem = pem

    def public_key(self):
        return load_pem_public_key(self.pem.encode())


def test_a_groups_key_and_certificate_are_protected(binaries, openbao, tmp_path):
    admin = TransitAdmin(binaries, [openbao], tmp_path)
    admin("server", "add", "web1", "--group", admin.group)
    openbao.ask("POST", f"{admin.group}/keys/www", {"type": "ecdsa-p256"})

    def stored() -> dict:
        return openbao.ask("GET", f"{admin.group}/keys/www")["data"]

    def certificate(days: int):
        issued = ca.issue("www.test", PublicHalf(stored()["keys"]["1"]["public_key"]), NOW - DAY, NOW + days * DAY)
        return written(tmp_path / f"{days}.pem", issued.public_bytes(Encoding.PEM))

    ca = make_ca()
    openbao.ask("POST", f"{admin.group}/keys/www/set-certificate", {"certificate_chain": certificate(30).read_text()})
    before = stored()
    for command, cause in (
        ("key generate www --type ec", "already exists"),
        (f"cert import www --file {certificate(40)}", "already has a certificate"),
        ("key delete www --yes", "servers may still use www"),
        ("key revoke www/1 --yes", "servers may still use www/1"),
        (f"server add {admin.group}", "the server could sign with all of its keys"),
    ):
        assert cause in admin(*command.split(), code=1, SSL_CERT_FILE=str(openbao.ca_file)), command
    admin("server", "remove", "web1", "--yes")
    assert stored() == before


def test_a_removed_site_can_be_restored_or_added_again(binaries, openbao, tmp_path):
    admin = TransitAdmin(binaries, [openbao], tmp_path)
    admin("server", "add", "web2", "--group", admin.group)
    add, remove = ("site", "add", "www.test", "--csr", tmp_path / "csr"), ("site", "remove", "www.test", "--yes")

    def stored() -> dict:
        return openbao.ask("GET", f"{admin.group}/keys/www-test")["data"]

    def sites() -> list[str]:
        return [site["key"] for site in json.loads(admin.run_kmsctl("site", "list", "--json", check=False).stdout)]

    admin(*add)
    assert "may still use" in admin(*remove, code=1)
    undo = admin.run_kmsctl(*remove, "--force").stdout.decode().splitlines()[-1].split()
    assert stored()["soft_deleted"] and sites() == []
    assert "no site" in admin(*remove, code=5)
    admin(*undo[1:])
    assert not stored()["soft_deleted"] and sites() == ["www-test"]

    # A disabled key is soft-deleted too, but must stay disabled.
    admin("key", "disable", "www-test")
    assert "key enable" in admin(*add, code=1) and sites() == ["www-test"]

    admin(*remove, "--force")
    admin(*add)
    assert [stored()[field] for field in ("soft_deleted", "latest_version", "min_encryption_version")] == [False, 2, 2]
    assert sites() == ["www-test"]

    openbao.ask("POST", f"{admin.group}/keys/www-test/config", {"exportable": True})
    admin(*remove, "--force")
    assert "exportable" in admin(*add, code=1) and stored()["soft_deleted"]
