"""Makes a leader, a follower or an agent ill, while clients renew and die there and at a healthy server.

An event loop or the applier computes, each flush takes 0.7 s or hangs, or the process gets a tenth of a core. No
living session, lock, check or node may be lost. A dead client of the healthy server must lose its own at most 5 s
late, and one of the ill server soon after the illness. The log and the status must name the work.

    Tools/develop/faults busy                              every place once, for 30 s
    Tools/develop/faults busy --only follower-applier --seconds 40

Exit code: 0 all promises kept, 1 one was broken, 69 it could not run here.
"""

import argparse
import contextlib
import http.client
import json
import shutil
import sys
import threading
import time
import uuid
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from harness.cluster import Cluster, Node, roost
from harness.faults.__main__ import HOME
from harness.faults.network import compile_c
from harness.jute import Closed, Session
from harness.servers import Server, free_port
from harness.waiting import eventually, let_pass, polls

ILLNESSES = ["loop", "applier", "slow-disk", "hung-disk", "starved"]
PLACES = [*(f"{role}-{illness}" for illness in ILLNESSES for role in ("leader", "follower")), "agent-loop"]
THREADS = {"loop": "NIO-", "applier": "roost-apply"}
# The texts of syncfault.c.
DISKS = {"slow-disk": "700", "hung-disk": "hang"}
WRITE_SECONDS = 0.2
RUNNING_SECONDS, STOPPED_SECONDS = 0.01, 0.09
# With one loop, all clients of the server wait.
ARGUMENTS = ["--event-loops=1"]
TIMEOUT_SECONDS = 4
# A Consul session with the shortest TTL lives for so long without a renewal.
SESSION_SECONDS = 20
RENEWAL_SECONDS = 1
REQUEST_SECONDS = 150
# What a dead client holds ends within its timeout after the work, and this time.
SLACK_SECONDS = 10
# What another server's illness may add to a timeout, and the time to propose the expiry and to see it.
DELAY_SECONDS, POLLING_SECONDS = 5, 2
# An illness of this length holds an expiry for so long that the status says so.
HOLDING_SECONDS = 10
# A larger entry is not applied by the Raft thread.
VALUE_BYTES = 8 << 10


class Agent(Server):
    """Unlike the tests' agent, it needs no library beyond Python's own."""

    kind = "agent"
    name = "m1"

    def __init__(self, directory: Path, nodes: list[Node], library: str) -> None:
        super().__init__(directory, library)
        self.nodes = nodes
        self.port = free_port()
        self.http = f"http://127.0.0.1:{self.port}"

    def command(self) -> list[str]:
        return [self.nodes[0].binary, "agent", f"--name={self.name}", f"--data-dir={self.directory / 'data'}",
                f"--http-port={self.port}", f"--dns-port={free_port()}",
                "--servers=" + ",".join(node.peer for node in self.nodes)]

    def serves(self) -> bool:
        return b"passing" in ask(self, "GET", f"health/node/{self.name}")[1]


def ask(server: Server, method: str, path: str, body: object = b"") -> tuple[int, bytes]:
    """Waits for the response as long as it takes, as Consul's library does. Status 0 if there is none."""
    connection = http.client.HTTPConnection(server.http.removeprefix("http://"), timeout=REQUEST_SECONDS)
    try:
        connection.request(method, f"/v1/{path}", body if isinstance(body, bytes) else json.dumps(body))
        reply = connection.getresponse()
        return reply.status, reply.read()
    except (OSError, http.client.HTTPException):
        return 0, b""
    finally:
        connection.close()


def must(server: Server, method: str, path: str, body: object = b"") -> bytes:
    status, text = ask(server, method, path, body)
    if status != 200:
        raise AssertionError(f"{method} {path}: {status} {text!r}")
    return text


def create_session(server: Server) -> str:
    """The session belongs to this server's or agent's node."""
    return json.loads(must(server, "PUT", "session/create", {"TTL": f"{SESSION_SECONDS // 2}s"}))["ID"]


