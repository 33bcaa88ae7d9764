"""What a restore does with access lists and tokens, by each command and route."""

import json
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
import requests
from kazoo.client import KazooClient
from kazoo.exceptions import NoAuthError
from kazoo.security import make_digest_acl

from harness.common.audit import ACLS, ROOT, ask
from harness.common.backup import roost, save
from harness.common.backup_log import wait_until_backed_up
from harness.common.zookeeper_raw import digest
from harness.releases import tool
from harness.servers import free_port
from harness.waiting import eventually

pytestmark = pytest.mark.roost_only

SECURED = [*ACLS, f"--acl-default-token={ROOT}"]
SUPER = f"--super-digest={digest('super', 'root')}"


def as_user(server, credentials, action):
    client = KazooClient(hosts=server.zookeeper, auth_data=[("digest", credentials)])
    client.start(30)
    try:
        return action(client)
    finally:
        client.stop()
        client.close()


def only(password):
    return [make_digest_acl("db", password, all=True)]


def change_password(server):
    def change(client):
        client.set("/db", b"second")
        client.set_acls("/db", only("new"))

    as_user(server, "db:old", change)


def readers(server):
    """What each password reads."""
    found = {}
    for password in "old", "new":
        try:
            found[password] = as_user(server, f"db:{password}", lambda client: client.get("/db")[0])
        except NoAuthError:
            continue
    return found


@pytest.mark.parametrize(("choice", "password"), [("present", "new"), ("snapshot", "old")])
def test_a_changed_password_needs_a_choice(launch, tmp_path, choice, password):
    server, file = launch(), tmp_path / "saved.snap"
    as_user(server, "db:old", lambda client: client.create("/db", b"first", only("old")))
    save(server, file)
    change_password(server)
    words = ["snapshot", "restore", file, "--address", server.http]
    for flag in "--dry-run", "--yes":
        said = roost(server, *words, flag, code=2).stderr
        assert "at /db. " in said and "--lists present (?lists=present)" in said
    assert ask(server, "PUT", "/v1/snapshot?lists=both", data=file.read_bytes()).status_code == 400
    preview = json.loads(roost(server, *words, "--dry-run", "--json", "--lists", choice).stdout)
    assert readers(server) == {"new": b"second"}
    done = json.loads(roost(server, *words, "--yes", "--json", "--lists", choice).stdout)
    assert readers(server) == {password: b"first"}
    named = ["keeps its later access list: znode /db"] if choice == "present" else []
    assert preview["differences"] == done["differences"] == named


def test_the_admin_server_takes_the_choice(launch):
    port = free_port()
    server = launch(arguments=[f"--zookeeper-admin-port={port}", SUPER])
    url, headers = f"http://127.0.0.1:{port}/commands", {"Authorization": "digest super:root"}
    as_user(server, "db:old", lambda client: client.create("/db", b"first", only("old")))
    file = eventually(lambda: requests.get(f"{url}/snapshot", headers=headers, timeout=60), 60).content
    change_password(server)
    assert "at /db. " in requests.post(f"{url}/restore", file, headers=headers, timeout=60).json()["error"]
    assert requests.post(f"{url}/restore?lists=present", file, headers=headers, timeout=60).json()["error"] is None
    assert readers(server) == {"new": b"first"}


@pytest.mark.parametrize("way", ["to", "log", "backup's log"])
def test_a_past_state_has_the_later_lists_and_revocations(launch, tmp_path, way):
    shelf, new = tmp_path / "shelf", tmp_path / "new"
    server = launch(arguments=[*SECURED, f"--backup-directory={shelf}"])
    eventually(lambda: list(shelf.glob("*.snap")), 60, "the first snapshot")
    as_user(server, "db:old", lambda client: client.create("/db", b"first", only("old")))
    leaked = ask(server, "PUT", "/v1/acl/token", json={}).json()
    assert ask(server, "DELETE", f"/v1/acl/token/{leaked['AccessorID']}").ok
    change_password(server)
    assert ask(server, "PUT", "/v1/kv/last").ok
    wait_until_backed_up(server, shelf, "last")
    assert server.stop() == 0

    def go_back(*flags, code=0):
        if way == "to":
            words = ["snapshot", "restore", shelf, "--to", leaked["CreateIndex"], "--data-dir", new]
            return roost(server, *words, *flags, code=code).stdout
        source = server.data if way == "log" else shelf
        return tool(server, "state", source, "--at", leaked["CreateIndex"], "--write-directory", new, *flags, code=code)

    go_back(code=1)
    assert not new.exists()
    assert f"stays deleted: token {leaked['AccessorID']}" in go_back("--lists", "present")
    restored = launch(data=new, arguments=SECURED)
    assert ask(restored, "GET", "/v1/acl/token/self", leaked["SecretID"]).status_code == 403
    assert readers(restored) == {"new": b"first"}


def test_steady_logouts_starve_no_restore_and_none_is_undone(launch):
    server = launch(arguments=SECURED)
    for number in range(20):
        assert ask(server, "PUT", f"/v1/kv/large/{number}", data=b"x" * 400_000).ok
    tokens = [ask(server, "PUT", "/v1/acl/token", json={}).json() for _ in range(300)]
    saved = ask(server, "GET", "/v1/snapshot").content
    is_done, revoked = threading.Event(), []

    def churn():
        while not is_done.is_set():
            assert ask(server, "PUT", "/v1/acl/token", json={}).ok
            if tokens:
                revoked.append(tokens.pop())
                assert ask(server, "DELETE", f"/v1/acl/token/{revoked[-1]['AccessorID']}").ok

    with ThreadPoolExecutor(1) as pool:
        churning = pool.submit(churn)
        try:
            eventually(lambda: len(revoked) > 1, 30)
            reply = ask(server, "PUT", "/v1/snapshot", data=saved)
        finally:
            is_done.set()
        churning.result()
    assert reply.ok and "starting it again" not in server.log()
    left = {token["AccessorID"] for token in ask(server, "GET", "/v1/acl/tokens").json()}
    assert not left & {token["AccessorID"] for token in revoked}
    assert left >= {token["AccessorID"] for token in tokens}


def test_a_policy_that_keeps_changing_is_never_set_back_and_the_restore_ends(launch):
    server = launch(arguments=SECURED)
    for number in range(20):
        assert ask(server, "PUT", f"/v1/kv/large/{number}", data=b"x" * 400_000).ok
    policy = ask(server, "PUT", "/v1/acl/policy", json={"Name": "app", "Description": "0"}).json()
    path, saved = f"/v1/acl/policy/{policy['ID']}", ask(server, "GET", "/v1/snapshot").content
    with ThreadPoolExecutor(1) as pool:
        restoring, count = pool.submit(ask, server, "PUT", "/v1/snapshot", data=saved), 0
        while not restoring.done():
            assert ask(server, "GET", path).json()["Description"] == str(count)
            count += 1
            assert ask(server, "PUT", path, json={"Name": "app", "Description": str(count)}).ok
    reply = restoring.result()
    assert reply.ok or (reply.status_code == 409 and "keep changing" in reply.text)
    assert ask(server, "GET", path).json()["Description"] == str(count)
