"""What `roost znode export`, `import` and `copy` keep, and what their dry runs foresee."""

import json
import re
import subprocess

import pytest
import requests
from harness.commands import environment, error, put, run, text
from harness.configured import binary_of
from harness.znode_trees import BOB, BOBS, OPEN, READABLE, state, tree, undo
from kazoo.client import KazooClient
from kazoo.exceptions import NoAuthError
from kazoo.security import make_acl, make_digest_acl

pytestmark = pytest.mark.roost_only
LIMITS = b"count=5,bytes=-1"


@pytest.fixture
def client(consul):
    bob = KazooClient(consul.zookeeper, auth_data=[("digest", "bob:secret")])
    bob.start(60)
    yield bob
    bob.stop()


@pytest.fixture
def cluster(launch):
    """Starts a server of its own, and bob's client there."""
    clients = []

    def start(*arguments):
        server = launch(arguments=list(arguments))
        clients.append(KazooClient(server.zookeeper, auth_data=[("digest", "bob:secret")]))
        clients[-1].start(60)
        return server, clients[-1]
    yield start
    for one in clients:
        one.stop()


def take_number(client, parent):
    path = client.create(f"{parent.rstrip('/')}/n-", sequence=True)
    client.delete(path)
    return int(path[-10:])


def advance(client, path, numbers, versions):
    client.ensure_path(path)
    for _ in range(numbers):
        take_number(client, path)
    for _ in range(versions):
        client.set(path, b"same")


def counters(client, path):
    return take_number(client, path), client.exists(path).version


def load(server, file, below, *more, code=0, **variables):
    content = file if isinstance(file, bytes) else json.dumps(file).encode()
    return run(server, "znode", "import", "-", "--below", below, *more, stdin=content, code=code, **variables)


def set_quota(client, path, acl=OPEN):
    client.ensure_path(f"/zookeeper/quota{path}")
    client.create(f"/zookeeper/quota{path}/zookeeper_limits", LIMITS, acl=acl)
    client.create(f"/zookeeper/quota{path}/zookeeper_stats", b"count=0,bytes=0")


def test_counters_and_versions_survive_a_deletion_and_a_copy(consul, client, name):
    client.create(f"/{name}/q/job-", sequence=True, makepath=True)
    advance(client, f"/{name}/q", 9, 3)
    exported = run(consul, "znode", "export", f"/{name}/q").stdout
    run(consul, "znode", "copy", f"/{name}/q", f"/{name}/twin")
    client.delete(f"/{name}/q", recursive=True)
    load(consul, exported, f"/{name}")
    assert run(consul, "znode", "export", f"/{name}/q").stdout == exported
    assert counters(client, f"/{name}/q") == counters(client, f"/{name}/twin") == (10, 3)


@pytest.mark.parametrize(("present", "after"), [((2, 1), (5, 4)), ((8, 7), (8, 7)), ((2, 7), (5, 7)), ((8, 1), (8, 4))])
def test_an_import_raises_counters_and_lowers_none(consul, client, name, present, after):
    advance(client, f"/{name}/a/q", 5, 4)
    advance(client, f"/{name}/b/q", *present)
    # Only an admin sees the hash, and the list must stay whole without it.
    shared = [make_acl("world", "anyone", read=True, write=True, create=True, delete=True), *BOBS]
    client.set_acls(f"/{name}/b/q", shared)
    done = run(consul, "znode", "copy", f"/{name}/a/q", f"/{name}/b/q")
    assert (b"roost undo" in done.stderr) == (present[1] < 4)
    assert counters(client, f"/{name}/b/q") == after and client.get_acls(f"/{name}/b/q")[0] == shared


