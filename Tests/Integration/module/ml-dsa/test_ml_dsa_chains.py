"""Certificate chains with ML-DSA issuers."""

import pytest
from cryptography import x509
from managed import pem
from ml_dsa_slot import NEW, OLD, openssl35

from tls_material import make_ca, written

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("openssl", [OLD, NEW])
@pytest.mark.parametrize("kind", ["kmsd", "openbao"])
def test_a_chain_keeps_its_intermediate(connect, name, tmp_path, kind, openssl):
    chain, issuer = [], []
    for subject in ("root", "issuer", "leaf"):
        key = tmp_path / f"{subject}.key"
        options = ["-newkey", "ML-DSA-87", "-noenc", "-keyout", key, "-subj", f"/CN={subject}", *issuer]
        options += ["-addext", f"basicConstraints=critical,CA:{str(subject != 'leaf').upper()}"]
        chain.insert(0, openssl35("req", "-x509", *options).stdout)
        issuer = ["-CAkey", key, "-CA", written(tmp_path / f"{subject}.crt", chain[0])]
    slot = connect(kind, openssl)
    slot.import_key(name, key.read_bytes())
    slot.store(name, written(tmp_path / "chain.pem", b"".join(chain)))
    connect(kind, NEW)(
        "agent", "deploy", name, "--output", tmp_path / "site.pem", "--test-command", "true", "--reload-command", "true"
    )
    exported = (tmp_path / "site.pem").read_bytes()
    assert x509.load_pem_x509_certificates(exported) == x509.load_pem_x509_certificates(b"".join(chain[:2]))


def test_an_ml_dsa_namesake_does_not_replace_the_issuer(connect, name, tmp_path):
    slot, ca = connect("kmsd", OLD), make_ca().intermediate("Issuer")
    slot.generate(name, "--type", "ec")
    leaf = x509.load_pem_x509_certificate(slot.issue(name, ca, "www.example.com").read_bytes())
    new = ["req", "-x509", "-newkey", "ML-DSA-44", "-noenc", "-keyout"]
    root = written(tmp_path / "root.crt", openssl35(*new, tmp_path / "root.key", "-subj", "/CN=root").stdout)
    namesake = openssl35(
        *new, tmp_path / "ca.key", "-subj", "/CN=Issuer", "-CA", root, "-CAkey", tmp_path / "root.key"
    ).stdout
    assert x509.load_pem_x509_certificate(namesake).subject == leaf.issuer
    slot.store(name, written(tmp_path / "chain.pem", pem(leaf) + namesake + pem(ca.certificate)))
    slot(
        "agent", "deploy", name, "--output", tmp_path / "site.pem", "--test-command", "true", "--reload-command", "true"
    )
    assert x509.load_pem_x509_certificates((tmp_path / "site.pem").read_bytes()) == [leaf, ca.certificate]
