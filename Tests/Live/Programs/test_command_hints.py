"""What the command line says when it finds nothing or is mistyped, and the conventions that its commands share."""

import gzip
import re
import socket
from pathlib import Path

import pytest
from harness.cluster import Cluster
from harness.commands import background, error, objects, put, run, text
from harness.servers import Roost, http_get
from harness.common.acl_modes import DENY, ROOT, Member
from harness.waiting import eventually

pytestmark = pytest.mark.roost_only


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    server = Roost(tmp_path_factory.mktemp("hints"))
    try:
        server.start()
        put(server, "kv/app/mode", data="fast")
        run(server, "znode", "create", "/zoo/config", "slow", "--parents")
        yield server
    finally:
        server.discard()


def guarded(tmp_path, request, arguments):
    cluster = Cluster(tmp_path, count=1, arguments=arguments, kind=Member)
    request.addfinalizer(cluster.discard)
    (node,) = cluster.start().nodes
    eventually(lambda: http_get(f"{node.http}/v1/acl/token/self?token={ROOT}")[0] == 200, 60)
    put(node, f"kv/app/mode?token={ROOT}", data="fast")
    return node


def test_what_acls_hide_is_not_called_missing(tmp_path, request):
    node = guarded(tmp_path, request, DENY)
    for command, code in [("kv list", 0), ("kv list app/ --keys", 0), ("session list", 0), ("tree --key", 1),
                          ("history app/ --recursive", 1)]:
        done = run(node, *command.split(), code=code)
        assert b"no token was given" in done.stderr and not done.stdout, command
    assert "not found, or hidden by ACLs" in error(node, "tree", "--key", code=1)
    with background(node, tmp_path / "watch", "watch", "app/", "--recursive") as watch:
        watch.says("no token was given")

    weak = put(node, f"acl/token?token={ROOT}", json={}).json()["SecretID"]
    assert "ACLs hide results from this token" in error(node, "kv", "list", "--token", weak, code=0)
    assert "ACLs may hide changes" in error(node, "history", "app/", "--recursive", "--token", weak, code=1)
    assert error(node, "kv", "list", "none/", "--token", ROOT, code=0) == ""


def test_a_rule_may_hide_keys_although_the_default_is_allow(tmp_path, request):
    node = guarded(tmp_path, request, [word.replace("=deny", "=allow") for word in DENY])
    put(node, f"acl/policy?token={ROOT}", json={"Name": "no", "Rules": 'key_prefix "app/" { policy = "deny" }'})
    run(node, "acl", "token", "update", "anonymous", "--policy", "no", "--token", ROOT)
    assert "no token was given" in error(node, "kv", "list", "app/", code=0)


def test_what_is_missing_gets_no_hint(server):
    assert error(server, "kv", "list", "none/", code=0) == ""
    assert error(server, "kv", "get", "none", code=1) == "roost: key 'none' not found\n"
    assert error(server, "znode", "ls", "/zoo/config", code=0) == ""


@pytest.mark.parametrize("command", ["kv get app/mode", "kv list", "kv export", "kv put app/mode x", "tree",
                                     "znode get /zoo", "services", "watch app/mode", "watch /zoo --znode"])
def test_the_consoles_address_is_not_taken_for_an_empty_store(server, command):
    done = run(server, *command.split(), "--address", f"{server.http}/ui/", code=2)
    assert b"is not the HTTP API" in done.stderr and not done.stdout
    assert f"did you mean --address {server.http}?".encode() in done.stderr


def test_neither_is_the_address_of_one_of_its_views(server):
    assert "is not the HTTP API" in error(server, "kv", "list", "--address", f"{server.http}/ui/#/keys", code=2)


@pytest.mark.parametrize(("command", "code", "meant"), [
    ("kv get app", 1, "kv list app/"),
    ("kv get /zoo/config", 1, "znode get /zoo/config"),
    ("kv list /zoo", 0, "znode list /zoo"),
    ("znode get /app/mode", 1, "kv get app/mode"),
    ("tree /app", 1, "tree app/"),
])
def test_a_name_of_another_kind_suggests_its_command(server, command, code, meant):
    assert error(server, *command.split(), code=code).endswith(f"did you mean: roost {meant}\n")
    assert text(server, *meant.split())


@pytest.mark.parametrize(("name", "hint"), [
    ("app/", "add --recursive"), ("app", "roost watch app/ --recursive"),
    ("/zoo/config", "roost watch --znode /zoo/config"), ("/later", "roost watch --znode /later"),
])
def test_a_watch_without_its_flag_does_not_wait_in_silence(server, tmp_path, name, hint):
    with background(server, tmp_path / "watch", "watch", name) as watch:
        watch.says(hint)
        assert watch.process.poll() is None


def test_writes_that_do_less_than_was_meant_say_so(server):
    assert "--recursive deletes them" in error(server, "kv", "delete", "app/", code=0)
    assert "- for stdin" in error(server, "kv", "create", "piped", stdin=b"x\n", code=64)
    run(server, "kv", "create", "piped", "")
    assert error(server, "kv", "put", "piped", "", stdin=b"hi\n", code=0) == ""


@pytest.mark.parametrize(("command", "advice"), [
    ("stauts", "did you mean roost status?"), ("kv gte a", "did you mean roost kv get?"),
    ("get a", "did you mean roost kv get or roost znode get?"), ("backup", "did you mean roost snapshot save?"),
    ("xyzzy", "roost --help lists the commands"),
])
def test_a_mistyped_command_gets_a_suggestion(server, command, advice):
    assert advice in error(server, *command.split(), code=64)


def test_the_address_may_come_before_the_command(server):
    assert text(server, "--address", server.http, "kv", "get", "app/mode") == "fast"
    assert "is not the HTTP API" in error(server, f"--address={server.http}/ui", "kv", "get", "app/mode", code=2)