def test_only_an_admin_brings_a_counter_near_its_overflow(consul, client, name):
    client.create(f"/{name}/q", makepath=True)
    client.set_acls(f"/{name}/q", [make_acl("world", "anyone", read=True, write=True, create=True), *BOBS])
    for field in "sequence", "version":
        assert b"NoAuth" in load(consul, [tree("/q", **{field: 2**31 - 1})], f"/{name}", code=2).stderr
        assert b"whole number" in load(consul, [tree("/q", **{field: 2**31})], f"/{name}", code=5).stderr
    load(consul, [tree("/q", sequence=2**31 - 9, version=2**31 - 9)], f"/{name}", **BOB)
    assert counters(client, f"/{name}/q") == (2**31 - 9, 2**31 - 9)


def test_a_counter_is_guessed_only_with_consent_and_only_from_sequential_names(consul, client, name):
    load(consul, [tree("/users", tree("/users/user-1012345678"), tree("/users/1700012345678"))], f"/{name}")
    assert take_number(client, f"/{name}/users") == 2
    for file, below in ([tree("/q", tree("/q/job-0000000041"))], ""), ([tree("/job-0000000041", sequence=0)], "/r"):
        assert b"look sequential" in load(consul, file, f"/{name}{below}", code=1).stderr
        load(consul, file, f"/{name}{below}", "--yes")
        assert take_number(client, f"/{name}{below or '/q'}") == 42
    load(consul, [tree("/job-0000000040", sequence=0)], f"/{name}/r")


def test_the_root_keeps_its_list_data_counter_and_quotas_and_is_undone(cluster):
    (old, source), (new, target) = cluster(), cluster()
    source.create("/db", b"hunter2", acl=BOBS)
    advance(source, "/", 4, 2)
    set_quota(source, "/db", acl=BOBS)
    set_quota(source, "/gone")
    for path in "/", "/zookeeper/quota", "/zookeeper":
        source.set_acls(path, BOBS)
    exported = run(old, "znode", "export", "/", **BOB)
    assert re.findall(r"left out: (.*)", exported.stderr.decode()) == ["/zookeeper", "/gone"]
    assert b"add --yes" in load(new, exported.stdout, "/", code=1, **BOB).stderr
    for below in "/", "/a/b":
        done = load(new, exported.stdout, below, "--yes", **BOB)
        db, quota = f"{below.rstrip('/')}/db", f"/zookeeper/quota{below.rstrip('/')}"
        assert (target.get(below)[0], target.get_acls(below)[0], target.get_acls(quota)[0]) == (b"same", BOBS, BOBS)
        assert counters(target, below) == (5, 2)
        assert state(target, f"{quota}/db") == state(source, "/zookeeper/quota/db")
        assert "NoAuth" in error(new, "znode", "delete", db, code=2)
        assert b"nothing to change" in load(new, exported.stdout, below, **BOB).stdout
        undo(new, done, **BOB)
        assert target.get_children("/") == ["zookeeper"] and state(target, "/zookeeper/quota") == {"": (b"", OPEN)}
        assert (target.get("/")[0], target.get_acls("/")[0]) == (b"", OPEN)


def test_an_open_root_neither_opens_nor_empties_its_new_place(consul, client, name):
    client.create(f"/{name}", b"kept", acl=BOBS)
    done = load(consul, [tree("/", tree("/a"))], f"/{name}", "--yes", **BOB)
    assert f"/{name} keeps its narrower" in done.stderr.decode()
    assert state(client, f"/{name}") == {"": (b"kept", BOBS), "/a": (b"", OPEN)}


def test_a_closed_quota_is_left_out_only_on_request(consul, client, name):
    client.create(f"/{name}/a", makepath=True)
    set_quota(client, f"/{name}/a", acl=BOBS)
    assert "--no-quotas" in error(consul, "znode", "export", f"/{name}", code=1)
    run(consul, "znode", "copy", f"/{name}/a", f"/{name}/b", "--no-quotas")
    run(consul, "znode", "copy", f"/{name}/a", f"/{name}/c", **BOB)
    assert sorted(client.get_children(f"/zookeeper/quota/{name}")) == ["a", "c"]
    assert client.get(f"/zookeeper/quota/{name}/c/zookeeper_limits")[0] == LIMITS


