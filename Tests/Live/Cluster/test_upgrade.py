"""Versions after each other: data of an older one, and clusters that are upgraded node by node.

What older versions have written is recorded (recorded.py says how). The rolling upgrades need older
binaries (releases.py), and are skipped without them.
"""

import math
import subprocess
from pathlib import Path

import pytest
import requests

from harness import recorded
from harness.cluster import expecting, joining, listing, make_leader, roost
from harness.jute import Session, acl, set_body
from harness.load import consul_connection, get_raw, put
from harness.recorded_clusters import differences, without_sessions
from harness.releases import (
    NEWEST_LEVEL,
    Held,
    cases,
    compare_states,
    each_release,
    exchange,
    level,
    levels,
    metric,
    tool,
    wait_for_level,
    wait_until_all_can_rise,
    wait_until_risen,
    without_seals,
)
from harness.rolling import Population
from harness.servers import Roost, http_get
from harness.common.addresses import move_at_once
from harness.common.agent import Agent
from harness.common.audit import ROOT, ask
from harness.common.cluster import write_many
from harness.common.long_away import pipelined
from harness.common.rolling import caught_up
from harness.common.roost_log import fingerprint
from harness.waiting import eventually, throughout

pytestmark = pytest.mark.roost_only


# MARK: Recorded data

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
    # --replay rebuilds the state from snapshot and log, by this version's rules,
    # and must come to the digest that the older version's snapshots have.
    tool(server, "verify", "--replay", "--data-dir", server.data)
    try:
        server.start()
        assert level(server) >= 12, "it serves below the window"
        assert observe_like(expected, server) == expected
        assert put(consul_connection(server.http), "new", b"word") == (200, b"true")
        eventually(lambda: level(server) == NEWEST_LEVEL, 10, "the level rises")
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
    expected = without_sessions(recorded.unpack(name, tmp_path))
    expected.pop("/v1/catalog/service/db")  # It shows the ID of the node, which is a new one.
    server = Roost(tmp_path / "server", arguments=recorded.ARGUMENTS, data=tmp_path / "restored")
    for words in (["verify", tmp_path / "saved.snap"],
                  ["restore", tmp_path / "saved.snap", "--data-dir", server.data]):
        subprocess.run([server.binary, "snapshot", *map(str, words)], check=True, timeout=60)
    try:
        server.start()
        assert differences(observe_like(expected, server), expected, restored_before=math.inf) == []
    finally:
        server.discard()


@pytest.mark.parametrize("command", [["server"], ["config", "check"]], ids=" ".join)
def test_a_level_below_the_window_cannot_be_held(tmp_path, command):
    """Whoever holds it wants to be able to go back, so the directory must stay as it is."""
    recorded.unpack("0.5.0", tmp_path)
    server = Roost(tmp_path / "server", arguments=["--hold-level=true"], data=tmp_path / "data")
    before = fingerprint(server)
    done = subprocess.run([server.binary, *command, *server.command()[2:]], capture_output=True, text=True,
                          timeout=60, check=False)
    said = " ".join((done.stdout + done.stderr).split())
    assert done.returncode != 0 and "the data is at level 1," in said and "without --hold-level" in said, said
    after = fingerprint(server)
    assert [path for path in before if after.get(path) != before[path] and "lock" not in path.name] == []


# MARK: Node by node

def start_old(plan, release, flags=listing, is_restored=False, **options):
    """Three nodes of the release, at its level, with the key "of" in them."""
    three = plan(kind=release.node, flags=flags, **options)
    if is_restored:
        lost, file = start_old(plan, release), three.directory / "saved.snap"
        release.run("snapshot", "save", file, "--address", lost.leader().http)
        lost.discard()
        at_once = ["--no-lock-delay"] if release.level >= 14 else []
        release.run("snapshot", "restore", file, "--data-dir", three.nodes[0].data, *at_once)
    three.start()
    if not is_restored:
        assert put(consul_connection(three.leader().http), "of", b"before") == (200, b"true")
    wait_for_level(three, release.level)
    return three


@pytest.mark.timed
@pytest.mark.parametrize(("release", "flags", "is_restored"), [
    *cases(listing, False, name="cluster"),
    *cases(joining, False, name="join", usual=()),
    *cases(expecting, False, name="bootstrap-expect"),
    *cases(joining, True, name="restore"),
])
def test_a_cluster_is_upgraded_node_by_node_under_load(plan, release, flags, is_restored):
    """Afterwards its members are like those of a new cluster: all of them may move at once."""
    three = start_old(plan, release, flags, is_restored)
    with Population(three.nodes, pinned=three.nodes) as clients:
        clients.work_on()
        for node in [*three.followers(), three.leader()]:
            assert levels(three) == {release.level}
            exchange(three, node)
            clients.work_on()
        wait_until_risen(three)
        clients.work_on()
    print(clients.report())
    assert not clients.failures()
    compare_states(three)
    move_at_once(three, three.nodes)
    assert {get_raw(consul_connection(n.http), "of") for n in three.nodes} == {b"before"}


