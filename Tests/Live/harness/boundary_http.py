"""Requests with a boundary value in each field of each route of the HTTP API."""

import functools
import json
import re
from collections import namedtuple
from urllib.parse import quote_from_bytes

from harness.boundary_values import (DURATIONS, NOT_TEXT, Duration, Framed, Map, digits, encoded, source, texts,
                                     variants, words)

# `blocks`: no response is due. `{unique}` in the body and `{session}` anywhere are filled in when it is sent.
Request = namedtuple("Request", "what method target body fields blocks", defaults=(b"", b"", False))
# The ports of a service that the test runs and of none, and a directory of the test.
Places = namedtuple("Places", "open closed directory")

BODY_BYTES, HEAD_BYTES = 500_000, 65_536
ACCESSOR = "0b5e55ed-0000-4000-8000-000000000001"
UNIQUE = "u{unique}"

# Their responses never end, whatever the parameters are.
ENDLESS = ("/v1/agent/monitor", "/v1/agent/metrics/stream")
STREAMS = ("/v1/roost/changes", *ENDLESS)
ANY = "dc datacenter ns partition peer sameness-group sg token pretty"
READ = "index wait stale consistent leader cached filter near node-meta"
# Parameters that a shared decoder reads, although the description omits them for the route or for some of its methods.
ALSO_DECODED = {
    **dict.fromkeys(("services", "nodes", "instances", "checks"), "cached filter near service node"),
    "keys": "cached filter near", "sessions": "prefix", "locks": "id",
    "undo": "cas overwrite dry-run", "rewind": "key exact cas overwrite dry-run",
    "znode": "version cas parents sequential numbered recurse",
}


def own_routes():
    """The rows of ROUTES for the routes that Consul lacks, from their OpenAPI description."""
    description = json.loads(source("CWebConsole/openapi.json"))
    shared = description["components"]["parameters"]
    for path, item in description["paths"].items():
        for method in sorted(item.keys() & {"get", "put", "post", "delete"}):
            listed = item.get("parameters", []) + item[method].get("parameters", [])
            parameters = [shared[one["$ref"].rpartition("/")[2]] if "$ref" in one else one for one in listed]
            names = [one["name"] for one in parameters if one["in"] == "query"]
            names += ALSO_DECODED.get(path.removeprefix("/v1/roost/"), "").split()
            yield method.upper(), path, "", " ".join(dict.fromkeys(names))


