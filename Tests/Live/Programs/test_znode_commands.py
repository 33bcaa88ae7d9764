"""`roost znode`, beside a ZooKeeper client."""

import base64
import gzip
import json
from collections.abc import Iterator

import pytest
import requests
from harness.commands import error, objects, run, text
from harness.jute import DELETED, Session
from harness.znode_trees import BOB, BOBS, OPEN, READABLE, state, tree, undo
from kazoo.client import KazooClient
from kazoo.exceptions import NoAuthError
from kazoo.security import make_acl, make_digest_acl

pytestmark = pytest.mark.roost_only


@pytest.fixture
def kazoo(consul) -> Iterator[KazooClient]:
    client = KazooClient(consul.zookeeper)
    client.start(60)
    yield client
    client.stop()


def test_it_reads_and_writes_what_zookeepers_clients_do(consul, kazoo, name):
    path, data = f"/{name}/a +&%\u00e9", bytes(range(256))
    assert "--parents" in error(consul, "znode", "create", path, code=1)
    assert text(consul, "znode", "create", path, "-", "--parents", stdin=data) == f"{path}\n"
    assert "already exists" in error(consul, "znode", "create", path, code=1)
    assert kazoo.get(path)[0] == run(consul, "znode", "get", path).stdout == data
    run(consul, "znode", "set", path, "-1", "--if-version", 0)
    assert "another version" in error(consul, "znode", "set", path, "x", "--if-version", 0, code=1)
    value, stat = kazoo.get(path)
    shown = objects(consul, "znode", "stat", path)[0]["Stat"]
    assert (value, shown["Version"], shown["CreateIndex"], shown["ModifyIndex"]) == (b"-1", 1, stat.czxid, stat.mzxid)
    assert "another version" in error(consul, "znode", "delete", path, "--cas", stat.czxid, code=1)
    run(consul, "znode", "delete", path, "--cas", stat.mzxid)
    assert "not found" in error(consul, "znode", "get", path, code=1)
    assert text(consul, "znode", "create", f"/{name}/", "--sequential") == f"/{name}/0000000001\n"


def test_children_are_listed_beyond_a_page_and_deleted_with_their_parent(consul, kazoo, name):
    kazoo.create(f"/{name}/few/a/b", makepath=True)
    names = [f"{number:04}" for number in range(1100)]
    transaction = kazoo.transaction()
    for child in names:
        transaction.create(f"/{name}/{child}")
    transaction.commit()
    assert text(consul, "znode", "ls", f"/{name}/").split() == [*names, "few"]
    assert text(consul, "znode", "ls", "-R", f"/{name}/few").split() == [f"/{name}/few/a", f"/{name}/few/a/b"]
    assert "--recursive" in error(consul, "znode", "delete", f"/{name}/few", code=1)
    run(consul, "znode", "delete", f"/{name}/few", "--recursive")
    assert not kazoo.exists(f"/{name}/few")


def test_credentials_come_from_a_file_or_the_environment(consul, kazoo, name, tmp_path):
    kazoo.create(f"/{name}/open", makepath=True)
    kazoo.create(f"/{name}/closed", b"s", acl=[make_digest_acl("bob", "p:w d", all=True)])
    assert "--auth-file" in error(consul, "znode", "get", f"/{name}/closed", code=2)
    assert "restricted" in text(consul, "znode", "ls", f"/{name}", "--long")
    error(consul, "znode", "delete", f"/{name}", "--recursive", "--yes", code=2)
    assert kazoo.exists(f"/{name}/open")
    file = tmp_path / "auth"
    file.write_text("alice:x\nbob:p:w d\n", "utf-16", newline="\r\n")
    assert text(consul, "znode", "get", f"/{name}/closed", "--auth-file", file, ROOST_ZNODE_AUTH="eve:x") == "s"
    run(consul, "znode", "create", f"/{name}/own", "mine", "--acl", "auth::r", ROOST_ZNODE_AUTH="eve:x")
    with pytest.raises(NoAuthError):
        kazoo.get(f"/{name}/own")
    kazoo.add_auth("digest", "eve:x")
    assert kazoo.get(f"/{name}/own")[0] == b"mine"


