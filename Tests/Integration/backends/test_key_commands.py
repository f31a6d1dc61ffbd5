"""The life of keys and certificates in kmsctl, with every backend."""

import ipaddress
import re
import shlex
import tempfile
import uuid
from datetime import datetime
from pathlib import Path

import pytest
from cryptography import x509
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, pkcs12
from managed import CLOUDS, VERSIONED, Manager, full_access, pem, supported

from certificates import HOST
from clients.reference_pem import write_reference
from processes import output_of, run, wait_until
from tls_material import DAY, NOW, key_der, make_ca, make_key, written

pytestmark = pytest.mark.slow

kmsd = pytest.mark.parametrize("backend", ["fortanix"], indirect=True)


@pytest.fixture
def kmsctl(binaries, backend, tmp_path):
    return Manager(binaries, backend, tmp_path / "kmsctl")


@pytest.fixture
def name():
    return f"key-{uuid.uuid4().hex[:8]}"


def request(kmsctl, key: str, *domains: str) -> x509.CertificateSigningRequest:
    text = kmsctl("cert", "request", key, *(f"--domain={domain}" for domain in domains or [HOST]))
    csr = x509.load_pem_x509_csr(text.encode())
    assert csr.is_signature_valid
    return csr


def deploy(kmsctl, key: str, file, *options, code: int = 0) -> str:
    commands = ["--test-command", "true", "--reload-command", "true"]
    return kmsctl("agent", "deploy", key, "--output", file, *commands, *options, code=code)


def test_generate_request_and_delete(kmsctl, backend, name):
    for kind in supported(backend, "rsa", "ec", "ec --curve P-384", "ec --curve P-521", "ed25519"):
        kmsctl.generate(name, "--type", *kind.split())
        assert "Choose another name" in kmsctl("key", "generate", name, "--type", "ec", code=1)
        kmsctl("key", "delete", name, "mistyped", "--yes", code=5)
        assert request(kmsctl, name).public_key() == kmsctl.public_key(name)
        kmsctl("key", "delete", name, "--yes")
        if kmsctl.kind == "openbao":
            advice = re.search(r"`kmsctl (.*?)`", kmsctl("key", "generate", name, "--type", "ec", code=1))[1]
            kmsctl(*advice.split(), "--yes")
        kmsctl("key", "show", name, code=5)
        if kmsctl.kind in VERSIONED:
            assert "Choose another name" in kmsctl("key", "generate", name, "--type", "ec", code=1)
            name += "x"


@pytest.mark.parametrize("backend", ["fortanix", "openbao"], indirect=True)
def test_a_serial_finds_a_chain_beyond_the_history(kmsctl, name):
    kmsctl.generate(name)
    ca, chains = make_ca(), []
    for _ in range(11):
        kmsctl("key", "rotate", name)
        kmsctl.store(name, file := kmsctl.issue(name, ca, HOST))
        chains.append(x509.load_pem_x509_certificate(file.read_bytes()))
    assert len(kmsctl.json("cert", "list", name)) == 9
    text = kmsctl("cert", "export", name, "--serial", f"{chains[0].serial_number:x}")
    assert x509.load_pem_x509_certificate(text.encode()) == chains[0]
    kmsctl("cert", "export", name, "--serial", "01", code=5)


def follow(kmsctl, output: str) -> str:
    """Runs the only command that the output recommends."""
    (command,) = re.findall(r"`kmsctl (.*?)`", output)
    return kmsctl(*shlex.split(command))


@kmsd
def test_the_advice_for_a_revoked_key(kmsctl, name):
    kmsctl.generate(name)
    kmsctl("key", "revoke", name, "--yes")
    follow(kmsctl, kmsctl("cert", "request", name, "--domain", HOST, code=1))
    request(kmsctl, name)