# Methods, path, the usual rest of a path that ends in a slash, parameters beside ANY.
ROUTES = [
    ("GET", "/", "", ""),
    ("GET", "/v1/kv/", "key", f"{READ} keys separator recurse raw"),
    ("PUT DELETE", "/v1/kv/", "key", "flags cas acquire release recurse"),
    ("PUT", "/v1/txn", "", READ),
    ("PUT", "/v1/session/create", "", "node-id"),
    ("PUT", "/v1/session/destroy/", "{session}", ""),
    ("PUT", "/v1/session/renew/", "{session}", "busy"),
    ("GET", "/v1/session/info/", "{session}", READ),
    ("GET", "/v1/session/node/", "n1", READ),
    *[("PUT", f"/v1/catalog/{verb}", "", "node-id") for verb in ("register", "deregister")],
    *[("GET", f"/v1/{path}", "", READ) for path in words(
        "session/list catalog/datacenters catalog/nodes catalog/services status/leader status/peers query "
        "coordinate/datacenters coordinate/nodes operator/raft/configuration operator/usage "
        "agent/self agent/version agent/host agent/services agent/checks")],
    *[("GET", f"/v1/{path}/", "web", f"{READ} tag passing")
      for path in ("catalog/service", "health/service", "health/checks")],
    *[("GET", f"/v1/{path}/", "web", "") for path in words(
        "health/connect health/ingress catalog/connect catalog/gateway-services discovery-chain peering "
        "connect/intentions agent/connect/ca/leaf internal/ui/gateway-services-nodes "
        "internal/ui/gateway-intentions internal/ui/service-topology")],
    *[("GET", f"/v1/{path}", "", "") for path in words(
        "peerings exported-services internal/ui/exported-services connect/ca/roots connect/ca/configuration "
        "connect/intentions connect/intentions/check agent/connect/ca/roots imported-services")],
    ("GET", "/v1/connect/intentions/match", "", "by name"),
    *[("POST", f"/v1/{path}", "", "") for path in ("peering/token", "peering/establish", "agent/connect/authorize")],
    *[("PUT", f"/v1/{path}", "", "")
      for path in ("coordinate/update", "internal/service-virtual-ip")],
    ("GET", "/v1/coordinate/node/", "n1", "segment"),
    ("GET", "/v1/query/", Framed("{}/execute", "web"), "index wait near limit connect agent-node client-address"),
    ("PUT", "/v1/config", "", "cas"),
    ("GET DELETE", "/v1/config/", Framed("service-defaults/{}", "web"), "index wait cas"),
    *[("GET", f"/v1/{path}/", "n1", READ) for path in ("catalog/node", "catalog/node-services", "health/node")],
    ("GET", "/v1/internal/address/", "127.0.0.1", READ),
    *[("GET", f"/v1/internal/ui/{path}", "", READ) for path in ("services", "nodes", "catalog-overview")],
    ("GET", "/v1/internal/ui/node/", "n1", READ),
    ("GET PUT", "/v1/operator/autopilot/configuration", "", "cas stale"),
    *[("GET", f"/v1/operator/autopilot/{path}", "", "") for path in ("health", "state")],
    ("DELETE", "/v1/operator/raft/peer", "", "id address"),
    ("POST", "/v1/operator/raft/transfer-leader", "", "id"),
    ("GET", "/v1/health/state/", "any", READ),
    ("GET", "/v1/agent/metrics", "", "format"),
    ("GET", "/v1/agent/metrics/stream", "", ""),
    ("GET", "/v1/agent/monitor", "", "loglevel logjson"),
    ("GET", "/v1/event/list", "", f"{READ} name"),
    ("PUT", "/v1/event/fire/", "deploy", "node service tag"),
    ("GET", "/v1/agent/members", "", "wan segment filter"),
    ("GET", "/v1/agent/service/", "web", "hash wait index"),
    *[("GET", f"/v1/agent/health/service/{by}/", "web", "format") for by in ("id", "name")],
    *[("PUT", f"/v1/agent/{kind}/register", "", "replace-existing-checks") for kind in ("service", "check")],
    ("PUT", "/v1/agent/service/deregister/", "web", ""),
    ("PUT", "/v1/agent/service/maintenance/", "web", "enable reason begin-on end-on"),
    ("PUT", "/v1/agent/maintenance", "", "enable reason begin-on end-on"),
    *[("PUT", f"/v1/agent/check/{verb}/", "service:web", "note")
      for verb in ("pass", "warn", "fail", "update", "deregister")],
    ("PUT", "/v1/agent/reload", "", ""),
    ("PUT", "/v1/agent/leave", "", ""),
    ("PUT", "/v1/agent/force-leave/", "far", "prune node-id"),
    ("PUT", "/v1/agent/join/", Framed("127.0.0.1:{}", 1), "wan"),
    ("PUT", "/v1/agent/token/", "default", ""),
    ("GET PUT", "/v1/snapshot", "", "stale revive-tokens lists dry-run"),
    *own_routes(),
    # The description leaves out these parameters, which only agents send.
    ("GET", "/v1/roost/agents/events", "", "node after age"),
    ("GET POST PUT DELETE", "/v1/operator/keyring", "", "relay-factor local-only"),
    *[("GET", path, "ping" if path.endswith("/") else "", "verbose exclude")
      for path in ("/livez", "/livez/", "/readyz", "/readyz/")],
    ("GET", "/v1/acl/tokens", "", f"{READ} policy role authmethod servicename"),
    ("PUT", "/v1/acl/token", "", "unless-deleted"),
    ("PUT", "/v1/acl/policy", "", "unless-doubtful"),
    ("GET PUT DELETE", "/v1/acl/token/", ACCESSOR, "index wait expanded"),
    ("GET", "/v1/acl/roles", "", "policy"),
    ("GET", "/v1/acl/binding-rules", "", "authmethod"),
    ("GET", "/v1/acl/templated-policies", "", ""),
    ("GET", "/v1/acl/templated-policy/name/", "builtin/dns", ""),
    ("POST", "/v1/acl/templated-policy/preview/", "builtin/dns", ""),
    ("POST", "/v1/internal/acl/authorize", "", ""),
    *[("GET", f"/v1/acl/{path}", "", "")
      for path in words("replication policies token/self auth-methods list")],
    *[("PUT", f"/v1/acl/{path}", "", "")
      for path in words("bootstrap token role binding-rule auth-method create update")],
    *[("POST", f"/v1/acl/{path}", "", "") for path in ("login", "logout", "rules/translate")],
    *[("GET", f"/v1/acl/{path}/", ACCESSOR, "")
      for path in words("policy policy/name role role/name binding-rule auth-method info rules/translate")],
    *[("PUT", f"/v1/acl/{path}/", ACCESSOR, "") for path in ("destroy", "clone")],
]
# What a parameter needs beside it to have an effect.
COMPANIONS = {"index": "wait=1ms", "wait": f"index={2**63 - 1}", "separator": "keys", "reason": "enable=true",
              "duration": "level=warning"}
