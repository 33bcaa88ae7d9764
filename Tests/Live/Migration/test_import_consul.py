"""`roost import consul` and `roost import verify`, on a recorded snapshot and on the real server."""

import json
import shutil
import subprocess
from pathlib import Path

from harness import consul_scene
import pytest
from harness.configured import binary_of
from harness.consul_scene import AMBIGUOUS, APP, LEGACY, MANAGEMENT, RECORDED, ROOST_ACLS, ImportedServer, ask, demand
from harness.moving import history
from kazoo.client import KazooClient
from kazoo.security import make_digest_acl
from harness.servers import Roost
from harness.waiting import eventually

SNAPSHOT = RECORDED / "1.8.7.snap"
ZOOKEEPER = RECORDED.parent / "zookeeper/3.9-snappy"


def roost_import(*words: object, code: int = 0) -> subprocess.CompletedProcess:
    done = subprocess.run([binary_of("roost"), "import", *map(str, words)], capture_output=True, text=True,
                          timeout=120, check=False)
    assert done.returncode == code, done.stdout + done.stderr
    return done


def findings(*words: object, code: int) -> set[tuple[str, str, str]]:
    lines = map(json.loads, roost_import("verify", "--json", *words, code=code).stdout.splitlines()[:-1])
    return {(line["verdict"], line["kind"], line["name"]) for line in lines if line["verdict"] != "skipped"}


@pytest.fixture
def serve(tmp_path):
    started = []

    def start(data: Path, *arguments: str) -> Roost:
        started.append(ImportedServer(tmp_path / f"server{len(started)}", data=data, arguments=arguments))
        return started[-1].start()

    yield start
    for server in started:
        server.discard()


def test_a_server_goes_on_with_keys_locks_and_tokens(serve, tmp_path):
    data = tmp_path / "new"
    final = consul_scene.dated(SNAPSHOT, tmp_path / "move.snap")
    report = json.loads(roost_import("consul", final, "--data-dir", data, "--json").stdout)
    assert report["imported"]["keys"] == 11
    assert "intentions" in [row["kind"] for row in report["leftOut"]]
    for flags in ([], ["--acl-enabled=true"]):
        with pytest.raises(AssertionError, match="the settings name no ACL mode"):
            serve(data, *flags)
    server = serve(data, *ROOST_ACLS)
    eventually(lambda: demand(server, "GET", "health/service/consul?passing"), 60, "the server has taken its node over")
    lock = demand(server, "GET", "kv/locks/server")[0]
    assert demand(server, "PUT", f"session/renew/{lock['Session']}")[0]["Node"] == "n1"
    statuses = [ask(server, "GET", "kv/app/mode", token=token).status_code for token in (APP, LEGACY, AMBIGUOUS, "")]
    assert statuses == [200, 200, 403, 403]
    assert ask(server, "PUT", "acl/bootstrap", token="").status_code == 403
    assert demand(server, "PUT", f"kv/locks/server?cas={lock['ModifyIndex']}", b"new") is True
    assert demand(server, "GET", "kv/locks/server")[0]["ModifyIndex"] > int(report["source"]["index"])
    server.stop()
    assert "belongs to a server" in roost_import("consul", SNAPSHOT, "--data-dir", data, code=4).stderr


@pytest.mark.parametrize(("age", "said"), [(3_000, None), (-600, None), (3_700, "over an hour old"),
                                           (-7_200, "ahead of this machine's clock"), (None, "does not say when")])
def test_only_a_snapshot_of_the_last_hour_is_a_final_state(tmp_path, age, said):
    file = consul_scene.dated(SNAPSHOT, tmp_path / "a.snap", age)
    report = json.loads(roost_import("consul", file, "--dry-run", "--json").stdout)
    assert (report["imported"]["sessions"] == 0, report["firstIndex"] > 10**9) == (bool(said), bool(said))
    assert not said or any(said in line and "--no-lock-delay" in line for line in report["warnings"])
    rehearsal = json.loads(roost_import("consul", file, "--dry-run", "--json", "--rehearsal").stdout)
    assert rehearsal["imported"]["sessions"] > 0


