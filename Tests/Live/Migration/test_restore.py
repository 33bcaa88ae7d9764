"""Restores into a running cluster: what clients of both protocols see, and what changes nothing."""

import gzip
import io
import json
import os
import socket
import subprocess
import tarfile
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import nullcontext
from pathlib import Path

import pytest
import requests
from kazoo.client import KazooClient
from kazoo.exceptions import ConnectionLoss

from harness import recorded
from harness.cluster import members
from harness.jute import Reader, Session, buffer, integer, long, ustring, vector
from harness.servers import PEERS_HOME, Consul, free_port, resident_kib
from harness.common.agent import Agent
from harness.common.audit import ACLS, ROOT, ask, line
from harness.common.backup import MEBIBYTE, everything, roost, save
from harness.common.backup_log import wait_until_backed_up
from harness.common.zookeeper_raw import digest
from harness.common.audit import line as audited
from harness.waiting import eventually

pytestmark = pytest.mark.roost_only

CONSUL = PEERS_HOME / "consul/usr/bin/consul"
SECURED = [*ACLS, f"--acl-default-token={ROOT}"]
FAR = 1 << 52  # above the clock's count, where a restored cluster begins anyway
DATA_CHANGED = 3


def snapshot(server):
    return ask(server, "GET", "/v1/snapshot").content


def restore(server, data, status=200, **options):
    """An upload that was cut is deleted a moment later, and the server is busy until then."""
    replies = []

    def attempt():
        replies.append(ask(server, "PUT", "/v1/snapshot", data=data, **options))
        return replies[-1].status_code != 409

    eventually(attempt, 30, "a server that takes a snapshot")
    assert replies[-1].status_code == status, replies[-1].text
    return replies[-1]


def index(reply):
    return int(reply.headers["X-Consul-Index"])


def put(server, key, value):
    assert ask(server, "PUT", f"/v1/kv/{key}", data=value).text == "true"


def value(server, key):
    reply = ask(server, "GET", f"/v1/kv/{key}?raw")
    return reply.content if reply.status_code == 200 else None


def contents(server):
    """All keys, without the index that a restore raises."""
    return [{**key, "ModifyIndex": None} for key in ask(server, "GET", "/v1/kv/?recurse").json()]


def begin_upload(server, byte_count, token=ROOT):
    """The socket, and the first line of the response to a head that waits for permission."""
    upload = socket.create_connection(("127.0.0.1", int(server.http.rpartition(":")[2])), timeout=30)
    upload.sendall(f"PUT /v1/snapshot HTTP/1.1\r\nHost: x\r\nX-Consul-Token: {token}\r\n"
                   f"Content-Length: {byte_count}\r\nExpect: 100-continue\r\n\r\n".encode())
    return upload, upload.recv(4096).split(b"\r\n")[0]


def missed_events(server, path, since):
    """The kinds of events that a client gets when it sets its watch on a znode's data again."""
    session = Session(server.zookeeper)
    session.must("setWatches", long(since) + vector([ustring(path)]) + vector([]) * 2)
    session.close()
    return [Reader(event.body).int() for event in session.events]


@pytest.fixture
def kazoo():
    clients = []

    def connect(server, **options):
        clients.append(KazooClient(hosts=server.zookeeper, **options))
        clients[-1].start(30)
        return clients[-1]

    yield connect
    for client in clients:
        client.stop()


