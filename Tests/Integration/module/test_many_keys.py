"""Ten thousand keys in the account: how soon a host has the one that it wants, and what that costs."""

import json
import time
import uuid
from contextlib import closing

import pytest
from certificates import make_rsa_key, public_half
from kmsd_checks.authentic_rows import authentic_change
from kmsd_checks.copied_rows import copy_row
from services.fault_server import FaultServer
from kms import RSA_KEY, running_kms, write_configuration
from module_host import PRIVATE, SECRET, ModuleHost
from processes import PATIENCE, clean_environment
from services.web_server import recipe, rsa_by_label

pytestmark = pytest.mark.slow

KEYS = 10_000
LIST = "GET /crypto/v1/keys"
KNOWN, KNOWN_ID = "known-key", b"\xca\xfe"
# In kB: what the module may take, and of that what one key among many may cost that was found by itself.
MEMORY, MEMORY_OF_ONE = 40_000, 3_000
# Of one `nginx -t`, in seconds. It takes 2 s on one idle machine and 9 s on another; this finds quadratic growth.
START = 60


def fill(kms, public_key: str):
    """Copies of two keys, in the database itself: so many requests would take minutes. RSA keys are the largest."""
    rsa = {"obj_type": "RSA", "value": public_key, "key_ops": ["VERIFY", "APPMANAGEABLE"]}
    ec = {"obj_type": "EC", "elliptic_curve": "NistP256", "key_ops": ["SIGN", "VERIFY", "APPMANAGEABLE"]}
    kids = {
        name: kms.ask(method, "/crypto/v1/keys", body | {"name": name}, "Basic " + kms.api_key)["kid"]
        for name, method, body in (("rsa", "PUT", rsa), ("ec", "POST", ec))
    }
    with authentic_change(kms.data) as database:
        for name, kid in kids.items():
            (first,) = database.execute("SELECT attributes FROM sobject WHERE kid = ?", [kid]).fetchone()
            others = {str(uuid.uuid4()): f"{name}-{number}" for number in range(1, KEYS // 2)}
            copy_row(database, "sobject", f"kid = '{kid}'", *(
                {"kid": other, "name": label, "attributes": json.dumps(json.loads(first) | {"kid": other, "name": label})}
                for other, label in others.items()
            ))  # fmt: skip


@pytest.fixture(scope="module")
def full_kms(binaries, authority, tmp_path_factory):
    with running_kms(binaries, tmp_path_factory.mktemp("full") / "kms") as kms:
        kms.populate(authority)
        pem = public_half(kms.rsa_private_key).read_text().splitlines()
        fill(kms, "".join(line for line in pem if not line.startswith("-----")))
        metadata = {"pkcs11-id": "%CA%FE"}
        known = {"name": KNOWN, "obj_type": "AES", "key_size": 256, "key_ops": ["ENCRYPT"]}
        kms.ask("POST", "/crypto/v1/keys", known | {"custom_metadata": metadata}, "Basic " + kms.api_key)
        yield kms


@pytest.fixture
def counted(full_kms, binaries, authority, tmp_path):
    """A server that counts requests, and a host behind it that is logged in."""
    key = make_rsa_key(tmp_path / "front.key")
    certificate = authority.issue(public_half(key), "startup-front", "localhost")
    with FaultServer(FaultServer.certified(certificate, key), ("127.0.0.1", full_kms.port)) as server:
        settings = write_configuration(
            tmp_path / "kms-pkcs11.conf", authority.certificate, api_endpoint=f"https://localhost:{server.port}",
            retry_timeout_millis=60_000,
        )  # fmt: skip
        environment = clean_environment(KMS_PKCS11_CONF=str(settings))
        with ModuleHost(binaries.module, environment, tmp_path / "log") as host:
            host.login(pin=full_kms.api_key)
            yield server, host


@pytest.mark.parametrize("search", [{"label": RSA_KEY, "kind": PRIVATE}, {"id": KNOWN_ID.hex(), "kind": SECRET}])
def test_a_known_key_is_one_request(counted, search, bound):
    server, host = counted
    before, _ = host.memory()
    assert len(host.find(**search)) == 1
    assert server.count(LIST) == 1
    bound(host.memory()[0] - before, MEMORY_OF_ONE, "growth of the host in kB")


def test_everything(counted, full_kms, bound):
    """As often as a host lists it, it is held once."""
    server, host = counted
    pin = full_kms.api_key
    before, _ = host.memory()
    began = time.monotonic()
    # Public keys, and private ones of every second.
    found = len(host.find())
    seconds = time.monotonic() - began
    assert found > KEYS * 1.5
    for _ in range(2):
        host.logout()
        host.login(pin=pin)
        assert len(host.find()) == found
    after, _ = host.memory()
    print(f"{KEYS} keys: {seconds:.2f} s, {(after - before) / 1000:.1f} MB, {server.count(LIST)} requests")
    bound(after - before, MEMORY, "growth of the host in kB")


def test_nginx(full_kms, binaries, tmp_path, bound):
    """libp11 0.4.12 reads all private keys before it takes one."""
    server = recipe(binaries, full_kms, tmp_path, retry_timeout_millis=60_000)
    server.configure(rsa=rsa_by_label(full_kms))
    began = time.monotonic()
    server.test()
    seconds = time.monotonic() - began
    print(f"nginx -t with {KEYS} keys: {seconds:.2f} s")
    bound(seconds, START, "seconds of nginx -t")
