"""kmsctl with two nodes, of which the second is a restored copy of the first."""

from contextlib import ExitStack

import pytest

from kms import P256_KEY, write_configuration

pytestmark = pytest.mark.slow


@pytest.fixture
def nodes(populated_kms, tmp_path):
    first = populated_kms.copy(tmp_path / "first")
    copy = first.twin(tmp_path / "copy")
    with ExitStack() as stack:
        for node in (first, copy):
            stack.callback(node.stop)
            node.start()
        yield first, copy


@pytest.fixture
def at_both(kmsctl, nodes, tmp_path):
    first, copy = nodes
    file = write_configuration(
        tmp_path / "nodes.conf", first.ca_file, endpoints=[first.url, copy.url], api_key=f"file:{first.api_key_file}"
    )
    kmsctl.environment |= {"KMS_PKCS11_CONF": str(file), "KMSCTL_ENDPOINT": None, "KMSCTL_CA_FILE": None}
    return kmsctl


def steps(outcome, name: str) -> list[dict]:
    return [step for step in outcome.json["steps"] if step["step"] == name]


@pytest.mark.kmsd_only("the nodes are restored copies of kmsd")
def test_doctor_signs_at_each_node_and_reports_differences(at_both, nodes):
    first, copy = nodes
    # The variable of an administrator's shell does not hide the second node.
    outcome = at_both.done("doctor", "--json", "--key", P256_KEY, KMSCTL_ENDPOINT=first.url)
    assert [step["node"] for step in steps(outcome, "signature")] == [first.url, copy.url]
    assert [step["state"] for step in steps(outcome, "nodes")] == ["ok"]

    first.run_kmsctl("key", "generate", "new-key", "--type", "ec", "--group", first.group)
    first.run_kmsctl("key", "delete", "p384-key", "--yes")
    first.ask("PATCH", f"/crypto/v1/keys/{first.json('key', 'show', 'p521-key')['kid']}", {"enabled": False})
    (difference,) = steps(at_both.done("doctor", "--json"), "nodes")
    assert difference["state"] == "warning" and "revocations" in difference["remedy"]
    for words in ('it lacks "new-key"', '"p384-key"', '"p521-key"'):
        assert words in difference["detail"]
    outcome = at_both("doctor", "--key", "new-key")
    assert outcome.code == 5 and f'{copy.url}: the app sees no key "new-key"' in outcome.out

    first.run_kmsctl("app", "update", first.app, "--group", f"{first.group}=VERIFY")
    (difference,) = steps(at_both("doctor", "--json", "--key", P256_KEY), "nodes")
    assert f'only one node can sign with "{P256_KEY}"' in difference["detail"]

    first.run_kmsctl("app", "update", first.app, "--disable-login")
    outcome = at_both("doctor", "--json")
    assert outcome.code == 4
    assert steps(outcome, "nodes")[0]["detail"] == f"the login succeeds at {copy.url}, but not at {first.url}"


@pytest.mark.kmsd_only("the nodes are restored copies of kmsd")
def test_a_user_learns_that_a_command_reaches_the_copy(at_both, nodes):
    first, copy = nodes
    login = ("login", "--user", first.admin, "--password-file", first.password_file)
    assert at_both.done(*login).err == ""
    first.stop()
    outcome = at_both("group", "list")
    assert outcome.code == 4 and f"is not valid at {copy.url}" in outcome.err
    assert f"Logged in at {copy.url}" in at_both.done(*login).out
    assert f"using {copy.url} instead of {first.url}" in at_both.done("group", "list").err
    first.start()
    outcome = at_both("app", "update", first.app, "--disable-login")
    assert outcome.code == 4 and f"is not valid at {first.url}" in outcome.err
    assert f"Logged in at {first.url}" in at_both.done(*login).out