@pytest.mark.parametrize("flags", [[], ["--no-lock-delay"]], ids=["protected", "at-once"])
def test_an_old_backup_gives_no_lock_a_second_holder(serve, tmp_path, flags):
    """A lock that Consul had granted after the backup was granted again at once, with a lower fence."""
    data, file = tmp_path / "new", consul_scene.dated(SNAPSHOT, tmp_path / "monday.snap", 86_400)
    roost_import("consul", file, "--data-dir", data, *flags)
    other = [] if flags else ["--no-lock-delay"]
    assert "another import" in roost_import("consul", file, "--data-dir", data, *other, code=4).stderr
    server = serve(data, *ROOST_ACLS)
    assert ("Session" in demand(server, "GET", "kv/locks/server")[0]) == bool(flags)
    eventually(lambda: demand(server, "GET", "health/service/consul?passing"), 60, "the server has its node")
    session = demand(server, "PUT", "session/create", {})["ID"]
    assert demand(server, "PUT", f"kv/later/lock?acquire={session}", b"") is bool(flags)
    assert 10**9 < demand(server, "GET", f"session/info/{session}")[0]["CreateIndex"] < 10**14


def test_an_old_backup_of_consul_ends_no_session_of_zookeeper(serve, tmp_path):
    roost_import("zookeeper", ZOOKEEPER, "--data-dir", tmp_path / "new")
    roost_import("consul", consul_scene.dated(SNAPSHOT, tmp_path / "a.snap", 86_400), "--data-dir", tmp_path / "new")
    number, password = (ZOOKEEPER / "session.txt").read_text().split()
    address = serve(tmp_path / "new", *ROOST_ACLS).zookeeper
    assert history.connect(address, session=int(number), password=bytes.fromhex(password)).id == int(number)


def test_a_failed_import_leaves_nothing_and_an_interrupted_one_is_repeated(tmp_path):
    data, cut = tmp_path / "new", tmp_path / "cut.snap"
    cut.write_bytes(SNAPSHOT.read_bytes()[:5_000])
    assert f"{cut}: cut off at offset 5000" in roost_import("consul", cut, "--data-dir", data, code=5).stderr
    roost_import("consul", SNAPSHOT, "--data-dir", data, "--dry-run")
    assert not data.exists()
    (data / "restoring").mkdir(parents=True)
    (data / "restoring/data.mdb").write_bytes(b"half")
    outcomes = [json.loads(roost_import("consul", SNAPSHOT, "--data-dir", data, "--json").stdout)["outcome"]
                for _ in range(2)]
    assert outcomes == ["imported", "unchanged"]
    assert "another import" in roost_import("consul", RECORDED / "1.7.3.snap", "--data-dir", data, code=4).stderr


def test_an_import_into_consuls_directory_leaves_its_files_and_names_the_flags(tmp_path):
    files = [tmp_path / name for name in ("raft/raft.db", "node-id", "cut.snap")]
    for file in files:
        file.parent.mkdir(exist_ok=True)
        file.write_bytes(b"\x1f\x8b")
    assert "consul snapshot save" in roost_import("consul", tmp_path, "--dry-run", code=4).stderr
    roost_import("consul", files[-1], "--data-dir", tmp_path, code=5)
    assert roost_import("consul", SNAPSHOT, "--data-dir", tmp_path).stdout.endswith("--acl-default-policy deny\n")
    assert {file.read_bytes() for file in files} == {b"\x1f\x8b"}


@pytest.mark.parametrize("name", ["raft/raft.db", "raft/wal/wal-meta.db"])
def test_only_a_change_of_consuls_files_outdates_the_import(serve, tmp_path, name):
    data, copy = tmp_path / "data", tmp_path / "copy"
    (data / name).parent.mkdir(parents=True)
    (data / name).write_bytes(b"before")
    roost_import("consul", SNAPSHOT, "--data-dir", data)
    (data / name).write_bytes(b"later!")
    with pytest.raises(AssertionError, match="Consul has run here"):
        serve(data, *ROOST_ACLS)
    (data / name).write_bytes(b"before")
    serve(data, *ROOST_ACLS).stop()
    shutil.copytree(data, copy, copy_function=shutil.copy, ignore=shutil.ignore_patterns("*.sock"))
    serve(copy, *ROOST_ACLS).stop()

    # Earlier releases left no record.
    (data / "consul-sum").unlink()
    serve(data, *ROOST_ACLS).stop()
    (data / name).write_bytes(b"later!")
    with pytest.raises(AssertionError, match="Consul has run here"):
        serve(data, *ROOST_ACLS)
    shutil.rmtree(data / "raft")
    serve(data, *ROOST_ACLS)


