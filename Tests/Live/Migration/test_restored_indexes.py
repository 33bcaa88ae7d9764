"""The indexes in the bodies of responses, after restores and imports: clients block on them, and compare them."""

import json
import re
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from kazoo.client import KazooClient

from harness.common.audit import ACLS, ROOT, ask
from harness.common.backup import roost, save
from harness.consul_scene import MANAGEMENT, RECORDED, ROOST_ACLS, ImportedServer, dated

pytestmark = pytest.mark.roost_only

SECURED = [*ACLS, f"--acl-default-token={ROOT}"]
WAIT_SECONDS = 0.5
ENTRY = {"Kind": "service-defaults", "Name": "web"}


def demand(server, method, path, token=ROOT, **options):
    reply = ask(server, method, f"/v1/{path}", token, **options)
    assert reply.ok, (path, reply.text)
    return reply


def body_index(server, path, token=ROOT):
    return max(map(int, re.findall(r'"ModifyIndex":\s*(\d+)', demand(server, "GET", path, token).text)))


def spinning(server, paths, token=ROOT):
    """The paths whose query does not wait at the highest ModifyIndex of its body."""
    def spins(path):
        index, began = body_index(server, path, token), time.monotonic()
        reply = demand(server, "GET", path, token, params={"index": index, "wait": f"{WAIT_SECONDS}s"})
        return time.monotonic() - began < WAIT_SECONDS or int(reply.headers["X-Consul-Index"]) != index

    with ThreadPoolExecutor(len(paths)) as pool:
        return [path for path, does in zip(paths, pool.map(spins, paths), strict=True) if does]


def registration(number):
    return {"Node": "db", "Address": f"10.0.0.{number}", "Service": {"Service": "web", "Port": number},
            "Check": {"CheckID": "c", "Name": "c", "ServiceID": "web", "Status": "passing", "Output": str(number)}}


def write_all(server, number, ids):
    """Creates or changes an object of each kind, and returns the paths that show them."""
    def write(route, body, field="ID"):
        path = f"{route}/{ids[route]}" if route in ids else route
        reply = demand(server, "PUT" if route != "query" or route in ids else "POST", path, json=body)
        return ids.setdefault(route, reply.content and reply.json()[field])

    text = f"version {number}"
    for key in ("app/mode", "long/" + "x" * 600):
        demand(server, "PUT", f"kv/{key}", data=text)
    demand(server, "PUT", "catalog/register", json=registration(number))
    demand(server, "PUT", "config", json={**ENTRY, "Meta": {"text": text}})
    query = write("query", {"Name": "q", "Service": {"Service": "web", "Tags": [text]}})
    policy = write("acl/policy", {"Name": "p", "Description": text})
    role = write("acl/role", {"Name": "r", "Description": text})
    token = write("acl/token", {"Description": text}, "AccessorID")
    return ["kv/app/mode", "kv/app/?recurse", "kv/long/?recurse", "catalog/nodes", "catalog/node/db",
            "catalog/service/web", "health/service/web", "health/node/db", "health/state/any",
            "config/service-defaults/web", "config/service-defaults", f"query/{query}", "query",
            f"acl/policy/{policy}", "acl/policies",
            f"acl/role/{role}", "acl/roles", f"acl/token/{token}", "acl/tokens"]


