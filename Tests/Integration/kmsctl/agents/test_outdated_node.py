"""An agent fails over to a restored copy, which must not undo what the first node has."""

from contextlib import ExitStack

import pytest
from agent_kms import APP, ZONE, Agent, AgentKMS, hosts_file

from kms import running_kms, write_configuration
from processes import wait_until
from tls_material import DAY, NOW, make_key

pytestmark = pytest.mark.slow


def test_a_copy_neither_withdraws_nor_rolls_back(binaries, api, ca, tmp_path):
    with ExitStack() as stack:
        first = stack.enter_context(running_kms(binaries, tmp_path / "first"))
        kms, key = AgentKMS(first, tmp_path), make_key()
        kms.bring("renewed.example", ca, key, end=NOW + 25 * DAY)
        copy = first.twin(tmp_path / "copy")
        stack.callback(copy.stop)
        copy.start()
        kms.replace_certificate("renewed.example", ca.issue("renewed.example", key))
        kms.bring("new.example", ca, make_key())

        agent = Agent(kms, tmp_path, api)
        del agent.environment["KMSCTL_ENDPOINT"]
        file = write_configuration(tmp_path / "nodes.conf", first.ca_file, endpoints=[first.url, copy.url])
        agent.environment["KMS_PKCS11_CONF"] = str(file)
        hosts = hosts_file(tmp_path / "hosts.toml", ["new.example", "renewed.example"])
        stack.callback(agent.stop)
        agent.watch("keyval", ZONE, "--hosts-file", hosts)
        agent.wait_for("loaded", count=2)
        entries = dict(api.zones[ZONE])

        first.stop()

        def has_finished_four_polls() -> bool:
            """Each poll begins with a login."""
            agent.look_now()
            return copy.run_kmsctl("audit", "--app", APP, "--action", "AUTH").stdout.count(b"logged in") > 4

        wait_until(has_finished_four_polls, "more polls than a withdrawal takes", interval=0.2)
        assert '"event":"failed"' in agent.log.read_text()
        assert f"using {copy.url} instead of {first.url}" in agent.log.read_text()
        assert api.zones[ZONE] == entries