SELECTORS = {"key", "prefix", "service", "znode"}
NUMERIC = {"before", "index", "flags", "cas", "depth", "limit"}
FILTER_FORMS = [b"ServicePort == {}", b"Service.Port != {}", b"Port == {}", b'"{}" in ServiceTags',
                b'Node matches "a{{}}"', b"Node matches `\\x{{}}`"]
FILTERS = [
    *(form.replace(b"{}", value) for form in FILTER_FORMS for value in [*digits([0, -1, 2**63 - 1, 2**64]), b"\xff"]),
    b"(" * 4000, b"not " * 2000, b'Node matches "%s"' % (b"(" * 4000),
    b'Node matches "%s"' % (b"(" * 9 + b"a" + b"{999})" * 9),
]
FIELDS = {
    "Host": "{}", "Expect": "{}", "Connection": "{}", "Cache-Control": "max-age={}", "Authorization": "Bearer {}",
    "X-Consul-Token": "{}", "Accept-Encoding": "gzip;q={}", "Content-Length": "{}", "Transfer-Encoding": "{}",
    "Traceparent": "00-{}-00f067aa0ba902b7-01", "Accept": "text/plain;{}", "X-Roost-Cluster": "{}",
    "User-Agent": "Mozilla/{} Gecko", "Origin": "http://{}",
}

PLACE = {"Region": "r", "Zone": "z"}
INDEXES = {"CreateIndex": 0, "ModifyIndex": 0}
SERVICE = {
    "ID": UNIQUE, "Kind": "", "Tags": ["a"], "Address": "127.0.0.1", "Port": 80, "SocketPath": "", "Meta": Map(a="b"),
    "TaggedAddresses": Map(lan_ipv4={"Address": "127.0.0.1", "Port": 80}), "Weights": {"Passing": 1, "Warning": 1},
    "EnableTagOverride": False, "Connect": {"Native": False, "SidecarService": None}, "Proxy": {}, "Locality": PLACE,
    "Namespace": "", "Partition": "", **INDEXES,
}
NODE = {"ID": "", "Node": UNIQUE, "Address": "127.0.0.1", "Datacenter": "dc1", "Locality": PLACE,
        "TaggedAddresses": Map(lan_ipv4="127.0.0.1")}
TIMES = {"Interval": Duration("1s"), "Timeout": Duration("1s"), "OutputMaxSize": 100}
THRESHOLDS = {"SuccessBeforePassing": 1, "FailuresBeforeWarning": 0, "FailuresBeforeCritical": 1}
LIFETIME = {"TTL": Duration("1s"), "DeregisterCriticalServiceAfter": Duration("1m")}
TOKEN = {
    "AccessorID": "", "SecretID": "", "Description": "d", "Local": False, "Rules": "", "Roles": [], "AuthMethod": "",
    "Policies": [{"ID": "", "Name": "global-management"}], "ServiceIdentities": [], "NodeIdentities": [], "Hash": "",
    "ExpirationTTL": Duration("0s"), "ExpirationTime": "", "CreateTime": "", **INDEXES,
    "TemplatedPolicies": [{"TemplateName": "builtin/node", "TemplateVariables": {"Name": "n"}, "Datacenters": []}],
}


