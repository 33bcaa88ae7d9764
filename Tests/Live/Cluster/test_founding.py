"""Mistakes that must not begin a second or an empty cluster."""

import base64
import os
import shutil
import subprocess

import pytest
import requests

from harness.certificates import Authority, arguments
from harness.cluster import Cluster, Node, expecting, joining, listing, roost
from harness.own_network import own_network
from harness.servers import http_get
from harness.common.cluster import put_anywhere
from harness.waiting import eventually, throughout

pytestmark = pytest.mark.roost_only

ONLY_ONE = "only one server may bring data"


@pytest.fixture
def source(cluster):
    """A single server with a key."""
    [node] = cluster(1, flags=lambda *_: []).nodes
    put_anywhere([node], "kept", b"x")
    return node


def bring_data(source, nodes, how="restored"):
    """Stops the source, and gives these servers its data."""
    file = source.directory / "file.snap"
    assert roost(source, "snapshot", "save", file)[0] == 0 and source.stop() == 0
    for node in nodes:
        if how == "copied":
            shutil.copytree(source.data, node.data)
        else:
            subprocess.run([node.binary, "snapshot", "restore", file, "--data-dir", node.data, "--name", node.name],
                           check=True, capture_output=True, timeout=60)


def only_one_expects(node, nodes):
    return ["--bootstrap-expect=3"] if node is nodes[1] else [f"--retry-join={nodes[1].peer}"]


def joining_each_other(node, nodes):
    return [f"--join={nodes[node is nodes[0]].peer}"]


@pytest.mark.parametrize("flags", [listing, expecting, only_one_expects, joining_each_other])
def test_a_restored_server_keeps_its_settings_and_serves_with_a_majority(plan, source, flags):
    three = plan(flags=flags)
    first, restored, third = three.nodes
    bring_data(source, [restored])
    restored.spawn()
    restored.wait_for_log("has the data, and serves once")
    assert not restored.is_ready()
    assert first.start().index("kept") and third.start().index("kept")
    three.wait_for_voters(*three.nodes)
    assert "setting ignored" not in restored.log()


def test_a_restored_server_takes_no_write_until_another_votes(plan, source):
    """It acknowledged writes as the only voter. An observer joins at once, and never votes."""
    three = plan(flags=expecting)
    restored, observer, voter = three.nodes
    bring_data(source, [restored])
    observer.arguments.append("--observer=true")
    for node in restored, observer:
        node.spawn()
    observer.wait_for_log("joined the cluster")
    restored.kill()
    restored.spawn()
    eventually(lambda: "until 2 servers vote" in str(http_get(f"{restored.http}/readyz")[1]), 30)
    eventually(observer.leader, 30)
    assert requests.put(f"{observer.http}/v1/kv/early", timeout=30).status_code == 500
    with pytest.raises(requests.Timeout):
        requests.put(f"{restored.http}/v1/kv/held", timeout=1)
    voter.start()
    put_anywhere([restored], "late", b"x")
    eventually(restored.is_ready, 30)


@pytest.mark.parametrize("how", ["restored", "copied"])
def test_of_two_servers_that_were_given_the_data_neither_serves(plan, source, how):
    three = plan(flags=expecting)
    kept = three.nodes[1]
    others = [node for node in three.nodes if node is not kept]
    bring_data(source, three.nodes[1:], how)
    for node in three.nodes[1:]:
        node.spawn()
    for node in three.nodes[1:]:
        node.wait_for_log(ONLY_ONE)
        assert not node.is_ready()
    for node in others:
        node.discard()
        shutil.rmtree(node.data, ignore_errors=True)
    three.start(others)
    assert all(node.index("kept") for node in others)
    three.wait_for_voters(*three.nodes)


def test_a_server_that_waited_for_restored_data_founds_no_empty_cluster(plan, source):
    five = plan(5, flags=listing)
    restored, second, *rest = five.nodes
    bring_data(source, [restored])
    for node in restored, second:
        node.spawn()
    restored.wait_for_log("found 2.")
    second.kill()
    restored.wipe()
    for node in five.nodes:
        node.spawn()
    for node in rest:
        node.wait_for_log("n2 waits for n1")
    assert "cluster bootstrapped" not in five.log()


class OnAllAddresses(Node):
    def command(self):
        return [word.replace("--bind=127.0.0.1", "--bind=0.0.0.0") for word in super().command()]


@pytest.mark.parametrize("alone", [[], ["--bootstrap-expect=1"]], ids=["no setting", "one expected"])
def test_a_single_server_on_a_network_grows_once_its_settings_name_another(tmp_path, alone):
    with own_network():
        two = Cluster(tmp_path, 2, ["--advertise=127.0.0.1"], kind=OnAllAddresses, flags=joining)
        first, second = two.nodes
        plain = list(first.arguments)
        try:
            first.arguments = plain + alone
            put_anywhere([first.start()], "kept", b"x")
            second.spawn()
            for node in two.nodes:
                node.wait_for_log("n1 admits no member")
            eventually(lambda: b"servers-refused" in http_get(f"{first.http}/v1/roost/overview")[1], 30)
            first.stop()
            first.arguments = [*plain, f"--join={second.peer}"]
            first.start()
            eventually(lambda: second.index("kept"), 30)
            first.stop()
            first.arguments = plain + alone
            first.spawn()
            assert first.process.wait(60) > 0 and "if it lost its data; give it --join" in first.log()
        finally:
            two.discard()


def test_a_server_reports_another_cluster_at_an_address_of_its_settings(cluster, source):
    [node] = cluster(1, flags=lambda *_: []).nodes
    node.stop()
    node.arguments = [f"--join={source.peer}"]
    node.start()
    eventually(lambda: "lead to another cluster" in roost(node, "status")[1])
    eventually(lambda: foreign_servers(node) == 1)