def test_an_export_and_a_copy_keep_null_data_lists_kinds_and_counters(consul, kazoo, name):
    kazoo.add_auth("digest", "bob:secret")
    top = f"/{name}/app"
    kazoo.create(top, None, makepath=True)
    for child, data, acl in (("\u00e9", bytes(range(256)), BOBS), ("e\u0301", b"", OPEN), ("fixed", b"", OPEN),
                             ("fixed/inner", b"in", OPEN), ("user-0123456789", b"job", OPEN)):
        kazoo.create(f"{top}/{child}", data, acl=acl)
    kazoo.set_acls(f"{top}/fixed", READABLE)
    requests.post(f"{consul.http}/v1/roost/znode?path={top}/locks", json={"ZnodeKind": "container"}, timeout=60)
    before, number = state(kazoo, top), len(kazoo.get_children(top)) + 1
    kazoo.create(f"{top}/alive", ephemeral=True)
    exported = run(consul, "znode", "export", top, **BOB)
    assert f"left out: {top}/alive" in exported.stderr.decode()
    shown = text(consul, "znode", "import", "-", "--below", f"/{name}/a/b", "--yes", stdin=exported.stdout, **BOB)
    assert "create 9" in shown and f"create  /{name}/a/b/app/fixed/inner = in" in shown
    run(consul, "znode", "copy", top, f"/{name}/twin", "--yes", **BOB)
    for copy in f"/{name}/a/b/app", f"/{name}/twin":
        assert state(kazoo, copy) == before
        assert objects(consul, "znode", "stat", f"{copy}/locks")[0]["ZnodeKind"] == "container"
        assert kazoo.create(f"{copy}/job-", sequence=True) == f"{copy}/job-{number:010}"
    assert "nothing to change" in text(consul, "znode", "import", "-", "--below", f"/{name}", stdin=exported.stdout,
                                       **BOB)


def test_nothing_is_exported_copied_or_changed_in_part(consul, kazoo, name):
    kazoo.create(f"/{name}/a", makepath=True)
    kazoo.create(f"/{name}/b", acl=BOBS + READABLE)
    assert "hashes" in error(consul, "znode", "export", f"/{name}", code=1)
    assert "may not change" in error(consul, "znode", "set-acl", f"/{name}", "-R", "--acl", "world:anyone:ra", code=1)
    kazoo.create(f"/{name}/a/closed", acl=BOBS)
    for words in ["export", f"/{name}"], ["copy", f"/{name}", f"/{name}-copy"]:
        done = run(consul, "znode", *words, code=1)
        assert done.stdout == b"" and f"may not read znode /{name}/a/closed" in done.stderr.decode()
    assert not kazoo.exists(f"/{name}-copy") and kazoo.get_acls(f"/{name}/a")[0] == OPEN


def test_a_page_checks_the_rights_of_each_znode_and_of_its_position(consul, kazoo, name):
    kazoo.add_auth("digest", "bob:secret")
    kazoo.create(f"/{name}/closed/inner", b"secret", makepath=True)
    kazoo.create(f"/{name}/open")
    kazoo.set_acls(f"/{name}/closed", BOBS)

    def page(headers=None, **query):
        return requests.get(f"{consul.http}/v1/roost/subtree", {"path": f"/{name}", **query}, headers=headers,
                            timeout=60)
    items = page().json()["Items"]
    assert [item["Path"] for item in items] == [f"/{name}", f"/{name}/closed", f"/{name}/open"]
    assert items[1] == {"Path": f"/{name}/closed"}
    bob = {"X-Roost-Znode-Auth": "digest " + base64.b64encode(b"bob:secret").decode()}
    inner = page(bob, limit=2).json()["Next"]
    assert page(bob, after=inner).json()["Items"][0]["Data"] == "c2VjcmV0"
    assert page(after=inner).status_code == page(path=f"/{name}/closed").status_code == 403
    assert page(path=f"/{name}/open", after=inner).status_code == 400
    kazoo.delete(f"/{name}/closed", recursive=True)
    assert [item["Path"] for item in page(after=inner).json()["Items"]] == [f"/{name}/open"]


def test_a_write_of_many_znodes_checks_each_and_writes_all_or_none(consul, kazoo, name):
    kazoo.create(f"/{name}/fixed", makepath=True)
    kazoo.set_acls(f"/{name}/fixed", READABLE)
    stat = kazoo.exists(f"/{name}/fixed")
    stamp = {"CreateIndex": stat.czxid, "ModifyIndex": stat.mzxid, "ACLVersion": stat.aversion}
    acl = [{"Scheme": "world", "ID": "anyone", "Permissions": "cdrwa"}]
    new, fixed = {"Data": "", "ACL": acl}, {"Path": f"/{name}/fixed", "Replaces": stamp}
    for item, status in (({"Path": f"/{name}/fixed/a", **new}, 403), ({**fixed, "Data": ""}, 403),
                         ({**fixed, "ACL": acl}, 403), ({**fixed, **new}, 403),
                         ({**fixed, "Data": "", "ACL": acl, "Replaces": {**stamp, "ACLVersion": 0}}, 409),
                         ({"Path": f"/{name}/..", **new}, 400), ({"Path": "/zookeeper/a", **new}, 400),
                         ({"Path": f"/{name}/big", **new, "Data": "A" * 1_500_000}, 413)):
        response = requests.put(f"{consul.http}/v1/roost/subtree?path=/", json=[{"Path": f"/{name}/a", **new}, item],
                                timeout=60)
        assert response.status_code == status, response.text
    assert kazoo.get_children(f"/{name}") == ["fixed"]


