"""Rules for every kind of credential. The servers are mocks that record each request, and then refuse it."""

import base64
import hashlib
import json
from pathlib import Path

import pytest
from any_backend import NAMES
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

import cryptoki as ck
from kms import toml
from module_host import ModuleHost
from processes import clean_environment, output_of, run
from services.recording_server import RecordingServer
from tls_material import key_der, make_ca, make_key, written

pytestmark = pytest.mark.slow

AWS = {"backend": "aws", "region": "eu-central-1", "sts_endpoint": "SERVICE"}
AZURE = {"backend": "azure", "managed_identity": False}
APPLICATION = AZURE | {"tenant_id": "t", "client_id": "c", "authority_host": "SERVICE"}
GOOGLE = {"backend": "google", "key_ring": "projects/p/locations/l/keyRings/r", "metadata_server": False}
ROLE = "arn:aws:iam::111122223333:role/web"
EXTERNAL = {"type": "external_account", "audience": "a", "subject_token_type": "jwt", "token_url": "SERVICE/token"}
USER = {"type": "authorized_user", "client_id": "c", "client_secret": "s", "refresh_token": "r"}
FILES = {
    "token": "first.jwt.token",
    "profile": f"[default]\nrole_arn={ROLE}\nsource_profile=b\n[b]\naws_access_key_id=A\naws_secret_access_key=s",
    "user.json": json.dumps(USER | {"token_uri": "SERVICE/token"}),
    "file.json": json.dumps(EXTERNAL | {"credential_source": {"file": "FOLDER/token"}}),
    "url.json": json.dumps(EXTERNAL | {"credential_source": {"url": "SERVICE/subject"}}),
}

# Names in capitals are variables. SERVICE is a token service with TLS, and LOCAL is one without.
WITH_TOKEN_FILE = {
    "aws-web-identity": AWS | {"AWS_ROLE_ARN": ROLE, "AWS_WEB_IDENTITY_TOKEN_FILE": "FOLDER/token"},
    "aws-container": AWS
    | {"AWS_CONTAINER_CREDENTIALS_FULL_URI": "LOCAL/role", "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE": "FOLDER/token"},
    "azure-federated": APPLICATION | {"federated_token_file": "FOLDER/token"},
    "azure-secret": APPLICATION | {"client_secret": "file:FOLDER/token"},
    "google-file": GOOGLE | {"credentials_file": "FOLDER/file.json"},
}
WITH_TOKEN_SERVICE = WITH_TOKEN_FILE | {
    "aws-role": AWS | {"AWS_SHARED_CREDENTIALS_FILE": "FOLDER/profile"},
    "aws-instance": AWS | {"AWS_EC2_METADATA_SERVICE_ENDPOINT": "LOCAL", "AWS_EC2_METADATA_DISABLED": "false"},
    "azure-managed": {"backend": "azure", "IDENTITY_ENDPOINT": "SERVICE/token", "IDENTITY_HEADER": "header"},
    "google-user": GOOGLE | {"credentials_file": "FOLDER/user.json"},
    "google-url": GOOGLE | {"credentials_file": "FOLDER/url.json"},
}
WITH_TOKEN_FILE["openbao-jwt"] = {"backend": "openbao", "auth": "jwt", "jwt_file": "FOLDER/token"}


class Machine:
    def __init__(self, module, folder):
        self.module, self.folder = module, folder
        ca, keys = make_ca(), {host: make_key() for host in ("kms.example.com", "localhost", "client")}
        written(folder / "ca.pem", ca.pem)
        for host, key in keys.items():
            written(folder / host, key_der(key, Encoding.PEM) + ca.issue(host, key).public_bytes(Encoding.PEM))
        public_key = keys["kms.example.com"].public_key().public_bytes(Encoding.DER, PublicFormat.SubjectPublicKeyInfo)
        self.kms_settings = {
            "pin": {"pinned_public_keys": [base64.b64encode(hashlib.sha256(public_key).digest()).decode()]},
            "server-name": {"tls_server_name": "kms.example.com"},
            "client-certificate": {"cert_file": "FOLDER/client", "key_file": "FOLDER/client"},
        }
        self.kms, self.service = (RecordingServer(folder / "localhost", folder / "ca.pem") for _ in range(2))
        self.local = RecordingServer(None)

    def fill(self, text):
        return (
            text.replace("SERVICE", self.service.url)
            .replace("LOCAL", self.local.url)
            .replace("FOLDER", str(self.folder))
        )

    def environment(self, row):
        for name, content in FILES.items():
            written(self.folder / name, self.fill(content).encode())
        slot = {"api_endpoint": self.kms.url, "ca_certs_file": "FOLDER/ca.pem"}
        slot |= {name: value for name, value in row.items() if name.islower()}
        file = written(self.folder / "kms-pkcs11.conf", self.fill(toml(slot)).encode())
        variables = {"KMS_PKCS11_CONF": str(file), "HOME": str(self.folder), "AWS_EC2_METADATA_DISABLED": "true"}
        return clean_environment(**variables | {name: self.fill(row[name]) for name in row if name.isupper()})

    def host(self, row):
        return ModuleHost(self.module, self.environment(row), self.folder / "log")

    def requests_of_a_login(self, host):
        servers = (self.kms, self.service, self.local)
        for server in servers:
            server.received.clear()
        with pytest.raises(ck.Refused):
            host.login()
        return [request for server in servers for request in server.received]


