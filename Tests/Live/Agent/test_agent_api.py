"""/v1/agent/ is the same at a server and at an agent: one table of requests goes to both."""

import contextlib
import socket
from urllib.parse import quote, urlsplit

import pytest

from harness.common.agent import Agent
from harness.common.agent_api import TTL, ask, shown

pytestmark = pytest.mark.roost_only

WEB = {"ID": "w1", "Name": "web", "Tags": ["a"], "Address": "10.0.0.9", "Port": 80, "Meta": {"k": "v"}, "Check": TTL}

# In order: method, path below /v1/agent/, body, status, and a part of the response.
STEPS = [
    ("GET", "services", None, 200, "{}"),
    ("PUT", "service/register", WEB, 200, ""),
    ("PUT", "service/register", {"name": "db", "checks": [TTL, {**TTL, "CheckID": "Z", "Status": "warning"}]}, 200, ""),
    ("PUT", "check/register", {"Name": "disk", "Status": "passing", **TTL}, 200, ""),
    ("GET", "services", None, 200, '"lan_ipv4":{"Address":"10.0.0.9","Port":80}'),
    ("GET", "checks?pretty", None, 200, '"CheckID": "service:db:1"'),
    ("GET", "services?filter=Port==80", None, 200, '{"w1":'),
    ("GET", "services?filter=" + quote('PeerName == "" and Proxy.Mode == ""'), None, 200, '"db":'),
    ("GET", "checks?filter=" + quote('PeerName == "x"'), None, 200, "{}"),
    ("GET", "services?filter=None==1", None, 500, "Failed to create boolean expression"),
    ("GET", "service/w1", None, 200, '"ContentHash"'),
    ("GET", "service/w1?hash=other&wait=1h", None, 200, '"ContentHash"'),
    ("GET", "service/W1", None, 404, "unknown service ID: W1"),
    ("GET", "service/w1?wait=soon", None, 400, "Invalid wait time"),
    ("GET", "health/service/id/w1", None, 503, '"AggregatedStatus":"critical"'),
    ("PUT", "check/pass/service:w1?note=fine", None, 200, ""),
    ("GET", "health/service/name/web", None, 200, '"Output":"fine"'),
    ("PUT", "check/update/service:w1", {"Status": "warning", "Output": "x" * 5000}, 200, ""),
    ("GET", "health/service/id/w1", None, 429, 'x ... (captured 4096 of 5000 bytes)"'),
    ("GET", "health/service/name/db", None, 503, '"CheckID":"Z"'),
    ("GET", "health/service/name/web?format=text", None, 429, "warning"),
    ("GET", "health/service/name/none", None, 404, "[]"),
    ("GET", "health/service/id/none?format=text", None, 404, "ServiceId none not found"),
    ("GET", "health/service/id/", None, 500, "Missing serviceID"),
    ("PUT", "service/maintenance/w1?enable=true&reason=moving", None, 200, ""),
    ("PUT", "service/maintenance/w1?enable=true&reason=again", None, 200, ""),
    ("GET", "health/service/id/w1", None, 503, '"Notes":"moving"'),
    ("PUT", "service/maintenance/w1?enable=false", None, 200, ""),
    ("PUT", "maintenance?enable=1", None, 200, ""),
    ("GET", "health/service/id/w1", None, 503, "enabled for this node, but no reason"),
    ("PUT", "maintenance?enable=0", None, 200, ""),
    ("PUT", "maintenance", None, 400, "Missing value for enable"),
    ("PUT", "maintenance?enable=x", None, 400, "Invalid value for enable"),
    ("PUT", "service/maintenance/none?enable=true", None, 404, "No service registered"),
    ("PUT", "service/register?replace-existing-checks", {"Name": "db", "Check": TTL}, 200, ""),
    ("GET", "checks?filter=ServiceID==db", None, 200, '{"service:db":'),
    ("PUT", "service/register", None, 400, "EOF"),
    ("PUT", "service/register", {}, 400, "Missing service name"),
    ("PUT", "service/register", {"Name": "a", "Check": {"TTL": "0s"}}, 400, "Invalid check"),
    ("PUT", "service/register", {"Name": "a", "ID": "Consul"}, 400, "that of the servers"),
    ("PUT", "service/register", {"Name": "a", "Check": {"CheckID": "serfHealth", **TTL}}, 400, "the agent's own"),
    ("PUT", "check/register", {"Name": "serfhealth", **TTL}, 400, "the agent's own"),
    ("PUT", "check/register", {"Name": "a", "ServiceID": "none", **TTL}, 404, "does not exist"),
    ("PUT", "check/register", {"Name": "a", "Args": ["true"], "Interval": "1h"}, 500, "Scripts are disabled"),
    ("PUT", "check/register", {"Name": "alias", "AliasService": "w1"}, 200, ""),
    ("PUT", "check/pass/alias", None, 500, "does not have associated TTL"),
    ("PUT", "check/deregister/alias", None, 200, ""),
    ("PUT", "check/pass/serfHealth", None, 404, "Unknown check ID"),
    ("PUT", "check/deregister/serfHealth", None, 200, ""),
    ("PUT", "check/update/disk", {"Status": "good"}, 400, "Invalid check status"),
    ("PUT", "check/deregister/", None, 500, "CheckID missing"),
    ("PUT", "service/deregister/", None, 500, "ServiceID missing"),
    ("PUT", "service/deregister/none", None, 200, ""),
    ("PUT", "service/deregister/w1", None, 200, ""),
    ("GET", "checks?filter=ServiceID==w1", None, 200, "{}"),
    ("GET", "version?ns=x", None, 200, "HumanVersion"),
    ("GET", "services?ns=x", None, 400, "Namespaces are"),
    ("GET", "version?partition=x", None, 400, "Partitions are"),
    ("PUT", "join/127.0.0.1?wan=1", None, 500, "no other datacenters"),
    ("PUT", "services", None, 405, "method PUT not allowed"),
    ("OPTIONS", "check/pass/x", None, 200, ""),
    ("GET", "service?a=b", None, 301, "Moved"),
    ("GET", "nothing", None, 404, "not a recognized"),
]


