"""Three servers and two agents with Consul's defaults, each on a machine of its own, and what happens to the servers.

A machine is a network namespace, so the servers' HTTP and DNS ports on 127.0.0.1 are out of the agents' reach.
"""

import base64
import contextlib
import ctypes
import http.client
import json
import os
import resource
import subprocess
import time
import uuid
from collections.abc import Callable, Iterator
from pathlib import Path

from harness.configured import Configured
from harness.golden_dns import dig
from harness.servers import PEERS_HOME, Server
from harness.waiting import eventually, let_pass

PROGRAMS = PEERS_HOME / "hashicorp/bin"
NETWORK = "10.89.0"
CLONE_NEWNET = 0x40000000
HTTP_PORT, DNS_PORT = 8500, 8600
WAIT_SECONDS = 120
POLL_SECONDS = 0.5
REQUEST_SECONDS = 15
# Longer than an election, and than the silence after which an agent counts as dead.
FAULT_SECONDS = 12
DNS_POLICY = 'node_prefix "" { policy = "read" }\nservice_prefix "" { policy = "read" }'
BEGAN = time.monotonic()


def say(text: str) -> None:
    print(f"{time.monotonic() - BEGAN:6.0f} s  {text}", flush=True)


def wait_for(what: str, condition: Callable[[], object]):
    value = eventually(condition, WAIT_SECONDS, what, POLL_SECONDS)
    say(what)
    return value


def ip(*commands: str) -> None:
    subprocess.run(["ip", "-batch", "-"], input="\n".join(commands), text=True, check=True)


class Machine:
    def __init__(self, name: str, number: int) -> None:
        self.name, self.address = name, f"{NETWORK}.{number}"
        ip(f"netns add {name}", f"link add name {name} type veth peer name eth0 netns {name}",
           f"link set {name} master lan up")
        with self.entered():
            ip("link set lo up", f"address add {self.address}/24 dev eth0", "link set eth0 up",
               "route add default dev eth0")

    @contextlib.contextmanager
    def entered(self) -> Iterator[None]:
        """Sockets and processes that this thread makes meanwhile are the machine's."""
        def enter(namespace) -> None:
            if ctypes.CDLL(None, use_errno=True).setns(namespace.fileno(), CLONE_NEWNET):
                raise OSError(ctypes.get_errno(), f"cannot change the network to or from {self.name}")
        with open("/proc/thread-self/ns/net") as outside, open(f"/run/netns/{self.name}") as inside:
            enter(inside)
            try:
                yield
            finally:
                enter(outside)

    def ask(self, port: int, method: str, path: str, body: object = None, token: str = "") -> tuple[int, object]:
        """Of a program on the machine's 127.0.0.1; the status is 0 without a response."""
        connection = http.client.HTTPConnection("127.0.0.1", port, timeout=REQUEST_SECONDS)
        try:
            with self.entered():
                connection.connect()
            connection.request(method, path, body if body is None or isinstance(body, str) else json.dumps(body),
                               {"Authorization": f"Bearer {token}"} if token else {})
            response = connection.getresponse()
            text = response.read().decode()
        except (OSError, http.client.HTTPException) as failure:
            return 0, repr(failure)
        finally:
            connection.close()
        is_json = text and "json" in response.headers.get("Content-Type", "")
        return response.status, json.loads(text) if is_json else text

    def demand(self, port: int, method: str, path: str, body: object = None, token: str = ""):
        status, value = self.ask(port, method, path, body, token)
        assert status in (200, 204), f"{method} {self.name}:{port}{path}: {status} {value}"
        return value

    def resolve(self, name: str) -> list[str]:
        with self.entered():
            return sorted(record.split()[-1] for record in dig(DNS_PORT, f"{name} A")["records"].get("ANSWER", []))

    def run(self, process: Server) -> None:
        with self.entered():
            process.spawn()


class Program(Server):
    """Vault or Nomad."""

    def __init__(self, directory: Path, words: list[str], configuration: dict) -> None:
        super().__init__(directory)
        self.kind, self.words = directory.name, words
        (directory / "config.json").write_text(json.dumps(configuration))

    def command(self) -> list[str]:
        return [*self.words, f"-config={self.directory / 'config.json'}"]