def register_check(server: Server, name: str) -> None:
    must(server, "PUT", "agent/check/register", {"Name": name, "TTL": f"{TIMEOUT_SECONDS}s", "Status": "passing"})


class Holder:
    """A ZooKeeper client with an ephemeral znode, which knows only one server."""

    def __init__(self, node: Node, path: str) -> None:
        self.node = node
        self.session: Session | None = Session(node.zookeeper, timeout=TIMEOUT_SECONDS * 1000)
        self.identity = {"session": self.session.id, "password": self.session.password}
        self.session.create(path, flags=1)

    def ping(self) -> None:
        try:
            self.session = self.session or Session(self.node.zookeeper, seconds=REQUEST_SECONDS,
                                                   timeout=TIMEOUT_SECONDS * 1000, **self.identity)
            self.session.reply(self.session.send("ping", xid=-2), REQUEST_SECONDS)
        except (Closed, OSError):
            self.session = None


@contextlib.contextmanager
def repeating() -> Iterator[Callable[[Callable[[], object]], None]]:
    """Gives a function that has an action repeated, each time after the last one has ended."""
    stopping = threading.Event()
    threads: list[threading.Thread] = []

    def run(action: Callable[[], object]) -> None:
        while not stopping.wait(RENEWAL_SECONDS):
            action()

    def repeat(action: Callable[[], object]) -> None:
        threads.append(threading.Thread(target=run, args=(action,), daemon=True))
        threads[-1].start()

    try:
        yield repeat
    finally:
        stopping.set()
        for thread in threads:
            thread.join()


def compute(victim: Server, thread: str, writer: Server, seconds: int) -> None:
    """Returns when the work has ended."""
    trigger = Path(victim.environment["BUSY_TRIGGER"])
    trigger.write_text(THREADS[thread])
    name = f"compute-{seconds * 1000}-{uuid.uuid4().hex[:8]}"
    if thread == "applier":
        ask(writer, "PUT", f"kv/{name}", bytes(VALUE_BYTES))
        eventually(lambda: ask(victim, "GET", f"kv/{name}?stale")[0] == 200, seconds + 30, "the entry is applied")
    else:
        ask(victim, "GET", f"agent/service/{name}" if isinstance(victim, Agent) else f"kv/{name}?stale")
    if trigger.exists():
        raise AssertionError(f"no {thread} has computed")


def afflict(victim: Node | Agent, illness: str, writer: Node, seconds: int) -> None:
    """Returns when the illness has ended."""
    if illness in THREADS:
        compute(victim, illness, writer, seconds)
    elif illness in DISKS:
        victim.trigger.write_text(DISKS[illness])
        try:
            for _ in polls(seconds, WRITE_SECONDS):
                ask(writer, "PUT", "kv/load")
        finally:
            victim.trigger.unlink()
    else:
        for _ in polls(seconds, RUNNING_SECONDS):
            victim.pause()
            try:
                let_pass(STOPPED_SECONDS, because="the process gets no processor")
            finally:
                victim.go_on()


def check_index(viewer: Server, node: str, check: str) -> int:
    """The check's ModifyIndex if it passes, and otherwise 0."""
    checks = json.loads(must(viewer, "GET", f"health/node/{node}"))
    return sum(one["ModifyIndex"] for one in checks if one["CheckID"] == check and one["Status"] == "passing")


