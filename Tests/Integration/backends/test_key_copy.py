"""`kmsctl key copy` from kmsd to every backend."""

import base64
import json
import re
import signal
import subprocess
import uuid

import pytest
from cryptography.hazmat.primitives.asymmetric.ec import ECDSA
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.serialization import Encoding
from managed import CLOUDS, Manager, full_access, kind, pem, supported

from certificates import HOST
from kms import toml, write_configuration
from kmsd_api import sum_metric
from pages import code_block
from processes import clean_environment, output_of, run
from tls_material import key_der, make_ca, make_key, written

pytestmark = pytest.mark.slow


class Move:
    """A new group in kmsd, whose name is also the prefix of its objects."""

    def __init__(self, kms, backend, folder):
        self.kms, self.backend, self.folder = kms, backend, folder
        self.group = f"g{uuid.uuid4().hex[:8]}"
        self.group_id = kms.json("group", "create", self.group)["group_id"]
        self.destination = Manager(kms.binaries, backend, folder / "destination")
        self.env = clean_environment(
            KMS_PKCS11_CONF=str(folder / "slots.conf"), KMSCTL_SESSION=str(kms.directory / "session.json")
        )
        self.env |= backend.environment
        self.configure()

    def configure(self, **settings):
        source = {"label": "old", "api_endpoint": self.kms.url, "ca_certs_file": str(self.kms.ca_file)}
        target = {"label": "new"} | self.backend.settings | full_access(self.backend) | settings
        written(self.folder / "slots.conf", "".join(f"[[slot]]\n{toml(slot)}" for slot in (source, target)).encode())

    def name(self, suffix: str) -> str:
        return f"{self.group}-{suffix}"

    def add(self, command: str, suffix: str, *options):
        self.kms.run_kmsctl(*command.split(), self.name(suffix), "--group", self.group, *options)

    def command(self, *options) -> list:
        return [self.kms.binaries.kmsctl, "key", "copy", "--to", "new", "--json", *options]

    def copy(self, *options, code: int = 0) -> dict[str, tuple]:
        result = run(*self.command(*options), env=self.env, check=False, timeout=300)
        assert result.returncode == code and result.stdout, output_of(result)
        rows = map(json.loads, result.stdout.splitlines())
        return {row["name"].removeprefix(self.name("")): (row["status"], row["detail"]) for row in rows}

    def copy_group(self, *options, code: int = 0) -> dict[str, tuple]:
        return self.copy("--group", self.group, *options, code=code)


@pytest.fixture
def move(kms, backend, tmp_path):
    return Move(kms, backend, tmp_path)


def test_a_group_moves_only_after_allow_export(move, kms, backend, tmp_path):
    key, ca = make_key(), make_ca().intermediate("Issuer")
    chain = written(tmp_path / "chain.pem", pem(ca.issue(HOST, key), ca.certificate))
    move.add("key import", "www", "--file", written(tmp_path / "k.pem", key_der(key, Encoding.PEM)), "--id", "0102")
    move.add("cert import", "www-cert", "--file", chain)
    keys = supported(backend, "rsa", "ed25519", "hmac", "aes")
    for name in keys:
        move.add("key generate", name, "--type", name)
    move.add("key generate", "off", "--type", "ec")
    kms.run_kmsctl("key", "disable", move.name("off"))
    assert "kmsd allow-export" in move.copy(move.name("rsa"), code=1)["rsa"][1]
    run(kms.binaries.kmsd, "allow-export", "--data", kms.data, "--group", move.group)

    for options, status in ((["--dry-run"], "would_copy"), ([], "copied"), ([], "present")):
        rows = move.copy_group(*options)
        expected = dict.fromkeys([*keys, "www", "www-cert"], status) | {"off": "skipped"}
        expected |= {"www-cert": "skipped"} if kind(backend) in CLOUDS else {}
        assert {name: row[0] for name, row in rows.items()} == expected
        if not options:
            assert {rows[name][1] for name in supported(backend, "www", "rsa", "ed25519")} == {
                "verified by a signature"
            }
            assert "not verified" not in str(rows)
    copy = move.destination.json("key", "show", move.name("www"))
    assert move.destination.public_key(move.name("www")) == key.public_key()
    assert "EXPORT" not in copy["key_ops"]
    assert (copy["id"] == "0102") == (kind(backend) in ("fortanix", "aws", "azure"))
    if kind(backend) not in CLOUDS:
        commands = ["--test-command", "true", "--reload-command", "true"]
        move.destination("agent", "deploy", move.name("www"), "--output", tmp_path / "site.pem", *commands)
        assert (tmp_path / "site.pem").read_bytes().endswith(chain.read_bytes())
        move.copy(move.name("www"), "--to-name", move.name("new"))
        move.destination("agent", "deploy", move.name("new"), "--output", tmp_path / "new.pem", *commands)
    assert "EXPORT" in kms.json("key", "rotate", move.name("www"))["key_ops"]
    run(kms.binaries.kmsd, "allow-export", "--data", kms.data, "--group", move.group, "--undo")
    assert "EXPORT" not in kms.json("key", "show", move.name("www"))["key_ops"]