def test_a_deletion_can_be_undone_or_says_that_it_is_final(kmsctl, name):
    kmsctl.generate(name)
    public_key = request(kmsctl, name).public_key()
    if kmsctl.kind in ("aws", "azure", "google"):
        assert "Omit --now" in kmsctl("key", "delete", name, "--yes", "--now", code=1)
        assert "final" not in kmsctl("key", "delete", name, "--yes")
        return
    output = kmsctl("key", "delete", name, "--yes")
    assert run(*kmsctl.command("cert", "request", name, "--domain", HOST), env=kmsctl.env, check=False).returncode
    if "is final" in output:
        # Only kmsd can list deleted keys.
        assert kmsctl.kind != "openbao" and "only kmsd" in kmsctl("key", "list", "--deleted", code=1)
    else:
        kmsctl(*shlex.split(re.search(r"`kmsctl (key restore .*?)`", output)[1]))
        assert request(kmsctl, name).public_key() == public_key
        kmsctl("key", "delete", name, "--yes")
        kmsctl("key", "delete", name, "--yes", "--now")
        kmsctl("key", "restore", name, code=5)
    kmsctl.generate(name)


def test_the_advice_runs_with_this_backend(kmsctl, name):
    kmsctl.generate(name)
    chain = ["--chain-file", kmsctl.issue(name, make_ca(), HOST)]
    assert "current" in follow(kmsctl, kmsctl("cert", "export", name, "--serial", "01", *chain, code=5))
    # Vault cannot disable a key, and Google hides a disabled one.
    if kmsctl.kind not in ("vault", "google"):
        kmsctl("key", "disable", name)
        follow(kmsctl, kmsctl("cert", "request", name, "--domain", HOST, code=1))
        request(kmsctl, name)


def test_doctor_names_reset_key_only_for_apps(kmsctl, name):
    kmsctl.generate(name)
    with tempfile.NamedTemporaryFile(dir="/tmp") as file:
        write_reference(f"pkcs11:object={name}?pin-value=exposed", Path(file.name)).chmod(0o644)
        result = run(kmsctl.program, "doctor", "--key", name, "--key-file", file.name, env=kmsctl.env, check=False)
    text = output_of(result)
    assert "replace the credential" in text and ("reset-key" in text) == (kmsctl.kind == "fortanix"), text


def test_import_and_rotate(kmsctl, backend, name, tmp_path):
    """With a dot, the name is no AWS alias."""
    key, name = make_key(), name if kmsctl.kind in VERSIONED else f"{name}.example"
    certificate = make_ca().issue(HOST, key)
    file = written(
        tmp_path / "a.pfx", pkcs12.serialize_key_and_certificates(None, key, certificate, [], NoEncryption())
    )
    imported = kmsctl.json("key", "import", name, "--file", file, *kmsctl.manageable)
    assert ("certificate_object" in imported) == (kmsctl.kind not in CLOUDS)
    assert "Choose another name" in kmsctl("key", "import", name, "--file", file, code=1)
    if kmsctl.kind == "aws":
        assert "Generate a key under a new name" in kmsctl("key", "rotate", name, code=1)
    else:
        kmsctl("key", "rotate", name)
        assert request(kmsctl, name).public_key() != key.public_key()
    assert request(kmsctl, imported["kid"]).public_key() == key.public_key()
    if kmsctl.kind in ("openbao", "vault", "azure"):
        assert "applies to all versions" in kmsctl("key", "delete", imported["kid"], "--yes", code=1)
    kmsctl("key", "delete", name, "--yes")
    hmac = ["--type", "hmac", "--file", written(tmp_path / "h", bytes(range(32)))]
    kmsctl("key", "import", f"{name}-hmac", *hmac, code=0 if supported(backend, "hmac") else 1)


def test_disable_and_enable(kmsctl, name):
    kmsctl.generate(name)
    kmsctl("key", "disable", "mistyped", code=5)
    if kmsctl.kind == "vault":
        assert "Vault cannot disable keys" in kmsctl("key", "disable", name, code=1)
        return
    for _ in range(2):
        assert kmsctl.json("key", "disable", name)["enabled"] is False
    refused = run(*kmsctl.command("cert", "request", name, "--domain", HOST), env=kmsctl.env, check=False)
    assert refused.returncode != 0 and "disabled" in output_of(refused)
    for _ in range(2):
        kmsctl("key", "enable", name)
    request(kmsctl, name)
    kmsctl("key", "disable", name)
    kmsctl("key", "delete", name, "--yes")