@pytest.fixture
def machine(binaries, tmp_path):
    machine = Machine(binaries.module, tmp_path)
    with machine.kms, machine.service, machine.local:
        yield machine


def test_the_table_has_every_backend_with_a_token_service():
    assert {row["backend"] for row in WITH_TOKEN_SERVICE.values()} == set(NAMES) - {"fortanix", "openbao", "vault"}


@pytest.mark.parametrize("source", WITH_TOKEN_SERVICE)
def test_no_setting_of_the_kms_reaches_a_token_service(machine, source):
    """The service has another key and name than the settings demand, so either would end the handshake."""
    for name, settings in machine.kms_settings.items():
        with machine.host(WITH_TOKEN_SERVICE[source] | settings) as host:
            requests = machine.requests_of_a_login(host)
            assert requests and not machine.kms.received, (name, host.log())
            assert not any(request.has_client_certificate or "kms.example.com" in request.text for request in requests)


@pytest.mark.parametrize("source", WITH_TOKEN_FILE)
def test_an_unreadable_file_leaves_its_last_token(machine, source):
    file = machine.folder / "token"
    with machine.host(WITH_TOKEN_FILE[source]) as host:
        assert "first.jwt.token" in machine.requests_of_a_login(host)[0].text
        file.write_text("second.jwt.token")
        assert "second.jwt.token" in machine.requests_of_a_login(host)[0].text
        file.unlink()
        request = machine.requests_of_a_login(host)[0].text
        assert "second.jwt.token" in request and "jwt.token" not in request.splitlines()[0]


@pytest.mark.parametrize("source", ["aws-container", "openbao-jwt"])
def test_a_reload_reads_the_token_for_later_workers(machine, source):
    """A repeated C_Login is what libp11 does at a reload. It needs no request."""
    accepted = {"AccessKeyId": "A", "SecretAccessKey": "s", "auth": {"client_token": "t"}}
    machine.local.response = lambda path: (200, accepted)
    machine.kms.response = lambda path: (400, {"__type": "NotFoundException"}) if path == "/" else (200, accepted)
    with machine.host(WITH_TOKEN_FILE[source]) as host:
        host.login()
        (machine.folder / "token").write_text("second.jwt.token")
        host.close()
        host.open()
        host.login()
        (machine.folder / "token").unlink()
        host.logout()
        del machine.local.response, machine.kms.response
        assert "second.jwt.token" in machine.requests_of_a_login(host)[0].text


API_KEY = base64.b64encode(b"11111111-2222-3333-4444-555555555555:" + b"a-long-secret" * 5).decode()


@pytest.mark.parametrize(
    ("slot", "pin"),
    [
        ({}, API_KEY),
        ({"backend": "openbao"}, "s." + API_KEY),
        ({"backend": "openbao", "auth": "userpass"}, "web:" + API_KEY),
        ({"backend": "openbao", "auth": "jwt"}, "a.b." + API_KEY),
        (AZURE, "a.b." + API_KEY),
        (GOOGLE, "ya29." + API_KEY),
    ],
    ids=["fortanix", "token", "userpass", "jwt", "azure", "google"],
)
def test_the_module_frees_no_copy_of_a_pin(machine, root, slot, pin):
    """The pin ends the handshake, so libcurl does not build the request. For AWS it copies the secret even earlier."""
    program = machine.folder / "freed_pins"
    run(
        "cc",
        "-Wall",
        "-Werror",
        "-rdynamic",
        f"-I{root}/Include",
        "-o",
        program,
        Path(__file__).with_name("freed_pins.c"),
    )
    result = run(program, machine.module, pin, env=machine.environment(slot | machine.kms_settings["pin"]))
    assert "pinned" in output_of(result) and result.stdout == b"0\n"