def probes(places):
    """Each kind of check with its fields."""
    address = Framed("127.0.0.1:{}", places.open)
    command = Framed(f"{places.directory}/{{}}", "command")
    secured = {"TLSServerName": "localhost", "TLSSkipVerify": True}
    return {
        "http": {"HTTP": Framed(f"http://127.0.0.1:{places.open}/{{}}", "ok"), "Method": "PUT", "Body": "b",
                 "Header": Map(Host=["h"]), "DisableRedirects": False, **TIMES},
        "https": {"HTTP": Framed("https://user:word@127.0.0.1:{}/", places.open), **secured, **TIMES},
        "tcp": {"TCP": address, "TCPUseTLS": False, **TIMES},
        "udp": {"UDP": address, **TIMES},
        "grpc": {"GRPC": Framed(f"127.0.0.1:{places.open}/{{}}", "service"), "GRPCUseTLS": False, **TIMES},
        "h2ping": {"H2PING": address, "H2PingUseTLS": True, **secured, **TIMES},
        "script": {"Args": [command, "word"], **TIMES},
        "docker": {"DockerContainerID": "c", "Shell": "s", "ScriptArgs": [command], "Interval": "1s"},
        "unit": {"OSService": "unit", **TIMES},
        "ttl": LIFETIME,
        "alias": {"AliasNode": "n1", "AliasService": "web"},
    }


def documents(places):
    """By group: the path, the part of the body that varies, and what makes a body of it."""
    def whole(part):
        return part

    def check(part):
        return {"ID": UNIQUE, "Name": "check", **part} if isinstance(part, dict) else part

    def operation(family, verbs, fields):
        return [("/v1/txn", {"Verb": verb, **fields}, lambda part: [{family: part}]) for verb in verbs.split()]

    entry = {"Node": "far", "CheckID": UNIQUE, "Name": "c", "Status": "passing", "Notes": "", "Output": "", "Type": "",
             "ServiceID": "", "ServiceName": "", "ServiceTags": ["a"], "Definition": {**TIMES, **LIFETIME}, **INDEXES}
    listed = {"Service": "web", "ContentHash": "", **SERVICE}
    changes = "get set cas delete delete-cas"
    return {
        "checks": [("/v1/agent/check/register", probe, check) for probe in probes(places).values()],
        "thresholds": [("/v1/agent/check/register", {"TCP": Framed("127.0.0.1:{}", port), **TIMES, **THRESHOLDS}, check)
                       for port in (places.open, places.closed)],
        "services": [
            ("/v1/agent/service/register", {"Name": "web", "Token": "", **SERVICE}, whole),
            ("/v1/agent/service/register", {
                "ID": UNIQUE, "Name": "web", "Ports": [{"Name": "p", "Port": 80, "Default": True}],
                "Check": {"CheckID": "", "Status": "passing", **LIFETIME}, "Checks": [probes(places)["tcp"]]}, whole),
            ("/v1/agent/check/register", {"ID": UNIQUE, "Name": "c", "Notes": "", "Status": "passing", "Token": "",
                                          "ServiceID": "web", "TTL": "1s"}, whole),
            ("/v1/agent/check/update/service:web", {"Status": "passing", "Output": "o"}, whole),
        ],
        "catalog": [
            ("/v1/catalog/register", {**NODE, "NodeMeta": Map(a="b"), "SkipNodeUpdate": False, "WriteRequest": {},
                                      "Service": listed, "Checks": [{"Name": "c"}]}, whole),
            *[("/v1/catalog/register", {**entry, "Node": "", "CheckID": name},
               lambda part: {"Node": UNIQUE, "Address": "127.0.0.1", "Check": part}) for name in ("c", "serfHealth")],
            ("/v1/catalog/deregister", {"Node": "far", "Datacenter": "dc1", "ServiceID": "s", "CheckID": "c",
                                        "Address": ""}, whole),
        ],
        "transactions": [
            *operation("KV", f"{changes} lock unlock get-or-empty get-tree check-index check-session check-not-exists "
                       "delete-tree", {"Key": "key", "Value": "dg==", "Flags": 0, "Index": 0, "Session": "{session}"}),
            *operation("Node", changes, {"Node": {**NODE, "Meta": Map(a="b"), **INDEXES}}),
            # On another node than the checks, which each instance would repeat in responses.
            *operation("Service", changes, {"Node": "wide", "Service": listed}),
            *operation("Check", changes, {"Check": entry}),
        ],
        "sessions and tokens": [
            ("/v1/session/create", {
                "ID": "", "Name": "s", "Node": "n1", "Behavior": "delete", "TTL": Duration("10s"),
                "LockDelay": Duration("1s"), "Checks": ["serfHealth"], "NodeChecks": ["serfHealth"],
                "ServiceChecks": [{"ID": "service:web", "Namespace": ""}]}, whole),
            ("/v1/acl/token", TOKEN, whole),
            (f"/v1/acl/token/{ACCESSOR}", TOKEN, whole),
            (f"/v1/acl/token/{ACCESSOR}/clone", {"Description": "d"}, whole),
            ("/v1/acl/policy", {"Name": "p", "Description": "d", "Rules": "", "Datacenters": ["dc1"]}, whole),
            ("/v1/acl/role", {"Name": "r", "ServiceIdentities": [{"ServiceName": "web"}]}, whole),
            ("/v1/acl/bootstrap", {"BootstrapSecret": ""}, whole),
            ("/v1/operator/keyring", {"Key": "A" * 43 + "=", "RelayFactor": 0, "LocalOnly": False}, whole),
            *[(f"/v1/agent/token/{kind}", {"Token": "root"}, whole) for kind in ("default", "agent")],
        ],
    }