def test_all_comes_back_and_every_waiting_client_is_told(launch, kazoo, tmp_path):
    server, file = launch(), tmp_path / "saved.snap"
    early = kazoo(server, timeout=30)
    early.create("/mode", b"old")
    early.create("/mine", ephemeral=True)
    put(server, "mode", b"old")
    put(server, "large", os.urandom(400_000))
    save(server, file)
    before, session = everything(server), early.client_id
    early.set("/mode", b"new")
    put(server, "mode", b"new")
    put(server, "later", b"")
    paths = ["kv/mode", "kv/later", "kv/never", "kv/?keys", "catalog/nodes", "health/service/none", "session/list"]
    seen = {path: index(ask(server, "GET", f"/v1/{path}")) for path in paths}
    with (ThreadPoolExecutor(len(paths)) as pool,
          ask(server, "GET", "/v1/roost/changes?prefix=mode", stream=True) as stream):
        waiting = [pool.submit(ask, server, "GET", f"/v1/{path}", params={"index": seen[path]}) for path in paths]
        done = json.loads(roost(server, "snapshot", "restore", file, "--address", server.http, "-y", "--json").stdout)
        assert done["index"] > max(seen.values())
        assert [index(wait.result()) for wait in waiting] == [done["index"]] * len(paths)
        assert f"changes up to index {done['index']} are not kept" in stream.text
    keys, znodes = before
    keys = {key: (data, created, done["index"], flags) for key, (data, created, _, flags) in keys.items()}
    data, created, _, *rest = znodes["/mode"]
    assert everything(server) == (keys, {**znodes, "/mode": (data, created, done["index"], *rest)})
    eventually(lambda: early.client_id == session)
    server.kill()
    server.start()
    assert index(ask(server, "GET", "/v1/kv/mode")) == done["index"]


def test_holders_of_both_protocols_keep_the_locks_that_they_took_after_the_snapshot(launch, kazoo):
    server = launch()
    eventually(lambda: ask(server, "GET", "/v1/catalog/service/consul").json())
    former, holder, waiter = (kazoo(server, timeout=30) for _ in range(3))
    sessions = [ask(server, "PUT", "/v1/session/create", json={"TTL": "120s"}).json()["ID"] for _ in range(2)]

    def use(verb, session):
        return ask(server, "PUT", f"/v1/kv/primary?{verb}={session}").json()

    given_up = former.Lock("/locks/db")
    assert use("acquire", sessions[0]) and given_up.acquire()
    saved = snapshot(server)
    sessions.append(ask(server, "PUT", "/v1/session/create", json={"TTL": "120s"}).json()["ID"])
    held, wanted = holder.Lock("/locks/db"), waiter.Lock("/locks/db")
    assert use("release", sessions[0]) and use("acquire", sessions[2]) and given_up.release() and held.acquire()
    restore(server, saved)
    assert [use("acquire", session) for session in sessions] == [False, False, True]
    assert ask(server, "PUT", f"/v1/session/renew/{sessions[2]}").ok
    assert waiter.retry(waiter.get_children, "/locks/db") == [held.node]
    assert not wanted.acquire(blocking=False)
    assert use("release", sessions[2]) and use("acquire", sessions[1])
    holder.retry(holder.delete, f"/locks/db/{held.node}")
    assert wanted.acquire(timeout=30)


@pytest.fixture(params=["as a new cluster", "into an empty one"])
def replace(request, launch, tmp_path):
    """Gives a server with the data of a snapshot's file, in either way."""
    def restored(old, file, *flags):
        if request.param == "as a new cluster":
            roost(old, "snapshot", "restore", file, "--data-dir", tmp_path / "new", *flags)
            return launch(data=tmp_path / "new")
        new = launch()
        done = roost(new, "snapshot", "restore", file, "--address", new.http, "--yes", *flags)
        assert ("new locks wait for a minute" in done.stderr) != bool(flags)
        return new
    return restored


def test_a_new_cluster_grants_no_lock_that_the_old_one_may_have_granted(launch, replace, kazoo, tmp_path):
    server, file = launch(), tmp_path / "saved.snap"
    save(server, file)
    new = replace(server, file)
    session, client = ask(new, "PUT", "/v1/session/create").json()["ID"], kazoo(new)
    assert ask(new, "PUT", f"/v1/kv/lock?acquire={session}").json() is False
    with pytest.raises(ConnectionLoss):
        client.create("/lock", ephemeral=True)
    put(new, "plain", b"")
    assert client.create("/plain")


