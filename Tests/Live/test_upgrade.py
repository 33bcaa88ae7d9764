"""Versions after each other: data of an older one, and clusters that are upgraded node by node.

What older versions have written is recorded (recorded.py says how). The rolling upgrades need an
older binary: ROOST_OLD_BIN, which Tools/test takes from a release, and Tools/upgrade-test builds from
an older commit. What concerns the cluster's level needs one that applies level 1 only: 0.5.0.
"""

import json
import os
import re
import subprocess
import tarfile
from pathlib import Path

import pytest

import recorded
from cluster import Node, members, roost
from jute import Session, set_body
from load import consul_connection, get_raw, put
from rolling import Population
from servers import Roost, eventually, http_get
from test_cluster import write_many
from test_long_away import pipelined
from test_rolling import caught_up

pytestmark = pytest.mark.roost_only

# Not for the servers of other tests, which would warn of it.
OLD = os.environ.pop("ROOST_OLD_BIN", None)
needs_old = pytest.mark.skipif(not OLD, reason="no ROOST_OLD_BIN; run Tools/upgrade-test")


def knows_levels(binary):
    known = subprocess.run([binary, "server", "--help"], capture_output=True, text=True, check=False).stdout
    return "--hold-level" in known


IS_LOWER = bool(OLD) and not knows_levels(OLD)
needs_lower = pytest.mark.skipif(not IS_LOWER, reason="no ROOST_OLD_BIN that applies cluster level 1 only")


# MARK: Recorded data

def tool(server, *words, code=0):
    beside = Path(server.binary).with_name("roost-log")
    done = subprocess.run([beside, *map(str, words)], capture_output=True, text=True, timeout=120, check=False)
    assert done.returncode == code, (done.returncode, done.stdout[-2000:], done.stderr[-2000:])
    return done.stdout


def observe_like(expected, server):
    """What this version answers to the same questions."""
    seen = recorded.observe(server, [path for path in expected if path != "znodes"])
    # 0.5.0 lists tokens without their secrets.
    for token, then in zip(seen.get("/v1/acl/tokens", []), expected.get("/v1/acl/tokens", [])):
        if "SecretID" not in then:
            del token["SecretID"]
    return seen


@pytest.mark.parametrize("name", recorded.names())
def test_data_of_an_older_version_is_served_as_it_was(name, tmp_path):
    expected = recorded.unpack(name, tmp_path)
    server = Roost(tmp_path / "server", arguments=recorded.ARGUMENTS, data=tmp_path / "data")
    # Of a copied directory: the state is rebuilt from snapshot and log, by this version's rules,
    # and must come to the digest that the older version's snapshots have.
    tool(server, "verify", "--replay", "--data-dir", server.data)
    try:
        server.start()
        assert observe_like(expected, server) == expected
        assert put(consul_connection(server.http), "new", b"word") == (200, b"true")
        eventually(lambda: metric(server, "roost_cluster_level") == 2, 10, "the level rises")
        write_many(server, 1_100)  # Meanwhile the records at rest are looked through by the new rules.
        server.stop()
        server.start()
        assert http_get(f"{server.http}/v1/kv/new?raw") == (200, b"word")
        assert recorded.observe(server)["znodes"] == expected["znodes"]
        server.stop()
        tool(server, "verify", "--replay", "--data-dir", server.data)
    finally:
        server.discard()


@pytest.mark.parametrize("name", recorded.names("saved.snap"))
def test_what_an_older_version_saved_is_restored_as_it_was(name, tmp_path):
    expected = recorded.unpack(name, tmp_path)
    expected.pop("/v1/catalog/service/db")  # It shows the ID of the node, which is a new one.
    server = Roost(tmp_path / "server", arguments=recorded.ARGUMENTS, data=tmp_path / "restored")
    for words in (["verify", tmp_path / "saved.snap"],
                  ["restore", tmp_path / "saved.snap", "--data-dir", server.data]):
        subprocess.run([server.binary, "snapshot", *map(str, words)], check=True, timeout=60)
    try:
        server.start()
        assert observe_like(expected, server) == expected
    finally:
        server.discard()


# MARK: Node by node

class Versioned(Node):
    """Begins with the older binary."""

    version = OLD
    newer = ()  # arguments that the older one does not know

    def __init__(self, *arguments, **options):
        super().__init__(*arguments, **options)
        # 0.5.0 refuses to start with a variable of this prefix that it does not know.
        self.environment = {k: v for k, v in self.environment.items() if not k.startswith("ROOST_")}

    @property
    def binary(self):
        return self.version or super().binary

    def command(self):
        return [*super().command(), *(() if self.version else self.newer)]


