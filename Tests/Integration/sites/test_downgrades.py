"""No way to store a certificate gives a site a worse one, and a good one is never refused."""

import base64
import json
import re
from functools import partial

import pytest
from cryptography import x509
from cryptography.hazmat.primitives.serialization import Encoding
from fleet import backends, metrics
from managed import kind, pem

from certificates import HOST
from processes import output_of, run
from tls_material import DAY, NOW, key_der, make_ca, written

pytestmark = pytest.mark.slow

ROOT = make_ca("Root")
CA = ROOT.intermediate("Issuer")
NAMES = f"{HOST} example.test"
ALLOW = "--allow-downgrade"


def stores(test):
    cases = [("fortanix", False), ("openbao", False), ("fortanix", True)]
    return pytest.mark.parametrize(
        ("backend", "uses_file"), cases, indirect=["backend"], ids=["kmsd", "openbao", "file"]
    )(test)


@pytest.fixture
def uses_file():
    return False


@pytest.fixture
def web(site, uses_file):
    """It serves two names from a private CA."""
    if uses_file:
        site.chain_options = ["--chain-file", site.folder / "chain.crt"]
    site.names = []
    site.trust(ROOT)
    site.store(site.issue(CA, NAMES))
    return site.add_server()


def worse_chains(site) -> list[tuple[str, bytes]]:
    """Each with a pattern for the cause in its refusal."""
    return [
        (f"lacks.* {HOST}", site.issue(CA, "example.test")),
        ("expired on", site.issue(CA, NAMES, begin=NOW - 3 * DAY, end=NOW - DAY)),
        ("not valid before", site.issue(CA, NAMES, begin=NOW + 2 * DAY)),
        ('ends at "CN = Staging"', site.issue(make_ca("Staging").intermediate("Issuer"), NAMES)),
        ("lacks digitalSignature", site.issue(CA, NAMES, extensions=[x509.KeyUsage(*[False] * 4, True, *[False] * 4)])),
        ("expires on", site.issue(CA, NAMES, begin=NOW - DAY / 144, end=NOW + DAY / 5)),
        ("no intermediates", pem(leaf(site.issue(CA, NAMES)))),
    ]


def leaf(chain: bytes) -> x509.Certificate:
    return x509.load_pem_x509_certificate(chain)


def encoded(chain: bytes) -> list[str]:
    return [base64.b64encode(one.public_bytes(Encoding.DER)).decode() for one in x509.load_pem_x509_certificates(chain)]


def store_without_kmsctl(site, chain: bytes):
    kms = site.backend.server
    if site.chain_options:
        site.chain_options[1].write_bytes(chain)
    elif kind(site.backend) == "fortanix":
        issuers = pem(*x509.load_pem_x509_certificates(chain)[1:]).decode().replace("\n", "")
        body = {"name": f"{site.key}-cert", "value": encoded(chain)[0], "custom_metadata": {"issuers-1": issuers}}
        kms.ask("POST", "/crypto/v1/keys/rekey", body)
    else:
        kms.ask("POST", f"transit/keys/{site.key}/set-certificate", {"certificate_chain": chain.decode()})


def by_import(site, chain):
    return site.store(chain, code=1)


def by_renewal(site, chain):
    site.let_lego_return(chain)
    return site.renew("--force", code=6)


def by_rollback(site, chain):
    site.store(chain, ALLOW)
    site.store(site.issue(CA, NAMES), ALLOW)
    return site.cert("rollback", code=1)


def by_another_tool(site, chain):
    good, web = site.cert("export").encode(), site.servers[0]
    store_without_kmsctl(site, chain)
    text = web.deploy(code=65)
    assert metrics(web.metrics)["kms_deploy_success"] == 0
    store_without_kmsctl(site, good)
    return text


@stores
@pytest.mark.parametrize("way", [by_import, by_renewal, by_rollback, by_another_tool])
def test_a_worse_chain_reaches_no_client(site, web, way):
    """The console's rows are in kmsd/console/test_chains.py."""
    with site.traffic():
        for cause, chain in worse_chains(site):
            if way is by_rollback and cause == "expires on":
                continue  # A rollback may return to any valid certificate.
            *_, message, remedy = way(site, chain).splitlines()
            assert re.search(cause, message) and re.fullmatch(r" +[A-Z].*\.", remedy), (message, remedy)
            assert web.follow() == site.stored() != leaf(chain)


@stores
def test_the_decision_reaches_a_server_that_missed_it(site, web):
    late = site.add_server()
    site.store(site.issue(CA), ALLOW)
    assert web.follow() == site.stored()
    site.store(site.issue(CA))
    assert late.follow() == site.stored()
    store_without_kmsctl(site, other := site.issue(CA, "example.test"))
    web.deploy(code=65)
    site.store(other, ALLOW)
    assert "deployed" in web.deploy() and web.installed() == leaf(other)


