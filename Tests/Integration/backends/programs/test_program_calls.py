"""The calls with which programs log in, create and delete keys, and probe a token."""

import json
import uuid
from contextlib import ExitStack

import pytest
from managed import Manager, kind

import cryptoki as ck
from module_host import PRIVATE, PUBLIC, ModuleHost
from pages import page_file, rows
from processes import run

pytestmark = pytest.mark.slow

COLUMNS = {"fortanix": 1, "openbao": 2, "vault": 2, "aws": 3, "azure": 4, "google": 5}


@pytest.fixture
def start(tmp_path):
    with ExitStack() as stack:

        def start(token, pin="configured"):
            host = stack.enter_context(ModuleHost(token.module, token.env, tmp_path / "log"))
            host.login(pin=pin)
            return host

        yield start


def test_a_wrong_pin_does_not_select_the_identity(start, token):
    with pytest.raises(ck.Refused, match="PIN_INCORRECT"):
        start(token, "1234")


@pytest.mark.parametrize("order", [1, -1])
def test_deleting_a_pair(start, configure, order):
    host = start(configure())
    for key in (pair := host.generate_pair(label=f"pair{order}"))[::order]:
        host.destroy(key=key)
        assert key not in host.find(label=f"pair{order}")
    with pytest.raises(ck.Refused, match="HANDLE_INVALID"):
        host.destroy(key=pair[0])
    assert start(configure()).find(label=f"pair{order}") == []


@pytest.mark.kmsd_only("DSM keeps no deleted keys")
@pytest.mark.parametrize("backend", ["fortanix"], indirect=True)
@pytest.mark.parametrize("destroyed", [(0, 1), (1, 0), (1,)], ids=["public first", "private first", "only private"])
def test_a_destroyed_pair_can_be_restored(binaries, backend, start, configure, tmp_path, destroyed):
    id = uuid.uuid4().hex[:8]
    label = f"pair-{id}"
    pair = (host := start(configure())).generate_pair(label=label, id=id)
    for half in destroyed:
        host.destroy(key=pair[half])
    assert start(configure()).find(label=label, kind=PRIVATE) == []
    Manager(binaries, backend, tmp_path / "kmsctl")("key", "restore", label)
    assert sorted(start(configure()).find(label=label, id=id)) == sorted(pair)


def test_attributes_outlive_the_process(start, token, tmp_path):
    public, private = (host := start(token)).generate_pair(label="first label", id="00ff")
    host.relabel(key=private, label="second label")
    (tmp_path / "objects/damaged.object.json").write_text("{")
    assert start(token).find(id="00ff", kind=PUBLIC) == [public]
    assert start(token).find(label="second label", kind=PRIVATE) == [private]


def test_doctor_finds_the_label_of_a_program(binaries, start, token):
    private = (host := start(token)).generate_pair(label="doctor's key", id="d0c0")[1]
    for label in ("doctor's key", "renamed"):
        host.relabel(key=private, label=label)
        result = run(binaries.kmsctl, "doctor", "--json", "--key", label, env=token.env, check=False)
        steps = [step for step in json.loads(result.stdout)["steps"] if step["step"] in ("list", "signature")]
        assert [(step["state"], step.get("subject")) for step in steps] == [("ok", None), ("ok", label)], steps


def test_the_table_of_the_manual(start, configure, backend, public_keys, authority):
    host = start(token := configure())
    flags = host.mechanisms()
    tool = ["pkcs11-tool", "--module", token.module, "--login", "--pin", token.pin]
    has_id = not run(*tool, *"-k --key-type EC:prime256v1 -a own -d 0a".split(), env=token.env, check=False).returncode
    certificate = ["-w", authority.issue(public_keys["p256"], "table"), "-y", "cert", "-a", "p256"]
    found = [
        flags["CKM_ECDSA"] & flags["CKM_RSA_PKCS"] & ck.CKF_SIGN,
        flags["CKM_RSA_PKCS_OAEP"] & ck.CKF_DECRYPT,
        flags["CKM_RSA_PKCS"] & ck.CKF_DECRYPT,
        "CKM_ECDH1_DERIVE" in flags,
        has_id and start(token).find(id="0a", kind=PRIVATE),
        not run(*tool, *certificate, env=token.env, check=False).returncode,
    ]
    stated = [row[COLUMNS[kind(backend)]] for row in rows(page_file("programs.md"), "operation")]
    assert [cell.startswith("yes") for cell in stated] == list(map(bool, found))


@pytest.mark.parametrize("backend", ["openbao"], indirect=True)
def test_a_refusal_leaves_one_line_and_probes_do_not_flood(start, configure, public_keys):
    (key,) = (host := start(configure())).find(label="rsa", kind=PRIVATE)
    with pytest.raises(ck.Refused):
        host.begin(verb="Decrypt", mechanism=ck.CKM_RSA_PKCS, key=key)
    with pytest.raises(ck.Refused):
        host.relabel(key=key, label="other")
    decryption, change = host.log().splitlines()
    assert all(word in decryption for word in ('"rsa"', "CKM_RSA_PKCS", "only OAEP", "rsa_padding_mode:oaep"))
    assert '"rsa"' in change and "object_dir" in change
    for mechanism in range(0x3000, 0x3100):
        with pytest.raises(ck.Refused):
            host.begin(verb="Sign", mechanism=mechanism, key=key)
    assert len(host.log().splitlines()) <= 22


@pytest.mark.parametrize("backend", ["aws", "azure", "google", "openbao"], indirect=True)
def test_a_taken_label_is_refused(start, token, public_keys, binaries):
    _, private = (host := start(token)).generate_pair(label="my site", id="0b0c")
    for label in ("p256", "my site"):
        with pytest.raises(ck.Refused, match="VALUE_INVALID"):
            host.generate_pair(label=label, id="77")
    with pytest.raises(ck.Refused, match="VALUE_INVALID"):
        host.relabel(key=private, label="p256")
    assert b"id=%0B%0C" in run(binaries.kmsctl, "key", "show", "my site", env=token.env).stdout
