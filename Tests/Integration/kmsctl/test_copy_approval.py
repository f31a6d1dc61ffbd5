"""`kmsctl key copy` from and to groups that need approval."""

import base64
import uuid
from contextlib import nullcontext

import pytest
from cryptography.hazmat.primitives.serialization import Encoding

from clients.terminal import Terminal
from kms import running_kms, toml
from processes import clean_environment, run
from tls_material import key_der, make_key, written

pytestmark = pytest.mark.slow

REQUESTS = "/sys/v1/approval_requests"
PERMISSIONS = "CREATE_SOBJECTS,UNWRAPKEY,SIGN,MACGENERATE"


@pytest.fixture(scope="module")
def destination(binaries, tmp_path_factory):
    with running_kms(binaries, tmp_path_factory.mktemp("destination") / "kms") as server:
        yield server


class Move:
    """A group and an app in each KMS, and a key in the source's group, which needs approval. All have one name."""

    def __init__(self, kmsctl, kms, destination, folder):
        self.kms, self.name, self.key = kms, f"g{uuid.uuid4().hex[:8]}", make_key()
        self.file, self.slots = folder / "slots.conf", []
        for label, server, permissions in (("old", kms, "EXPORT"), ("new", destination, PERMISSIONS)):
            server.run_kmsctl("group", "create", self.name)
            server.run_kmsctl("app", "create", self.name, "--group", f"{self.name}={permissions}")
            api_key = server.run_kmsctl("app", "show-key", self.name).stdout.decode().strip()
            slot = {"label": label, "api_endpoint": server.url, "ca_certs_file": str(server.ca_file)}
            self.slots.append(slot | {"api_key": api_key})
        self.configure()
        self.add("import", self.name, "--file", written(folder / "key.pem", key_der(self.key, Encoding.PEM)))
        kms.run_kmsctl("group", "update", self.name, "--approver", kms.admin)
        self.tool = type(kmsctl)(kmsctl.binary, KMS_PKCS11_CONF=str(self.file), HOME=str(folder))
        self.as_app = ["--slot", "old", "--api-key-file", written(folder / "app", self.slots[0]["api_key"].encode())]
        self.arguments = ["key", "copy", "--group", self.name, "--to", "new", *self.as_app]
        # The destination generates an RSA-4096 key, which has no upper bound on a busy machine.
        self.arguments += ["--timeout", "600"]

    def configure(self, **source):
        slots = (self.slots[0] | source, self.slots[1])
        written(self.file, "".join(f"[[slot]]\n{toml(slot)}" for slot in slots).encode())

    def add(self, *arguments):
        self.kms.run_kmsctl("key", *arguments, "--group", self.name, "--exportable")

    def copy(self, *statuses: str, options=()) -> list[dict]:
        outcome = self.tool(*self.arguments, *options, "--json")
        assert tuple(row["status"] for row in outcome.lines) == statuses, outcome.all
        assert outcome.code == (1 if {"failed", "needs_approval"} & set(statuses) else 0)
        return outcome.lines

    def requests(self) -> list[dict]:
        return [one for one in self.kms.ask("GET", REQUESTS) if self.name in one["description"]]

    def vote(self, row: dict, verb: str = "approve"):
        self.kms.ask("POST", f"{REQUESTS}/{row['request_id']}/{verb}", {})

    def approved(self) -> str:
        (row,) = self.copy("needs_approval")
        self.vote(row)
        return row["request_id"]


@pytest.fixture
def move(kmsctl, kms, destination, tmp_path) -> Move:
    return Move(kmsctl, kms, destination, tmp_path)


def test_the_key_reaches_neither_terminal_nor_disk(move, destination):
    move.copy("needs_approval", options=["--dry-run"])
    assert move.requests() == []
    first = move.tool(*move.arguments)
    rows = [*move.copy("needs_approval"), *move.copy("needs_approval", options=["--dry-run"])]
    (request,) = move.requests()
    assert request["request_id"] in first.out and "kmsctl approval approve" in first.err
    assert {row["request_id"] for row in rows} == {request["request_id"]}
    assert destination.url in request["description"]
    move.vote(request)
    move.copy("would_copy", options=["--dry-run"])
    # The limit makes any write to a file fatal.
    command = ["prlimit", "--fsize=0", move.tool.binary, *move.arguments]
    result = run(*command, env=clean_environment(**move.tool.environment))
    assert result.stdout.decode() == f"[1/1] {move.name}: copied: verified by a signature\n1 copied.\n"
    assert result.stderr == b""
    public_key = base64.b64decode(destination.json("key", "show", move.name)["pub_key"])
    assert public_key.endswith(move.key.public_key().public_numbers().y.to_bytes(32))
    move.copy("present")
    assert move.requests() == []