@pytest.mark.parametrize("has_successor", [False, True], ids=["alone", "rotated"])
def test_the_copy_of_a_compromised_key_stops_signing(move, kms, backend, has_successor):
    def signs(key: str) -> bool:
        command = move.destination.command("cert", "request", key, "--domain", HOST)
        return run(*command, env=move.destination.env, check=False).returncode == 0

    for name in ("stolen", "retired"):
        move.add("key generate", name, "--type", "ec", "--exportable", "--manageable")
    move.copy_group()
    name = move.name("stolen")
    stolen, copy = kms.json("key", "show", name)["kid"], move.destination.json("key", "show", name)["kid"]
    assert signs(copy)
    if has_successor:
        kms.run_kmsctl("key", "rotate", name)
    kms.run_kmsctl("key", "revoke", stolen, "--compromised", "--yes")
    kms.run_kmsctl("key", "revoke", move.name("retired"), "--yes")

    # A cloud imports no further version.
    code = int(has_successor and kind(backend) in CLOUDS)
    assert "would_revoke" in dict(move.copy_group("--dry-run", code=code).values()) and signs(copy)
    rows = move.copy(name, code=code) if has_successor else move.copy_group()
    assert copy in dict(rows.values())["revoked"]
    assert not signs(copy) and signs(move.name("retired"))
    assert not has_successor or code or signs(name)
    assert "revoked" not in dict(move.copy_group(code=code).values())
    assert has_successor or move.copy(name)["stolen"][0] == "present"


@pytest.mark.parametrize("backend", ["fortanix"], indirect=True)
def test_the_manuals_app_revokes_copies_or_says_how(move, kms, backend):
    second = backend.server
    grant = code_block("failover.md", "app create copy").split("--group ")[1].split()[0]
    second.run_kmsctl("app", "create", move.group, "--group", grant)
    move.configure(api_key=second.run_kmsctl("app", "show-key", move.group).stdout.decode().strip())
    for name in ("deleted", "disabled", "fixed"):
        move.add("key generate", name, "--type", "ec", "--exportable", *["--manageable"] * (name != "fixed"))
    move.add("key generate", "secret", "--type", "aes", "--exportable")
    for name in move.copy_group():
        kms.run_kmsctl("key", "revoke", move.name(name), "--compromised", "--yes")
    kms.run_kmsctl("key", "delete", move.name("deleted"), "--yes")
    second.run_kmsctl("key", "disable", move.name("disabled"), "--yes")

    rows = move.copy_group(code=1)
    assert "revoke any copy yourself" in rows["secret"][1]
    second.run_kmsctl(*re.findall("`kmsctl (key revoke .*?)`", rows["fixed"][1])[0].split(), "--yes")
    assert move.copy_group()["fixed"][0] == "present"
    for name in ("deleted", "disabled", "fixed"):
        assert second.json("key", "show", move.name(name))["state"] == "Compromised"


@pytest.mark.parametrize("backend", ["aws"], indirect=True)
def test_ctrl_c_leaves_no_half_made_key(move, backend, monkeypatch):
    for name in ("a", "b"):
        move.add("key generate", name, "--type", "ec", "--exportable")
    respond = backend.server.account.respond

    def interrupt(operation, *rest):
        if operation == "GetParametersForImport":
            process.send_signal(signal.SIGINT)
        return respond(operation, *rest)

    before = len(backend.server.ask("ListKeys", Limit=1000)["Keys"])
    with monkeypatch.context() as patch:
        patch.setattr(backend.server.account, "respond", interrupt)
        command = ["env", "--default-signal=INT", *move.command("--group", move.group)]
        process = subprocess.Popen(command, env=move.env)
        assert process.wait(timeout=120) == -signal.SIGINT
    assert [status for status, _ in move.copy_group().values()] == ["present", "copied"]
    assert len(backend.server.ask("ListKeys", Limit=1000)["Keys"]) == before + 2