@pytest.mark.parametrize("is_new_cluster", [False, True])
def test_each_kind_of_object_gets_a_higher_index_that_queries_wait_at(launch, tmp_path, is_new_cluster):
    server, file, ids = launch(arguments=SECURED), tmp_path / "saved.snap", {}
    demand(server, "PUT", "kv/same", data="1")
    paths = write_all(server, 1, ids)
    session = demand(server, "PUT", "session/create", json={"Node": "db", "Checks": []}).json()["ID"]
    save(server, file)
    saved = {path: body_index(server, path) for path in [*paths, "kv/same"]}
    write_all(server, 2, ids)
    replaced = {path: body_index(server, path) for path in paths}
    if is_new_cluster:
        assert server.stop() == 0
        roost(server, "snapshot", "restore", file, "--data-dir", tmp_path / "new", "--first-index", 10**6)
        server = launch(data=tmp_path / "new", arguments=SECURED)
    else:
        roost(server, "snapshot", "restore", file, "--yes", "--address", server.http)
    assert [path for path in paths if body_index(server, path) <= replaced[path]] == []
    sessions = [] if is_new_cluster else [f"session/info/{session}", "session/list"]
    assert spinning(server, [*paths, "kv/same", *sessions]) == []
    read = demand(server, "PUT", "txn", json=[{"KV": {"Verb": "get", "Key": "same"}}]).json()
    assert read["Results"][0]["KV"]["ModifyIndex"] == body_index(server, "kv/same")

    def cas(path, index, **options):
        return demand(server, "PUT", path, params={"cas": index}, **options).json()

    assert not cas("kv/app/mode", replaced["kv/app/mode"]) and cas("kv/app/mode", body_index(server, "kv/app/mode"))
    assert cas("kv/same", saved["kv/same"], data="2") and not cas("kv/same", saved["kv/same"], data="3")
    entry = "config/service-defaults/web"
    assert not cas("config", replaced[entry], json=ENTRY) and cas("config", body_index(server, entry), json=ENTRY)
    node = demand(server, "GET", "catalog/node/db").json()["Node"]
    demand(server, "PUT", "txn", json=[{"Node": {"Verb": "cas", "Node": {**node, "Address": "10.0.0.9"}}}])
    path = "operator/autopilot/configuration"
    assert cas(path, body_index(server, path), json=demand(server, "GET", path).json())


def test_a_znode_that_goes_back_gets_a_higher_zxid(launch, tmp_path):
    server, file = launch(), tmp_path / "saved.snap"
    client = KazooClient(hosts=server.zookeeper)
    client.start(30)
    try:
        same = client.create("/same", include_data=True)[1]
        client.create("/mode", b"old")
        save(server, file)
        replaced = client.set("/mode", b"new")
        roost(server, "snapshot", "restore", file, "--yes", "--address", server.http)
        data, stat = client.retry(client.get, "/mode")
        assert (data, stat.version) == (b"old", 0) and stat.mzxid > replaced.mzxid
        assert client.retry(client.exists, "/same") == same
    finally:
        client.stop()


def test_a_query_of_a_token_or_role_changes_only_with_the_names_of_its_links(launch):
    server = launch(arguments=SECURED)
    policy = demand(server, "PUT", "acl/policy", json={"Name": "p"}).json()["ID"]
    links = {"Policies": [{"ID": policy}]}
    paths = [f"acl/token/{demand(server, 'PUT', 'acl/token', json=links).json()['AccessorID']}",
             f"acl/role/{demand(server, 'PUT', 'acl/role', json={'Name': 'r', **links}).json()['ID']}"]
    demand(server, "PUT", f"acl/policy/{policy}", json={"Name": "p", "Description": "changed"})
    assert spinning(server, paths) == []
    for change in ("PUT", "DELETE"):
        before = [demand(server, "GET", path) for path in paths]
        demand(server, change, f"acl/policy/{policy}", json={"Name": "q"})
        for path, old in zip(paths, before, strict=True):
            assert demand(server, "GET", path, params={"index": old.headers["X-Consul-Index"]}).text != old.text


def test_a_query_of_the_catalog_waits_after_a_change_that_it_does_not_show(launch):
    server, first = launch(), registration(1)
    demand(server, "PUT", "catalog/register", json=first)
    demand(server, "PUT", "catalog/register", json={**first, "Check": registration(2)["Check"]})
    demand(server, "PUT", "catalog/register", json={"Node": "other", "Address": "10.0.0.3"})
    assert spinning(server, ["catalog/node/db", "catalog/node-services/db"]) == []
    demand(server, "PUT", "catalog/register", json={"Node": "db", "Address": "10.0.0.2"})
    assert spinning(server, ["health/checks/web"]) == []


def test_queries_wait_at_the_indexes_that_an_import_keeps(launch, tmp_path):
    final = dated(RECORDED / "1.8.7.snap", tmp_path / "move.snap")
    report = roost(launch(), "import", "consul", final, "--data-dir", tmp_path / "new", "--json")
    server = ImportedServer(tmp_path / "server", data=tmp_path / "new", arguments=ROOST_ACLS).start()
    try:
        paths = ["kv/app/mode", "session/list", "health/service/db", "acl/roles", "acl/auth-methods", "query"]
        assert spinning(server, paths, MANAGEMENT) == []
        last = int(json.loads(report.stdout)["source"]["index"])
        assert [path for path in paths if body_index(server, path, MANAGEMENT) > last] == []
    finally:
        server.discard()
