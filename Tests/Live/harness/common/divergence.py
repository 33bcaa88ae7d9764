"""Members whose state differs from the others'."""

import json
import time
from collections.abc import Callable

from harness.cluster import Cluster, Node, members
from harness.jute import Session, set_body
from harness.load import consul_connection, put
from harness.servers import http_get
from harness.state_files import forge_value
from harness.waiting import eventually

GOOD = b"the-value-that-is-everybodys"
WRONG = b"the-value-of-a-broken-disk!!"


def spoil(node: Node) -> None:
    """A closed state without sums gets new ones."""
    assert node.stop() == 0
    forge_value(node, GOOD, WRONG)
    (node.data / "state/sums").unlink()
    node.start()
    assert get_stale(node, "spoilt") == WRONG


def get_stale(node: Node, key: str) -> bytes:
    status, body = http_get(f"{node.http}/v1/kv/{key}?raw&stale", 5)
    return body if status == 200 else b"%d: " % (status or 0) + bytes(body)


def write_many(node: Node, count: int, value: bytes = b"x" * 500) -> None:
    """Pipelined, so that the walk over the records comes by everywhere."""
    session = Session(node.zookeeper)
    name = f"/many-{time.monotonic_ns()}"
    session.create(name, b"")
    for _ in range(0, count, 100):
        sent = [session.send("setData", set_body(name, value)) for _ in range(100)]
        for xid in sent:
            assert session.reply(xid).err == 0
    session.close()


def fill(cluster: Cluster) -> None:
    leader = cluster.leader()
    assert put(consul_connection(leader.http), "spoilt", GOOD) == (200, b"true")
    for node in cluster.nodes:
        eventually(lambda node=node: get_stale(node, "spoilt") == GOOD, 10, "every node has it")


def is_level(cluster: Cluster, index: Callable[[dict], int]) -> bool:
    """Whether every member's state was compared at or behind an index, and is good."""
    known = members(cluster.leader())
    return bool(known) and all(m["Data"] == "good" and m["EqualAt"] >= index(known) for m in known.values())


def wait_until_level(cluster: Cluster) -> None:
    leader = cluster.leader()
    last = json.loads(http_get(f"{leader.http}/v1/roost/members")[1])["LastIndex"]
    eventually(lambda: is_level(cluster, lambda _: last), 20, f"all states are equal at {last}: {members(leader)}")
