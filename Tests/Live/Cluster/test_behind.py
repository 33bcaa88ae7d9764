"""A member with an older disk, one that gets no more entries, and a leader whose disk is full."""

import shutil
import subprocess

import pytest

from harness.cluster import Cluster, roost
from harness.jute import Closed, Session
from harness.load import consul_connection
from harness.servers import http_get, zookeeper_serves
from harness.common.disk_full import take_every_block
from harness.waiting import eventually
from harness.common.behind import LARGE, write

pytestmark = pytest.mark.roost_only


@pytest.fixture
def cluster(tmp_path):
    cluster = Cluster(tmp_path)
    yield cluster
    print(cluster.log())
    cluster.discard()


def stale(node, key):
    return http_get(f"{node.http}/v1/kv/{key}?raw&stale")[1]


def is_ready(node, check=""):
    return http_get(f"{node.http}/readyz{check}")[0] == 200


def lead(cluster, node):
    def leads():
        roost(node, "raft", "transfer", node.name)
        return cluster.leader() is node

    eventually(leads, what=f"{node.name} as the leader")


def copy_directory(node):
    copy = node.data.with_name("copy")
    node.stop()
    subprocess.run(["cp", "-a", "--sparse=always", node.data, copy], check=True)
    node.start()
    return copy


def restore_directory(node, copy):
    """As Recovery.md says of a volume that was rolled back."""
    node.kill()
    shutil.rmtree(node.data)
    copy.rename(node.data)
    (node.data / "wal/trust").unlink()
    (node.data / "state/suspect").touch()


def test_a_member_with_an_older_disk_is_refilled_and_counts_again(cluster):
    leader = cluster.start().leader()
    restored, other = cluster.followers()
    copy = copy_directory(restored)
    assert write(leader, "colour", b"green") == 200
    eventually(lambda: stale(restored, "colour") == b"green")
    restore_directory(restored, copy)
    restored.start()
    eventually(lambda: stale(restored, "colour") == b"green" and is_ready(restored))
    assert "the log lacks acknowledged entries" in restored.log()
    assert "a member has lost entries" in leader.log()
    assert not (restored.data / "forgotten").exists()
    other.kill()
    assert write(leader, "colour", b"blue") == 200


def test_an_older_disk_and_a_lagging_member_do_not_outvote_the_only_copy(cluster):
    leader = cluster.start().leader()
    restored, lagging = cluster.followers()
    copy = copy_directory(restored)
    lagging.kill()
    assert write(leader, "colour", b"green") == 200
    restore_directory(restored, copy)
    eventually(lambda: leader.leader() == "", what="the leader's resignation")
    restored.spawn()
    lagging.spawn()
    for node in cluster.nodes:
        eventually(lambda node=node: stale(node, "colour") == b"green", what=f"the value on {node.name}")


def test_the_last_holder_of_a_lost_write_says_so_and_keeps_it(cluster):
    holder = cluster.start().leader()
    restored, lagging = cluster.followers()
    copy = copy_directory(restored)
    lagging.kill()
    # The second write stores that the first is committed.
    assert write(holder, "colour", b"green") == write(holder, "shape", b"round") == 200
    holder.kill()
    restore_directory(restored, copy)
    restored.spawn()
    lagging.spawn()
    eventually(lambda: is_ready(restored) and write(lagging, "size", b"large") == 200, 60, "a new leader")

    def is_named():
        return f"{holder.name} has writes that the cluster has lost" in roost(lagging, "status", "--no-rates")[1]

    for _ in range(2):
        holder.spawn()
        eventually(lambda: "writes that the cluster has lost" in str(http_get(f"{holder.http}/readyz?verbose")[1]), 60)
        eventually(is_named, 60, "the holder's problem")
        assert roost(lagging, "raft", "refill", holder.name)[0] != 0
        holder.kill()
    assert "the log lacks acknowledged entries" not in holder.log()


def on_small_disks(nodes, memory_disk, mebibytes):
    disks = [memory_disk(mebibytes) for _ in nodes]
    for node, disk in zip(nodes, disks, strict=True):
        node.data = disk / "data"
    return disks


def test_a_leader_with_a_full_disk_hands_over_and_then_sends_its_clients_away(cluster, memory_disk):
    full, other, _ = cluster.nodes
    [disk] = on_small_disks([full], memory_disk, mebibytes=192)
    lead(cluster.start(), full)
    waiting = Session(full.zookeeper, timeout=40000)
    take_every_block(disk)
    eventually(lambda: write(other, "large", LARGE) == 200 and cluster.leader() is not full, 60, "another leader")
    assert "transferring leadership to a voter with space" in full.log()
    Session(other.zookeeper).close()

    def is_behind():
        assert write(other, "large", LARGE) == 200
        return not is_ready(full, "/caught-up")

    eventually(is_behind, 60, "a follower that knows that it is behind", pause=0.05)
    with pytest.raises(Closed):
        waiting.read(10)
    assert not zookeeper_serves(full.zookeeper)

    (disk / "ballast").unlink()
    eventually(lambda: is_ready(full) and zookeeper_serves(full.zookeeper), 60, "a follower that has caught up")


def test_with_all_disks_full_the_leader_stays_and_deletes_go_on(cluster, memory_disk):
    disks = on_small_disks(cluster.nodes, memory_disk, mebibytes=64)
    leader = cluster.start().leader()
    for number in range(30):
        assert write(leader, f"small/{number}") == 200
    for disk in disks:
        take_every_block(disk)
    # The disks do not fill at the same write, so leadership may move while two have space.
    statuses = []

    def stays_refused():
        statuses.append(write(leader, "large", LARGE))
        return len(statuses) >= 30 and 200 not in statuses[-30:]

    eventually(stays_refused, 60, "refusals", pause=0.05)
    leader = cluster.leader()
    changes = leader.log().count("leadership changed")
    keys = iter(range(30))

    def are_all_deleted():
        number = next(keys, None)
        if number is not None:
            connection = consul_connection(leader.http)
            connection.request("DELETE", f"/v1/kv/small/{number}")
            assert connection.getresponse().status == 200
            connection.close()
        return number is None

    # Three seconds, in which a leader could hand over twice.
    eventually(are_all_deleted, pause=0.1)
    assert leader.log().count("leadership changed") == changes