def test_an_import_shows_what_it_overwrites_widens_a_list_only_by_its_flag_and_is_undone(consul, kazoo, name):
    kazoo.add_auth("digest", "bob:secret")
    kazoo.create(f"/{name}/app/mode", b"slow", makepath=True)
    kazoo.create(f"/{name}/app/secret", b"old", acl=BOBS)
    before = state(kazoo, f"/{name}")
    file = json.dumps([tree("/app", tree("/app/mode", data="ZmFzdA=="), tree("/app/secret"), tree("/app/new"))])
    words = ["znode", "import", file, "--below", f"/{name}"]
    assert "may not read" in error(consul, *words, code=1)
    shown = text(consul, *words, "--dry-run", "--replace-acl", **BOB)
    assert all(part in shown for part in ("create 1, update 2", "-slow", "+fast", "-> world:anyone:cdrwa")), shown
    assert "write --below" in error(consul, *words[:-1], f"/{name}/app", code=1)
    assert "empty variable" in error(consul, *words[:-1], f"/{name}/", code=64)
    assert state(kazoo, f"/{name}") == before
    for more, acl in (["--replace-acl"], OPEN), (["--yes"], BOBS), (["--acl", "world:anyone:cdrwa"], BOBS):
        done = run(consul, *words, *more, **BOB)
        assert state(kazoo, f"/{name}/app/secret") == {"": (b"", acl)}
        undo(consul, done, **BOB)
        assert state(kazoo, f"/{name}") == before


@pytest.mark.parametrize("closed", ["parent", "leaf", "folder"])
def test_an_import_whose_undo_is_forbidden_needs_consent_and_offers_none(consul, kazoo, name, closed):
    kazoo.create(f"/{name}", acl=[make_acl("world", "anyone", read=True, create=True, delete=closed != "folder")])
    readable = {"acl": [{"id": "anyone", "scheme": "world", "permissions": ["read"]}]}
    bobs = {"acl": [{"id": BOBS[0].id.id, "scheme": "digest", "permissions": ["read"]}]}
    file = tree("/a", tree("/a/b", **(bobs if closed == "leaf" else {})), **(readable if closed == "parent" else {}))
    words = ["znode", "import", json.dumps([file]), "--below", f"/{name}"]
    assert "may not let you undo" in error(consul, *words, code=1)
    assert not kazoo.exists(f"/{name}/a")
    done = run(consul, *words, "--yes", "--json")
    assert kazoo.exists(f"/{name}/a") and "roost undo" not in done.stderr.decode()
    assert "NoAuth" in error(consul, "undo", json.loads(done.stdout)["Indexes"][0], "--yes", code=2)


def test_closed_data_is_copied_into_an_open_znode_only_with_consent(consul, kazoo, name):
    kazoo.create(f"/{name}/open", b"old", makepath=True)
    kazoo.create(f"/{name}/closed", b"secret", acl=BOBS)
    kazoo.create(f"/{name}/twin", acl=BOBS)
    run(consul, "znode", "copy", f"/{name}/closed", f"/{name}/twin", "--acl", "auth::cdrwa", **BOB)
    words = ["znode", "copy", f"/{name}/closed", f"/{name}/open", "--acl", "auth::cdrwa"]
    assert "more readers" in error(consul, *words, code=1, **BOB)
    assert kazoo.get(f"/{name}/open")[0] == b"old"
    run(consul, *words, "--yes", **BOB)
    assert kazoo.get(f"/{name}/open")[0] == b"secret"


@pytest.mark.parametrize("by_command", [True, False])
def test_only_other_clients_get_events_for_the_ephemerals_of_an_expired_session(consul, name, by_command):
    other = Session(consul.zookeeper, timeout=40000)
    owner = Session(consul.zookeeper, timeout=40000 if by_command else 4000)
    owner.create(f"/{name}", flags=1)
    for client in owner, other:
        client.exists(f"/{name}", watch=True)
    if by_command:
        run(consul, "session", "expire", f"0x{owner.id & (1 << 64) - 1:x}")
    assert other.next_event(30) == (DELETED, f"/{name}")
    assert owner.closed(30)
    for client in owner, other:
        client.abandon()