@pytest.mark.parametrize("flags", [[], ["--no-lock-delay"]], ids=["by default", "all holders stopped"])
def test_a_new_cluster_tells_an_older_session_that_its_later_lock_is_gone(launch, replace, tmp_path, flags):
    """The holder resumed its session, and worked on beside its successor."""
    server, file = launch(), tmp_path / "saved.snap"
    holder = Session(server.zookeeper, timeout=40_000)
    eventually(lambda: ask(server, "GET", "/v1/catalog/service/consul").json())
    session = ask(server, "PUT", "/v1/session/create", json={"TTL": "120s", "NodeChecks": []}).json()["ID"]
    assert ask(server, "PUT", f"/v1/kv/lock?acquire={session}").json()
    save(server, file)
    holder.create("/lock", flags=1)
    server.kill()
    new = replace(server, file, *flags)
    resumed = Session(new.zookeeper, timeout=40_000, session=holder.id, password=holder.password)
    assert (resumed.timeout > 0) == bool(flags)
    if not flags:
        assert ask(new, "PUT", f"/v1/session/renew/{session}").status_code == 404
        assert "Session" not in ask(new, "GET", "/v1/kv/lock").json()[0]


def test_a_snapshot_of_consul_delays_locks_but_no_ephemeral_znode(launch, kazoo):
    server = launch(arguments=SECURED)
    restored = index(restore(server, (Path(__file__).parents[1] / "Recorded/consul/1.8.7.snap").read_bytes()))
    assert 10**12 < restored < 10**14, "Consul may have given out any lower fencing number after its snapshot"
    assert ask(server, "GET", "/v1/session/list").json() == []
    session = ask(server, "PUT", "/v1/session/create", json={"NodeChecks": []}).json()["ID"]
    assert ask(server, "PUT", f"/v1/kv/free?acquire={session}").json() is False
    assert kazoo(server).create("/free", ephemeral=True)


def test_holders_outlast_the_delay_of_another_clusters_snapshot_and_a_semaphore_waits(launch, kazoo, tmp_path):
    server = launch()
    owner, session = kazoo(server, timeout=30), ask(server, "PUT", "/v1/session/create", json={"NodeChecks": []})
    own_id, acquire = owner.client_id, f"/v1/kv/held?acquire={session.json()['ID']}"
    owner.create("/held", ephemeral=True)
    assert ask(server, "PUT", acquire).json()
    restore(server, snapshot(launch()))
    assert ask(server, "PUT", acquire).json()
    eventually(lambda: owner.retry(owner.exists, "/held"))
    with pytest.raises(ConnectionLoss):
        owner.create("/free", ephemeral=True)
    assert owner.retry(owner.exists, "/held").ephemeralOwner == own_id[0] and owner.client_id == own_id
    (tmp_path / "consul").symlink_to(server.binary)
    words = ["lock", f"-http-addr={server.http}", "-n=2", "-timeout=2s", "two", "true"]
    done = subprocess.run([tmp_path / "consul", *words], capture_output=True, text=True, timeout=60, check=False)
    assert "timeout during lock acquisition" in done.stderr, done


@pytest.mark.parametrize("query", ["", "?no-lock-delay=true"])
def test_the_admin_server_delays_ephemeral_znodes_unless_it_is_told(launch, kazoo, query):
    port = free_port()
    server = launch(arguments=[f"--zookeeper-admin-port={port}", f"--super-digest={digest('super', 'root')}"])
    url, headers = f"http://127.0.0.1:{port}/commands", {"Authorization": "digest super:root"}
    file = eventually(lambda: requests.get(f"{url}/snapshot", headers=headers, timeout=60), 60).content
    assert requests.post(f"{url}/restore{query}", file, headers=headers, timeout=60).json()["error"] is None
    client = kazoo(server)
    with nullcontext() if query else pytest.raises(ConnectionLoss):
        client.create("/free", ephemeral=True)


def test_the_owner_of_an_ephemeral_znode_that_gives_way_is_told(launch, kazoo):
    server = launch()
    owner, states = kazoo(server, timeout=30), []
    owner.create("/tree/child", makepath=True)
    saved = snapshot(server)
    owner.delete("/tree", recursive=True)
    owner.create("/tree", ephemeral=True)
    owner.add_listener(states.append)
    restore(server, saved)
    eventually(lambda: "LOST" in states, 30, "the end of the session")