@stores
def test_chains_that_clients_accept(site, web, tmp_path, size):
    old_root = make_ca("Old root")
    expired = old_root.issue("Root", ROOT.key, NOW - 3 * DAY, NOW - DAY, san=False, authority=True)
    signer = written(tmp_path / "old.pem", old_root.pem + key_der(old_root.key, Encoding.PEM))
    weak = run("openssl", "x509", "-CA", signer, "-sha1", input=ROOT.pem).stdout
    outdated = ROOT.issue("Issuer", CA.key, NOW - 3 * DAY, NOW - DAY, san=False, authority=True)
    chains = ((ROOT.intermediate("New"), b""), (CA, pem(expired)), (CA, weak), (CA, pem(outdated)))
    ways = (site.store, lambda _: site.renew("--force"), partial(store_without_kmsctl, site))
    with site.traffic():
        for number, (ca, extra) in enumerate(chains):
            for store in size(short=[ways[number % len(ways)]], whole=ways):
                chain = site.issue(ca, NAMES)
                given = pem(leaf(chain)) + extra + ca.pem
                site.let_lego_return(given)
                store(given)
                assert web.follow() == leaf(chain) and web.site_file.read_bytes().endswith(chain)


@backends("fortanix")
def test_the_trust_store_allows_a_move_between_its_cas(site, web, tmp_path):
    other = make_ca("Other")
    site.trust(other)
    chain = site.issue(other.intermediate("Other issuer"), NAMES)
    for roots, code in ((ROOT.pem, 1), (ROOT.pem + other.pem, 0)):
        site.admin.env["SSL_CERT_FILE"] = web.env["SSL_CERT_FILE"] = str(written(tmp_path / "roots", roots))
        site.store(chain, code=code)
    assert web.follow() == leaf(chain)


def roll_back_and_forth(site, web, rotates: bool):
    history = [site.stored()]
    with site.traffic():
        for rotate in (False, rotates):
            if rotate:
                site.admin("key", "rotate", site.key)
            site.store(site.issue(CA, NAMES))
            history.insert(0, web.follow())
        for expected in history[1:]:
            site.cert("rollback")
            assert web.follow() == expected
            assert "unchanged" in site.renew()
        assert "no earlier certificate" in site.cert("rollback", code=5)
        rows = json.loads(site.cert("list", "--json"))
        assert [(int(row["serial"], 16), row["current"]) for row in rows] == [
            (one.serial_number, one == history[2]) for one in history
        ]
        site.cert("rollback", "--serial", rows[0]["serial"].lower())
        assert web.follow() == history[0]
        # A rollback does not return to a certificate that was abandoned.
        site.cert("rollback")
        assert "ambiguous" in site.cert("export", "--previous", code=2)
        site.store(site.issue(CA, NAMES))
        site.cert("rollback")
        assert web.follow() == history[1]


@stores
def test_rollback(site, web, uses_file):
    roll_back_and_forth(site, web, rotates=not uses_file)


@backends("vault")
def test_rollback_with_vault(site, web):
    roll_back_and_forth(site, web, rotates=True)


@backends("fortanix")
def test_another_sites_file_stays(site, web):
    exported, before = site.folder / "www.crt", web.site_file.read_bytes()
    site.cert("export", "--output", exported)
    site.key += "-shop"
    site.admin.generate(site.key)
    site.store(site.issue(CA, "shop.test"), ALLOW)
    assert "belongs to another site" in web.deploy(code=65)
    site.cert("export", "--output", web.site_file, code=2)
    site.cert("export", "--output", exported, code=1)
    assert "another key" in site.renew("--chain-file", exported, code=2)
    assert web.site_file.read_bytes() == before and before.endswith(exported.read_bytes())


@backends("fortanix")
def test_a_rotation_by_the_api_inherits_only_the_leafs_own_issuers(site, web):
    for ca, fields in ((CA, {"issuers-1"}), (ROOT.intermediate("New"), set())):
        body = {"name": f"{site.key}-cert", "value": encoded(site.issue(ca, NAMES))[0]}
        assert set(site.backend.server.ask("POST", "/crypto/v1/keys/rekey", body).get("custom_metadata", {})) == fields


@backends("fortanix", "openbao", "vault")
def test_the_token_shows_the_intermediates(site, web, binaries):
    site.store(site.issue(new := ROOT.intermediate("New"), NAMES), ALLOW)
    name, tool = site.admin.certificate_name(site.key), ["pkcs11-tool", "--module", binaries.module, "--type", "cert"]
    listing = output_of(run(*tool, "--list-objects", env=site.admin.env))
    assert sorted(re.findall(rf"label: +({site.key}.*)", listing)) == [name, f"{name} issuer 1"]
    found = run(*tool, "--read-object", "--label", f"{name} issuer 1", env=site.admin.env).stdout
    assert x509.load_der_x509_certificate(found) == new.certificate


@backends("fortanix", "openbao")
def test_java_gets_the_whole_chain(site, binaries, tmp_path):
    site.store(site.issue(ROOT.intermediate(site.key), NAMES))
    settings = written(tmp_path / "java.cfg", f"name=kms\nlibrary={binaries.module}\n".encode())
    store = ["-keystore", "NONE", "-storetype", "PKCS11", "-addprovider", "SunPKCS11", "-providerArg", settings]
    pin = site.backend.server.root if kind(site.backend) == "openbao" else site.backend.pin
    alias = site.admin.certificate_name(site.key)
    result = run("keytool", "-list", "-v", "-alias", alias, *store, "-storepass", pin, env=site.admin.env)
    assert "chain length: 2" in output_of(result)