def test_a_session_id_of_no_known_form_is_a_mistake_of_usage(consul, kazoo):
    digits = f"{kazoo.client_id[0] & (1 << 64) - 1:X}"
    assert f"0x{digits.lower()}" in text(consul, "session", "info", f"0X{digits}")
    for verb in "info", "expire", "renew", "destroy":
        for given in "1a2e9af0d770006", "3a3ed6ab-3e5f":
            assert "whole UUID" in error(consul, "session", verb, given, code=64)


def test_an_import_without_history_overwrites_only_with_consent(launch):
    server = launch("http", arguments=["--history-seconds=0"])
    assert "undo" not in error(server, "znode", "import", json.dumps([tree("/a")]), "--below", "/", code=0)
    words = ["znode", "import", json.dumps([tree("/a", data="eA==")]), "--below", "/"]
    assert "cannot be undone" in error(server, *words, code=1)
    run(server, *words, "--yes")
    assert text(server, "znode", "get", "/a") == "x"


def test_an_import_of_several_batches_is_exported_in_pages_and_undone(consul, kazoo, name):
    file = [tree(f"/{name}", *(tree(f"/{name}/{number:03}", data="QUJD" * 2_000) for number in range(300)))]
    done = run(consul, "znode", "import", "-", "--below", "/", stdin=json.dumps(file).encode())
    exported = json.loads(text(consul, "znode", "export", f"/{name}"))[0]["t"]
    assert [(one["h"]["path"], one["h"]["data"]) for one in exported] == [
        (one["h"]["path"], one["h"]["data"]) for one in file[0]["t"]]
    undo(consul, done)
    assert not kazoo.exists(f"/{name}")


def test_an_import_that_its_own_lists_would_stop_midway_is_refused(consul, kazoo, name):
    children = (tree(f"/{name}/{number}", data="QUJD" * 2_000) for number in range(300))
    file = [tree(f"/{name}", *children, acl=[{"id": "anyone", "scheme": "world", "permissions": ["read"]}])]
    words = ["znode", "import", "-", "--below", "/", "--yes"]
    assert "stop midway" in error(consul, *words, stdin=json.dumps(file).encode(), code=1)
    assert not kazoo.exists(f"/{name}")


def test_files_are_read_as_people_save_them_and_a_bad_one_writes_nothing(consul, kazoo, name):
    good = json.dumps([tree("/a", tree("/a/\u00e9", data="eA=="))], indent=2, ensure_ascii=False)
    words = ["znode", "import", "-", "--below", f"/{name}"]
    for content, code, message in ((good[:-3], 5, "cut off"), (good + good, 5, "text after the end"), ("", 5, "empty"),
                                   (good.replace("eA==", "x"), 5, "base64"), (good.replace("\u00e9", ".."), 5, "name"),
                                   (good.replace('"t"', '"children"'), 1, "unknown fields"),
                                   (good.replace("/a/", "/zz/"), 5, "not its child"),
                                   (good.replace("anyone", "bob:x").replace("world", "digest"), 1, "--acl"),
                                   ('[{"key": "a", "value": ""}]', 6, "roost kv import")):
        assert message in error(consul, *words, stdin=content.encode(), code=code)
    assert not kazoo.exists(f"/{name}")
    run(consul, *words, stdin=good.encode("utf-8-sig"))
    assert kazoo.get(f"/{name}/a/\u00e9")[0] == b"x"
    for content in good.replace("\n", "\r\n").encode("utf-16"), gzip.compress(good.encode()), good[1:-1].encode():
        assert "nothing to change" in text(consul, *words, stdin=content)


def test_an_access_list_is_set_and_undone_and_a_lockout_needs_consent(consul, kazoo, name):
    kazoo.add_auth("digest", "bob:secret")
    kazoo.create(f"/{name}/a/b", b"kept", makepath=True)
    before = state(kazoo, f"/{name}")
    assert "lock yourself out" in error(consul, "znode", "set-acl", f"/{name}", "--acl", "world:anyone:r", code=1)
    for more, lists in ([], [BOBS, OPEN, OPEN]), (["-R"], [BOBS] * 3):
        done = run(consul, "znode", "set-acl", f"/{name}", "--acl", f"digest:{BOBS[0].id.id}:cdrwa", *more, **BOB)
        assert [acl for _, acl in state(kazoo, f"/{name}").values()] == lists
        assert kazoo.get(f"/{name}/a/b")[0] == b"kept"
        undo(consul, done, **BOB)
        assert state(kazoo, f"/{name}") == before


def test_set_creates_only_if_it_is_told_to(consul, kazoo, name):
    assert "--create" in error(consul, "znode", "set", f"/{name}/a", "one", code=1)
    for value in "one", "two":
        run(consul, "znode", "set", f"/{name}/a", value, "--create")
        assert kazoo.get(f"/{name}/a")[0] == value.encode()
