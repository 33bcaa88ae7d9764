"""What each kind of client gets at each port equals what `roost config check --access` says."""

import base64
import contextlib
import functools
import json
import re
import socket
import ssl
import subprocess
import tempfile

from harness import jute
import pytest
from harness.access_probes import (
    CHANGES,
    MARK,
    PROBES,
    ROOT,
    ROWS,
    STORED,
    STREAMS,
    as_root,
    marks_in,
    plant_by_http,
    plant_znodes,
    read_rows,
)
from harness.certificates import Authority, arguments
from harness.configured import binary_of
from harness.multiplexed import Multiplexed, NotAdmitted
from harness.own_network import own_network
from harness.servers import Server, free_port
from harness.waiting import eventually

pytestmark = pytest.mark.roost_only

HOST, ELSEWHERE = "198.51.100.76", "198.51.100.77"
KEY = "--peer-key=" + base64.b64encode(bytes(range(32))).decode()
ACLS = f"--acl-enabled=true --acl-initial-management-token={ROOT}"
DENY = f"{ACLS} --acl-default-policy=deny"
SASL = "--sasl-users=admin:secret,kafka:secret --sasl-super-users=admin --zookeeper-require-auth=sasl"
PLAIN = "http dns zookeeper zookeeper-admin zookeeper-metrics"
# The open ports, and the flags of each start.
SETUPS = {
    "open": (PLAIN, "--four-letter-words=*"),
    "default allow": (PLAIN, f"{ACLS} --sasl-users=kafka:secret"),
    "default deny": (PLAIN, f"{DENY} {KEY}"),
    "a secured zoo.cfg": ("zookeeper zookeeper-admin", "--zoo-cfg=DIRECTORY/zoo.cfg"),
    "SASL without ACLs": (PLAIN, f"{SASL} {KEY} --four-letter-words=*"),
    "socket only": ("", ""),
    "certificates only": ("https zookeeper-secure", "--peer-tls=require --https-client-auth=need"),
    "local writers": ("http", "--allow-write-http-from=127.0.0.0/8 --snapshots-local-only=true"),
    "without its block": (PLAIN, f"{DENY} {SASL} {KEY}", KEY),
}
# Reads that show no mark to a client with all rights: of the mesh that is off, of counts, or only of names.
UNMARKED = re.compile(r"/v1/(.*(connect/[aci]|gateway|ingress|peering|exported|discovery|topology|coordinate/)"
                      r"|imported-services|operator/usage|internal/(address/|ui/catalog-overview)|agent/members|acl/)")


@pytest.fixture(scope="module")
def authority(tmp_path_factory):
    made = Authority(tmp_path_factory.mktemp("ca"))
    made.papers = {"node": made.node("n1"), "certificate": made.client("app"), "agent": made.issue("--agent", "a1")}
    with own_network(HOST, ELSEWHERE):
        yield made


class Probed(Server):
    def __init__(self, directory, authority, name="n1"):
        super().__init__(directory)
        self.authority, self.name, self.flags = authority, name, []
        self.ports = {port: free_port() for port in [*PLAIN.split(), "https", "zookeeper-secure", "peer"]}

    def configure(self, ports, flags):
        self.flags = [f"--{port}-port={number if port in [*ports.split(), 'peer'] else -1}"
                      for port, number in self.ports.items()]
        self.flags += flags.replace("DIRECTORY", str(self.directory)).split()
        if "https" in ports:
            self.flags += arguments(self.authority.papers["node"], self.authority)
        return self

    def command(self):
        return [binary_of("roost"), "server", f"--data-dir={self.directory}/data", f"--name={self.name}",
                f"--bind={HOST}", f"--http-socket=unix://{self.directory}/s",
                "--max-session-timeout-milliseconds=600000", *self.flags]

    def connect(self, port, client="stranger", source=ELSEWHERE):
        if port == "http-socket":
            connection = socket.socket(socket.AF_UNIX)
            connection.settimeout(30)
            connection.connect(f"{self.directory}/s")
            return connection
        connection = socket.create_connection((HOST, self.ports[port.removesuffix("-agents")]), 30, (source, 0))
        paper = self.authority.papers.get(client)
        if port not in ("https", "zookeeper-secure") and not paper:
            return connection
        context = ssl.create_default_context(cafile=self.authority.certificate)
        if paper:
            context.load_cert_chain(paper.certificate, paper.key)
        if port == "peer-agents":
            context.set_alpn_protocols(["roost-agent/1"])
        return context.wrap_socket(connection, server_hostname="localhost")

    def local(self):
        return Multiplexed(self.connect("http-socket"))

    def serves(self):
        with contextlib.suppress(OSError, NotAdmitted, AssertionError), self.local() as client:
            return as_root(client, "GET", "/readyz") and b"serfHealth" in as_root(client, "GET", "/v1/health/node/n1")

    def report(self):
        done = subprocess.run([binary_of("roost"), "config", "check", "--access", "--json", *self.command()[2:]],
                              env=self.environment, capture_output=True, check=True)
        return [json.loads(line) for line in done.stdout.splitlines()]

    def listening(self):
        lines = subprocess.run(["ss", "-Hlntup"], capture_output=True, text=True, check=True).stdout.splitlines()
        return {line.split()[4].rpartition(":")[2] for line in lines if f"pid={self.process.pid}," in line}