def body_requests(group):
    for path, part, complete in group:
        name = f"{path} {encoded(part)[:30]}"
        for what, changed in variants(part, BODY_BYTES):
            yield Request(f"{name} {what}", "PUT", path.encode(), encoded(complete(changed)))


@functools.cache
def escaped(value):
    return quote_from_bytes(value, safe=":").encode()


def parameter_values(name):
    if name in ("wait", "duration"):
        return [b"", *DURATIONS, *digits([0, -1])]
    return [*texts(HEAD_BYTES), *(digits() if name in NUMERIC else []), *(FILTERS if name == "filter" else [])]


def route_requests():
    for methods, path, usual, parameters in ROUTES:
        # It ends the process, whatever the request says.
        if path == "/v1/agent/leave":
            yield Request(path, "PUT", path.encode())
            continue
        for method in methods.split():
            rests = usual.variants(digits() + NOT_TEXT) if isinstance(usual, Framed) else texts(HEAD_BYTES)
            targets = [(path.encode() + escaped(rest), False) for rest in rests if path.endswith("/")]
            for name in f"{ANY} {parameters}".split():
                selects = path in ("/v1/roost/changes", "/v1/roost/history") and name not in SELECTORS
                start = f"{path}{usual}?{COMPANIONS.get(name, '')}{'&prefix=' * selects}&{name}=".encode()
                blocks = name == "wait" or path in STREAMS
                targets += [(start + escaped(value), blocks) for value in parameter_values(name)]
            for target, blocks in targets:
                yield Request(f"{method} {target[:200]}", method, target, blocks=blocks)
            for body in [] if method == "GET" else texts(BODY_BYTES):
                yield Request(f"{method} {path} with {body[:60]}", method, f"{path}{usual}".encode(), body)


def head_requests():
    for method, path in [("GET", b"/v1/health/service/web?cached"), ("PUT", b"/v1/kv/key"), ("GET", b"/v1/agent/self")]:
        for value in [*digits(), *texts(HEAD_BYTES)]:
            for name, form in FIELDS.items():
                field = f"{name}: {form}\r\n".encode().replace(b"{}", value)
                what = f"{method} {path} {field[:80]}"
                yield Request(what, method, path, fields=field, blocks=name == "Content-Length")
            yield Request(f"method {value[:60]}", value.decode("latin-1"), path)
            yield Request(f"unescaped {value[:60]}", method, path + value)
            size = b"%x" % int(value) if re.fullmatch(rb"-?\d+", value) else value
            yield Request(f"chunk {size[:60]}", method, path, size + b"\r\nx\r\n0\r\n\r\n",
                          b"Transfer-Encoding: chunked\r\n", blocks=True)


def response_requests(places):
    """Checks of a service that puts the value into its response."""
    for part in ("status", "length", "chunk", "location"):
        for value in [*digits(), b"7fffffffffffffff", *texts(HEAD_BYTES // 2)]:
            url = b"http://127.0.0.1:%d/%s/%s" % (places.open, part.encode(), value.hex().encode())
            body = encoded({"ID": UNIQUE, "Name": "check", "HTTP": url, "Interval": "1s", "Timeout": "1s"})
            yield Request(f"a response with {part} {value[:60]}", "PUT", b"/v1/agent/check/register", body)


def groups(places):
    """The requests of each group, made when it is asked for."""
    found = {name: body_requests(group) for name, group in documents(places).items()}
    return {**found, "routes": route_requests(), "heads": head_requests(), "responses": response_requests(places)}