class LivingClients:
    """A check, a lock, a session of another node and a ZooKeeper session, which are renewed at one place."""

    def __init__(self, place: Node | Agent, viewer: Node, repeat: Callable[[Callable[[], object]], None]) -> None:
        self.place, self.viewer = place, viewer
        self.name = name = f"held-{uuid.uuid4().hex[:8]}"
        register_check(place, name)
        repeat(lambda: ask(place, "PUT", f"agent/check/pass/{name}"))
        self.own, self.foreign = create_session(place), create_session(viewer)
        must(place, "PUT", f"kv/{name}?acquire={self.own}")
        for session in self.own, self.foreign:
            must(place, "PUT", f"session/renew/{session}")
            repeat(lambda session=session: ask(place, "PUT", f"session/renew/{session}"))
        if isinstance(place, Node):
            repeat(Holder(place, f"/{name}").ping)
        self.indexes = {check: check_index(viewer, place.name, check) for check in (name, "serfHealth")}
        if not all(self.indexes.values()):
            raise AssertionError(f"a check fails before the fault: {self.indexes}")

    def losses(self) -> list[str]:
        viewer = self.viewer
        lost = [f"check {check}" for check, index in self.indexes.items()
                if check_index(viewer, self.place.name, check) != index]
        if json.loads(must(viewer, "GET", f"kv/{self.name}"))[0].get("Session") != self.own:
            lost.append("a Consul session and its lock")
        if not json.loads(must(viewer, "GET", f"session/info/{self.foreign}")):
            lost.append("a session of another node")
        if isinstance(self.place, Node) and not Session(viewer.zookeeper).exists(f"/{self.name}"):
            lost.append("a ZooKeeper session")
        return [f"Busy servers keep sessions: {self.place.name} lost {what}" for what in lost]


def judge_dead_clients(healthy: Node, seconds: int) -> list[str]:
    """Clients of a healthy server die during the illness, before any renewal. A new leader restarts their time."""
    let_pass(1, because="the illness has begun")
    name = f"dead-{uuid.uuid4().hex[:8]}"

    def begin() -> str:
        with contextlib.suppress(AssertionError, Closed, OSError):
            register_check(healthy, name)
            session = create_session(healthy)
            Holder(healthy, f"/{name}")
            return session
        return ""

    def read(path: str) -> tuple[int, bytes]:
        return ask(healthy, "GET", path)

    session = eventually(begin, 20, "clients begin at the healthy server")
    held = {
        "ZooKeeper session": (TIMEOUT_SECONDS, lambda: read(f"roost/znode?path=/{name}&stale")[0] != 404),
        "check": (TIMEOUT_SECONDS, lambda: name.encode() not in read("health/state/critical?stale")[1]),
        "Consul session": (SESSION_SECONDS, lambda: read(f"session/info/{session}?stale")[1].strip() != b"[]"),
    }
    if not held["ZooKeeper session"][1]():
        raise AssertionError(f"/{name} is not found while its session lives")
    held = {what: row for what, row in held.items() if row[0] + DELAY_SECONDS < seconds}
    leader, since = healthy.leader(), time.monotonic()
    for _ in polls(REQUEST_SECONDS):
        if (present := healthy.leader()) != leader or not present:
            leader, since = present, time.monotonic()
        waited = time.monotonic() - since
        held = {what: row for what, row in held.items() if row[1]()}
        if not held or any(waited > timeout + DELAY_SECONDS + POLLING_SECONDS for timeout, _ in held.values()):
            break
    return [f"Dead clients expire in time: a {what} of {healthy.name} lives after {waited:.0f} s"
            for what, (timeout, _) in held.items() if waited > timeout]


def has_notice(viewer: Node, kind: str, member: str) -> bool:
    notices = json.loads(roost(viewer, "status", "--json", "--no-rates")[1])["notices"]
    return any(one["Kind"] == kind and one["Member"] == member for one in notices)


def judge_holder(victim: Node, viewer: Node, seconds: int) -> list[str]:
    is_named = any(has_notice(viewer, "expiries-held", victim.name) for _ in polls(seconds, 1))
    return [] if is_named else ["the status does not say who holds expiries"]


