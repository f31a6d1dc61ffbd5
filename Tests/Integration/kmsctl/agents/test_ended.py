"""A certificate that has ended: the agent says so once, and neither hurries nor repeats what it said of other hosts."""

import datetime
import time

import pytest
from agent_kms import ZONE, hosts_file

from kmsd_checks.fake_clock import Clock
from processes import wait_until
from tls_material import DAY, NOW, make_key

pytestmark = pytest.mark.slow


@pytest.mark.soak
def test_an_ended_certificate_among_others(agent_kms, agent, api, ca, tmp_path):
    hosts = ["ends.example", "stays.example"]
    end = datetime.datetime.now(datetime.UTC) + datetime.timedelta(seconds=12)
    agent_kms.bring(hosts[0], ca, make_key(), begin=NOW - DAY, end=end)
    agent_kms.bring(hosts[1], ca, make_key())
    agent.watch("keyval", ZONE, "--hosts-file", hosts_file(tmp_path / "hosts.toml", hosts), "--interval", "3600")
    failed = agent.wait_for("failed", host=hosts[0])
    assert "expired on" in failed["message"] and failed["retry_in"] >= 1
    # The pauses grow: 1, 2, 4 and 8 seconds, less a third at most.
    looks = []
    while len(looks) < 4:
        count = len(api.requests)
        wait_until(lambda count=count: len(api.requests) > count, "the next look")
        looks.append(time.monotonic())
        wait_until(lambda: time.monotonic() - looks[-1] > 0.5, "the end of this look")
    assert looks[3] - looks[2] > 2
    assert len(agent.events("failed")) == 1
    assert not [event for event in agent.events("unchanged") if event["host"] == hosts[1]]
    # It comes back by itself when there is a new one. On a busy machine the first one may have expired before its load.
    loads = sum(event["host"] == hosts[0] for event in agent.events("loaded"))
    agent_kms.delete(f"{hosts[0]}-cert")
    agent_kms.delete(f"{hosts[0]}-key")
    agent_kms.bring(hosts[0], ca, make_key())
    agent.look_now()
    agent.wait_for("loaded", count=loads + 1, host=hosts[0])
    assert agent.stop() == 0


def test_an_expiry_by_the_agents_clock(agent_kms, agent, ca, tmp_path):
    clock = Clock(tmp_path / "clock")
    agent.environment |= clock.environment
    hosts = ["short.example", "long.example"]
    agent_kms.bring(hosts[0], ca, make_key(), end=NOW + DAY)
    agent_kms.bring(hosts[1], ca, make_key())
    agent.watch("keyval", ZONE, "--hosts-file", hosts_file(tmp_path / "hosts.toml", hosts), "--interval", "3600")
    agent.wait_for("loaded", count=2)
    clock.advance(2 * 86_400)
    agent.look_now()
    failed = agent.wait_for("failed", host=hosts[0])
    assert "expired on" in failed["message"] and failed["retry_in"] >= 1
    agent_kms.delete(f"{hosts[0]}-cert")
    agent_kms.delete(f"{hosts[0]}-key")
    agent_kms.bring(hosts[0], ca, make_key())
    agent.look_now()
    agent.wait_for("loaded", count=2, host=hosts[0])
    assert agent.stop() == 0 and {event["host"] for event in agent.events("failed")} == {hosts[0]}


def test_every_outage_is_told(agent_kms, agent, api, ca):
    """Also the second one with the same words."""
    host = "outages.example"
    agent_kms.bring(host, ca, make_key())
    agent.watch("keyval", ZONE, "--host", host, "--key", f"{host}-key", "--certificate", f"{host}-cert")
    agent.wait_for("loaded")
    for count in (1, 2):
        api.stop()
        agent.look_now()
        agent.wait_for("failed", count=count)
        api.start()
        agent.wait_for("unchanged", count=count)
    assert agent.stop() == 0
