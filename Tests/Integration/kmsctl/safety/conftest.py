"""One kmsd for all files of this folder. Each test keeps to its own group."""

import json
from contextlib import closing

import pytest

from kms import running_kms
from processes import free_port


@pytest.fixture(scope="session")
def kms(binaries, tmp_path_factory):
    with running_kms(binaries, tmp_path_factory.mktemp("safety") / "kms") as server:
        yield server


@pytest.fixture(autouse=True)
def one_connection(kms, monkeypatch):
    """A handshake for each request would take a fifth of these tests' time."""
    session = json.loads((kms.directory / "session.json").read_text())

    def send(method: str, path: str, body=None, authorization: str | None = None) -> tuple[int, bytes]:
        headers = {"Authorization": authorization or f"Bearer {session['access_token']}"}
        text = None if body is None else json.dumps(body).encode()
        response = rest.ask(method, path, text, headers | {"Content-Type": "application/json"})
        return response.status, response.text.encode()

    with closing(kms.connect()) as rest:
        monkeypatch.setattr(kms, "send", send)
        yield


@pytest.fixture
def admin(admin, kms):
    """Parsing the system's trust store would take most of a command's time."""
    admin.environment["SSL_CERT_FILE"] = str(kms.ca_file)
    return admin


@pytest.fixture
def last_change(kms):
    """Returns the audit record of the latest change in the KMS, and the keys, because a new one has no such record."""
    path = "/sys/v1/logs?size=4&action_type=ADMINISTRATIVE&severity=INFO"

    def last_change():
        # Reading an API key has such a record too.
        changes = (hit for hit in kms.ask("GET", path)["hits"] if not hit["_source"]["message"].endswith(" read"))
        return next(changes), {key["kid"] for key in kms.ask("GET", "/crypto/v1/keys")}

    return last_change


@pytest.fixture
def refused(admin, last_change):
    """Runs a command that must fail with this cause, and change nothing in the KMS."""

    def refused(cause: str, *arguments, **options):
        before = last_change()
        outcome = admin(*arguments, **options)
        assert outcome.code != 0 and cause in outcome.all, outcome.all
        assert last_change() == before
        return outcome

    return refused


@pytest.fixture
def absent_ca(tmp_path) -> list:
    """The last arguments of `cert renew` or `cert revoke`, for a CA at a closed port of this test's own."""
    return ["--state", tmp_path / "state", "--", "--server", f"https://127.0.0.1:{free_port()}/dir"]


@pytest.fixture
def adopted_nginx(tmp_path):
    """The configuration of a stopped NGINX, whose list of adopted sites names the key file `www.key` beside it."""
    folder = tmp_path / "nginx"
    (folder / "kms").mkdir(parents=True)
    configuration = folder / "nginx.conf"
    configuration.write_text(f"pid {folder}/nginx.pid; error_log {folder}/error.log; events {{}}\n")
    edit = {"file": str(configuration), "directive": "ssl_certificate_key", "ordinal": 0, "target": "www.pem"}
    edit |= {"original": "www.key", "source": str(folder / "www.key"), "digest": "0" * 64}
    site = {"name": "www", "slot": "Fortanix Token", "key": "www", "publicKey": "0" * 64, "hosts": ["www.test"]}
    site |= {"files": ["www.pem"], "edits": [edit], "disabledFiles": [], "isPending": False}
    (folder / "kms/sites.json").write_text(json.dumps({"format": 1, "sites": [site], "editedFiles": []}))
    return configuration
