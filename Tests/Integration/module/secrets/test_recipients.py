"""A credential goes only to the endpoint that is written beside it. Both KMSs are mocks that record each request."""

import base64
import uuid

import pytest
from cryptography.hazmat.primitives.serialization import Encoding

from kms import toml
from processes import clean_environment, output_of, run
from services.recording_server import RecordingServer
from tls_material import key_der, make_ca, make_key, written

SECRET = "canary-" * 8
API_KEY = base64.b64encode(f"{uuid.UUID(int=1)}:{SECRET}".encode()).decode()
TOKEN = f"s.{SECRET}"


class Machine:
    """Its programs trust both servers. The credentials belong to `own`."""

    def __init__(self, binaries, folder):
        self.binaries, self.folder = binaries, folder
        self.ca, key = make_ca(), make_key()
        self.ca_file = written(folder / "ca.pem", self.ca.pem)
        identity = key_der(key, Encoding.PEM) + self.ca.issue("localhost", key).public_bytes(Encoding.PEM)
        self.own, self.other = (RecordingServer(written(folder / "localhost", identity)) for _ in range(2))
        self.variables = {"KMS_PKCS11_CONF": str(folder / "kms-pkcs11.conf"), "HOME": str(folder)}
        self.configure({})

    def configure(self, top: dict, *slots: dict, name: str = "kms-pkcs11.conf"):
        text = toml({"ca_certs_file": str(self.ca_file)} | top) + "".join(f"[[slot]]\n{toml(one)}" for one in slots)
        return written(self.folder / name, text.encode())

    def run(self, *command, **variables) -> str:
        output = output_of(run(*command, env=clean_environment(**self.variables | variables), check=False))
        assert SECRET not in output and API_KEY not in output
        return output

    def log_in(self, pin: str = "configured", slot: int = 1, **variables) -> str:
        options = ("--slot", slot, "--login", "--pin", "env:PIN", "--list-objects")
        return self.run("pkcs11-tool", "--module", self.binaries.module, *options, PIN=pin, **variables)

    def recipients(self) -> set[str]:
        servers = {"own": self.own, "other": self.other}
        return {name for name, server in servers.items() if server.has_seen(SECRET) or server.has_seen(API_KEY)}


@pytest.fixture
def machine(binaries, tmp_path):
    machine = Machine(binaries, tmp_path)
    with machine.own, machine.other:
        yield machine


def test_a_pin_that_names_the_configuration_of_another_endpoint(machine):
    file = machine.configure({"api_endpoint": machine.own.url, "api_key": API_KEY}, name="production.conf")
    machine.configure({"api_endpoint": machine.other.url})
    assert "set KMS_PKCS11_CONF to that file" in machine.log_in(f"file:{file}")
    assert "is not sent to" in machine.log_in(FORTANIX_API_KEY=f"file:{file}")
    assert machine.recipients() == set()
    # kmsctl takes the endpoint from that file too.
    machine.run(machine.binaries.kmsctl, "key", "list", "--api-key-file", file)
    assert machine.recipients() == {"own"}
    machine.log_in(f"file:{file}", KMS_PKCS11_CONF=str(file))
    assert machine.recipients() == {"own"}


def test_a_credential_without_an_endpoint_goes_to_the_variables(machine):
    file = machine.configure({"api_key": API_KEY})
    machine.log_in(f"file://{file}", FORTANIX_API_ENDPOINT=machine.own.url)
    assert machine.recipients() == {"own"}


@pytest.mark.parametrize("variable", ["VAULT_ADDR", "BAO_ADDR"])
def test_another_programs_address_does_not_redirect_the_file(machine, variable):
    slot = {"backend": "openbao", "auth": "approle", "api_endpoint": machine.own.url, "api_key": f"role:{SECRET}"}
    machine.configure(slot)
    machine.log_in(**{variable: machine.other.url})
    machine.run(machine.binaries.kmsctl, "key", "list", **{variable: machine.other.url})
    assert machine.recipients() == {"own"}


def test_another_programs_token_stays_with_its_address(machine):
    machine.configure({"backend": "openbao", "api_endpoint": machine.other.url})
    assert "is not sent to" in machine.log_in(VAULT_ADDR=machine.own.url, VAULT_TOKEN=TOKEN)
    assert machine.recipients() == set()