@pytest.mark.parametrize("backend", ["aws"], indirect=True)
def test_a_background_copy_ignores_ctrl_c(move, backend, monkeypatch):
    move.add("key generate", "a", "--type", "ec", "--exportable")
    respond = backend.server.account.respond

    def interrupt(*request):
        process.send_signal(signal.SIGINT)
        return respond(*request)

    monkeypatch.setattr(backend.server.account, "respond", interrupt)
    process = subprocess.Popen(["env", "--ignore-signal=INT", *move.command("--group", move.group)], env=move.env)
    assert process.wait(timeout=120) == 0


def test_another_key_with_the_name_stays(move, backend):
    types = supported(backend, "ec", "hmac", "aes")
    for name in types:
        move.add("key generate", name, "--type", name, "--exportable")
        move.destination.generate(move.name(name), "--type", name)
    move.add("key generate", "x448", "--type", "x448", "--exportable")
    before = move.destination.public_key(move.name("ec"))
    planned = move.copy_group("--dry-run", code=1)["x448"]
    assert planned == ("would_copy", None) if kind(backend) == "fortanix" else "Unsupported key type" in planned[1]
    rows = move.copy_group(code=1)
    assert all("different object" in rows[name][1] for name in types), rows
    assert move.destination.public_key(move.name("ec")) == before
    assert move.copy(move.name("ec"), "--to-name", move.name("other")) == {"ec": ("copied", "verified by a signature")}


@pytest.mark.parametrize("backend", ["fortanix"], indirect=True)
def test_dsm_gets_every_type_wrapped(move, kms, backend):
    # The quick tier lacks the packages of the proxy.
    from services.dsm_proxy import DSMProxy

    types = ["rsa", "ec", "ed448", "x25519", "aes", "des3", "hmac"]
    for name in types:
        move.add("key generate", name, "--type", name, "--exportable")
    for name in ("SECRET", "OPAQUE"):
        fields = {"name": move.name(name), "obj_type": name, "value": base64.b64encode(b"text").decode()}
        kms.ask("PUT", "/crypto/v1/keys", fields | {"group_id": move.group_id, "key_ops": ["EXPORT"]})
    dsm = backend.server
    dsm.run_kmsctl("app", "create", "copy", "--group", "web=CREATE_SOBJECTS,UNWRAPKEY,SIGN,MACGENERATE")
    imports = backend._count("PUT", "/crypto/v1/keys")
    with DSMProxy(dsm) as proxy:
        move.configure(
            api_endpoint=proxy.url, api_key=dsm.run_kmsctl("app", "show-key", "copy").stdout.decode().strip()
        )
        rows = move.copy_group("--to-group", "web", "--exportable")
    assert [status for status, _ in rows.values()] == ["copied"] * (len(types) + 2)
    assert proxy.violations == [] and backend._count("PUT", "/crypto/v1/keys") == imports
    for name in rows:
        old, new = (one.ask("POST", "/crypto/v1/keys/export", {"name": move.name(name)}) for one in (kms, dsm))
        assert (old["value"], old["key_ops"]) == (new["value"], new["key_ops"])