class Datacenter:
    def __init__(self, product: str, directory: Path, has_acls: bool) -> None:
        self.product, self.directory, self.has_acls = product, directory, has_acls
        self.management = str(uuid.uuid4()) if has_acls else ""
        ip("link add name lan type bridge", "link set lan up")
        self.servers = [Machine(f"s{number}", number) for number in (1, 2, 3)]
        self.clients = [Machine(f"m{number}", 10 + number) for number in (1, 2)]
        self.processes: dict[str, Server] = {}

    def launch(self, machine: Machine, process: Server) -> Server:
        self.processes[process.directory.name] = process
        machine.run(process)
        return process

    def launch_node(self, machine: Machine, settings: dict, tokens: dict) -> None:
        settings = {**settings, "bind_addr": machine.address, "retry_join": [one.address for one in self.servers]}
        if self.has_acls:
            settings["acl"] = {"enabled": True, "default_policy": "deny", "tokens": tokens}
            settings["encrypt"] = base64.b64encode(bytes(range(32))).decode()
        self.launch(machine, Configured(self.product, self.directory / machine.name, machine.name, settings))

    def start(self) -> None:
        for machine in self.servers:
            self.launch_node(machine, {"server": True, "bootstrap_expect": len(self.servers)},
                             {"master": self.management, "agent": self.management})
        wait_for("the servers have a leader", self.leader)
        if self.has_acls:
            # Consul's servers refuse policies for a few seconds more.
            wait_for("the servers take policies", lambda: self.servers[0].ask(
                HTTP_PORT, "PUT", "/v1/acl/policy", {"Name": "first"}, self.management)[0] == 200)
        # A template takes a connection to its agent for each key.
        limits = {"http_max_conns_per_client": resource.getrlimit(resource.RLIMIT_NOFILE)[1] - 1000}
        names = self.token_with("dns", DNS_POLICY)
        for machine in self.clients:
            own = self.token(NodeIdentities=[{"NodeName": machine.name, "Datacenter": "dc1"}])
            self.launch_node(machine, {"limits": limits}, {"agent": own, "default": names})
        wait_for("the agents are in the catalog", lambda: all(
            machine.resolve(f"{machine.name}.node.consul") == [machine.address] for machine in self.clients))

    def leader(self) -> Machine | None:
        """The one that all servers name, once all of them vote and can write."""
        replies = [machine.ask(HTTP_PORT, "GET", "/v1/operator/raft/configuration", token=self.management)
                   for machine in self.servers]
        if any(status != 200 or sum(one["Voter"] for one in body["Servers"]) != len(self.servers)
               for status, body in replies):
            return None
        named = {one["Node"] for _, body in replies for one in body["Servers"] if one["Leader"]}
        is_writable = all(machine.ask(HTTP_PORT, "PUT", "/v1/kv/probe", "", self.management)[0] == 200
                          for machine in self.servers)
        return next((machine for machine in self.servers if named == {machine.name} and is_writable), None)

    def manage(self, method: str, path: str, body: object = None):
        return self.servers[0].demand(HTTP_PORT, method, path, body, self.management)

    def token(self, **links: list) -> str:
        """Its secret, or none without ACLs."""
        return self.manage("PUT", "/v1/acl/token", links)["SecretID"] if self.has_acls else ""

    def token_with(self, policy: str, rules: str) -> str:
        if self.has_acls:
            self.manage("PUT", "/v1/acl/policy", {"Name": policy, "Rules": rules})
        return self.token(Policies=[{"Name": policy}])

    def passing(self, service: str) -> list[dict]:
        status, body = self.clients[0].ask(HTTP_PORT, "GET", f"/v1/health/service/{service}?passing")
        return body if status == 200 else []

    def faults(self) -> Iterator[str]:
        """Yields while each fault lasts. Every server is paused once, so each agent loses the one that it uses."""
        for fault, machine in [("killed", None), *(("paused", one) for one in self.servers), ("killed", None)]:
            leader = wait_for("all servers are well", self.leader)
            machine = machine or leader
            process = self.processes[machine.name]
            what = f"{'leader' if machine is leader else 'follower'} {machine.name}"
            process.kill() if fault == "killed" else process.pause()
            say(f"{what} is {fault}")
            let_pass(FAULT_SECONDS, because="the fault lasts this long")
            # Consul's clients wait for a paused server until its gossip fails, and their open queries even longer.
            if fault == "paused" and self.product == "consul":
                process.go_on()
            yield f"{what} {fault}"
            machine.run(process) if fault == "killed" else process.go_on()
        wait_for("all servers are well", self.leader)

    def ended(self) -> list[str]:
        return [name for name, process in self.processes.items() if not process.alive()]


def as_nobody(directory: Path) -> list[str]:
    """The words before a command that is to run without root's rights, in this directory."""
    directory.mkdir()
    os.chown(directory, 65534, 65534)
    return ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups"]