def test_a_copy_nests_no_quotas(consul, client, name):
    for path in "a", "outer", "around/inner":
        client.create(f"/{name}/{path}", makepath=True)
        set_quota(client, f"/{name}/{path}")
    for target in "outer/deep/copy", "around":
        words = ["znode", "copy", f"/{name}/a", f"/{name}/{target}", "--yes"]
        assert "nested" in error(consul, *words, code=1)
        run(consul, *words, "--no-quotas")
        assert not client.exists(f"/zookeeper/quota/{name}/{target}/zookeeper_limits")


def test_an_overflowed_version_is_kept_or_refused(consul, client, name):
    for _ in range(2):
        load(consul, [tree("/a", version=-5)], f"/{name}")
    assert client.exists(f"/{name}/a").version == -5
    client.create(f"/{name}/b")
    for file in tree("/a", version=-4), tree("/b", version=-5):
        assert b"overflowed" in load(consul, [file], f"/{name}", "--yes", code=1).stderr


def test_another_password_of_the_same_user_is_another_reader(consul, client, name):
    client.add_auth("digest", "bob:other")
    others = [make_digest_acl("bob", "other", all=True)]
    client.create(f"/{name}", acl=OPEN)
    client.create(f"/{name}/a", b"secret", acl=BOBS)
    client.create(f"/{name}/b", acl=others)
    words, both = ["znode", "copy", f"/{name}/a", f"/{name}/b"], {"ROOST_ZNODE_AUTH": "bob:secret\nbob:other"}
    assert "more readers" in error(consul, *words, "--acl", f"digest:{BOBS[0].id.id}:cdrwa", code=1, **both)
    assert "--replace-acl" in error(consul, *words, "--yes", code=1, **both)
    assert state(client, f"/{name}/b") == {"": (b"", others)}
    run(consul, *words, "--replace-acl", **both)
    assert state(client, f"/{name}/b") == {"": (b"secret", BOBS)}


def test_a_missing_parent_gets_the_list_above_it(consul, client, name):
    shared = [make_acl("world", "anyone", read=True, create=True, delete=True, admin=True)]
    client.create(f"/{name}", acl=shared)
    client.create(f"/{name}/closed", acl=BOBS)
    run(consul, "znode", "copy", f"/{name}/closed", f"/{name}/teams/blue/closed", **BOB)
    assert [acl for _, acl in state(client, f"/{name}/teams").values()] == [shared, shared, BOBS]


def test_a_large_import_is_undone_at_once_and_spares_others(consul, client, name):
    client.create(f"/{name}/old", b"mine", makepath=True)
    children = [tree(f"/big/{number:03}", data="QUJD" * 2_000) for number in range(300)]
    done = load(consul, [tree("/big", *children, sequence=1000), tree("/old")], f"/{name}", "--json")
    first, *_, last = json.loads(done.stdout)["Indexes"]
    assert take_number(client, f"/{name}/big") >= 1000
    client.create(f"/{name}/later")
    client.create(f"/{name}/big/000/in-the-way")
    assert "other children" in error(consul, "undo", f"{first}-{last}", "--yes", code=1)
    assert len(client.get_children(f"/{name}/big")) == 300
    client.delete(f"/{name}/big/000/in-the-way")
    undo(consul, done)
    assert state(client, f"/{name}") == {"": (b"", OPEN), "/old": (b"mine", OPEN), "/later": (b"", OPEN)}


def test_an_undo_of_several_changes_takes_back_none_between_them(consul, client, name):
    client.create(f"/{name}/a", makepath=True)
    client.create(f"/{name}/b")
    one, between, two, _, three = (client.set(f"/{name}/{child}", b"%d" % number).mzxid
                                   for number, child in enumerate("abbab"))
    assert "changed again" in error(consul, "undo", between, three, "--yes", code=1)
    assert "changed again" in error(consul, "undo", one, two, three, "--yes", code=1)
    assert "only once" in error(consul, "undo", two, f"{two}-{three}", code=64)
    run(consul, "undo", three, f"{two}-{three - 1}", "--yes")
    assert [client.get(f"/{name}/{child}")[0] for child in "ab"] == [b"0", b"1"]