def test_several_keys_and_a_denial(move):
    move.add("generate", f"{move.name}-aes", "--type", "aes")
    move.add("generate", f"{move.name}-hmac", "--type", "hmac")
    denied, pending, approved = move.copy(*["needs_approval"] * 3)
    move.vote(denied, "deny")
    move.vote(approved)
    move.copy("failed", "needs_approval", "would_copy", options=["--dry-run"])
    assert "was denied" in move.copy("failed", "needs_approval", "copied")[0]["detail"]
    assert len(move.requests()) == 2
    for _ in range(2):
        again, same, _ = move.copy("needs_approval", "needs_approval", "present", options=["--request-again"])
    assert same["request_id"] == pending["request_id"] and len(move.requests()) == 3
    move.vote(again)
    move.copy("copied", "needs_approval", "present")


def test_an_approval_is_not_spent_on_another_copy_or_a_closed_destination(move, destination):
    request = move.approved()
    assert move.copy("needs_approval", options=["--exportable"])[0]["request_id"] != request
    for permissions, status in (("CREATE_SOBJECTS", "failed"), ("UNWRAPKEY", "failed"), (PERMISSIONS, "copied")):
        destination.run_kmsctl("app", "update", move.name, "--group", f"{move.name}={permissions}")
        move.copy(status)


def test_a_destination_that_needs_approval(move, destination):
    destination.run_kmsctl("group", "update", move.name, "--approver", destination.admin)
    move.approved()
    for status in ("copied", "present"):
        assert "a test signature would need approval" in move.copy(status)[0]["detail"]


def test_a_result_that_was_already_read(move):
    request = move.approved()
    refused = move.tool("approval", "result", request, *move.as_app)
    assert refused.code == 2 and "key copy" in refused.all and not refused.out
    token = move.kms.ask("POST", "/sys/v1/session/auth", None, f"Basic {move.slots[0]['api_key']}")["access_token"]
    move.kms.ask("POST", f"{REQUESTS}/{request}/result", None, f"Bearer {token}")
    # DSM's API does not say that a request has run.
    if move.kms.proxy:
        assert "request a new approval" in move.copy("failed")[0]["detail"]
    move.copy("needs_approval", options=["--dry-run"])
    assert move.approved() != request
    move.copy("copied")


def test_a_failed_import_can_be_retried_on_a_terminal(move, destination):
    """The app cannot see the key that has the name."""
    destination.run_kmsctl("group", "create", "hidden")
    destination.run_kmsctl("key", "generate", move.name, "--type", "ec", "--group", "hidden")
    move.approved()
    assert "approval is used up" in move.copy("failed")[0]["detail"]
    move.approved()
    session = Terminal([move.tool.binary, *move.arguments], clean_environment(**move.tool.environment))
    session.until("Retry the import? [y/N] ")
    destination.run_kmsctl("key", "delete", move.name, "--yes")
    session.type("y")
    assert "verified by a signature" in session.finish()


def test_an_expired_request_is_replaced(move, kms, monkeypatch):
    # The quick tier lacks the packages of the proxy.
    from services.dsm_proxy import DSMProxy

    def expire(requests):
        return [one | {"expiry": "20200101T000000Z"} if one["request_id"] == old else one for one in requests]

    old = move.approved()
    with nullcontext(kms.proxy) if kms.proxy else DSMProxy(kms) as proxy:
        monkeypatch.setitem(proxy.rewrites, f"GET {REQUESTS}", expire)
        move.configure(api_endpoint=proxy.url)
        assert move.approved() != old
        move.copy("copied")
    assert proxy.violations == []