@pytest.fixture
def both(launch, tmp_path, request):
    server = launch()
    agent = Agent(tmp_path / "agent", [server])
    request.addfinalizer(agent.discard)
    return server, agent.start()


def test_a_server_and_an_agent_respond_alike(both):
    for method, path, body, status, part in STEPS:
        at_server, at_agent = (ask(process, method, f"agent/{path}", body) for process in both)
        assert (at_server.status_code, part in at_server.text) == (status, True), (method, path, at_server.text)
        assert shown(at_agent) == shown(at_server), (method, path)


def test_self_has_what_nomad_reads(both):
    for process, name in zip(both, ("n1", "m1"), strict=True):
        for check in ({"Name": "a", **TTL}, {"Name": "b", "AliasService": "none"}):
            assert ask(process, "PUT", "agent/check/register", check).ok
        own = ask(process, "GET", "agent/self").json()
        settings = own["DebugConfig"]
        if name == "n1":
            assert ask(process, "PUT", "agent/join/" + settings["SerfAdvertiseAddrLAN"].removeprefix("tcp://")).ok
        assert settings["DNSPort"] == process.dns
        assert settings["DNSAddrs"] == [f"tcp://127.0.0.1:{process.dns}", f"udp://127.0.0.1:{process.dns}"]
        assert (settings["ConnectEnabled"], settings["GRPCPort"], settings["GRPCTLSPort"]) == (False, -1, -1)
        assert (own["Config"]["NodeName"], own["Config"]["Server"]) == (name, name == "n1")
        assert own["Stats"]["agent"] == {"check_monitors": "0", "check_ttls": "1", "checks": "2", "services": "0"}
        assert own["Member"] in ask(process, "GET", "agent/members").json()


def test_a_read_waits_while_its_hash_is_that_of_the_service(both):
    for process in both:
        assert ask(process, "PUT", "agent/service/register", WEB).ok
        first = ask(process, "GET", "agent/service/w1")
        target = f"agent/service/w1?hash={first.json()['ContentHash']}"
        again = ask(process, "GET", f"{target}&wait=300ms")
        assert again.text == first.text and again.elapsed.total_seconds() >= 0.25
        assert ask(process, "PUT", "agent/service/register", {**WEB, "Port": 81}).ok
        assert ask(process, "GET", target).json()["Port"] == 81


def test_a_blocking_query_whose_client_has_closed_its_sending_side_gets_the_change(both):
    for process in both:
        ask(process, "PUT", "kv/half", "old")
        index = ask(process, "GET", "kv/half").headers["X-Consul-Index"]
        address = urlsplit(process.http)
        with socket.create_connection((address.hostname, address.port), timeout=30) as client:
            client.sendall(f"GET /v1/kv/half?raw&index={index} HTTP/1.1\r\nHost: {address.netloc}\r\n\r\n".encode())
            client.shutdown(socket.SHUT_WR)
            first = client.recv(1)
            ask(process, "PUT", "kv/half", "new")
            response = first + client.makefile("rb").read()
        assert response.startswith(b"HTTP/1.1 200 OK") and response.endswith(b'"new"'), response


def test_a_blocking_query_that_a_proxy_has_half_closed_ends_although_no_reset_comes(both):
    """A TCP proxy passes on its client's FIN, and may take all bytes that follow."""
    with contextlib.ExitStack() as stack:
        clients = []
        for process in both:
            ask(process, "PUT", "kv/abandoned", "old")
            index = ask(process, "GET", "kv/abandoned").headers["X-Consul-Index"]
            address = urlsplit(process.http)
            client = stack.enter_context(socket.create_connection((address.hostname, address.port), timeout=60))
            client.sendall(f"GET /v1/kv/abandoned?index={index} HTTP/1.1\r\nHost: {address.netloc}\r\n\r\n".encode())
            client.shutdown(socket.SHUT_WR)
            clients.append(client)
        assert [client.makefile("rb").read() for client in clients] == [b"HTTP/1."] * len(clients)
