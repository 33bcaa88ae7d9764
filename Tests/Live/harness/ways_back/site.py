"""A server with ACLs, and clients of both protocols that cost little processor time."""

import base64
import hashlib
import http.client
import json
from pathlib import Path

from harness import jute
from harness.servers import Roost, zookeeper_serves
from harness.waiting import eventually

ROOT = "00000000-0000-4000-8000-000000000001"
#: ZooKeeper's clients. One user has two passwords, as before and after a change.
PASSWORDS = {"anyone": None, "alice": "alice:old", "alice-new": "alice:new", "bob": "bob:secret"}
SUPER = "super:secret"
#: No session ends by itself while a seed runs.
SESSION_SECONDS = 3600
POLL_SECONDS = 0.02
CONNECTION_LOSS = -4


def digest(password: str) -> str:
    return f"{password.split(':')[0]}:{base64.b64encode(hashlib.sha1(password.encode()).digest()).decode()}"


class Site(Roost):
    """The clusters that succeed each other at one address, each with a directory of its own."""

    def __init__(self, directory: Path, has_backups: bool, first_index: int) -> None:
        super().__init__(directory, data=directory / "data0", arguments=[
            "--acl-enabled=true", "--acl-default-policy=deny", f"--acl-initial-management-token={ROOT}",
            f"--super-digest={digest(SUPER)}", f"--max-session-timeout-milliseconds={SESSION_SECONDS * 1000}",
            f"--first-index={first_index}", "--event-loops=1", "--poll-microseconds=0"])
        self.has_backups = has_backups
        self.web = http.client.HTTPConnection("127.0.0.1", self.ports["http"], timeout=60)
        self.sessions: dict[str, jute.Session] = {}

    @property
    def backups(self) -> Path:
        return self.data.with_suffix(".backups")

    def command(self) -> list[str]:
        return super().command() + [f"--backup-directory={self.backups}"] * self.has_backups

    def serves(self) -> bool:
        if not zookeeper_serves(self.zookeeper):
            return False
        try:
            status, checks = self.ask("GET", f"health/node/{self.node}?consistent")
        except OSError:
            return False
        return status == 200 and any(check["Status"] == "passing" for check in checks)

    def start(self) -> "Site":
        self.spawn()
        self.connect()
        if self.has_backups:
            eventually(lambda: list(self.backups.glob("[!.]*.snap")), 60, "the first backup", POLL_SECONDS)
        return self

    def connect(self) -> None:
        """Opens new connections. The former sessions live on, with their ephemeral znodes."""
        self.disconnect()
        self.wait_until_serving(pause=POLL_SECONDS)
        for who, password in {**PASSWORDS, "super": SUPER}.items():
            self.sessions[who] = jute.Session(self.zookeeper, timeout=SESSION_SECONDS * 1000)
            if password:
                assert self.sessions[who].authenticate("digest", password.encode()).err == 0

    def disconnect(self) -> None:
        self.web.close()
        while self.sessions:
            self.sessions.popitem()[1].abandon()

    def discard(self) -> None:
        self.disconnect()
        super().discard()

    def fetch(self, method: str, path: str, body: object = None, token: str = ROOT) -> tuple[int, bytes]:
        content = body if body is None or isinstance(body, bytes) else json.dumps(body).encode()
        try:
            self.web.request(method, f"/v1/{path}", content, {"X-Consul-Token": token})
            reply = self.web.getresponse()
            return reply.status, reply.read()
        except OSError:
            self.web.close()
            raise

    def ask(self, method: str, path: str, body: object = None, token: str = ROOT) -> tuple[int, object]:
        status, content = self.fetch(method, path, body, token)
        return status, json.loads(content) if status == 200 and content else content

    def must(self, method: str, path: str, body: object = None) -> object:
        status, answer = self.ask(method, path, body)
        assert status == 200, (method, path, status, answer)
        return answer

    def batch(self, who: str, requests: list[tuple[str, bytes]]) -> list[jute.Frame]:
        """Sends ZooKeeper's requests in one write."""
        session = self.sessions[who]
        session.send_raw(b"".join(jute.buffer(jute.integer(next(session.xids)) + jute.integer(jute.OP[kind]) + body)
                                  for kind, body in requests))
        return [session.read(60) for _ in requests]

    def write(self, kind: str, body: bytes) -> jute.Frame:
        """One request of the superuser."""
        return self.batch("super", [(kind, body)])[0]

    def create(self, path: str, data: bytes = b"", acls: list[bytes] | None = None, flags: int = 0) -> str | None:
        """The new znode's path, or None. A server may refuse an ephemeral znode by closing the connection."""
        try:
            reply = self.write("create", jute.create_body(path, data, acls, flags))
        except jute.Closed:
            reply = None
        if reply is None or reply.err == CONNECTION_LOSS:
            self.connect()
        return jute.Reader(reply.body).ustring() if reply and not reply.err else None

    def delete(self, path: str) -> bool:
        return not self.write("delete", jute.delete_body(path)).err

    def index(self) -> int:
        return self.write("sync", jute.ustring("/")).zxid

    def new_session(self) -> str:
        definition = {"TTL": f"{SESSION_SECONDS}s", "LockDelay": "60s", "Checks": [], "NodeChecks": []}
        return self.must("PUT", "session/create", definition)["ID"]