@contextlib.contextmanager
def planted(authority, ports, *starts):
    # A short path, for the socket.
    with tempfile.TemporaryDirectory() as directory, contextlib.ExitStack() as stack:
        server = Probed(directory, authority)
        stack.callback(server.discard)
        (server.directory / "jaas.conf").write_text(
            'Server { org.apache.zookeeper.server.auth.DigestLoginModule required user_kafka="secret"; };')
        (server.directory / "zoo.cfg").write_text(
            f"dataDir={directory}/zk\nclientPort=2181\nclientPortAddress={HOST}\nadmin.serverAddress={HOST}\n"
            "authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider\n"
            "sessionRequireClientSASLAuth=true\n")
        (server.directory / "java.env").write_text(f"JVMFLAGS=-Djava.security.auth.login.config={directory}/jaas.conf")
        with server.configure("zookeeper", "").start().connect("zookeeper") as connection:
            plant_znodes(jute.Session(connection, timeout=600_000))
        for number, flags in enumerate(starts):
            server.stop()
            # A server admits others only if its settings name one, which a single zoo.cfg cannot.
            other = "" if "zoo.cfg" in flags else f"--join={HOST}:9"
            with server.configure(ports, f"{flags} {other}").start().local() as client:
                if number == 0:
                    server.session = plant_by_http(client)
                if DENY in flags:
                    eventually(lambda: json.loads(as_root(client, "GET", "/v1/roost/protection"))["ACLs"] == "deny", 30,
                               "the cluster has taken the mode")
        yield server


def stranger_joins(server):
    node = Probed(server.directory / "n2", server.authority, "n2")
    before = len(server.log())
    node.configure("", f"--join={HOST}:{server.ports['peer']}").spawn()

    def is_trusted():
        return bool(node.serves()) or "admits no member" in node.log()
    try:
        eventually(lambda: is_trusted() or "rejected connection" in server.log()[before:], 60, "it is decided")
        return is_trusted()
    finally:
        node.discard()


def shows_leader(server, row):
    with contextlib.suppress(OSError), server.connect(row["port"], row["client"]) as connection:
        connection.sendall(b"GET /v1/status/leader HTTP/1.1\r\nHost: x\r\n\r\n")
        return connection.recv(4096).startswith(b"HTTP/1.1 200")
    return False


@pytest.mark.parametrize("setup", SETUPS)
def test_each_client_gets_what_config_check_says(authority, setup):
    with planted(authority, *SETUPS[setup]) as server:
        rows = [row for row in server.report() if not row["byPolicies"]]
        assert server.listening() == {row["address"].rpartition(":")[2] for row in rows if row["port"] != "http-socket"}
        served = [row for row in rows if row["port"] != "peer-nodes"]
        nodes, *members = rows[len(served):]
        found, said = {}, {}
        for row in served:
            place = row["port"], row["client"]
            reads, changes = PROBES[row["port"]](functools.partial(server.connect, *place), server.session)
            found[place] = (reads - {"znode-names"} if "znodes" in reads else reads), changes
            # As a note below the rows says, the closed znode keeps these from other machines.
            kept = set() if row["port"] == "http-socket" else {"snapshots", "keyring"}
            said[place] = set(row["reads"]) - kept, set(row["changes"]) - (kept and {*kept, "members"})
        assert {place: [got ^ told for got, told in zip(found[place], said[place], strict=True)]
                for place in said if found[place] != said[place]} == {}
        assert stranger_joins(server) == bool(nodes["reads"])
        credential = "server-certificate" if "--peer-tls=require" in server.flags else "peer-key"
        assert [row["client"] for row in members if "keys" in row["changes"]] == [credential] * (not nodes["reads"])
        for row in served:
            if row["port"] in ("http", "https"):
                assert row["readsStatus"] == shows_leader(server, row), row


def test_every_row_has_a_probe_that_can_see_its_mark(authority):
    assert {row.subject for row in ROWS} == {*CHANGES, "status"}
    with planted(authority, *SETUPS["default deny"]) as server, server.local() as client:
        anonymous = "/v1/acl/token/00000000-0000-0000-0000-000000000002"
        as_root(client, "PUT", anonymous, {"Policies": [{"Name": "global-management"}]})
        shown = read_rows(client, server.session)
        limit = next(row for row in server.report() if row["port"] == "http-socket" and row["byPolicies"])
    assert set().union(*shown.values()) == {*limit["reads"], "znode-names", "closed"}
    assert [row.path for row in ROWS if row.method == "GET" and row.subject in STORED and not shown[row.path]
            and row.path not in STREAMS and not UNMARKED.match(row.path)] == []


