"""Commands find a server that works, and give up on one that does not."""

import socket
import threading

import pytest

from cluster import free_address
from commands import error, run, text

pytestmark = pytest.mark.roost_only


@pytest.fixture
def silent():
    """Its kernel accepts connections, and nobody responds."""
    with socket.create_server(("127.0.0.1", 0)) as listener:
        yield listener


def address_of(listener):
    return f"127.0.0.1:{listener.getsockname()[1]}"


def test_a_command_tries_its_addresses_in_turn_but_repeats_no_write(launch, silent):
    server = launch()
    run(server, "kv", "put", "mode", "live", "--address", f"{free_address()},{server.http}")
    hanging = ["--timeout", "3s", "--address", f"{address_of(silent)},{server.http}"]
    assert "timed out" in error(server, "kv", "put", "mode", "twice", *hanging, code=2)
    assert text(server, "kv", "get", "mode", *hanging).strip() == "live"


def test_a_command_about_one_process_never_reaches_another(launch):
    server, closed = launch(), free_address()
    assert closed in error(server, "reload", "--address", f"{closed},{server.http}", code=2)


def test_a_download_that_stops_fails_and_leaves_no_file(launch, silent, tmp_path):
    def respond():
        with silent.accept()[0] as client:
            client.recv(4096)
            client.sendall(b"HTTP/1.1 200 OK\r\nContent-Length: 100000\r\nX-Consul-Index: 1\r\n\r\n")
            client.recv(1)

    server = launch()
    threading.Thread(target=respond, daemon=True).start()
    words = ["snapshot", "save", tmp_path / "out.snap", "--timeout", "2s", "--address", address_of(silent)]
    assert "timed out" in error(server, *words, code=2)
    assert not list(tmp_path.glob("out.snap*"))
