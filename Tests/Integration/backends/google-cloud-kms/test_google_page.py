"""docs/kms/google.md: its configuration, permissions, commands and NGINX lines, with real handshakes."""

import re
import shlex
import shutil
import tomllib
from fnmatch import fnmatch

import pytest
from cryptography import x509
from google_slot import HMAC, MESSAGE, OAEP, P256, PKCS1, PSS, RAW, cached_key

import cryptoki as ck
from certificates import HOST
from pages import blocks, page_file, rows
from processes import run
from services.custom_nginx import PAGE as BODY
from services.custom_nginx import CustomNginx, http
from services.google_identity import Principal
from services.google_keys import padding_of, public_pem
from services.google_kms import SIGNER_VERIFIER
from services.pebble import Pebble
from tls_material import written

pytestmark = pytest.mark.slow

PAGE = page_file("google.md")
KEY = "www-example-com"
ROLES = {"roles/cloudkms.signerVerifier": SIGNER_VERIFIER}
PERMISSIONS = {task: {f"cloudkms.{name}" for name in names.split(", ")} for task, names in rows(PAGE, "task")}


def example(slot, marker: str, page=PAGE) -> str:
    """The first block that contains `marker`, with the test's names and paths."""
    text = next(block.text for block in blocks(page) if marker in block.text)
    text = text.replace("\\\n", "").replace("PROJECT", "shop").replace("www.example.com", HOST)
    return re.sub("/etc/nginx|/var/lib/kms-renew", str(slot.folder), text)


def commands(slot, marker: str, page=PAGE) -> list[list[str]]:
    return [shlex.split(line)[1:] for line in example(slot, marker, page).splitlines()]


def follow_setup(slot, authority, algorithm: str | None = None):
    """The manual setup, up to the certificate."""
    name, default = re.search(r"keys create (\S+) .* --default-algorithm (\S+)", example(slot, "keys create")).groups()
    algorithm = algorithm or default.upper().replace("-", "_")
    slot.google.ring.collections.clear()
    slot.google.make_key(name, algorithm, cached_key(algorithm))
    key, role = re.search(r"binding (\S+) .* --role (\S+)", example(slot, "add-iam-policy-binding")).groups()
    slot.use("metadata", Principal(set(ROLES[role]), key))
    slot.configure(**tomllib.loads(example(slot, "keys =")))
    for command in commands(slot, "--domain www.example.com --output", page_file("manual-setup.md")):
        slot.kmsctl(*command)
    csr = x509.load_pem_x509_csr((slot.folder / "www.csr").read_bytes())
    assert csr.is_signature_valid
    shutil.copy(authority.issue(written(slot.folder / "www.pub", public_pem(csr)), "google"), slot.folder / "www.crt")


@pytest.fixture
def site(slot, nginx_module):
    """Configures NGINX as in the manual setup, with additional lines in the server block."""
    shutil.copy(slot.binaries.module.with_name("libkms_openssl.so"), slot.folder / "kms.so")
    nginx = CustomNginx(slot.folder / "nginx", slot.env | {"OPENSSL_MODULES": str(slot.folder)}, nginx_module)

    def configure(lines: str = "") -> CustomNginx:
        server = example(slot, "# /etc/nginx/conf.d/www.conf", page_file("manual-setup.md"))
        server = server.replace("443 ssl;", f"127.0.0.1:{nginx.port} ssl; {lines}")
        return nginx.configure(http(server), workers=2)

    return configure


def serves(nginx, authority, options: str = "") -> bool:
    result = run(
        "openssl", "s_client", "-connect", f"127.0.0.1:{nginx.port}", "-servername", HOST, "-quiet",
        "-CAfile", authority.certificate, "-verify_return_error", *options.split(),
        input=b"GET / HTTP/1.0\r\n\r\n", check=False,
    )  # fmt: skip
    return BODY.encode() in result.stdout


def test_setup(google, slot, site, authority):
    follow_setup(slot, authority)
    assert not slot.show(KEY).get("nginx_tls")
    google.operations.clear()
    with site() as nginx:
        assert google.listings() == 0
        google.operations.clear()
        assert all(serves(nginx, authority, version) for version in ("-tls1_2", "-tls1_3") * 3)
        assert google.operations == {"AsymmetricSign": 6}
        google.rotate(KEY)
        nginx.reload()
        google.revoke_tokens()
        assert serves(nginx, authority) and google.listings() == 0


