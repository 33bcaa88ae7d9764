"""/v1/roost/load: the whole cluster's, through an agent, by a token's rights, and without a leader."""

import pytest
import requests
from kazoo.client import KazooClient
from kazoo.security import make_digest_acl
from harness.common.agent import Agent
from harness.common.agent_api import ask
from harness.common.agent_rights import ROOT, token_with
from harness.common.metrics import mntr
from harness.waiting import eventually

pytestmark = pytest.mark.roost_only

ALLOWING = ["--acl-enabled=true", "--acl-default-policy=allow"]


def load(at, query, token=ROOT):
    reply = ask(at, "GET", f"roost/load?seconds=900&limit=200&{query}", token=token)
    assert reply.ok, reply.text
    return reply.json()


def paths(at, query="", token=ROOT, field="Writes"):
    return {row["Path"]: row[field] for row in load(at, f"by=path&{query}", token)["Rows"] if row[field]}


def test_the_load_of_a_cluster_is_named_to_those_who_may_know(plan, tmp_path, request):
    cluster = plan(arguments=ALLOWING)
    for node in cluster.nodes:
        node.environment["ROOST_ACL_INITIAL_MANAGEMENT_TOKEN"] = ROOT
    first, second, third = cluster.start().nodes
    eventually(lambda: ask(first, "GET", "acl/policies", token=ROOT).ok)
    agent = Agent(tmp_path / "agent", cluster.nodes, arguments=ALLOWING)
    request.addfinalizer(agent.discard)
    agent.start()
    operator = token_with(first, ["operator - read", "key_prefix private/ deny"])["SecretID"]
    writer = ask(first, "PUT", "acl/token", {"Description": "ci-runner"}, ROOT).json()["SecretID"]
    for at, key in [(agent, "app/a"), (second, "app/a"), (third, "private/b"), (first, "app/c&token=misplaced")]:
        assert ask(at, "PUT", f"kv/{key}", 1, writer).ok
    client = KazooClient(hosts=second.zookeeper, auth_data=[("digest", "bob:pw")])
    client.start()
    request.addfinalizer(client.stop)
    client.create("/closed", acl=[make_digest_acl("bob", "pw", all=True)])
    client.create("/closed/inner", ephemeral=True)
    client.exists("/missing/child", watch=lambda event: None)
    client.create("/open", bytes(50_000))

    public = {"app/a": 2, "app/c&token=…": 1, "/open": 1}
    eventually(lambda: paths(agent) == {**public, "private/b": 1, "/closed": 1, "/closed/inner": 1}, pause=0.3)
    bob = load(first, "sort=ephemerals")["Rows"][0]
    assert (bob["Client"]["User"], bob["Connections"], bob["Watches"], bob["Ephemerals"]) == ("digest:bob", 1, 1, 1)
    busiest = load(third, f"by=operation&sort=writes&client={bob['Client']['ID']}")["Rows"][0]
    assert (busiest["Operation"], busiest["Path"]) == ("create", "/closed")
    names = {row["Client"]["Name"] for row in load(first, "path=app")["Rows"]}
    assert names == {"token ci-runner at 127.0.0.1", "token ci-runner at 127.0.0.1 via 127.0.0.1"}
    assert paths(first, "space=znode&local") == {}
    sizes = paths(first, "sort=size&depth=1", field="Entries")
    assert (next(iter(sizes)), sizes["/closed"], sizes["app/"]) == ("/open", 2, 2)
    assert mntr(second)["zk_cnt_open_write_per_namespace"] == "1"
    assert [name for name in mntr(second) if "_closed_" in name or "_missing_" in name] == []

    assert paths(agent, token=operator) == {**public, "/closed": 2}
    assert paths(first, "path=/missing/child", operator, "Requests") == {"/missing/child": 1}
    shown = str([load(first, query, operator) for query in ("by=client", "by=operation", "by=path&sort=size")])
    assert [name for name in ("private", "inner", "ci-runner", "token ", "misplaced") if name in shown] == []
    for query, token in [("", ""), ("", writer), ("path=private", operator), ("path=/closed/inner", operator)]:
        assert ask(agent, "GET", f"roost/load?{query}", token=token).status_code == 403
    headers = {"X-Consul-Token": operator, "X-Roost-Znode-Auth": "digest Ym9iOnB3"}
    with requests.Session() as session:
        session.trust_env = False
        assert "/closed/inner" in session.get(f"{agent.http}/v1/roost/load?by=path", headers=headers, timeout=30).text

    client.delete("/closed", recursive=True)
    eventually(lambda: paths(second, token=operator) == {**public, "/closed": 4}, pause=0.3)
    assert ask(second, "GET", "roost/load?path=/closed/inner", token=operator).status_code == 403
    client.create("/closed")
    eventually(lambda: paths(second, token=operator) == {**public, "/closed": 5}, pause=0.3)

    client.stop()
    second.kill()
    third.kill()
    assert [bool(server["Error"]) for server in load(first, "")["Servers"]] == [False, True, True]