@pytest.mark.parametrize("padding, scheme", [("pss", "rsa_pss_rsae_sha256;"), ("pkcs1", "RSA+SHA256; ssl_protocols")])
def test_a_key_for_one_padding(kmsctl, name, padding, scheme):
    generate = ["key", "generate", name, "--padding", padding, "--type"]
    kmsctl(*generate, "ec", code=64)
    if kmsctl.kind not in ("fortanix", "google"):
        assert "one padding" in kmsctl(*generate, "rsa", code=2)
        return
    assert scheme in kmsctl(*generate, "rsa")
    is_pss = request(kmsctl, name).signature_algorithm_oid == x509.SignatureAlgorithmOID.RSASSA_PSS
    assert is_pss == (padding == "pss")
    assert scheme in output_of(run(kmsctl.program, "doctor", "--key", name, env=kmsctl.env))


def test_revoke(kmsctl, name):
    kmsctl.generate(name)
    assert "Use --yes" in kmsctl("key", "revoke", name, code=64)
    if kmsctl.kind != "fortanix":
        for command in (["revoke", name, "--yes"], ["generate", "other", "--type", "ec", "--group", "web"]):
            assert "requires Fortanix DSM or kmsd" in kmsctl("key", *command, code=2)
        return
    assert kmsctl.json("key", "revoke", name, "--yes")["state"] == "Deactivated"
    assert kmsctl.json("key", "revoke", name, "--yes", "--compromised")["state"] == "Compromised"
    assert "still cannot sign" in kmsctl("key", "enable", name)


def test_replace_a_certificate(kmsctl, binaries, backend, name, tmp_path):
    kmsctl.generate(name)
    ca, stored = make_ca().intermediate("Issuer"), kmsctl.certificate_name(name)
    chain = kmsctl.issue(name, ca, HOST)
    if kmsctl.kind in CLOUDS:
        assert "stores no certificates" in kmsctl("cert", "import", stored, "--file", chain, code=1)
        return
    kmsctl.store(name, chain)
    chain = kmsctl.issue(name, ca, HOST, end=NOW + 20 * DAY)
    assert "--replace" in kmsctl("cert", "import", stored, "--file", chain, code=1)
    kmsctl.store(name, chain)
    deploy(kmsctl, name, tmp_path / "site.pem")
    assert (tmp_path / "site.pem").read_bytes().endswith(chain.read_bytes())
    (key,) = (one for one in kmsctl.json("key", "list") if one["name"] == name and one["obj_type"] == "EC")
    assert datetime.fromisoformat(key["certificate_not_after"]) == (NOW + 20 * DAY).replace(microsecond=0)
    listing = ["--module", binaries.module, "--list-objects", "--type", "cert"]
    labels = output_of(run("pkcs11-tool", *listing, env=kmsctl.env)).splitlines()
    assert len([line for line in labels if "label:" in line and name in line and "issuer" not in line]) == 1
    replace = ["cert", "import", stored, "--file", chain, "--replace"]
    chain.write_bytes(pem(x509.load_pem_x509_certificate(chain.read_bytes())))
    assert "has no intermediates" in kmsctl(*replace, code=1)
    chain.write_bytes(pem(ca.issue(HOST, make_key())))
    assert "not a certificate for the key" in kmsctl(*replace, code=1)


@kmsd
def test_a_first_certificate_for_another_key_is_refused(kmsctl, name, tmp_path):
    kmsctl.generate(name)
    (tmp_path / "other.crt").write_bytes(pem((ca := make_ca()).issue("other.example.com", make_key())))
    command = ["cert", "import", f"{name}-cert", "--manageable", "--file"]
    assert "not a certificate for the key" in kmsctl(*command, tmp_path / "other.crt", code=1)
    kmsctl(*command, kmsctl.issue(name, ca, HOST))
    deploy(kmsctl, name, tmp_path / "site.pem")


