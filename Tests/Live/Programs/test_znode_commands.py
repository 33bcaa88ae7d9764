"""`roost znode`, beside a ZooKeeper client."""

from collections.abc import Iterator

import pytest
from harness.commands import error, objects, run, text
from kazoo.client import KazooClient
from kazoo.exceptions import NoAuthError
from kazoo.security import make_digest_acl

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