def test_a_restore_gives_no_right_back(launch):
    server = launch(arguments=SECURED)
    put(server, "secret", b"1")
    rules = 'key_prefix "" { policy = "read" }'
    policies = [ask(server, "PUT", "/v1/acl/policy", json={"Name": name, "Rules": rules}).json() for name in "abc"]
    tokens = [ask(server, "PUT", "/v1/acl/token", json={"Policies": [{"ID": one["ID"]}]}).json() for one in policies]
    saved = snapshot(server)
    assert ask(server, "DELETE", f"/v1/acl/policy/{policies[0]['ID']}").ok
    assert ask(server, "PUT", f"/v1/acl/policy/{policies[1]['ID']}", json={"Name": "b", "Rules": ""}).ok
    assert ask(server, "PUT", f"/v1/acl/token/{tokens[2]['AccessorID']}", json={"Policies": []}).ok
    for parameters, status in ("", 403), ("", 403), ("revive-tokens", 200):
        restore(server, saved, params=parameters)
        assert [ask(server, "GET", "/v1/kv/secret", one["SecretID"]).status_code for one in tokens] == [status] * 3


def test_a_second_restore_gives_no_right_back_whose_revocation_the_first_has_removed(launch):
    server = launch(arguments=SECURED)
    too_old = snapshot(server)
    policy = ask(server, "PUT", "/v1/acl/policy", json={"Name": "a", "Rules": 'acl = "write"'}).json()
    wide = snapshot(server)
    assert ask(server, "PUT", f"/v1/acl/policy/{policy['ID']}", json={"Name": "a", "Rules": ""}).ok
    narrowed = snapshot(server)
    restore(server, too_old)
    assert "an earlier restore has removed 1 " in restore(server, wide, 400).text
    restore(server, narrowed)
    assert ask(server, "GET", f"/v1/acl/policy/{policy['ID']}").json()["Rules"] == ""


def test_a_closed_clusters_snapshot_is_refused_by_an_open_one(launch):
    closed, server = launch(arguments=SECURED), launch()
    put(closed, "secret", b"1")
    eventually(lambda: ask(closed, "GET", "/v1/roost/protection").json()["ACLs"] == "deny", 60)
    assert "--acl-default-policy deny" in restore(server, snapshot(closed), 400).text
    assert value(server, "secret") is None


def test_a_snapshot_of_consul_with_tokens_is_refused_by_a_cluster_without_acls(launch):
    server, file = launch(), (recorded.FOLDER / "consul/1.8.7.snap").read_bytes()
    assert "--acl-enabled true" in restore(server, file, 400).text
    assert ask(server, "GET", "/v1/kv/?keys").json() == []


def test_a_past_state_of_a_backup_has_the_later_revocations(launch, tmp_path):
    shelf = tmp_path / "shelf"
    server = launch(arguments=[*SECURED, f"--backup-directory={shelf}"])
    eventually(lambda: list(shelf.glob("*.snap")), 60, "the first snapshot")
    leaked = ask(server, "PUT", "/v1/acl/token", json={}).json()
    assert ask(server, "DELETE", f"/v1/acl/token/{leaked['AccessorID']}").ok
    put(server, "last", b"")
    wait_until_backed_up(server, shelf, "last")
    for flags, status in ([], 403), (["--revive-tokens"], 200):
        data = tmp_path / f"new{status}"
        said = roost(server, "snapshot", "restore", shelf, "--to", leaked["CreateIndex"], "--data-dir", data, *flags)
        assert (f"stays deleted: token {leaked['AccessorID']}" in said.stdout) == (not flags)
        new = launch(data=data, arguments=SECURED)
        assert ask(new, "GET", "/v1/acl/token/self", leaked["SecretID"]).status_code == status
        assert value(new, "last") is None


def test_a_watch_that_is_set_again_learns_that_its_znode_went_back(launch, kazoo):
    server = launch()
    client = kazoo(server)
    client.create("/mode", b"old")
    saved = snapshot(server)
    seen = client.set("/mode", b"new").mzxid
    restored = index(restore(server, saved))
    assert missed_events(server, "/mode", since=seen) == [DATA_CHANGED]
    assert missed_events(server, "/mode", since=restored) == []


