"""The minute without locks after a restore: who is told of it, and that it ends."""

import json
import re
import subprocess

import pytest
from kazoo.exceptions import ConnectionLoss

from harness.common.agent import Agent
from harness.common.browsing import call, kazoo  # noqa: F401
from harness.common.undo import printed, roost
from harness.servers import http_get
from harness.waiting import eventually

pytestmark = pytest.mark.roost_only
REASON = "the cluster was restored, and grants no new lock for another"


def seconds_left(process):
    text = call(process, "GET", "agent/metrics", format="prometheus").text
    return [int(found) for found in re.findall(r"^roost_restore_lock_delay_seconds\{.*\} (\d+)$", text, re.MULTILINE)]


def delay_notices(process):
    overview = call(process, "GET", "roost/overview").json()
    assert "restored" not in json.dumps(overview["Problems"])
    return [notice for notice in overview["Notices"] if notice["Kind"] == "locks-delayed"]


def test_the_minute_is_explained_until_it_ends(launch, kazoo, tmp_path, request):  # noqa: F811
    other, file = launch(), tmp_path / "other.snap"
    printed(other, "snapshot", "save", file)
    assert seconds_left(other) == [0, 0] and delay_notices(other) == []
    other.stop()
    server, consul = launch(), tmp_path / "consul"
    consul.symlink_to(server.binary)
    agent = Agent(tmp_path / "agent", [server])
    request.addfinalizer(agent.discard)
    agent.start()
    printed(server, "snapshot", "restore", file, "--yes")

    assert [0 < seconds <= 60 for seconds in seconds_left(server)] == [True, True]
    eventually(lambda: delay_notices(server))
    assert re.search(r"^notice +The cluster was restored", printed(server, "status", "--no-rates"), re.MULTILINE)
    assert "locks-delayed" in printed(server, "status", "--no-rates", "--json")
    assert http_get(f"{server.http}/readyz")[0] == 200

    eventually(lambda: call(server, "GET", "catalog/service/consul").json())
    session = call(server, "PUT", "session/create", {"NodeChecks": []}).json()["ID"]
    for process in (server, agent):
        reply = call(process, "PUT", "kv/free", acquire=session)
        assert (reply.status_code, reply.json()) == (200, False) and REASON in reply.headers["X-Roost-Reason"]
    reply = call(server, "PUT", "txn", [{"KV": {"Verb": "lock", "Key": "free", "Session": session}}])
    assert reply.status_code == 409 and f"due to lock delay: {REASON}" in reply.text
    assert REASON in roost(server, "kv", "put", "free", "v", "--acquire", session).stderr
    of_roost = [server.binary, "lock", f"--address={agent.http}", "--try"]
    of_consul = [consul, "lock", f"-http-addr={server.http}", "-timeout=1ms"]
    for words in ([*of_roost, "0s"], [*of_roost, "1500ms"], of_consul, [*of_consul, "-n=2"]):
        result = subprocess.run([*words, "job", "true"], capture_output=True, text=True, timeout=120)
        assert result.returncode != 0 and result.stderr.count(REASON) == 1, result

    client = kazoo(server)
    for _ in range(20):
        with pytest.raises(ConnectionLoss):
            client.create("/lock", ephemeral=True)
    assert 1 <= eventually(lambda: server.log().count("refused an ephemeral znode")) < 20

    # Nothing is written meanwhile, so no entry tells the server that the minute has ended.
    eventually(lambda: seconds_left(server) == [0, 0], 120)
    eventually(lambda: not delay_notices(server))
    reply = call(server, "PUT", "kv/free", acquire=session)
    assert reply.json() is True and "X-Roost-Reason" not in reply.headers
    assert client.create("/lock", ephemeral=True)