def foreign_servers(node):
    lines = http_get(f"{node.http}/v1/agent/metrics?format=prometheus", 20)[1].splitlines()
    return next(int(line.split()[1]) for line in lines if line.startswith(b"roost_cluster_foreign_servers"))


@pytest.mark.parametrize("difference, reason", [
    ("key", "delete keyring.json"), ("CA", "another key or CA"), ("datacenter", "check --datacenter")])
def test_new_servers_found_no_cluster_beside_one_that_they_cannot_join(plan, tmp_path, difference, reason):
    old, new = plan(1), plan(2, flags=lambda node, nodes: [])
    for name, group in ("old", old), ("new", new):
        key = base64.b64encode(os.urandom(32)).decode()
        authority = difference == "CA" and Authority(tmp_path / name)
        for node in group.nodes:
            if authority:
                node.arguments += ["--peer-tls=require", *arguments(authority.node(node.name), authority)]
            else:
                node.arguments.append(f"--peer-key={key}" if difference == "key" else f"--datacenter={name}")
    old.start()
    for node in new.nodes:
        node.arguments += ["--bootstrap-expect=2", "--retry-join=" + ",".join(n.peer for n in old.nodes + new.nodes)]
        node.spawn()
    for node in new.nodes:
        node.wait_for_log(reason)
    throughout(lambda: "cluster bootstrapped" not in new.log(), 2, "they wait")
    old.discard()
    new.wait_for_voters(*new.nodes)


@pytest.mark.parametrize("file", ["raft/raft.db", "version-2/log.1"])
def test_no_empty_cluster_is_founded_beside_data_that_is_not_imported(plan, source, file):
    [single], two = plan(1).nodes, plan(2, flags=expecting)
    for node in (single, *two.nodes):
        (node.data / file).parent.mkdir(parents=True)
        (node.data / file).touch()
        node.spawn()
    assert single.process.wait(30) == 4 and "roost import" in single.log()
    for node in two.nodes:
        node.wait_for_log("looking for the cluster")
    throughout(lambda: "cluster bootstrapped" not in two.log(), 2, "they wait")
    two.discard()
    joining = two.nodes[1]
    joining.arguments = [f"--join={source.peer}"]
    assert joining.start().index("kept")


def test_a_member_starts_under_a_new_name_but_not_under_that_of_another(cluster):
    three = cluster(flags=expecting)
    third = three.nodes[2]
    put_anywhere(three.nodes, "kept", b"x")
    third.stop()
    third.name = "n2"
    third.spawn()
    assert third.process.wait(30) == 4
    # Without a state, only the log tells the level.
    shutil.rmtree(third.data / "state")
    third.name = "7be04d55"
    assert third.start().index("kept")
    names = {"n1", "n2", "7be04d55"}
    for node in three.nodes:
        eventually(lambda n=node: listed_names(n) == (names, names, names))
    third.kill()
    failing = f"{three.leader().http}/v1/health/state/critical"
    eventually(lambda: [check["Node"] for check in requests.get(failing, timeout=20).json()] == ["7be04d55"], 40)


def listed_names(node):
    """Of the voters, the members and the catalog's nodes."""
    def get(path):
        return requests.get(f"{node.http}/v1/{path}?stale", timeout=20).json()
    return ({server["Node"] for server in get("operator/raft/configuration")["Servers"] if server["Voter"]},
            {member["Name"] for member in get("agent/members")},
            {row["Node"] for row in get("catalog/nodes")})


@pytest.mark.parametrize("flags", [[], ["--node-id", "11111111-2222-4333-8444-555555555555"]])
def test_a_single_server_is_renamed_with_its_catalog_node(tmp_path, flags):
    node = Node(tmp_path, "3f2a9c1b", flags)
    try:
        for name in ("3f2a9c1b", "7be04d55", "3f2a9c1b"):
            node.name = name
            node.start()
            eventually(lambda: listed_names(node) == ({node.name},) * 3)
            assert node.stop() == 0
    finally:
        node.discard()


def test_a_name_that_was_taken_meanwhile_stays_with_its_member(cluster):
    three = cluster(flags=expecting)
    first, _, third = three.nodes
    third.stop()
    fourth = three.add("n4", [f"--join={first.peer}"]).start()
    third.name = "n4"
    third.spawn()
    third.wait_for_log("the leader does not record this node's name")
    eventually(lambda: http_get(f"{third.http}/readyz")[0] == 200)
    assert requests.put(f"{third.http}/v1/agent/leave", timeout=30).ok
    assert listed_names(three.leader())[0] == {"n1", "n2", "n4"}
    servers = requests.get(f"{first.http}/v1/catalog/service/consul", timeout=20).json()
    assert [row["ServicePort"] for row in servers if row["Node"] == "n4"] == [fourth.ports["peer"]]


def test_a_certificate_for_one_name_prevents_a_rename(plan, tmp_path):
    authority, two = Authority(tmp_path / "authority"), plan(2, flags=expecting)
    for node in two.nodes:
        node.arguments += ["--peer-tls=require", *arguments(authority.node(node.name), authority)]
    second = two.start().nodes[1]
    second.stop()
    second.name = "other"
    assert "this directory is member n2" in second.start().log()
    put_anywhere([second], "kept", b"x")
    assert listed_names(second)[0] == {"n1", "n2"}
    second.stop()
    second.arguments += arguments(authority.node("other"), authority)
    second.spawn()
    assert second.process.wait(30) == 4 and "belongs to node n2, not other" in second.log()