@pytest.mark.parametrize("backend", ["openbao"], indirect=True)
def test_many_keys_move_with_a_fixed_number_of_requests_each_and_survive_a_kill(move, kms, backend, size):
    count = size(short=200, whole=1000)
    fields = {"obj_type": "EC", "elliptic_curve": "NistP256", "key_ops": ["SIGN", "EXPORT"], "group_id": move.group_id}
    for number in range(count):
        kms.ask("POST", "/crypto/v1/keys", fields | {"name": move.name(f"{number:04}")})

    def requests() -> int:
        at_source = sum_metric(kms.read("GET", "/metrics").decode(), "kmsd_requests_total{")
        return at_source + backend.server.requests("transit/")

    before = requests()
    # The limit makes any write to a file fatal.
    command = ["prlimit", "--fsize=0", *move.command("--group", move.group)]
    with subprocess.Popen(command, env=move.env, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as process:
        assert all(json.loads(process.stdout.readline())["status"] == "copied" for _ in range(count // 10))
        process.kill()
    rows = move.copy_group()
    assert len(rows) == count and {detail for _, detail in rows.values()} == {"verified by a signature"}
    assert (rows["0000"][0], rows[f"{count - 1:04}"][0]) == ("present", "copied")
    assert requests() - before < 7 * count


@pytest.mark.parametrize("backend", ["google"], indirect=True)
def test_a_copy_with_another_padding_is_not_accepted(move):
    move.add("key generate", "rsa", "--type", "rsa", "--exportable")
    assert move.copy_group()["rsa"][0] == "copied"
    assert "only PSS" in move.copy_group("--padding", "pkcs1", code=1)["rsa"][1]


def test_a_key_that_needs_approval(move, kms, backend):
    move.add("key generate", "ca", "--type", "ec", "--exportable")
    kms.run_kmsctl("group", "update", move.group, "--approver", kms.admin)
    assert move.copy_group(code=1)["ca"][0] == "needs_approval"
    (request,) = (one for one in kms.json("approval", "list") if move.group in one["description"])
    kms.run_kmsctl("approval", "approve", request["request_id"])
    if kind(backend) in ("openbao", "vault"):
        policy = 'path "transit/*" { capabilities = ["read", "list"] }'
        backend.server.ask("PUT", "sys/policies/acl/copy", {"policy": policy})
        _, created = backend.server.send("POST", "auth/token/create", {"policies": ["copy"]}, backend.server.root)
        move.configure(api_key=created["auth"]["client_token"])
        assert f"update on transit/keys/{move.name('ca')}/import" in move.copy_group(code=1)["ca"][1]
        backend.server.ask("PUT", "sys/policies/acl/copy", {"policy": policy.replace('"list"', '"list", "update"')})
    assert move.copy_group() == {"ca": ("copied", "verified by a signature")}


@pytest.mark.parametrize("selection", ["group", "key"])
def test_the_version_that_the_site_serves_moves_too(move, kms, backend, tmp_path, selection):
    key, name = make_key(), move.name("www")
    chain = written(tmp_path / "chain.pem", pem(make_ca().issue(HOST, key)))
    move.add("key import", "www", "--file", written(tmp_path / "k.pem", key_der(key, Encoding.PEM)), "--exportable")
    move.add("cert import", "www-cert", "--file", chain)
    served = f"{name}-{kms.json('key', 'show', name)['kid'][:8]}"
    site = write_configuration(tmp_path / "site.conf", kms.ca_file, label="Backend", api_endpoint=kms.url)
    kms.run_kmsctl("key", "reference", name, "--output", tmp_path / "www.key", KMS_PKCS11_CONF=str(site))
    unused = kms.json("key", "rotate", name)["kid"]
    kms.run_kmsctl("key", "rotate", name)
    for options, status in ((["--dry-run"], "would_copy"), ([], "copied"), ([], "present")):
        rows = move.copy_group(*options) if selection == "group" else move.copy(name, *options)
        assert rows.pop("www")[0] == status
        assert rows.pop("www-cert")[0] == ("skipped" if kind(backend) in CLOUDS else status)
        older = dict(rows.values())
        assert served in older[status] and unused in older["skipped"]
    assert move.destination.public_key(served) == key.public_key() != move.destination.public_key(name)
    providers = ["-provider", "default", "-provider", kms.binaries.module.with_name("libkms_openssl.so")]
    env = move.destination.env | {"KMS_PKCS11_MODULE": str(kms.binaries.module)}
    signature = run("openssl", "dgst", *providers, "-sha256", "-sign", tmp_path / "www.key", chain, env=env).stdout
    key.public_key().verify(signature, chain.read_bytes(), ECDSA(SHA256()))
    options = ["--test-command", "true", "--reload-command", "true"]
    options += ["--chain-file", chain] if kind(backend) in CLOUDS else []
    move.destination("agent", "deploy", served, "--output", tmp_path / "site.pem", *options)
    assert (tmp_path / "site.pem").read_bytes().endswith(chain.read_bytes())
