"""Many agents as their server sees them: one HTTP/2 connection each to the peer port, and heartbeats on it."""

import selectors
import socket
import struct
import time
import uuid

INTERVAL_SECONDS = 10 / 3
PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
HEADERS, RESET, SETTINGS, PING, GOAWAY = 1, 3, 4, 6, 7
END_STREAM = ACKNOWLEDGED = 1
END_HEADERS = 4
FRAME_HEAD_BYTES = 9
# Entries of HPACK's static table (RFC 7541, appendix A).
AUTHORITY, METHOD, PATH, SCHEME_HTTP, STATUS_200 = 1, 2, 4, 0x86, 0x88


def frame(kind: int, flags: int, stream: int, payload: bytes = b"") -> bytes:
    return len(payload).to_bytes(3, "big") + struct.pack(">BBI", kind, flags, stream) + payload


def literal(name: int, value: str) -> bytes:
    """A header that no table keeps, which costs a server no less than an agent's compressed one."""
    assert len(value) < 127
    return bytes([name, len(value)]) + value.encode()


class SimulatedAgent:
    def __init__(self, number: int) -> None:
        self.node, self.node_id = f"agent{number}", str(uuid.UUID(int=number + 1))
        # Servers limit the connections of one address.
        self.address = f"127.1.{number // 250}.{number % 250 + 1}"
        self.connection = socket.socket()
        self.unread, self.stream, self.answered = b"", -1, 0
        self.heartbeat = bytes([SCHEME_HTTP]) + b"".join([
            literal(METHOD, "PUT"), literal(AUTHORITY, "roost"),
            literal(PATH, f"/v1/roost/agents/alive?node={self.node}&node-id={self.node_id}")])

    def registration(self) -> dict[str, object]:
        return {"Node": self.node, "ID": self.node_id, "Address": self.address, "Check": {
            "CheckID": "serfHealth", "Name": "Serf Health Status", "Status": "passing",
            "Output": "Agent alive and reachable",
            "Definition": {"TTL": "10s", "DeregisterCriticalServiceAfter": "72h"}}}

    def connect(self, port: int) -> None:
        self.connection.settimeout(30)
        self.connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.connection.bind((self.address, 0))
        self.connection.connect(("127.0.0.1", port))
        self.connection.sendall(PREFACE + frame(SETTINGS, 0, 0))
        self.receive()

    def beat(self) -> None:
        self.stream += 2
        self.connection.sendall(frame(HEADERS, END_STREAM | END_HEADERS, self.stream, self.heartbeat))

    def receive(self) -> None:
        received = self.connection.recv(65536)
        assert received and not received.startswith(b"HTTP/"), f"the peer port does not serve agents: {received!r}"
        self.unread += received
        while len(self.unread) >= (end := FRAME_HEAD_BYTES + int.from_bytes(self.unread[:3], "big")):
            kind, flags, payload = self.unread[3], self.unread[4], self.unread[FRAME_HEAD_BYTES:end]
            self.unread = self.unread[end:]
            assert kind not in (RESET, GOAWAY), f"{self.node} got a frame of type {kind}: {payload!r}"
            if kind in (SETTINGS, PING) and not flags & ACKNOWLEDGED:
                self.connection.sendall(frame(kind, ACKNOWLEDGED, 0, payload if kind == PING else b""))
            elif kind == HEADERS:
                # An update of the table's size, of up to 3 bytes, may come first.
                assert STATUS_200 in payload[:4], f"a heartbeat of {self.node} failed: {payload!r}"
                self.answered += 1


def beat_in_turn(agents: list[SimulatedAgent], rounds: int) -> None:
    """Heartbeats at even distances. Returns when all are answered."""
    expected = sum(agent.answered for agent in agents) + rounds * len(agents)
    with selectors.DefaultSelector() as selector:
        def receive(seconds: float) -> bool:
            ready = selector.select(seconds)
            for key, _ in ready:
                key.data.receive()
            return bool(ready)

        for agent in agents:
            selector.register(agent.connection, selectors.EVENT_READ, agent)
        began = time.monotonic()
        for number, agent in enumerate(agents * rounds):
            # The selector's timeout is too coarse: heartbeats would come in groups, which cost less.
            time.sleep(max(0, began + number * INTERVAL_SECONDS / len(agents) - time.monotonic()))
            agent.beat()
            receive(0)
        while sum(agent.answered for agent in agents) < expected:
            assert receive(30), "heartbeats got no response"