@kmsd
def test_a_long_chain_is_stored_in_order_without_its_root(kmsctl, name, tmp_path):
    kmsctl.generate(name)
    authorities = [make_ca()]
    for number in range(8):
        authorities.append(authorities[-1].intermediate(f"{'Issuer ' * 8}{number}"))
    leaf = x509.load_pem_x509_certificate(kmsctl.issue(name, authorities[-1], HOST).read_bytes())
    certificates = [*(ca.certificate for ca in authorities), leaf]
    assert len(pem(*certificates[1:-1])) > 4200
    kmsctl.store(name, written(tmp_path / "reversed.pem", pem(*certificates)))
    deploy(kmsctl, name, tmp_path / "site.pem")
    assert x509.load_pem_x509_certificates((tmp_path / "site.pem").read_bytes()) == certificates[:0:-1]
    # The key's name stands for its certificate, and the key stays.
    assert f"{name}-cert" in kmsctl("cert", "import", name, "--file", tmp_path / "reversed.pem", "--replace")
    deploy(kmsctl, name, tmp_path / "again.pem")
    assert x509.load_pem_x509_certificates((tmp_path / "again.pem").read_bytes()) == certificates[:0:-1]


@kmsd
def test_the_list_shows_the_last_use(kmsctl, name):
    def row() -> str:
        return next(line for line in kmsctl("key", "list", "--all").splitlines() if line.startswith(name))

    kmsctl.generate(name)
    assert row().split()[-2:] == ["never", "-"]
    request(kmsctl, name)
    wait_until(lambda: "never" not in row(), "the record of the use")
    assert datetime.fromisoformat(row().split()[-2]) >= NOW.replace(microsecond=0)


@kmsd
def test_the_names_of_a_csr(kmsctl, name):
    kmsctl.generate(name)
    long = f"{'a' * 63}.example"
    csr = request(kmsctl, name, "192.0.2.1", long, "*.Bücher.example", "faß.example.", "2001:db8::1", long.upper())
    names = csr.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    assert [one.value for one in names] == [
        ipaddress.ip_address("192.0.2.1"), long, "*.xn--bcher-kva.example", "xn--fa-hia.example",
        ipaddress.ip_address("2001:db8::1"),
    ]  # fmt: skip
    assert csr.subject.rfc4514_string() == "CN=*.xn--bcher-kva.example"
    assert request(kmsctl, name, "192.0.2.1").extensions[0].critical
    for bad in ("", "*", "a.*.b", "a,DNS:b", "https://a.b", "a..b", "192.0.2.256", "a\nb", "a" * 64, "ü/b", "a\u202eb"):
        kmsctl("cert", "request", name, "--domain", bad, code=64)


@kmsd
def test_a_mistyped_path_destroys_nothing(kmsctl, name, tmp_path):
    kmsctl.generate(name)
    chain = kmsctl.issue(name, make_ca(), HOST)
    kmsctl.store(name, chain)
    for content in (chain.read_bytes() + key_der(make_key(), Encoding.PEM), b"events {}\n"):
        file = written(tmp_path / "precious", content)
        kmsctl("cert", "request", name, "--domain", HOST, "--output", file, code=2)
        deploy(kmsctl, name, file, code=73)
        deploy(kmsctl, name, tmp_path / "site.pem", "--metrics-file", file, code=64)
        assert file.read_bytes() == content
    for _ in range(2):
        kmsctl("cert", "request", name, "--domain", HOST, "--output", tmp_path / "www.csr")


