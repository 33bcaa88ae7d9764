"""One policy kept an event loop busy for six seconds, and a session expired although its client pinged.
Later, one ill server kept the dead clients of all others alive."""

import pytest

from conftest import preloaded
from harness.faults.busy import servers_and_agent, strike

pytestmark = pytest.mark.roost_only


@pytest.mark.timed
def test_a_busy_server_or_agent_keeps_its_own_clients_and_no_others(tmp_path, tmp_path_factory, monkeypatch):
    monkeypatch.setenv("BUSY_SLEEPS", "1")
    with servers_and_agent(tmp_path, str(preloaded("busy", tmp_path_factory))) as (cluster, agent):
        # An agent's node outlives a silence of 10 s.
        for place, seconds in {"follower-loop": 5, "leader-applier": 13, "agent-loop": 11}.items():
            assert strike(place, cluster, agent, seconds) == [], place
