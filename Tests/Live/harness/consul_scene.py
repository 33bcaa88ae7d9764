"""A datacenter of the real Consul with something of every kind, for imports.

    Tests/Live/run test_import_consul.py --long     compares an import with the real server

With --record its snapshot replaces the one in Recorded/consul. CONSUL_BIN names another version of Consul.
"""

import hashlib
import io
import json
import os
import subprocess
import tarfile
import time
from pathlib import Path

import requests
from harness.identity_providers import Key
from harness.servers import PEERS_HOME, REPOSITORY, Consul, Roost, Server, free_port, http_get
from harness.waiting import eventually

BINARY = Path(os.environ.get("CONSUL_BIN", PEERS_HOME / "consul/usr/bin/consul"))
RECORDED = REPOSITORY / "Tests/Live/Recorded/consul"
MANAGEMENT = "0a000000-0000-4000-8000-000000000001"
APP = "0a000000-0000-4000-8000-000000000002"
LEGACY = "0a000000-0000-4000-8000-000000000003"
AMBIGUOUS = "0a000000-0000-4000-8000-000000000004"
CLIENT_ID = "0b000000-0000-4000-8000-000000000001"
ROOST_ACLS = ["--acl-enabled=true", "--acl-default-policy=deny"]
ACLS = {"enabled": True, "default_policy": "deny"}


def version() -> str:
    printed = subprocess.run([BINARY, "version"], capture_output=True, text=True, check=True, timeout=60).stdout
    return printed.split()[1].lstrip("v")


def dated(snapshot: Path, target: Path, age_seconds: int | None = 0) -> Path:
    """Writes a copy that was saved so long ago; with None, one whose ID has no time."""
    with tarfile.open(snapshot) as archive:
        files = {name: archive.extractfile(name).read() for name in ("meta.json", "state.bin")}
    saved = "undated" if age_seconds is None else f"2-1-{int(time.time() - age_seconds) * 1000}"
    files["meta.json"] = json.dumps({**json.loads(files["meta.json"]), "ID": saved}).encode()
    sums = "".join(f"{hashlib.sha256(content).hexdigest()}  {name}\n" for name, content in files.items())
    with tarfile.open(target, "w:gz", format=tarfile.USTAR_FORMAT) as archive:
        for name, content in {**files, "SHA256SUMS": sums.encode()}.items():
            member = tarfile.TarInfo(name)
            member.size = len(content)
            archive.addfile(member, io.BytesIO(content))
    return target


def ask(server: Server, method: str, path: str, body: object = None, token: str = MANAGEMENT) -> requests.Response:
    data = body if body is None or isinstance(body, bytes) else json.dumps(body)
    return requests.request(method, f"{server.http}/v1/{path}", data=data, headers={"X-Consul-Token": token},
                            timeout=60)


def demand(server: Server, method: str, path: str, body: object = None):
    response = ask(server, method, path, body)
    assert response.ok, f"{method} {path}: {response.status_code} {response.text}"
    return response.json() if response.content else None


class ImportedServer(Roost):
    def serves(self) -> bool:
        return http_get(f"{self.http}/readyz")[0] == 200


class OldServer(Consul):
    """With ACLs that deny by default."""

    def __init__(self, directory: Path) -> None:
        super().__init__(directory)
        path = self.directory / "config.json"
        self.settings = json.loads(path.read_text())
        self.settings.update(acl={**ACLS, "tokens": {"master": MANAGEMENT, "agent": MANAGEMENT}},
                             primary_datacenter="dc1", connect={"enabled": True})
        path.write_text(json.dumps(self.settings))

    def command(self) -> list[str]:
        return [str(BINARY), "agent", "-config-file", str(self.directory / "config.json")]

    def serves(self) -> bool:
        try:
            return ask(self, "GET", "acl/policies").ok and bool(ask(self, "GET", f"health/node/{self.node}").json())
        except requests.RequestException:
            return False

    def save(self, path: Path) -> Path:
        subprocess.run([BINARY, "snapshot", "save", f"-http-addr={self.http}", f"-token={MANAGEMENT}", path],
                       capture_output=True, check=True, timeout=120)
        return path


class OldClient(OldServer):
    node = "m1"

    def __init__(self, directory: Path, server: OldServer) -> None:
        super().__init__(directory)
        self.server = server
        for key in ("bootstrap_expect", "connect"):
            del self.settings[key]
        self.settings.update(server=False, node_name=self.node, node_id=CLIENT_ID,
                             retry_join=[f"127.0.0.1:{server.settings['ports']['serf_lan']}"],
                             acl={**ACLS, "tokens": {"agent": MANAGEMENT}})
        self.settings["ports"]["server"] = free_port()
        (self.directory / "config.json").write_text(json.dumps(self.settings))


def write_keys(server: OldServer) -> None:
    for path, value in [("app/mode?flags=18446744073709551615", b"slow"), ("app/mode?flags=7", b"fast"),
                        ("app/empty", b""), ("app/bytes?flags=18446744073709551615", bytes(range(256))),
                        ("app/%C3%A9%20x", b"spelled"), ("app/large", b"0123456789" * 7_000),
                        (f"app/{'long' * 150}", b"long name"), ("app/secret/x", b"hidden"), ("other", b"1"),
                        ("gone/a", b"1"), ("gone/b", b"2"), ("app/gone", b"3")]:
        demand(server, "PUT", f"kv/{path}", value)
    demand(server, "DELETE", "kv/gone/?recurse")
    demand(server, "DELETE", "kv/app/gone")


