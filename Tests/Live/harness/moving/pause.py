"""The procedure of FromZooKeeper.md and its way back, on three servers with their zoo.cfg, while a client writes."""

import argparse
import contextlib
import shutil
import subprocess
import threading
import time
from pathlib import Path

from harness import servers
from kazoo.client import KazooClient
from kazoo.exceptions import ConnectionLoss

from harness.moving import benchmark, ensemble, holders
from harness.moving.round_trip import say
from harness.waiting import eventually

WAIT_SECONDS = 240


class Successor(servers.Server):
    """Roost on the zoo.cfg of a ZooKeeper server."""

    kind = "roost"

    def __init__(self, old: ensemble.ZooKeeper) -> None:
        super().__init__(old.directory / "roost")
        self.file, self.data, self.zookeeper = old.directory / "zoo.cfg", old.data / "roost", old.zookeeper

    def command(self) -> list:
        return [ensemble.binary(), "server", "--zoo-cfg", self.file]

    def serves(self) -> bool:
        """As a voter."""
        answer = servers.word(self.zookeeper, b"srvr")
        return b"Mode: follower" in answer or self.leads()

    def leads(self) -> bool:
        return b"Mode: leader" in servers.word(self.zookeeper, b"srvr")


class Appender(threading.Thread):
    """Creates a sequential znode every 20 ms, and notes when each was acknowledged."""

    def __init__(self, client: KazooClient) -> None:
        super().__init__(daemon=True)
        self.client, self.ended = client, threading.Event()
        self.written: list[tuple[float, str]] = []
        self.checked = 0
        client.create("/appended")

    def run(self) -> None:
        while not self.ended.wait(0.02):
            with contextlib.suppress(ConnectionLoss):
                path = self.client.create("/appended/n-", sequence=True)
                self.written.append((time.monotonic(), path.rsplit("/", 1)[1]))

    def end(self) -> None:
        self.ended.set()
        self.join(5)

    def pause(self) -> float:
        """The longest time without a write since the last call. No write is lost, and no name given twice."""
        count = len(self.written)
        eventually(lambda: len(self.written) > count + 10, WAIT_SECONDS, "the client writes")
        times, names = zip(*self.written[:], strict=True)
        assert list(names) == sorted(set(names)), "a sequential name came twice, or went back"
        lost = set(names) - set(self.client.retry(self.client.get_children, "/appended"))
        assert not lost, f"acknowledged writes are lost: {sorted(lost)}"
        times, self.checked = times[self.checked:], len(times) - 1
        return max(later - earlier for earlier, later in zip(times, times[1:], strict=False))


def stop(members: list) -> int:
    """The followers, then the leader, whose place it returns."""
    leader = next(member for member in members if member.leads())
    for member in sorted(members, key=lambda member: member is leader):
        member.stop()
    return members.index(leader)


def distribute(files: Path, members: list[ensemble.ZooKeeper]) -> None:
    for member in members:
        with contextlib.suppress(FileNotFoundError):
            (member.data / "version-2").rename(member.data / "version-2.old")
        shutil.copytree(files, member.data / "version-2")


def run(directory: Path, znodes: int) -> None:
    sizes = argparse.Namespace(znodes=znodes, children=min(znodes, 10_000), bytes=100, transactions=0)
    files = benchmark.Files(directory / "version-2", sizes)
    files.directory.mkdir()
    files.write_snapshot()
    old = ensemble.ensemble(directory, [servers.free_port() for _ in range(3)], java=["-Xmx2g"],
                            properties={"forceSync": "yes"})
    new = [Successor(member) for member in old]
    with contextlib.ExitStack() as cleanup:
        for server in (*old, *new):
            cleanup.callback(server.discard)
        distribute(files.directory, old)
        ensemble.start(old, WAIT_SECONDS)
        clients = holders.start(old, cleanup)
        appender = Appender(clients[0].client)
        appender.start()
        cleanup.callback(appender.end)
        appender.pause()

        def go_on(members: list, begun: float, step: str) -> None:
            prepared = time.monotonic()
            ensemble.start(members, WAIT_SECONDS)
            say(f"{znodes} znodes, {step}: {prepared - begun:.1f} s, then {time.monotonic() - prepared:.1f} s until "
                f"all three serve; the client's pause: {appender.pause():.1f} s")
            for client in clients:
                client.check()

        begun = time.monotonic()
        last = stop(old)
        ensemble.command("import", "zookeeper", old[last].data, "--data-dir", new[last].data)
        go_on(new, begun, "stop and import")

        begun = time.monotonic()
        last = stop(new)
        result = ensemble.command("export", "zookeeper", directory / "back", "--data-dir", new[last].data)
        assert not result["wasFollower"]
        distribute(directory / "back/version-2", old)
        go_on(old, begun, "stop and export")
        words = ["export", "zookeeper", directory / "other", "--data-dir", new[last - 1].data]
        refused = subprocess.run([ensemble.binary(), *words], capture_output=True, text=True, check=False)
        assert refused.returncode == 6 and "--force" in refused.stderr and not (directory / "other").exists(), refused
        assert ensemble.command(*words, "--force")["wasFollower"]
