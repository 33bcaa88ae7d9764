"""The server stands still for a while, as under SIGSTOP, in a paused machine, or behind a disk that stalls.

After six seconds of it half of the sessions that went on pinging were ended: their pings lay unread when the leader looked at
its clock.
"""

import contextlib
import threading

import pytest

from harness.jute import Closed, Session
from harness.waiting import eventually, let_pass

pytestmark = pytest.mark.roost_only

SESSIONS, TIMEOUT_SECONDS, PAUSE_SECONDS = 60, 4, 6


def ping(session, until):
    """A ping a second, whether the last one was answered or not, as long as `until` is not set."""
    try:
        while not until.wait(1):
            session.send("ping", xid=-2)
    except OSError:
        pass  # The server closed it: the test finds out by asking.


@pytest.mark.timed
def test_sessions_that_ping_outlive_the_servers_own_pause(launch):
    server = launch()
    sessions = [Session(server.zookeeper, timeout=TIMEOUT_SECONDS * 1000) for _ in range(SESSIONS)]
    gone = Session(server.zookeeper, timeout=TIMEOUT_SECONDS * 1000)
    for number, session in enumerate([*sessions, gone]):
        session.create(f"/alive{number}", flags=1)
    gone.abandon()
    until = threading.Event()
    pings = [threading.Thread(target=ping, args=(session, until)) for session in sessions]
    for thread in pings:
        thread.start()
    try:
        server.pause()
        let_pass(PAUSE_SECONDS, because="the pause must outlast the sessions' timeout")
        server.go_on()
        observer = Session(server.zookeeper, timeout=40000)
        eventually(lambda: not observer.exists(f"/alive{SESSIONS}"), 2 * TIMEOUT_SECONDS, "the silent session ends")
    finally:
        until.set()
        for thread in pings:
            thread.join()

    def lives(session):
        try:
            return session.ask("exists", b"\0\0\0\1/\0").err == 0
        except (Closed, OSError):
            return False
    assert sum(map(lives, sessions)) == SESSIONS


@contextlib.contextmanager
def limping(server):
    """It runs for 0.8 s at a time. Its pauses grow to 0.7 s, so that the followers' election timeouts grow with them."""
    until = threading.Event()

    def limp():
        seconds = 0.3
        while not until.wait(0.8):
            server.pause()
            until.wait(seconds)
            server.go_on()
            seconds = min(0.7, seconds + 0.1)
    thread = threading.Thread(target=limp)
    thread.start()
    try:
        yield
    finally:
        until.set()
        thread.join()


def test_the_running_time_between_pauses_ends_a_dead_session(launch):
    server = launch()
    with limping(server):
        gone = Session(server.zookeeper, timeout=2 * TIMEOUT_SECONDS * 1000)
        observer = Session(server.zookeeper, timeout=2 * TIMEOUT_SECONDS * 1000)
        gone.create("/lock", flags=1)
        gone.abandon()
        eventually(lambda: not observer.exists("/lock"), 60, "the lock is free")


def test_a_leader_that_keeps_pausing_gives_up_its_role(cluster):
    three = cluster()
    leader, well = three.leader(), three.followers()[0]
    with limping(leader):
        eventually(lambda: well.leader() not in ("", leader.peer), 60, "another server leads")