def judge_busy(victim: Node | Agent, illness: str, viewer: Node, seconds: int) -> list[str]:
    """The broken promises."""
    name = f"dead-{uuid.uuid4().hex[:8]}"
    # A server whose disk hangs counts as down, so its clients must move.
    places = [viewer] if illness == "hung-disk" else [victim, viewer]
    with repeating() as repeat, ThreadPoolExecutor() as pool:
        living = [LivingClients(place, viewer, repeat) for place in places]
        register_check(victim, name)
        dead = create_session(victim)
        must(victim, "PUT", f"session/renew/{dead}")
        if isinstance(victim, Agent):
            let_pass(2, because="an agent tells its other thread of new sessions once a second")
        judges = []
        if isinstance(victim, Node) and seconds >= HOLDING_SECONDS:
            judges.append(pool.submit(judge_dead_clients, viewer, seconds))
            if illness in THREADS:
                judges.append(pool.submit(judge_holder, victim, viewer, seconds))
        afflict(victim, illness, viewer, seconds)
        has_ended = any(not check_index(viewer, victim.name, name) for _ in polls(TIMEOUT_SECONDS + SLACK_SECONDS))
        if seconds >= SESSION_SECONDS:
            has_ended &= any(not json.loads(must(viewer, "GET", f"session/info/{dead}"))
                             for _ in polls(SESSION_SECONDS + SLACK_SECONDS))
        broken = [text for judge in judges for text in judge.result()]
        broken += [text for clients in living for text in clients.losses()]
    if not has_ended:
        broken.append("Busy servers keep sessions: a dead client keeps its session or check")
    return broken + (unsaid(victim, illness, viewer) if illness in THREADS else [])


def unsaid(victim: Node | Agent, thread: str, viewer: Node) -> list[str]:
    def is_logged() -> bool:
        message = "the applier was busy" if thread == "applier" else "an event loop was busy"
        return any(all(part in line for part in (message, "compute-", "127.0.0.1"))
                   for line in victim.log().splitlines())

    def is_shown() -> bool:
        return has_notice(viewer, "member-busy", victim.name)

    places = {"log": is_logged} | ({"status": is_shown} if isinstance(victim, Node) else {})
    return [f"the {place} does not name the work" for place, says in places.items()
            if not any(says() for _ in polls(10, 0.5))]


@contextlib.contextmanager
def servers_and_agent(directory: Path, library: str) -> Iterator[tuple[Cluster, Agent]]:
    cluster = Cluster(directory, 3, ARGUMENTS, preload=library)
    agent = Agent(directory / "agent", cluster.nodes, library)
    for process in (*cluster.nodes, agent):
        process.environment["BUSY_TRIGGER"] = str(process.directory / "busy")
    try:
        cluster.start()
        agent.start()
        yield cluster, agent
    finally:
        agent.discard()
        cluster.discard()


def strike(place: str, cluster: Cluster, agent: Agent, seconds: int) -> list[str]:
    eventually(lambda: all(node.is_ready() and check_index(node, node.name, "serfHealth") for node in cluster.nodes),
               60, "all servers are ready")
    role, illness = place.split("-", 1)
    follower, viewer = cluster.followers()
    victim = {"leader": cluster.leader(), "follower": follower, "agent": agent}[role]
    return judge_busy(victim, illness, viewer, seconds)


def main() -> int:
    parser = argparse.ArgumentParser(prog="Tools/develop/faults busy", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--only", action="append", choices=PLACES, help="a place; may be repeated")
    parser.add_argument("--seconds", type=int, default=30, help="how long each illness lasts")
    given = parser.parse_args()
    directory = HOME / f"busy-{uuid.uuid4().hex[:8]}"
    directory.mkdir(parents=True)
    library = ":".join(str(compile_c(Path(__file__).parent / f"{name}.c", directory / f"{name}.so", "-shared", "-fPIC"))
                       for name in ("busy", "syncfault"))
    is_kept = True
    with servers_and_agent(directory, library) as (cluster, agent):
        for place in given.only or PLACES:
            broken = strike(place, cluster, agent, given.seconds)
            is_kept = is_kept and not broken
            print(f"{place:19} {'BROKEN: ' + '; '.join(broken) if broken else 'nothing lost'}", flush=True)
    if not is_kept:
        print(f"the logs are in {directory}")
        return 1
    shutil.rmtree(directory)
    return 0


if __name__ == "__main__":
    sys.exit(main())