def test_indexes_go_on_above_a_snapshot_of_another_cluster(launch, kazoo, tmp_path):
    server, far, file = launch(), tmp_path / "far", tmp_path / "saved.snap"
    save(server, file)
    roost(server, "snapshot", "restore", file, "--data-dir", far, "--first-index", FAR)
    other = launch(data=far)
    put(other, "far", b"x" * 5000)
    restored = index(restore(server, snapshot(other)))
    assert restored > FAR
    put(server, "next", b"y" * 5000)
    written = index(ask(server, "GET", "/v1/kv/next"))
    client = kazoo(server)
    assert client.create("/next", include_data=True)[1].czxid > written > restored
    client.stop()
    server.kill()
    server.start()
    history = ask(server, "GET", "/v1/roost/history?key=next").json()
    assert [change["Index"] for change in history["Items"]] == [written] and history["NotKept"] == [restored]
    save(server, file)
    assert server.stop() == 0
    inspector = os.path.join(os.path.dirname(server.binary), "roost-log")
    subprocess.run([inspector, "verify", "--replay", "--data-dir", server.data], check=True, timeout=60)
    roost(server, "snapshot", "restore", file, "--data-dir", tmp_path / "new")
    new = launch(data=tmp_path / "new")
    put(new, "last", b"")
    assert index(ask(new, "GET", "/v1/kv/last")) > written and value(new, "far") == b"x" * 5000


def test_the_inspector_follows_a_condition_after_the_index_has_risen_to_the_clock(launch):
    server = launch()
    restore(server, snapshot(launch()))
    put(server, "mode", b"first")
    written = index(ask(server, "GET", "/v1/kv/mode"))
    assert ask(server, "PUT", f"/v1/kv/mode?cas={written}", data=b"second").json()
    assert server.stop() == 0
    words = [f"{server.binary}-log", "history", "mode", "--data-dir", server.data, "--json"]
    last = subprocess.check_output(words, timeout=60).splitlines()[-1]
    assert json.loads(last)["after"]["value"] == "second"


def test_a_damaged_or_cut_upload_changes_nothing(launch):
    server = launch()
    saved = snapshot(server)
    put(server, "mode", b"new")
    middle = len(saved) // 2
    flipped = saved[:middle] + bytes([saved[middle] ^ 1]) + saved[middle + 1:]
    for data in (b"", b"text", saved[:middle], saved[:-1], flipped, bytes(8 * MEBIBYTE)):
        text = restore(server, data, 400).text
        assert text.startswith("nothing was restored: ") and str(server.data) not in text
    assert restore(server, b"", 500, params="stale").text == "stale not allowed for restore"
    upload, first = begin_upload(server, len(saved))
    with upload:
        assert first == b"HTTP/1.1 100 Continue"
        upload.sendall(saved[:-1])
        assert ask(server, "PUT", "/v1/snapshot", data=b"").status_code == 409
    eventually(lambda: not (server.data / "upload").exists())
    assert value(server, "mode") == b"new"
    restore(server, saved)
    assert value(server, "mode") is None and not (server.data / "upload").exists()


def test_an_upload_is_not_held_in_memory(launch):
    server = launch()
    upload, _ = begin_upload(server, 1 << 40)
    before = resident_kib(server.process.pid)
    with upload:
        for _ in range(96):
            upload.sendall(bytes(MEBIBYTE))
        assert resident_kib(server.process.pid) - before < 32 << 10


@pytest.mark.long
def test_an_upload_leaves_the_disk_room_for_writes(launch, memory_disk):
    server = launch(data=memory_disk(192) / "data")
    upload, _ = begin_upload(server, 1 << 40)
    sending = threading.Thread(target=send_until_closed, args=[upload])
    with upload:
        sending.start()
        assert b"nothing was restored: not enough disk space" in upload.recv(4096)
        sending.join()
    put(server, "mode", b"new")


@pytest.mark.long
def test_unpacking_a_snapshot_of_consul_leaves_the_disk_room_too(launch, memory_disk):
    server = launch(data=memory_disk(192) / "data")
    keys = (b"\x02\x82\xa3Key\xa3%03d\xa5Value\xdb\x00\x10\x00\x00" % number + bytes(MEBIBYTE) for number in range(192))
    file = io.BytesIO()
    with tarfile.open(fileobj=file, mode="w:gz", compresslevel=1) as tar:
        for name, data in (("meta.json", b"{}"), ("state.bin", b"".join([b"\x80", *keys]))):
            member = tarfile.TarInfo(name)
            member.size = len(data)
            tar.addfile(member, io.BytesIO(data))
    assert "not enough disk space" in restore(server, file.getvalue(), 500).text
    put(server, "mode", b"new")


