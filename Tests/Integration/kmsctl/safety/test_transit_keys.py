"""OpenBao would accept these requests, so kmsctl itself refuses them."""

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
        (f"server add {admin.group}", "the server could sign with all of its keys"),
    ):
        assert cause in admin(*command.split(), code=1, SSL_CERT_FILE=str(openbao.ca_file)), command
    admin("server", "remove", "web1", "--yes")
    assert stored() == before