def test_both_imports_go_into_one_cluster_and_verify_finds_each_change(serve, tmp_path):
    imports = [("consul", consul_scene.dated(SNAPSHOT, tmp_path / "move.snap")), ("zookeeper", ZOOKEEPER)]
    for name, order in (("a", imports), ("b", imports[::-1])):
        for words in order:
            roost_import(*words, "--data-dir", tmp_path / name)
    old, new = serve(tmp_path / "a", *ROOST_ACLS), serve(tmp_path / "b", *ROOST_ACLS)
    demand(new, "PUT", "kv/app/large", b"other")
    demand(new, "DELETE", "kv/other")
    demand(new, "PUT", "kv/more", b"")
    found = findings("--from", old.http, "--to", new.http, "--token", MANAGEMENT, code=1)
    assert {one for one in found if one[1] == "key" and not one[2].startswith("locks/")} == {
        ("differs", "key", "app/large"), ("missing", "key", "other"), ("extra", "key", "more")}
    lines = roost_import("verify", "--from", old.http, "--to", new.http, "--token", APP, code=1).stdout
    assert "unread: lists of the old servers" in lines


def test_verify_counts_no_znode_as_equal_that_it_cannot_read(launch, tmp_path):
    old = launch()
    client = KazooClient(hosts=old.zookeeper)
    client.start()
    client.create("/app/open", b"1", makepath=True)
    client.create("/app/closed", b"2", acl=[make_digest_acl("bob", "secret", all=True)])
    client.stop()
    old.stop()
    shutil.copytree(old.data, tmp_path / "copy", ignore=shutil.ignore_patterns("*.sock"))
    new = launch(data=tmp_path / "copy")
    old.start()
    (tmp_path / "auth").write_text("bob:secret\n")
    sides = ["--from", old.zookeeper, "--to", new.zookeeper]
    assert findings(*sides, code=2) == {("unread", "znode", "/app/closed")}
    assert findings(*sides, "--auth-file", tmp_path / "auth", code=0) == set()
    client = KazooClient(hosts=new.zookeeper)
    client.start()
    client.set("/app/open", b"3")
    client.stop()
    for selection in (["/app/open/"], ["--znode", "/app/open", "--recursive"]):
        shown = roost_import("verify", *sides, *selection, code=1).stdout
        assert "version 0 -> 1, data" in shown and "/app/closed" not in shown
    for selection in (["--znode"], ["app/"]):
        assert "znode" in roost_import("verify", *sides, *selection, code=64).stderr
    assert "both sides" in roost_import("verify", "--from", old.zookeeper, "--to", old.zookeeper, code=4).stderr


@pytest.mark.long
@pytest.mark.skipif(not consul_scene.BINARY.exists(), reason="needs Tools/develop/peers setup")
def test_the_import_answers_as_the_real_server(serve, tmp_path, request):
    old = consul_scene.OldServer(tmp_path / "old")
    client = consul_scene.OldClient(tmp_path / "client", old)
    try:
        consul_scene.populate(old.start(), client.start(), tmp_path)
        if request.config.getoption("--record"):
            old.save(RECORDED / f"{consul_scene.version()}.snap")
        demand(old, "PUT", "config", {"Kind": "service-defaults", "Name": "v2", "Protocol": "http"})
        # A snapshot has these with floats of 32 bits, and with durations that responses leave out.
        for entry in ({"Kind": "service-splitter", "Splits": [{"Weight": 33.33}, {"Weight": 66.67, "Service": "v2"}]},
                      {"Kind": "service-router", "Routes": [{"Destination": {"Service": "v2"}}]}):
            demand(old, "PUT", "config", {"Name": "web", **entry})
        snapshot = old.save(tmp_path / "move.snap")
        roost_import("consul", snapshot, "--data-dir", tmp_path / "new")
        new = serve(tmp_path / "new", *ROOST_ACLS)
        assert findings("--from", old.http, "--to", new.http, "--token", MANAGEMENT, code=0) == set()
    finally:
        old.discard()
        client.discard()