def test_an_invalid_list_is_named_before_anything_is_written(consul, client, name):
    children = [tree(f"/a/{number:03}", data="QUJD" * 2_000) for number in range(300)]
    bad = tree("/a/bad", acl=[{"id": "no address", "scheme": "ip", "permissions": ["read"]}])
    for flag in "--dry-run", "--yes":
        assert f"/{name}/a/bad" in load(consul, [tree("/a", *children, bad)], f"/{name}", flag, code=2).stderr.decode()
    assert not client.exists(f"/{name}")


def test_a_dry_run_is_refused_where_access_lists_would_refuse(consul, client, name):
    client.create(f"/{name}/fixed/inner", makepath=True)
    client.create(f"/{name}/open")
    client.set_acls(f"/{name}/fixed", READABLE + BOBS)
    for words in (["delete", f"/{name}", "-R"], ["delete", f"/{name}/fixed/inner", "-R"],
                  ["copy", f"/{name}/open", f"/{name}/fixed/new"],
                  ["import", json.dumps([tree("/new")]), "--below", f"/{name}/fixed"]):
        run(consul, "znode", *words, "--dry-run", code=1 if words[0] == "delete" else 2)
        run(consul, "znode", *words, "--dry-run", **BOB)
    assert client.get_children(f"/{name}/fixed") == ["inner"]


def test_a_token_decides_a_dry_run_and_management_needs_no_consent(cluster):
    server, client = cluster("--acl-enabled=true", "--acl-default-policy=allow", "--acl-initial-management-token=root")
    put(server, "acl/policy?token=root", json={"Name": "reader", "Rules": 'operator = "read"'})
    reader = put(server, "acl/token?token=root", json={"Policies": [{"Name": "reader"}]}).json()["SecretID"]
    client.create("/open")
    for words in ["delete", "/open", "-R"], ["copy", "/open", "/new"], ["set-acl", "/open", "--acl", "world:anyone:ra"]:
        assert "operator" in error(server, "znode", *words, "--dry-run", code=2, CONSUL_HTTP_TOKEN=reader)
    client.create("/far", acl=[make_acl("ip", "10.1.2.3", all=True)])
    assert "roost undo" in error(server, "znode", "copy", "/far", "/twin", code=0, CONSUL_HTTP_TOKEN="root")
    run(server, "znode", "set-acl", "/open", "--acl", "ip:10.1.2.3:cdrwa", CONSUL_HTTP_TOKEN="root")
    with pytest.raises(NoAuthError):
        client.get("/twin")


def test_the_server_guesses_no_counter(consul, client, name):
    item = {"Data": "", "ACL": [{"Scheme": "world", "ID": "anyone", "Permissions": "cdrwa"}]}
    body = [{"Path": f"/{name}", **item}, {"Path": f"/{name}/user-1012345678", **item}]
    assert requests.put(f"{consul.http}/v1/roost/subtree?path=/", json=body, timeout=60).ok
    assert take_number(client, f"/{name}") == 1


def test_piped_data_is_not_dropped(consul, client, name):
    assert "add -" in error(consul, "znode", "create", f"/{name}", stdin=b"x", code=64)
    # A slow producer has written nothing yet.
    with subprocess.Popen([binary_of("roost"), "znode", "create", f"/{name}"], stdin=subprocess.PIPE,
                          env=environment(consul, {})) as waiting:
        assert waiting.wait(120) == 64 and not client.exists(f"/{name}")
    assert text(consul, "znode", "create", f"/{name}") == f"/{name}\n"
    run(consul, "znode", "create", f"/{name}/a", "", stdin=b"meant for another program")