@pytest.mark.parametrize(("kind", "folder"), [("kv", "verbs/"), ("znode", "/")])
def test_keys_and_znodes_have_the_same_verbs(server, kind, folder):
    name = f"{folder}both"
    run(server, kind, "create", name, "1")
    assert "already exists" in error(server, kind, "create", name, "2", code=1)
    for verb, value in [("set", "-3"), ("put", "4")]:
        run(server, kind, verb, name, value)
        assert text(server, kind, "get", name) == value
    assert "both" in text(server, kind, "ls", folder) == text(server, kind, "list", folder)
    assert "1 bytes" in text(server, kind, "stat", name)
    run(server, kind, "rm", name)
    run(server, kind, "stat", name, code=1)


def test_a_subtree_is_deleted_in_one_write(server):
    run(server, "znode", "create", "/whole/a/b", "x", "--parents")
    run(server, "znode", "rm", "/whole", "--recursive")
    deleted = [change["Index"] for change in objects(server, "history", "/whole", "--znode", "--recursive")
               if change["Action"] == "delete"]
    assert len(deleted) == 3 and len(set(deleted)) == 1


def test_a_dash_is_standard_input_or_output(server, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    snapshot = run(server, "snapshot", "save", "-").stdout
    assert not list(tmp_path.iterdir())
    assert objects(server, "snapshot", "inspect", "-", stdin=snapshot)[0]["index"] > 0
    run(server, "snapshot", "verify", "-", stdin=snapshot)
    run(server, "snapshot", "verify", "-", stdin=snapshot[:-9], code=5)
    run(server, "snapshot", "restore", "-", "--data-dir", "restored", stdin=snapshot)
    run(server, "export", "zookeeper", "exported", "--snapshot", "-", stdin=snapshot)
    consuls = next(Path(__file__).parents[1].glob("Recorded/**/1.8.7.snap")).read_bytes()
    run(server, "import", "consul", "-", "--data-dir", "imported", stdin=consuls)

    put(server, "kv/later", data="x")
    run(server, "snapshot", "restore", "-", "--yes", stdin=snapshot)
    run(server, "kv", "get", "later", code=1)


def test_every_read_works_without_a_leader(tmp_path, request):
    cluster = Cluster(tmp_path, count=2)
    request.addfinalizer(cluster.discard)
    node = cluster.start().leader()
    put(node, "kv/app/mode", data="fast")
    cluster.followers()[0].kill()
    eventually(lambda: not node.leader(), 60)
    for command in ("kv get app/mode", "kv stat app/mode", "kv list", "kv list --keys", "kv export", "tree --key",
                    "tree", "znode ls", "znode get /", "znode stat /", "services", "nodes", "checks", "session list",
                    "watch app/mode --count 1", "history app/mode", "members", "raft level", "snapshot save -"):
        run(node, *command.split(), "--stale")


def test_a_port_that_cannot_be_opened_is_explained_in_words(server, tmp_path):
    with socket.create_server(("127.0.0.1", 0)) as taken:
        port = taken.getsockname()[1]
        said = error(server, "server", "--data-dir", tmp_path, "--cluster", f"n1=127.0.0.1:{port}", "--name", "n1",
                     "--peer-port", port, "--http-port", 0, "--zookeeper-port", 0, "--dns-port", 0, code=2)
    assert "Address already in use" in said and not re.search(r"descriptor:|errno", said)


@pytest.mark.parametrize("command", ["kv put k @.", "kv import @."])
def test_a_file_that_cannot_be_read_is_explained_in_words(server, command):
    assert re.search(r"(Is a directory|not a readable file)\n", error(server, *command.split(), code=4))


@pytest.mark.parametrize("command", ["server", "agent"])
def test_the_help_is_short_and_its_topics_have_every_setting(server, command):
    def flags(*words):
        return set(re.findall(r"(?m)^  (--[a-z-]+)", text(server, command, "--help", *words)))

    short = text(server, command, "--help")
    assert len(short.splitlines()) <= 66
    topics = re.findall(r"\w+", short.split("Topics:")[1])
    assert set().union(*map(flags, topics)) == flags("all") > flags()
    assert "--log-rotate-bytes" in flags("rotate")
    assert "the topics are" in error(server, command, "--help", "xyzzy", code=64)


def test_a_gzipped_snapshot_leads_to_gunzip_and_survives_one_too_many(server: Roost, tmp_path: Path) -> None:
    saved, file = run(server, "snapshot", "save", "-").stdout, tmp_path / "saved"
    file.write_bytes(gzip.compress(saved))
    assert "gunzip" in error(server, "snapshot", "restore", file, "--yes", code=2)
    assert "gunzip" in error(server, "snapshot", "restore", file, "--dry-run", code=6)
    for command in ("snapshot verify {}", "import consul --dry-run {}", "kv import @{}"):
        assert "gunzip" in error(server, *command.format(file).split(), code=6), command
    file.write_bytes(gzip.decompress(saved))
    run(server, "snapshot", "verify", file)


def test_input_that_cannot_work_is_refused_or_warned_of(server: Roost) -> None:
    assert "hash" in error(server, "znode", "create", "/db", "--acl", "digest:bob:secret:cdrwa", code=64)
    assert "--auth-file" in error(server, "znode", "create", "/db", "--acl", "auth::cdrwa", code=2)
    assert "jq" in error(server, "kv", "import", '{"a": "b"}', code=6)
    assert error(server, "kv", "import", "--dry-run", '[{"key": "a"}]', code=0).count("empty value") == 1
    rules = 'key "app/*" { policy = "read" }'
    assert "key_prefix" in error(server, "acl", "policy", "create", "p", "--rules", rules, code=64)