def test_the_admin_server_restores_znodes_and_leaves_consuls_data(launch, kazoo, tmp_path):
    port, files = free_port(), Path(__file__).parents[1] / "Recorded"
    server = launch(arguments=[f"--zookeeper-admin-port={port}", f"--super-digest={digest('super', 'root')}",
                               f"--audit-file={tmp_path}/audit.json", "--acl-enabled=true",
                               "--acl-default-policy=allow", f"--acl-initial-management-token={ROOT}"])

    def command(name, data=None, user="super:root"):
        return requests.request("POST" if data else "GET", f"http://127.0.0.1:{port}/commands/{name}", data=data,
                                headers={"Authorization": f"digest {user}", "Expect": "100-continue"}, timeout=120)

    # Large restored values of both kinds share a table.
    of_consul = (files / "consul/1.8.7.snap").read_bytes()
    restore(server, of_consul)
    keys = ask(server, "GET", "/v1/kv/?recurse").json()
    assert max(len(key["Value"] or "") for key in keys) > 4000
    client = kazoo(server)
    saved = {path: client.get(client.create(path, os.urandom(700_000))) for path in ("/a", "/b")}
    file = eventually(lambda: command("snapshot"), 60).content
    client.create("/later", bytes(5000))
    assert command("restore", file, "some:body").status_code == 403
    for wrong in (file[:-20], of_consul, snapshot(server)):
        assert command("restore", wrong).status_code == 400
    restore(server, file, 400)
    zxid = client.exists("/later").mzxid
    client.stop()

    of_zookeeper = (files / "zookeeper/3.9-snappy/version-2/snapshot.138.snappy").read_bytes()
    for data in (of_zookeeper, file, file):
        before, reply = zxid, command("restore", data).json()
        assert reply["error"] is None
        zxid = reply["last_zxid"]
        assert zxid > before
    assert ask(server, "GET", "/v1/kv/?recurse").json() == keys
    restore(server, of_consul)
    server.kill()
    client = kazoo(server.start())
    assert sorted(client.get_children("/")) == ["a", "b", "zookeeper"]
    for path, (data, stat) in saved.items():
        # ZooKeeper's snapshot had these paths too, with higher zxids, and one with a changed access list.
        found, raised = client.get(path)
        assert found == data and raised._replace(mzxid=stat.mzxid, pzxid=stat.pzxid, aversion=0) == stat
    assert client.set("/a", bytes(5000)).mzxid > zxid
    for name, result, user in [("snapshot", "ok", "super"), ("restore", "ok", "super"), ("restore", "denied", "some")]:
        found = audited(tmp_path / "audit.json", operation=f"admin {name}", result=result)
        assert f"digest:{user}" in found["identities"]


def test_sorting_a_packed_snapshot_of_zookeeper_leaves_the_disk_room(launch, memory_disk):
    port = free_port()
    server = launch(data=memory_disk(384) / "data",
                    arguments=[f"--zookeeper-admin-port={port}", f"--super-digest={digest('super', 'root')}"])
    file = io.BytesIO()
    with gzip.open(file, "wb", compresslevel=1) as packed:
        packed.write(b"ZKSN" + integer(2) + long(-1) + integer(0) * 2)
        for path in ["", *(f"/{number}" for number in range(400))]:
            packed.write(ustring(path) + buffer(bytes(1_000_000)) + long(-1) + bytes(60))

    def attempt():
        reply = requests.post(f"http://127.0.0.1:{port}/commands/restore", data=file.getvalue(),
                              headers={"Authorization": "digest super:root"}, timeout=120)
        return reply.status_code != 503 and reply.json()["error"]

    assert "not enough disk space" in eventually(attempt, 120)
    put(server, "mode", b"new")


def send_until_closed(upload):
    try:
        while True:
            upload.sendall(bytes(MEBIBYTE))
    except OSError:
        return