def test_the_superuser_and_the_machine_get_snapshots_of_protected_znodes(authority):
    def is_served(source, secret):
        with Multiplexed(server.connect("http", source=source)) as client:
            header = {"x-roost-znode-auth": "digest " + base64.b64encode(secret).decode()}
            return client.ask("GET", "/v1/snapshot", headers=header)[0]

    with planted(authority, *SETUPS["SASL without ACLs"]) as server:
        assert is_served(ELSEWHERE, b"admin:secret") and is_served(HOST, b"any:body")
        assert not is_served(ELSEWHERE, b"admin:wrong") and not is_served(ELSEWHERE, b"kafka:secret")


def test_a_cluster_that_denies_does_not_start_with_an_open_peer_port(authority):
    """A server without any credential joined it, and got all data."""
    with planted(authority, "http", f"{DENY} {KEY}") as server:
        server.stop()
        for flags in (f"{DENY} --join={HOST}:9", ""):
            with pytest.raises(AssertionError, match="the peer port is open at"):
                server.configure("http", flags).start()
            with pytest.raises(subprocess.CalledProcessError):
                server.report()
        server.configure("http", f"{DENY} --peer-key-verify-incoming=false").start()
        assert "the peer port is open: anyone" in server.log()


def test_a_single_server_that_denies_keeps_its_open_peer_port_on_loopback(authority, request):
    with tempfile.TemporaryDirectory() as directory:
        server = Probed(directory, authority)
        request.addfinalizer(server.discard)
        server.configure("http", DENY).start()
        assert "listens only on loopback" in server.log()
        with pytest.raises(ConnectionRefusedError):
            server.connect("peer")
        assert {row["address"] for row in server.report() if row["port"].startswith("peer")} == {
            f"127.0.0.1:{server.ports['peer']}"}
        server.stop()
        server.configure("http", f"{DENY} {KEY}").start().connect("peer").close()
        server.stop()


def test_the_status_tells_when_a_closed_znode_ends_remote_snapshots(authority, request):
    def remotely(path):
        with Multiplexed(server.connect("http")) as client:
            return client.ask("GET", path)

    def is_told():
        return b"snapshots-local" in remotely("/v1/roost/overview")[1]

    with tempfile.TemporaryDirectory() as directory:
        server = Probed(directory, authority)
        request.addfinalizer(server.discard)
        server.configure("http zookeeper", "").start()
        assert remotely("/v1/snapshot")[0] and not is_told()
        with server.connect("zookeeper") as connection:
            plant_znodes(jute.Session(connection, timeout=600_000))
        eventually(is_told, 30, "the status has the notice")
        assert not remotely("/v1/snapshot")[0]
        server.stop()


def test_a_server_that_waits_for_its_cluster_guards_and_audits_a_join(authority, request):
    def join(source):
        with server.connect("http", source=source) as connection:
            connection.sendall(f"PUT /v1/agent/join/{HOST}:{free_port()} HTTP/1.1\r\nHost: x\r\n\r\n".encode())
            return connection.recv(4096).split()[1]

    def is_listening():
        with contextlib.suppress(OSError), server.connect("http"):
            return True

    with tempfile.TemporaryDirectory() as directory:
        server = Probed(directory, authority)
        request.addfinalizer(server.discard)
        server.configure("http zookeeper", f"{SASL} --bootstrap-expect=3 --audit-file=DIRECTORY/audit").spawn()
        eventually(is_listening, 60)
        assert (join(ELSEWHERE), join(HOST)) == (b"403", b"500")
        audit = server.directory / "audit"
        eventually(lambda: audit.read_text().count("/v1/agent/join/") == 2, 20)
        assert [ELSEWHERE in line for line in audit.read_text().splitlines() if '"denied"' in line] == [True]
        server.stop()


def test_only_the_certificate_of_an_agent_speaks_for_another_address(authority):
    with planted(authority, "http https zookeeper", "--peer-tls=require") as server:
        with server.connect("zookeeper") as connection:
            jute.Session(connection).create("/ops", MARK["closed"].encode(), [jute.acl(jute.ALL, "ip", "192.0.2.50")])
        with server.connect("http") as connection:
            connection.sendall(b"GET / HTTP/1.1\r\nHost: x\r\nX-Roost-Cluster: none\r\n\r\n")
            tag = re.search(rb"X-Roost-Cluster: (\S+)", connection.recv(4096))[1].decode()
        for holder, marks in (("certificate", set()), ("agent", {"closed"})):
            with Multiplexed(server.connect("peer-agents", holder)) as client:
                headers = {"x-roost-cluster": [tag, "client=192.0.2.50:1"]}
                assert marks_in(client.ask("GET", "/v1/roost/znode?path=/ops", headers=headers)[1]) == marks


def test_the_log_and_the_overview_name_a_port_that_allows_more(authority):
    with planted(authority, "dns", KEY) as server, server.local() as client:
        overview = json.loads(as_root(client, "GET", "/v1/roost/overview"))
        [port] = overview["OpenPorts"]
        assert port["Text"].startswith("the DNS port") and port["Text"] in server.log()
