"""What the benchmarks of services and agents share: load for the catalog, and figures of a process."""

import json
import os
import selectors
import socket
import time
from pathlib import Path

CONNECTIONS = 32
PER_SERVICE = 100


def send_all(port: int, requests: list[bytes]) -> float:
    """Sends each request when an earlier one is answered; returns the seconds."""
    selector, waiting, left = selectors.DefaultSelector(), iter(requests), len(requests)
    began = time.monotonic()
    connections = [socket.create_connection(("127.0.0.1", port)) for _ in range(min(CONNECTIONS, left))]
    for connection in connections:
        selector.register(connection, selectors.EVENT_READ, connection)
        connection.sendall(next(waiting))
    while left:
        for key, _ in selector.select():
            answer = key.data.recv(65536)
            assert answer.startswith(b"HTTP/1.1 200"), answer
            left -= 1
            if request := next(waiting, None):
                key.data.sendall(request)
    for connection in connections:
        connection.close()
    return time.monotonic() - began


def put(path: str, body: object) -> bytes:
    text = json.dumps(body).encode()
    return f"PUT {path} HTTP/1.1\r\nHost: a\r\nContent-Length: {len(text)}\r\n\r\n".encode() + text


def instance(number: int, nodes: int = 1000) -> bytes:
    """Registers one of the 100 instances of a service, with a check. Instances go to the nodes in turn."""
    node, service = f"node{number % nodes}", f"s{number // PER_SERVICE}"
    identifier = f"{service}-{number}"
    return put("/v1/catalog/register", {
        "Node": node, "Address": f"10.0.{number % nodes // 250}.{number % 250}", "SkipNodeUpdate": number >= nodes,
        "Service": {"ID": identifier, "Service": service, "Port": 80, "Tags": ["v1"]},
        "Check": {"CheckID": identifier, "Name": "alive", "Status": "passing", "ServiceID": identifier}})


def processor_seconds(pid: int) -> float:
    fields = Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def resident_megabytes(pid: int, field: str = "VmRSS") -> float:
    status = Path(f"/proc/{pid}/status").read_text()
    return int(status.split(f"{field}:")[1].split()[0]) / 1024