@pytest.mark.parametrize("algorithm", [PSS, PKCS1, RAW, "RSA_SIGN_PSS_4096_SHA512", "RSA_SIGN_PKCS1_4096_SHA512"])
def test_rsa_keys_work_with_the_lines_that_kmsctl_prints(slot, site, authority, algorithm):
    follow_setup(slot, authority, algorithm)
    lines = re.findall("ssl_.*?;", slot.show(KEY)["nginx_tls"])
    for output in (slot.kmsctl("doctor"), slot.kmsctl("key", "show", KEY)):
        assert all(line in output for line in lines), output
    if algorithm in (PSS, PKCS1):
        (documented,) = (text for pattern, text in rows(PAGE, "algorithm") if fnmatch(algorithm, pattern))
        assert sorted(re.findall("ssl_.*?;", documented)) == sorted(lines)
    other_order = "-sigalgs RSA+SHA384:RSA+SHA512:RSA+SHA256:RSA-PSS+SHA384:RSA-PSS+SHA512:RSA-PSS+SHA256:ECDSA+SHA256"
    clients = ["", "-tls1_2", other_order, f"-tls1_2 {other_order}"]
    with site() as nginx:
        assert not all(serves(nginx, authority, options) for options in clients)
        assert all(text in nginx.error_log() for text in (algorithm, *lines)), nginx.error_log()
    with site(" ".join(lines)) as nginx:
        assert [options for options in clients if not serves(nginx, authority, options)] == [], nginx.error_log()
        assert serves(nginx, authority, "-tls1_3") == ("PSS" in algorithm)


def decrypt(slot):
    ciphertext = slot.google.make_key("k", OAEP).public_key().encrypt(MESSAGE, padding_of(OAEP))
    host = slot.host()
    host.decrypt(("RSA_PKCS_OAEP", "SHA256"), host.key("k"), ciphertext)


def compute_macs(slot):
    slot.google.make_key("k", HMAC)
    for template in ({ck.CKA_LABEL: "k"}, {ck.CKA_ID: "k/1"}):
        host = slot.host()
        (key,) = host.find(template | {ck.CKA_CLASS: ck.CKO_SECRET_KEY})
        assert host.verify(("SHA256_HMAC",), key, host.sign(("SHA256_HMAC",), key, MESSAGE), MESSAGE) == ck.CKR_OK


def key_commands(*lines: str):
    return lambda slot: [slot.kmsctl("key", *line.split()) for line in lines]


TASKS = {
    "list keys, or omit keys": lambda slot: (slot.kmsctl("key", "list"), slot.kmsctl("doctor")),
    "decrypt": decrypt,
    "HMAC": compute_macs,
    "rotate": key_commands("rotate www"),
    "generate": key_commands("generate k --type ec"),
    "import, copy": lambda slot: slot.import_key("k", cached_key(P256)),
    "disable, enable": key_commands("disable www", "enable www", "disable www/1", "enable www/1"),
    "delete": lambda slot: (slot.google.rotate("www"), key_commands("delete www/1 --yes", "delete www --yes")(slot)),
}


@pytest.mark.parametrize("task", PERMISSIONS)
def test_permissions(slot, task):
    slot.restrict(SIGNER_VERIFIER | PERMISSIONS[task])
    TASKS[task](slot)


def test_renewal(google, slot, authority):
    follow_setup(slot, authority)
    # The site starts without a certificate: Pebble's would be a downgrade from another CA's.
    (slot.folder / "www.crt").unlink()
    renew, deploy = commands(slot, "--chain-file", page_file("manual-setup.md"))
    rotator = set(re.search(r"--permissions (\S+)", example(slot, "roles create"))[1].split(","))
    assert rotator == PERMISSIONS["rotate"]
    with Pebble(slot.folder / "pebble") as pebble:
        slot.env["LEGO_CA_CERTIFICATES"] = str(pebble.ca_file)
        renew[-1:] = [f"127.0.0.1:{pebble.challenge_port}", "--server", f"https://127.0.0.1:{pebble.port}/dir"]
        for version, (options, permissions) in enumerate([([], set()), (["--force", "--new-key"], rotator)]):
            google.machine.permissions = SIGNER_VERIFIER | permissions
            slot.kmsctl(*renew[:3], "--state", slot.folder / "acme", *options, *renew[3:])
            google.machine.permissions = SIGNER_VERIFIER
            slot.kmsctl(*deploy, "--test-command", "true", "--reload-command", "true")
            certificate = x509.load_pem_x509_certificate((slot.folder / "www.pem").read_bytes())
            assert certificate.public_key() == google.versions(KEY)[version].secret.public_key()
