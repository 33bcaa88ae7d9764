"""Machines unlike this one: larger pages, other file systems, Debian 13's LMDB."""

import fcntl
import re
import resource
import shutil
import subprocess
from pathlib import Path

import pytest

from harness.cluster import Node
from harness.load import consul_connection, get_raw, put
from harness.servers import REPOSITORY, Roost
from harness.common.roost_log import roost_log
from harness.waiting import eventually

pytestmark = pytest.mark.roost_only

VALUES = {f"k{number}": bytes([number]) * (1 << number) for number in range(20)}
NFS, ZFS, EXT4 = "0x6969", "0x2fc12fc1", "0xef53"


def write_values(server, prefix):
    connection = consul_connection(server.http)
    for key, value in VALUES.items():
        assert put(connection, f"{prefix}/{key}", value) == (200, b"true")


def has_values(server, *prefixes):
    connection = consul_connection(server.http)
    return all(get_raw(connection, f"{prefix}/{key}") == value for prefix in prefixes for key, value in VALUES.items())


def page_bytes(directory):
    """As LMDB's own tool reads it, with all records."""
    dump = subprocess.run(["mdb_dump", directory], capture_output=True, check=True).stdout
    return int(re.search(rb"^db_pagesize=(\d+)$", dump, re.M)[1])


@pytest.mark.parametrize(("first", "second"), [(16384, 4096), (65536, 16384), (4096, 65536)])
def test_a_directory_moves_between_page_sizes(launch, machine, first, second):
    """A clean stop cut the state to a quarter, and a large entry ended every start."""
    server = launch(preload=machine, environment={"MACHINE_PAGE_BYTES": str(first)}, arguments=["--snapshot-log-megabytes=1"])
    write_values(server, "a")
    assert server.stop() == 0
    assert page_bytes(server.data / "wal") == min(first, 32768), "LMDB has no larger ones"
    server.environment["MACHINE_PAGE_BYTES"] = str(second)
    write_values(server.start(), "b")
    server.kill()
    assert has_values(server.start(), "a", "b")
    assert server.stop() == 0
    assert "memory cannot be managed" not in server.log()
    roost_log(server, "verify", "--replay")


def test_a_member_takes_the_snapshot_of_a_leader_with_larger_pages(launch, machine, tmp_path):
    # Without an entry 1, a new member needs a snapshot.
    leader = launch(preload=machine, environment={"MACHINE_PAGE_BYTES": "16384"}, arguments=["--first-index=1000"])
    write_values(leader, "a")
    member = Node(tmp_path / "n2", "n2", [f"--join=127.0.0.1:{leader.ports['peer']}"])
    try:
        write_values(member.start(), "b")
        assert "installed snapshot" in member.log()
        assert has_values(member, "a", "b")
    finally:
        member.discard()


def test_an_lmdb_of_another_format_is_named_and_changes_nothing(launch, machine):
    """The start called the files damaged."""
    server = launch(preload=machine, environment={})
    write_values(server, "a")
    server.kill()
    server.environment["MACHINE_LMDB"] = "1.0.0"
    server.spawn()
    assert server.process.wait(60) != 0
    assert "this system has LMDB 1.0.0" in server.log()
    del server.environment["MACHINE_LMDB"]
    assert has_values(server.start(), "a")
    assert "damaged" not in server.log()


def test_an_unknown_lmdb_is_named_and_keeps_its_refusal_after_a_failed_meta_page(launch, machine, tmp_path):
    full = tmp_path / "full"
    server = launch(preload=machine, environment={"MACHINE_LMDB": "0.9.99", "MACHINE_FULL_META": str(full)})
    assert "this system has LMDB 0.9.99" in server.log()
    write_values(server, "a")
    full.touch()
    assert server.stop() != 0
    assert "made the database unusable" in server.log()
    full.unlink()
    assert has_values(server.start(), "a")


def test_a_network_file_system_is_named(launch, machine):
    server = launch(preload=machine, environment={"MACHINE_FILE_SYSTEM": NFS})
    assert re.search("the data directory is on NFS: .* use a local disk", server.log())


def test_on_zfs_nothing_is_written_through_a_map(launch, machine):
    server = launch(preload=machine, environment={"MACHINE_FILE_SYSTEM": ZFS})
    write_values(server, "a")
    maps = Path(f"/proc/{server.process.pid}/maps").read_text().splitlines()
    assert {line.split()[1] for line in maps if line.endswith("/data.mdb")} == {"r--s"}
    assert (server.data / "spare").exists()
    server.kill()
    assert has_values(server.start(), "a")


@pytest.mark.parametrize("fault", ["MACHINE_SHORT_WRITES", "MACHINE_FULL_META"])
def test_a_checkpoint_that_finds_no_space_waits_for_room(launch, machine, tmp_path, fault):
    """LMDB calls a short write an error of the disk, and refuses all transactions after a failed write of a meta page."""
    full = tmp_path / "full"
    server = launch(preload=machine, environment={"MACHINE_FILE_SYSTEM": ZFS, fault: str(full)})
    write_values(server, "a")
    full.touch()
    connection, large = consul_connection(server.http), bytes(500_000)
    # More than a merge waits for.
    taken = [key for key in map("late/{}".format, range(18)) if put(connection, key, large)[0] == 200]
    eventually(lambda: "no disk space for the state" in server.log(), 20, "it waits for room")
    assert has_values(server, "a")
    full.unlink()
    eventually(lambda: "for the state is free again" in server.log(), 20, "it goes on")
    eventually(lambda: put(connection, "after", b"")[0] == 200, 20, "writes return")
    assert server.stop() == 0
    roost_log(server, "verify")
    connection = consul_connection(server.start().http)
    assert taken and all(get_raw(connection, key) == large for key in taken)