def write_catalog(server: OldServer, client: OldClient) -> None:
    demand(server, "PUT", "catalog/register", {
        "Node": "outside", "Address": "192.0.2.1", "NodeMeta": {"rack": "7"}, "TaggedAddresses": {"wan": "192.0.2.2"},
        "Service": {"ID": "db1", "Service": "db", "Tags": ["main"], "Port": 5432, "Meta": {"v": "15"},
                    "Weights": {"Passing": 9, "Warning": 2}, "EnableTagOverride": True,
                    "TaggedAddresses": {"wan": {"Address": "192.0.2.3", "Port": 15432}}},
        "Checks": [{"CheckID": "db", "Name": "db", "ServiceID": "db1", "Status": "warning", "Output": "slow",
                    "Definition": {"TCP": "192.0.2.1:5432", "Interval": "10s"}},
                   {"CheckID": "disk", "Name": "disk", "Status": "critical", "Notes": "full"}]})
    demand(server, "PUT", "catalog/register", {
        "Node": "outside", "SkipNodeUpdate": True,
        "Service": {"Kind": "connect-proxy", "Service": "db-proxy", "Port": 20000,
                    "Proxy": {"DestinationServiceName": "db"}},
        "Check": {"CheckID": "proxy", "Name": "proxy", "ServiceID": "db-proxy", "Status": "passing"}})
    demand(client, "PUT", "agent/service/register",
           {"Name": "web", "Port": 80, "Tags": ["a"], "Check": {"TTL": "1h", "Status": "passing"}})
    eventually(lambda: demand(server, "GET", "health/service/web?passing"), 60, "the client has registered")


def write_sessions(server: OldServer, client: OldClient) -> None:
    for at, key, body in [
            (server, "locks/server", {"Name": "at the server", "TTL": "1h", "LockDelay": "3s"}),
            (client, "locks/client", {"Name": "at the client", "Checks": ["serfHealth", "service:web"]}),
            (server, "locks/outside", {"Name": "outside", "Node": "outside", "Behavior": "delete", "Checks": [],
                                       "NodeChecks": [], "ServiceChecks": [{"ID": "db"}]})]:
        session = demand(at, "PUT", "session/create", body)["ID"]
        for verb in ("acquire", "release", "acquire"):
            assert demand(server, "PUT", f"kv/{key}?{verb}={session}", b"held") is True


def write_acls(server: OldServer, directory: Path, is_recent: bool) -> None:
    def put(kind: str, **body: object) -> dict:
        return demand(server, "PUT", f"acl/{kind}", body)

    put("policy", Name="app", Description="of the app", Datacenters=["dc1"],
        Rules='key_prefix "app/" { policy = "write" }\nkey_prefix "app/secret/" { policy = "deny" }')
    put("policy", Name="twice", Rules='key_prefix "app/mode" { policy = "read"\n policy = "deny" }')
    deleted = put("policy", Name="deleted", Rules='operator = "write"')
    nodes = {"NodeIdentities": [{"NodeName": "m1", "Datacenter": "dc1"}]} if is_recent else {}
    put("role", Name="app", Policies=[{"Name": "app"}, {"Name": "deleted"}],
        ServiceIdentities=[{"ServiceName": "web", "Datacenters": ["dc1"]}], **nodes)
    put("token", SecretID=APP, Description="app", Roles=[{"Name": "app"}], Local=True)
    put("token", SecretID=AMBIGUOUS, Description="ambiguous", Policies=[{"Name": "app"}, {"Name": "twice"}])
    put("token", Description="expiring", ExpirationTTL="23h", Policies=[{"Name": "deleted"}])
    demand(server, "DELETE", f"acl/policy/{deleted['ID']}")
    put("create", ID=LEGACY, Name="legacy", Type="client",
        Rules='key "app/" { policy = "read" }\nservice "" { policy = "read" intentions = "write" }\nacl = "write"')
    if is_recent:
        key = Key(directory, "issuer", "ES256")
        put("auth-method", Name="ci", Type="jwt", MaxTokenTTL="1h",
            Config={"JWTValidationPubKeys": [key.pem], "JWTSupportedAlgs": ["ES256"], "ClaimMappings": {"sub": "name"}})
        put("binding-rule", AuthMethod="ci", BindType="role", BindName="app", Selector="value.name == builder")
        demand(server, "POST", "acl/login", {"AuthMethod": "ci", "BearerToken": key.token(sub="builder")})


def write_objects(server: OldServer) -> None:
    demand(server, "POST", "query", {"Name": "database", "Service": {"Service": "db", "Tags": ["main"]},
                                     "DNS": {"TTL": "10s"}})
    demand(server, "PUT", "config", {"Kind": "service-defaults", "Name": "web", "Protocol": "http"})
    demand(server, "PUT", "config", {"Kind": "proxy-defaults", "Name": "global", "Config": {"a": {"b": [1, "c"]}}})
    demand(server, "PUT", "config", {"Kind": "service-resolver", "Name": "web", "ConnectTimeout": "15s"})
    demand(server, "PUT", "operator/autopilot/configuration",
           {"CleanupDeadServers": False, "LastContactThreshold": "1s", "MaxTrailingLogs": 500,
            "ServerStabilizationTime": "20s"})
    demand(server, "POST", "connect/intentions", {"SourceName": "web", "DestinationName": "db", "Action": "allow"})


def populate(server: OldServer, client: OldClient, directory: Path) -> None:
    write_keys(server)
    write_catalog(server, client)
    write_sessions(server, client)
    write_acls(server, directory, is_recent=not version().startswith("1.7"))
    write_objects(server)