@pytest.mark.timed
@pytest.mark.parametrize(("release", "role"), [*cases("follower", name="follower", usual=()),
                                               *cases("leader", name="leader")])
def test_a_node_is_killed_while_the_others_are_upgraded_under_load(plan, release, role):
    three = start_old(plan, release)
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
        assert levels(three) == {release.level}
        for node in (second, leader):
            exchange(three, node)
            clients.work_on()
        wait_until_risen(three)
        clients.work_on()
    print(clients.report())
    assert not clients.failures()
    compare_states(three)


@each_release()
@pytest.mark.parametrize("is_upgraded", [False, True], ids=["older", "newer"])
def test_a_member_is_wiped_during_the_upgrade_and_agents_of_both_versions_go_on(plan, release, request, is_upgraded):
    """It returns with the version that the leader does not have."""
    three = start_old(plan, release)
    agents = [Agent(three.directory / name, three.nodes, name) for name in ("older", "newer")]
    agents[1].binary = Roost.binary.fget(three.nodes[0])
    for agent in agents:
        request.addfinalizer(agent.discard)
        agent.start()
    written = []

    def write():
        for agent in agents:
            key = f"step/{len(written)}"
            eventually(lambda agent=agent, key=key: put(consul_connection(agent.http), key, b"x") == (200, b"true"), 30)
            written.append(key)

    first, wiped, last = *three.followers(), three.leader()
    exchange(three, first)
    make_leader(last if is_upgraded else first)
    write()
    wiped.wipe()
    write()
    wiped.release = None if is_upgraded else release
    wiped.start()
    eventually(lambda: caught_up(three, wiped), 60, "the wiped member votes again")
    for node in (wiped, last):
        write()
        exchange(three, node)
    wait_until_risen(three)
    write()
    compare_states(three)
    for agent in agents:
        assert {get_raw(consul_connection(agent.http), key) for key in written} == {b"x"}
        eventually(agent.serves, 30, f"the {agent.name} agent is healthy")


def write_past_the_log(node):
    """More than a leader keeps in the log behind its snapshots, and in memory."""
    write_many(node, 11_000)
    session = Session(node.zookeeper, timeout=40000)
    pipelined(session, (("setData", set_body("/many", bytes(1_000_000))) for _ in range(36)), 4)
    session.close()


@each_release(usual=())
def test_an_older_node_is_refilled_by_a_newer_leader_before_the_level_rises(plan, release):
    three = start_old(plan, release, arguments=["--snapshot-log-megabytes=1"])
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
    assert levels(three) == {release.level}
    exchange(three, away)
    wait_until_risen(three)
    compare_states(three)


@each_release()
def test_the_level_is_held_until_an_operator_raises_it(plan, release):
    """So long, a node can go back to the older version."""
    release.require_lower_level()
    three = start_old(plan, release)
    for node in [*three.followers(), three.leader()]:
        node.newer = Held.newer
        exchange(three, node)
    wait_until_all_can_rise(three)
    compare_states(three)
    assert levels(three) == {release.level}
    back, asked = three.followers()
    exchange(three, back, release)
    code, text = roost(asked, "raft", "level", "--raise")
    assert code != 0 and f"cannot apply level {release.level + 1}, or not connected: {back.name}" in text
    exchange(three, back)
    for number in range(release.level + 1, NEWEST_LEVEL + 1):
        code, text = roost(asked, "raft", "level", "--raise")
        assert code == 0 and f"level {number}" in text, text
        wait_for_level(three, number)
    wait_until_risen(three)
    compare_states(three)


@pytest.mark.timed
@each_release(usual=())
def test_a_held_cluster_goes_back_and_forth_under_load(plan, release):
    three = start_old(plan, release)
    with Population(three.nodes, pinned=three.nodes) as clients:
        for version, arguments in [(None, Held.newer), (release, ()), (None, ())]:
            for node in [*three.followers(), three.leader()]:
                clients.work_on()
                assert levels(three) == {release.level}
                node.newer = arguments
                exchange(three, node, version)
        wait_until_risen(three)
        clients.work_on()
    print(clients.report())
    assert not clients.failures()
    compare_states(three)


@each_release()
def test_a_state_of_the_older_version_is_backed_up_and_restored_by_this_one(plan, release, tmp_path):
    """A node that is upgraded saves what the older one wrote."""
    three = start_old(plan, release)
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


