"""Migrating.md's two programs as they are written, from the real servers where they are set up, and
else from another Roost."""

import re
import subprocess
import sys
from pathlib import Path

import pytest
import requests
from kazoo.client import KazooClient
from kazoo.security import make_acl, make_digest_acl

from cluster import Node
from servers import REPOSITORY, Roost, ZooKeeper, eventually

TEXT = REPOSITORY / "Sources/RoostServer/Docs.docc/Migrating.md"


def run(number: int, directory: Path, *arguments: str) -> str:
    program = re.findall(r"^```python\n(.*?)^```$", TEXT.read_text(), re.DOTALL | re.MULTILINE)
    path = directory / "program.py"
    path.write_text(program[number])
    done = subprocess.run([sys.executable, path, *arguments], capture_output=True, text=True,
                          timeout=60, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def test_znodes_and_their_acls_move(launch, tmp_path):
    old, new = launch("zookeeper"), launch("zookeeper")
    client = KazooClient(hosts=old.zookeeper)
    client.start()
    acls = [make_acl("world", "anyone", read=True, write=True, admin=True, create=True),
            make_digest_acl("bob", "secret", all=True)]
    client.create("/app", b"", acl=acls)
    for number in range(200):
        client.create(f"/app/é{number}/x", bytes([number]) * number, makepath=True)
    client.create("/app/here", b"", ephemeral=True)
    assert run(0, tmp_path, old.zookeeper, new.zookeeper) == "402 znodes are equal\n"
    client.set("/app/é7/x", b"changed since")
    assert run(0, tmp_path, old.zookeeper, new.zookeeper) == "402 znodes are equal\n"
    client.stop()
    other = KazooClient(hosts=new.zookeeper)
    other.start()
    assert other.get("/app/é7/x")[0] == b"changed since"
    assert other.get("/app/é199/x")[0] == bytes([199]) * 199
    assert [a.id.scheme for a in other.get_acls("/app")[0]] == ["world", "digest"]
    assert other.exists("/app/here") is None
    other.stop()


def test_keys_and_their_flags_move(launch, tmp_path):
    old, new = launch("http"), launch("http")
    for number in range(100):
        url = f"{old.http}/v1/kv/app/a b%25{number}?flags={number << 40}"
        assert requests.put(url, data=bytes([number]) * number, timeout=10).text == "true"
    assert run(1, tmp_path, old.http, new.http) == "100 keys are equal\n"
    moved = requests.get(f"{new.http}/v1/kv/?recurse", timeout=10).json()
    kept = requests.get(f"{old.http}/v1/kv/?recurse", timeout=10).json()
    assert [(k["Key"], k["Flags"], k["Value"]) for k in moved] == [
        (k["Key"], k["Flags"], k["Value"]) for k in kept]


LAST_SEEN = 0x500000007


def test_a_running_client_goes_on_with_a_cluster_that_begins_above_its_last_zxid(launch, tmp_path):
    """Its new server was refused by the client's side of the handshake for ever."""
    old = launch(arguments=[f"--first-index={LAST_SEEN}"])
    client = KazooClient(hosts=old.zookeeper)
    client.start()
    client.create("/app", b"old")
    assert client.exists("/app").czxid > LAST_SEEN
    old.kill()
    old.data = tmp_path / "new"  # The new cluster, at the same address.
    old.arguments = [f"--first-index={LAST_SEEN + 2**32}"]
    old.start()
    eventually(lambda: client.connected, 60, "it has connected")
    assert client.retry(client.create, "/app", b"new") == "/app"
    assert client.exists("/app").czxid > LAST_SEEN + 2**32
    client.stop()
    server = old
    server.stop()
    server.start()
    assert requests.put(f"{server.http}/v1/kv/after", data=b"1", timeout=10).text == "true"
    assert requests.get(f"{server.http}/v1/kv/after", timeout=10).json()[0]["ModifyIndex"] > LAST_SEEN + 2**32
    done = subprocess.run([Path(server.binary).with_name("roost-log"), "verify", "--replay", server.data],
                          capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    assert "compared 1 states" in done.stdout, done.stdout


@pytest.mark.skipif(not (ZooKeeper.root / "usr/share/java/zookeeper.jar").exists(), reason="needs Tools/develop/peers setup")
@pytest.mark.long
def test_a_running_client_of_the_real_zookeeper_goes_on(tmp_path):
    old = ZooKeeper(tmp_path / "old")
    new = Roost(tmp_path / "new", arguments=[f"--first-index={LAST_SEEN + 2**32}"])
    new.ports["zookeeper"], new.zookeeper = old.port, old.zookeeper
    client = KazooClient(hosts=old.zookeeper)
    try:
        # It takes its zxid from the name of its snapshot.
        old.start().stop()
        files = Path(f"{old.root}{old.inside}/data/version-2")
        (files / "snapshot.0").rename(files / f"snapshot.{LAST_SEEN - 2:x}")
        old.start()
        client.start()
        client.create("/app", b"old")
        assert client.last_zxid == LAST_SEEN
        old.kill()
        new.start()
        eventually(lambda: client.connected, 60, "it has connected")
        assert client.retry(client.create, "/app", b"new") == "/app"
    finally:
        client.stop()
        old.discard()
        new.discard()


def test_a_cluster_of_three_begins_at_a_higher_index(cluster, tmp_path):
    three = cluster(3, arguments=[f"--first-index={LAST_SEEN}"])
    for node in three.nodes:
        assert requests.put(f"{node.http}/v1/kv/{node.name}", data=b"1", timeout=10).text == "true"
    joined = Node(tmp_path / "n4", "n4", [f"--join={three.leader().peer}"])
    three.joined.append(joined)
    joined.start()
    eventually(lambda: requests.get(f"{joined.http}/v1/kv/n1?stale", timeout=10).status_code == 200, 30, "it has the state")
