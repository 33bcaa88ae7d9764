"""Servers whose ACL settings differ, and what a client is told that cannot see or prove anything."""

import pytest
import requests
from cluster import Cluster, Node, roost
from servers import http_get
from waiting import eventually

pytestmark = pytest.mark.roost_only

ROOT = "0b7c1d52-3e4f-4a69-8b7c-5d6e7f8a9b0c"
DENY = ["--acl-enabled=true", "--acl-default-policy=deny", f"--acl-initial-management-token={ROOT}"]


class Member(Node):
    def serves(self):
        return self.is_ready()


def snapshot(node, query=""):
    return requests.get(f"{node.http}/v1/snapshot{query}", timeout=60)


def turn_acls_off(node):
    node.stop()
    node.arguments = [word for word in node.arguments if word not in DENY]
    node.spawn()
    eventually(lambda: http_get(f"{node.http}/livez")[0] == 200, 60)


def test_a_server_without_acls_is_reported_and_keeps_the_secrets(tmp_path, request):
    cluster = Cluster(tmp_path, arguments=DENY, kind=Member)
    request.addfinalizer(cluster.discard)
    first, second, careless = cluster.start().nodes
    eventually(lambda: snapshot(careless, f"?token={ROOT}").ok, 60)
    turn_acls_off(careless)
    for query in ("?stale", ""):
        assert snapshot(careless, query).status_code == 403
    eventually(lambda: "n3 has ACLs off" in roost(first, "status", "--no-rates", "--token", ROOT)[1], 60, pause=0.3)
    for node in cluster.nodes:
        node.wait_for_log("servers differ in their ACL settings", seconds=60)
    first.stop()
    second.stop()
    turn_acls_off(careless)
    assert "has not heard from most servers" in snapshot(careless, "?stale").text
    for node in (first, second):
        turn_acls_off(node)
    eventually(lambda: snapshot(careless).ok, 60, pause=0.3)


def test_a_client_without_a_token_is_told_why_it_sees_nothing(tmp_path, request):
    cluster = Cluster(tmp_path, count=1, arguments=DENY, kind=Member)
    request.addfinalizer(cluster.discard)
    (node,) = cluster.start().nodes
    eventually(lambda: "consul" in roost(node, "services", "--token", ROOT)[1], 60)
    for command in ("services", "nodes", "checks", "checks --failing", "services web", "status --no-rates"):
        assert "no token was given" in roost(node, *command.split())[1], command
        assert "no token was given" not in roost(node, *command.split(), "--token", ROOT)[1], command


def test_required_sasl_gets_no_advice_that_cannot_work(tmp_path, request):
    cluster = Cluster(tmp_path, count=1, arguments=["--zookeeper-require-auth=sasl"], kind=Member)
    cluster.nodes[0].environment["ROOST_SASL_USERS"] = "admin:pw"
    request.addfinalizer(cluster.discard)
    (node,) = cluster.start().nodes
    for command in ("znode get /zookeeper", "tree /"):
        told = roost(node, *command.split())[1]
        assert "HTTP cannot prove sasl" in told and "--acl-enabled" in told and "--auth-file" not in told, told