def test_the_right_is_checked_before_the_body_and_no_deleted_token_returns_unasked(launch, tmp_path):
    audit = tmp_path / "audit.log"
    server, without_tokens = launch(arguments=[*SECURED, f"--audit-file={audit}"]), snapshot(launch())
    reader = ask(server, "PUT", "/v1/acl/token", json={}).json()
    management = {"Policies": [{"Name": "global-management"}]}
    deleted = ask(server, "PUT", "/v1/acl/token", json=management).json()
    saved = snapshot(server)
    assert ask(server, "DELETE", f"/v1/acl/token/{deleted['AccessorID']}").ok
    later = ask(server, "PUT", "/v1/acl/token", json=management).json()
    for token in (reader["SecretID"], deleted["SecretID"]):
        upload, first = begin_upload(server, len(saved), token)
        upload.close()
        assert first == b"HTTP/1.1 403 Forbidden"
    restored = index(restore(server, saved, token=later["SecretID"]))

    def working():
        return [ask(server, "GET", "/v1/acl/tokens", token["SecretID"]).ok for token in (later, deleted)]

    assert working() == [True, False]
    restore(server, saved, 400, params="revive-tokens=perhaps")
    restore(server, saved, params="revive-tokens")
    assert working() == [False, True]
    line(audit, operation="PUT /v1/snapshot", result="denied")
    line(audit, operation="PUT /v1/snapshot", result="ok", accessor=later["AccessorID"], index=restored)
    restore(server, without_tokens)
    assert len(ask(server, "GET", "/v1/acl/tokens").json()) == 2


def test_a_cluster_keeps_its_members_and_its_agents_services(cluster, launch, tmp_path):
    other = launch(arguments=SECURED)
    large = {f"large{number}": os.urandom(500_000) for number in range(3)}
    for key, data in large.items():
        put(other, key, data)
    three = cluster(3, arguments=SECURED)
    agent = Agent(tmp_path / "agent", three.followers()[:1], arguments=[f"--acl-default-token={ROOT}"]).start()
    try:
        assert ask(agent, "PUT", "/v1/agent/service/register", json={"Name": "web"}).ok
        eventually(lambda: len(ask(agent, "GET", "/v1/catalog/service/consul").json()) == 3)
        names = sorted(node.name for node in three.nodes)
        restore(agent, iter([snapshot(other)]))
        for node in three.nodes:
            eventually(lambda node=node: {key: value(node, key) for key in large} == large)
            assert sorted(members(node)) == names
        assert [row["Node"] for row in ask(agent, "GET", "/v1/catalog/service/consul").json()] == names
        assert [row["Node"] for row in ask(agent, "GET", "/v1/catalog/service/web").json()] == ["m1"]
    finally:
        agent.discard()


@pytest.mark.parametrize("name", recorded.names("saved.snap"))
def test_what_an_older_version_saved_is_restored(name, launch, tmp_path):
    recorded.unpack(name, tmp_path)
    server = launch()
    roost(server, "snapshot", "restore", tmp_path / "saved.snap", "--address", server.http, "--yes")
    roost(server, "snapshot", "restore", tmp_path / "saved.snap", "--data-dir", tmp_path / "new")
    assert contents(server) == contents(launch(data=tmp_path / "new"))


@pytest.mark.skipif(not CONSUL.exists(), reason=f"no consul at {CONSUL} (peers setup)")
def test_consuls_command_restores_its_own_snapshot_as_in_consul(launch, kazoo, tmp_path):
    def run(server, *words):
        done = subprocess.run([CONSUL, "snapshot", *words], capture_output=True, text=True, timeout=60, check=False,
                              env=dict(os.environ, CONSUL_HTTP_ADDR=server.http))
        return done.returncode, done.stdout

    real, server, file = Consul(tmp_path / "consul"), launch(), tmp_path / "consul.snap"
    client = kazoo(server)
    client.create("/mine", b"z" * 5000, ephemeral=True)
    states = []
    client.add_listener(states.append)
    try:
        real.start()
        put(real, "large", b"c" * 5000)
        assert run(real, "save", file)[0] == 0
        for one in (real, server, server):
            put(one, "later", b"r" * 5000)
            assert run(one, "restore", file) == (0, "Restored snapshot\n")
        assert contents(server) == contents(real)
    finally:
        real.discard()
    assert client.get("/mine")[0] == b"z" * 5000 and states == []