def downgrade(node):
    """Its log, so that the older version reads it."""
    node.version = None
    tool(node, "downgrade", "--data-dir", node.data)


def exchange(cluster, node, version=None):
    """Starts the node with another binary: this version's unless told."""
    node.departing = True
    assert node.stop() == 0, node.log()[-2000:]
    if version and not node.version:
        downgrade(node)
    node.version = version
    node.start()
    node.departing = False
    eventually(lambda: caught_up(cluster, node), 30, f"{node.name} has caught up")


def metric(node, name):
    """None where the node does not answer, or its version does not have it."""
    status, body = http_get(f"{node.http}/v1/agent/metrics?format=prometheus", 5)
    found = status == 200 and re.search(rf"^{name} (\S+)$".encode(), body, re.M)
    return int(float(found[1])) if found else None


def levels(cluster):
    """As each node has it; 0.5.0 knows of none."""
    return [metric(n, "roost_cluster_level") for n in cluster.nodes]


def is_low(cluster):
    """The level has not risen yet; unless the older binary was at this one too."""
    return not IS_LOWER or 2 not in levels(cluster)


def wait_until_risen(cluster):
    eventually(lambda: set(levels(cluster)) == {2}, 20, "the level has risen on every node")


def all_can_rise(cluster):
    return all(m["LevelMax"] == 2 for m in members(cluster.leader()).values())


def compare_states(cluster):
    """At an index that no node has reached yet; an entry brings them there."""
    leader = cluster.leader()
    since = metric(leader, "roost_raft_applied_index")
    assert put(consul_connection(leader.http), "compared", b"%d" % since) == (200, b"true")

    def are_equal():
        found = members(leader).values()
        return len(found) == len(cluster.nodes) and all(m["Data"] == "good" and m["EqualAt"] > since for m in found)
    eventually(are_equal, 30, "all states were compared and are equal")


@needs_old
def test_a_cluster_is_upgraded_node_by_node_under_load(cluster):
    three = cluster(3, kind=Versioned)
    with Population(three.nodes, pinned=three.nodes) as clients:
        clients.work_on()
        for node in [*three.followers(), three.leader()]:
            assert is_low(three)
            exchange(three, node)
            clients.work_on()
        wait_until_risen(three)
        clients.work_on()
    print(clients.report())
    assert not clients.failures()
    compare_states(three)


@needs_old
@pytest.mark.parametrize("role", ["follower", "leader"])
def test_a_node_is_killed_while_the_others_are_upgraded_under_load(cluster, role):
    three = cluster(3, kind=Versioned)
    first, second, leader = *three.followers(), three.leader()
    victim = leader if role == "leader" else second
    others = [n for n in three.nodes if n is not victim]
    with Population(three.nodes, pinned=others, is_leader_lost=victim is leader) as clients:
        clients.work_on()
        exchange(three, first)
        clients.work_on()
        victim.departing = True
        victim.kill()
        clients.work_on()
        victim.start()
        victim.departing = False
        eventually(lambda: caught_up(three, victim), 30, "the killed node has caught up")
        assert is_low(three)
        for node in (second, leader):
            exchange(three, node)
            clients.work_on()
        wait_until_risen(three)
        clients.work_on()
    print(clients.report())
    assert not clients.failures()
    compare_states(three)


def write_past_the_log(node):
    """More than a leader keeps in the log behind its snapshots, and in memory."""
    write_many(node, 11_000)
    session = Session(node.zookeeper, timeout=40000)
    pipelined(session, (("setData", set_body("/many", bytes(1_000_000))) for _ in range(36)), 4)
    session.close()


@needs_lower
def test_an_older_node_is_refilled_by_a_newer_leader_before_the_level_rises(cluster):
    three = cluster(3, kind=Versioned, arguments=["--snapshot-log-megabytes=1"])
    for node in three.followers():
        exchange(three, node)
    away = three.leader()
    assert away.stop() == 0
    write_past_the_log(three.leader())
    assert put(consul_connection(three.leader().http), "last", b"word") == (200, b"true")
    away.start()
    assert get_raw(consul_connection(away.http), "last") == b"word"
    assert metric(away, "roost_snapshot_installed_total") == 1, "it came back by the log alone"
    eventually(lambda: caught_up(three, away), 30, "it has caught up")
    compare_states(three)
    assert is_low(three)
    exchange(three, away)
    wait_until_risen(three)
    compare_states(three)