@kmsd
def test_the_agent_keeps_the_file_if_the_new_chain_is_unusable(kmsctl, name, tmp_path):
    ca, file = make_ca(), tmp_path / "site.pem"
    kmsctl.generate(name)
    assert "no active certificate" in deploy(kmsctl, name, file, code=66)
    kmsctl.store(name, kmsctl.issue(name, ca, HOST))
    assert "was kept" in deploy(kmsctl, name, file, "--test-command", "false", code=78)
    assert "certificate installed" in deploy(kmsctl, name, file)
    good = file.read_bytes()
    kmsctl.store(name, kmsctl.issue(name, ca, HOST, begin=NOW - 3 * DAY, end=NOW - DAY), "--allow-downgrade")
    assert "expired on" in deploy(kmsctl, name, file, code=65)
    other = written(tmp_path / "other.pem", pem(ca.issue(HOST, make_key())))
    assert "has no version for serial" in deploy(kmsctl, name, file, "--chain-file", other, code=65)
    assert file.read_bytes() == good


@kmsd
@pytest.mark.parametrize("has_intermediate", [False, True])
def test_a_broken_chain_is_reported(kmsctl, name, tmp_path, has_intermediate):
    ca, key, file = (
        make_ca().intermediate("Issuer") if has_intermediate else make_ca(),
        make_key(),
        tmp_path / "site.pem",
    )
    der = ca.issue(HOST, key).public_bytes(Encoding.DER)
    leaf = x509.load_der_x509_certificate(der[:-1] + bytes([der[-1] ^ 1]))
    pfx = pkcs12.serialize_key_and_certificates(None, key, leaf, [ca.certificate], NoEncryption())
    chain = written(tmp_path / "chain.pem", pem(leaf, ca.certificate))
    assert "chain is broken" in kmsctl("key", "import", name, "--file", written(tmp_path / "key.pfx", pfx))
    assert "chain is broken" in kmsctl("cert", "import", f"{name}-2", "--file", chain)
    assert "chain is broken" in deploy(kmsctl, name, file, "--chain-file", chain, code=65)
    assert not file.exists()


@pytest.mark.parametrize("backend", VERSIONED, indirect=True)
def test_a_version_that_stays_disabled_is_named(kmsctl, name, binaries, backend, tmp_path):
    old = kmsctl.json("key", "generate", name, "--type", "ec")["kid"]
    kmsctl("key", "reference", name, "--output", tmp_path / "www.key")
    kmsctl("key", "rotate", name)
    kmsctl("key", "disable", name)
    assert f"still disabled:\n  {old}" in kmsctl("key", "enable", name)
    server = Manager(binaries, backend, tmp_path / "server", keys=[name], **full_access(backend))
    result = run(binaries.kmsctl, "doctor", "--key-file", tmp_path / "www.key", env=server.env, check=False)
    assert result.returncode != 0 and "disabled" in output_of(result).replace(str(tmp_path), "").lower()


def test_all_versions(kmsctl, name):
    def signing() -> list[str]:
        commands = {kid: kmsctl.command("cert", "request", kid, "--domain", HOST) for kid in versions}
        return [kid for kid, command in commands.items() if run(*command, env=kmsctl.env, check=False).returncode == 0]

    versions = [kmsctl.json("key", "generate", name, "--type", "ec", *kmsctl.manageable)["kid"]]
    if kmsctl.kind != "aws":
        versions += [kmsctl.json("key", "rotate", name)["kid"] for _ in range(3)]
    if kmsctl.kind in ("fortanix", "google"):
        left = kmsctl.json("key", "delete", versions.pop(1), "--yes")["remaining"]
        assert {key["kid"] for key in left} == set(versions)
    if kmsctl.kind in VERSIONED:
        left = kmsctl.json("key", "disable", versions[1])["remaining"]
        assert {key["kid"] for key in left} == set(signing()) == set(versions) - {versions[1]}
    if kmsctl.kind != "vault":
        kmsctl("key", "disable", versions[0], "--all-versions")
        assert signing() == []
        kmsctl("key", "enable", name, "--all-versions")
    assert signing() == versions
    kmsctl("key", "delete", versions[0], "--all-versions", "--yes")
    assert signing() == []