def begin_a_write_without_blocks(launch, machine, full, file_system, failures):
    server = launch(preload=machine, environment={"MACHINE_FILE_SYSTEM": file_system, "MACHINE_FULL_FRAMES": str(full)})
    write_values(server, "a")
    full.write_bytes(bytes(failures))
    waiting = consul_connection(server.http)
    waiting.request("PUT", "/v1/kv/late", VALUES["k17"])
    return server, waiting


def test_a_write_of_the_log_whose_blocks_others_took_is_repeated(launch, machine, tmp_path):
    full = tmp_path / "full"
    server, waiting = begin_a_write_without_blocks(launch, machine, full, ZFS, failures=3)
    assert waiting.getresponse().read() == b"true"
    assert full.stat().st_size == 0
    write_values(server, "b")
    server.kill()
    roost_log(server, "verify", "--replay")
    assert has_values(server.start(), "a", "b")
    assert get_raw(consul_connection(server.http), "late") == VALUES["k17"]


@pytest.mark.parametrize("file_system", [ZFS, EXT4])
def test_a_write_of_the_log_that_gets_no_blocks_ends_the_server(launch, machine, tmp_path, file_system):
    full = tmp_path / "full"
    server, _ = begin_a_write_without_blocks(launch, machine, full, file_system, failures=1000)
    assert server.process.wait(60) == 74
    assert "No space left on device" in server.log()
    assert (full.stat().st_size < 999) == (file_system == ZFS), "only where no blocks were allocated is it repeated"
    full.unlink()
    assert has_values(server.start(), "a")


def test_a_log_whose_meta_page_finds_no_space_waits_for_room(launch, machine, tmp_path):
    """LMDB refused every later transaction, which ended the server."""
    full = tmp_path / "full"
    server = launch(preload=machine, environment={"MACHINE_FULL_META": str(full)})
    write_values(server, "a")
    full.touch()
    connection = consul_connection(server.http)
    eventually(lambda: put(connection, "large", bytes(500_000))[0] == 500, 60, "writes are refused")
    eventually(lambda: "no disk space for the log" in server.log(), 20, "it says why")
    assert has_values(server, "a")
    full.unlink()
    eventually(lambda: "for the log is free again" in server.log(), 20, "it goes on")
    write_values(server, "b")
    server.kill()
    assert has_values(server.start(), "a", "b")
    roost_log(server, "verify")


def test_a_server_without_free_descriptors_goes_on_writing(launch):
    """The log opened a file for each new segment, and took the failure for one of the disk."""
    server = launch()
    connection = consul_connection(server.http)
    assert put(connection, "k", b"") == (200, b"true")
    resource.prlimit(server.process.pid, resource.RLIMIT_NOFILE, (3, 3))
    for _ in range(20):
        assert put(connection, "k", bytes(500_000)) == (200, b"true")


class OnDebian13(Roost):
    """With its LMDB 0.9.31, and the C library which that needs."""

    loader = [word for path in REPOSITORY.glob(".build-live/trixie/usr/lib/*/ld-linux*")
              for word in (path, "--library-path", path.parent)]

    def command(self):
        return [*self.loader, *super().command()]


@pytest.fixture
def with_newer_lmdb(tmp_path):
    if not OnDebian13.loader:
        pytest.skip("Debian 13's LMDB is not there: Tests/Live/run unpacks it")
    server = OnDebian13(tmp_path / "server", arguments=["--snapshot-log-megabytes=1"]).start()
    assert re.search("trixie/.*liblmdb", Path(f"/proc/{server.process.pid}/maps").read_text())
    yield server
    server.discard()


def test_a_directory_moves_between_versions_of_lmdb(with_newer_lmdb):
    server = with_newer_lmdb
    write_values(server, "a")
    server.kill()
    write_values(server.start(), "b")
    server.kill()
    server.loader = []
    assert has_values(server.start(), "a", "b")
    roost_log(server, "verify", "--replay")


def test_a_newer_lmdb_stores_short_keys_beside_long_ones(with_newer_lmdb):
    """The merge of the last two keys failed with MDB_PAGE_FULL. SplitTests has only this machine's LMDB."""
    server, value = with_newer_lmdb, bytes(1500)
    first = [f"{n:02}" for n in range(34)] + [f"k{n:02}a".ljust(244 if n % 2 else 248, "x") for n in range(30)]
    later = [f"k10{letter}".ljust(244, "x") for letter in "bc"]
    for keys in first, later:
        connection = consul_connection(server.http)
        assert all(put(connection, key, value) == (200, b"true") for key in keys)
        assert server.stop() == 0
        server.start()
    connection = consul_connection(server.http)
    assert all(get_raw(connection, key) == value for key in first + later)
    roost_log(server, "verify", "--replay")


@pytest.mark.parametrize("folder", ["wal", "state"])
def test_a_server_starts_while_the_last_reader_closes(with_newer_lmdb, folder):
    """ITS#10095: who closes last takes the lock file for itself and destroys its mutexes. Who waits for the file
    meanwhile takes them for usable."""
    server = with_newer_lmdb
    assert server.stop() == 0
    subprocess.run([*server.loader, shutil.which("mdb_stat"), server.data / folder], capture_output=True, check=True)
    with open(server.data / folder / "lock.mdb", "r+b") as table:
        fcntl.lockf(table, fcntl.LOCK_EX, 1)
        server.spawn()
        waits = re.compile(rf"-> POSIX +ADVISORY +READ +{server.process.pid} ")
        eventually(lambda: waits.search(Path("/proc/locks").read_text()), 60, "it waits for the lock file")
    server.wait_until_serving()
    write_values(server, "a")
    assert has_values(server, "a")