@needs_lower
def test_the_level_is_held_until_an_operator_raises_it(cluster):
    """So long, a node can go back to the older version."""
    three = cluster(3, kind=Versioned)
    for node in [*three.followers(), three.leader()]:
        node.newer = ["--hold-level=true"]
        exchange(three, node)
    eventually(lambda: all_can_rise(three), 10, "all can apply the next level")
    compare_states(three)
    assert levels(three) == [1, 1, 1]
    back, asked = three.followers()
    exchange(three, back, OLD)
    code, text = roost(asked, "raft", "level", "--raise")
    assert code != 0 and f"cannot apply level 2, or not connected: {back.name}" in text
    exchange(three, back)
    code, text = roost(asked, "raft", "level", "--raise")
    assert code == 0 and "level 2" in text, text
    wait_until_risen(three)
    compare_states(three)


# MARK: Too old for the cluster

class Held(Versioned):
    """Begins with this version, which waits for an operator to raise the level."""

    version = None
    newer = ["--hold-level=true"]


def is_told_so(node):
    return f"the cluster is at level 2, and {node.name} applies levels 1 to 1" in node.log()


@needs_lower
def test_a_node_that_goes_back_too_late_is_told_so(cluster):
    """The level rises while it hangs, so that its own state is still one that the older version knows."""
    three = cluster(3, kind=Held)
    asked, late = three.leader(), three.followers()[0]
    eventually(lambda: all_can_rise(three), 10, "all can apply the next level")
    late.pause()
    code, text = roost(asked, "raft", "level", "--raise")
    assert code == 0, text
    late.kill()
    downgrade(late)
    late.version = OLD
    late.spawn()
    eventually(lambda: is_told_so(late), 20, "it is told why")
    assert put(consul_connection(asked.http), "meanwhile", b"word") == (200, b"true")
    exchange(three, late)
    assert http_get(f"{late.http}/v1/kv/meanwhile?raw&stale") == (200, b"word")
    wait_until_risen(three)
    compare_states(three)


@needs_lower
def test_an_older_node_cannot_join_a_cluster_that_has_risen(cluster, tmp_path):
    one = cluster(1)
    wait_until_risen(one)
    second = Versioned(tmp_path / "n2", "n2", [f"--join={one.leader().peer}"])
    one.joined.append(second)
    second.spawn()
    assert second.process.wait(30) == 2
    assert is_told_so(second), second.log()
    assert put(consul_connection(one.leader().http), "meanwhile", b"word") == (200, b"true")
    assert list(members(one.leader())) == ["n1"]
    second.version = None
    second.start()
    eventually(lambda: caught_up(one, second), 30, "with this version, it joins")


@needs_lower
def test_an_older_version_refuses_a_directory_that_has_risen_and_leaves_it_whole(tmp_path):
    server = Versioned(tmp_path / "n1", "n1", [])
    server.version = None
    try:
        server.start()
        eventually(lambda: metric(server, "roost_cluster_level") == 2, 10, "the level rises")
        assert put(consul_connection(server.http), "kept", b"word") == (200, b"true")
        server.kill()
        server.version = OLD
        server.spawn()
        assert server.process.wait(30) == 2
        assert "format 2 is newer than this version's" in server.log()
        server.version = None
        tool(server, "verify", "--replay", "--data-dir", server.data)
        server.start()
        assert http_get(f"{server.http}/v1/kv/kept?raw") == (200, b"word")
    finally:
        server.discard()


@needs_old
def test_a_state_of_the_older_version_is_backed_up_and_restored_by_this_one(cluster, tmp_path):
    """A node that is upgraded saves what the older one wrote."""
    three = cluster(3, kind=Versioned)
    assert put(consul_connection(three.leader().http), "of", b"before") == (200, b"true")
    node = three.followers()[0]
    exchange(three, node)
    file, data = tmp_path / "saved.snap", tmp_path / "restored/data"
    for words in (["save", file, "--address", node.http], ["verify", file],
                  ["restore", file, "--data-dir", data]):
        subprocess.run([node.binary, "snapshot", *map(str, words)], check=True, timeout=60)
    again = Roost(tmp_path / "restored", data=data)
    try:
        again.start()
        assert http_get(f"{again.http}/v1/kv/of?raw") == (200, b"before")
    finally:
        again.discard()