def test_only_our_own_variable_moves_a_files_credential(machine):
    machine.configure({"api_endpoint": machine.own.url, "api_key": API_KEY})
    for pin in ("configured", API_KEY):
        assert "is not sent to" in machine.log_in(pin, FORTANIX_API_ENDPOINT=machine.other.url)
    assert machine.recipients() == set()
    machine.log_in(KMS_PKCS11_API_ENDPOINT=machine.other.url)
    assert machine.recipients() == {"other"}


def test_a_slot_with_another_endpoint_inherits_no_credential(machine):
    top = {"api_endpoint": machine.own.url, "api_key": API_KEY}
    machine.configure(top, {"label": "Own"}, {"label": "Other", "api_endpoint": machine.other.url})
    machine.log_in(slot=1)
    assert "is not sent to" in machine.log_in(slot=2)
    assert "is not sent to" in machine.log_in(API_KEY, slot=2)
    assert machine.recipients() == {"own"}


@pytest.mark.parametrize(
    ("slot", "pin"),
    [
        ({"backend": "openbao"}, API_KEY),
        ({"backend": "openbao", "auth": "userpass"}, API_KEY),
        ({"backend": "openbao", "auth": "jwt"}, API_KEY),
        ({"backend": "azure", "managed_identity": False}, API_KEY),
        ({"backend": "google", "key_ring": "projects/p/locations/l/keyRings/r", "metadata_server": False}, TOKEN),
        ({"backend": "aws", "region": "eu-central-1"}, API_KEY),
        ({}, TOKEN),
    ],
    ids=["token", "userpass", "jwt", "azure", "google", "aws", "fortanix"],
)
def test_another_backends_credential_causes_no_request(machine, slot, pin):
    """ssh-add gives one PIN to each slot."""
    machine.configure(slot | {"api_endpoint": machine.other.url})
    assert "CKR_PIN_INCORRECT" in machine.log_in(pin, AWS_EC2_METADATA_DISABLED="true")
    assert machine.other.received == []


@pytest.mark.parametrize("attribute", ["serial=2222", "slot-id=2", "token=Own", "tokn=Own", "serial=3333", "model=x"])
def test_a_uris_pin_goes_to_no_other_slot(machine, attribute):
    slots = [
        {"label": "Other", "serial_number": "1111", "api_endpoint": machine.other.url},
        {"label": "Own", "serial_number": "2222", "api_endpoint": machine.own.url},
    ]
    machine.configure({}, *slots)
    (machine.folder / "kms.so").symlink_to(machine.binaries.module.with_name("libkms_openssl.so"))
    engine = {"OPENSSL_ENGINES": str(machine.folder), "KMS_PKCS11_MODULE": str(machine.binaries.module)}
    uri = f"pkcs11:{attribute};object=www?pin-source={written(machine.folder / 'pin', API_KEY.encode())}"
    machine.run("openssl", "pkey", "-engine", "kms", "-inform", "engine", "-in", uri, **engine)
    assert machine.recipients() == ({"own"} if attribute in ("serial=2222", "slot-id=2", "token=Own") else set())


@pytest.mark.parametrize("trust", ["-addreject serverAuth", "-addtrust emailProtection", "-addtrust serverAuth"])
@pytest.mark.parametrize("setting", ["ca_certs_file", "ca_certs_dir", "ca_certs", "--ca-file"])
def test_trust_settings_give_curls_verdict(machine, setting, trust):
    file = machine.folder / "trusted/ca.pem"
    file.parent.mkdir()
    run("openssl", "x509", "-in", machine.ca_file, "-trustout", *trust.split(), "-out", file)
    is_trusted = run("curl", "--cacert", file, f"{machine.own.url}/health", check=False).returncode == 0
    assert is_trusted == (trust == "-addtrust serverAuth")
    values = {"ca_certs_file": str(file), "ca_certs_dir": str(file.parent), "ca_certs": file.read_text()}
    slot = {"api_endpoint": machine.own.url, "api_key": API_KEY}
    if setting in values:
        written(machine.folder / "kms-pkcs11.conf", toml(slot | {setting: values[setting]}).encode())
        machine.log_in()
    else:
        written(machine.folder / "kms-pkcs11.conf", toml(slot).encode())
        machine.run(machine.binaries.kmsctl, "key", "list", "--slot", "Fortanix Token", setting, file)
    assert machine.recipients() == ({"own"} if is_trusted else set())
