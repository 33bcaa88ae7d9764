"""Busy connections move between event loops with their sockets, and their clients notice nothing."""

import itertools
import socket
import time

import pytest

from harness.jute import CHANGED, Closed, Event, Session, multi_body, operation, path_watch, ustring
from harness.releases import metric
from harness.servers import Roost
from harness.waiting import eventually, let_pass

pytestmark = [pytest.mark.roost_only, pytest.mark.timed]

#: It costs the server more than the test, which a busy machine may give little time.
READS = multi_body(*[operation("getData", path_watch("/value"))] * 500)


def moves(server):
    return metric(server, "roost_zookeeper_connections_moved_total")


def connections(server):
    return metric(server, r'roost_connections\{protocol="zookeeper"\}')


def gather(server, sessions):
    """Reads ever more slowly, until the load is one that a single loop can take."""
    deadline = time.monotonic() + 120
    for pause in itertools.cycle([0, 0.001, 0.004]):
        assert time.monotonic() < deadline, "no connection has moved"
        until = time.monotonic() + 0.5
        while time.monotonic() < until:
            for session in sessions:
                session.send("multiRead", READS)
            for session in sessions:
                assert session.read().err == 0
            let_pass(pause, because="it is the pace of the load")
        if moves(server):
            return


def test_a_moved_connection_keeps_its_watches_its_place_and_its_half_closure(tmp_path):
    server = Roost(tmp_path / "n1", arguments=["--event-loops=2", "--max-client-cnxns=4"]).start()
    try:
        eventually(lambda: connections(server) == 0, 10, "that no probe is left")
        sessions = [Session(server.zookeeper) for _ in range(4)]
        sessions[0].create("/value")
        for session in sessions:
            session.get("/value", watch=True)
        gather(server, sessions)
        with pytest.raises(Closed):
            Session(server.zookeeper)

        # So many watches send a guest home.
        for session in sessions:
            session.send_together("exists", [path_watch(f"/{i}", True) for i in range(1000)])
            assert [session.read().err for _ in range(1000)] == [-101] * 1000
        eventually(lambda: all(s.quiet() for s in sessions) and moves(server) % 2 == 0, 10, "the way home")
        sessions[0].set("/value", b"new")
        assert [session.next_event() for session in sessions] == [Event(CHANGED, "/value")] * 4

        for session in sessions:
            xid = session.send("sync", ustring("/"))
            session.socket.shutdown(socket.SHUT_WR)
            assert session.reply(xid).err == 0
            assert session.closed()
        eventually(lambda: connections(server) == 0, 10, "that all have ended")
        assert all(Session(server.zookeeper).exists("/value") for _ in range(2))
    finally:
        server.discard()