@each_release()
def test_a_restore_during_the_upgrade_stops_no_member_and_endangers_no_holder(plan, release, launch):
    """The first step of a snapshot above the level was proposed, and the older members could not decode it."""
    release.require_lower_level()
    three = start_old(plan, release)
    node = three.followers()[0]
    exchange(three, node)
    of_consul = (Path(__file__).parents[1] / "Recorded/consul/1.8.7.snap").read_bytes()
    for data in (of_consul, requests.get(f"{launch().http}/v1/snapshot", timeout=60).content):
        reply = requests.put(f"{node.http}/v1/snapshot", data, timeout=60)
        assert reply.status_code == 400 and "upgrade all servers first" in reply.text
    own = requests.get(f"{node.http}/v1/snapshot", timeout=60).content
    holder = Session(node.zookeeper, timeout=40_000)
    holder.create("/held", flags=1)
    if release.level < 13:
        assert "a second holder" in requests.put(f"{node.http}/v1/snapshot", own, timeout=60).text
    assert requests.put(f"{node.http}/v1/snapshot?no-lock-delay", own, timeout=60).ok
    for member in three.nodes:
        assert put(consul_connection(member.http), "of", b"after") == (200, b"true")


@each_release()
def test_a_held_level_refuses_a_restore_that_would_show_closed_data(plan, release, launch, tmp_path):
    if release.level != 14:
        pytest.skip(f"{release.name} applies level {release.level}, which takes the lists that the server stages")
    one = plan(1, kind=lambda *arguments: Held(*arguments, release=release)).start()
    [node] = one.nodes
    wait_for_level(one, release.level)
    file = tmp_path / "saved.snap"
    client = Session(node.zookeeper)
    client.create("/db", b"password", acls=[acl(31, "digest", "db:hash")])
    file.write_bytes(ask(node, "GET", "/v1/snapshot").content)
    client.delete("/db")
    client.create("/db", b"see the vault", acls=[acl(1, "world", "anyone"), acl(31, "digest", "db:hash")])
    # A server that knows no dry run must not take one for a restore.
    words = ["snapshot", "restore", file, "--dry-run", "--address", node.http]
    said = subprocess.run([launch().binary, *words], capture_output=True, text=True, check=True)
    assert "cannot tell" in said.stderr
    words = [said.args[0], "snapshot", "restore", file, "--yes", "--lists", "snapshot", "--address", node.http]
    assert "too old for --lists" in subprocess.run(words, capture_output=True, text=True, check=False).stderr
    assert node.stop() == 0
    node.release = None
    node.start()
    assert Session(node.zookeeper).get("/db")[0] == b"see the vault"
    reply = ask(node, "PUT", "/v1/snapshot", data=file.read_bytes())
    assert reply.status_code == 400 and "grant more: /db" in reply.text


@each_release(usual=without_seals())
def test_a_held_level_refuses_a_second_restore_that_could_undo_a_revocation(plan, release):
    if release.level >= 14:
        pytest.skip(f"{release.name} applies level 14, which remembers what a restore removes")
    acls = ["--acl-enabled=true", f"--acl-initial-management-token={ROOT}"]
    one = plan(1, kind=lambda *arguments: Held(*arguments, release=release), arguments=acls).start()
    [node] = one.nodes
    wait_for_level(one, release.level)
    assert node.stop() == 0
    node.release = None
    node.start()
    saved = ask(node, "GET", "/v1/snapshot").content
    assert ask(node, "PUT", "/v1/snapshot", data=saved).ok
    assert "cannot tell which revocations" in ask(node, "PUT", "/v1/snapshot", data=saved).text
    assert ask(node, "PUT", "/v1/snapshot?revive-tokens", data=saved).ok


@each_release()
@pytest.mark.parametrize("remedy", [["level", "--raise"], ["remove", "n4"], None], ids=["raise", "remove", "upgrade"])
def test_a_member_that_may_return_holds_the_level(cluster, release, remedy):
    release.require_lower_level()
    servers = cluster(4, kind=release.node)
    *staying, away = servers.nodes
    eventually(lambda: all(node.is_ready() for node in servers.nodes), 30, "all are ready")
    assert roost(away, "leave")[0] == 0
    away.process.wait(60)
    servers.nodes = staying
    servers.joined.append(away)
    for node in staying:
        exchange(servers, node)
    wait_until_all_can_rise(servers)
    restarted = servers.followers()[0]
    exchange(servers, restarted)
    eventually(lambda: "older version: n4" in " ".join(roost(restarted, "status")[1].split()), 20, "status names it")
    throughout(lambda: levels(servers) <= {release.level, None}, 2, "the level stays")
    if remedy:
        assert roost(staying[0], "raft", *remedy)[0] == 0
    else:
        away.release = None
        away.start()
    eventually(lambda: (level(staying[0]) or 0) > release.level, 30, "the level rises")
