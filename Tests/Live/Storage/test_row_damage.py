"""The seals of rows: no client gets a wrong answer from a damaged file, and the states of older versions get them."""

import base64
import itertools
import json
import os
import resource
import shutil

import pytest

from harness.load import consul_connection
from harness.releases import Held, downgrade, without_seals
from harness.servers import http_get
from harness.state_files import overwrite, state_file
from harness.state_pages import StatePages
from harness.waiting import eventually
from harness.common.disk_full import remove_ballast, take_every_block
from harness.common.roost_log import roost_log

pytestmark = pytest.mark.roost_only

#: A backtrace takes seconds.
QUIET_CRASHES = {"SWIFT_BACKTRACE": "enable=no"}
FOLDER_KEYS = 100


def fill(server, count):
    """Returns the keys and their values."""
    values = {f"rows/{number // FOLDER_KEYS:03}/{number:05}": b"%05d" % number * 160 for number in range(count)}
    connection, keys = consul_connection(server.http, 60), list(values)
    for first in range(0, count, FOLDER_KEYS):
        steps = [{"KV": {"Verb": "set", "Key": key, "Value": base64.b64encode(values[key]).decode()}}
                 for key in keys[first:first + FOLDER_KEYS]]
        connection.request("PUT", "/v1/txn", json.dumps(steps))
        response = connection.getresponse()
        assert response.status == 200, response.read()
        response.read()
    return values


def decoded(body):
    return {row["Key"]: base64.b64decode(row["Value"]) for row in json.loads(body)}


def answer(server, path):
    """The first that is no error. A damaged page may crash LMDB, so this is the server's supervisor too."""
    def ask():
        if not server.alive():
            assert server.process.returncode < 0, server.log()[-2000:]
            respawn(server)
        status, body = http_get(f"{server.http}/v1/kv/{path}", 30)
        return (status, body) if status in (200, 404) else None
    return eventually(ask, 120, f"an answer for {path}")


def respawn(server):
    server.spawn()
    resource.prlimit(server.process.pid, resource.RLIMIT_CORE, (0, 0))


def check(server, values, keys, generator):
    """Reads these keys, absent ones beside them, and their folders, in random order."""
    def one(key):
        assert answer(server, f"{key}?raw") == (200, values[key])

    def absent(key):
        assert answer(server, f"{key}-absent")[0] == 404

    def names(folder):
        assert json.loads(answer(server, f"{folder}?keys")[1]) == [key for key in values if key.startswith(folder)]

    def rows(folder):
        expected = {key: value for key, value in values.items() if key.startswith(folder)}
        assert decoded(answer(server, f"{folder}?recurse")[1]) == expected

    folders = sorted({key.rpartition("/")[0] for key in keys})
    reads = [(read, key) for read in (one, absent) for key in generator.sample(keys, min(len(keys), 40))]
    reads += [(read, folder) for read in (names, rows) for folder in folders]
    generator.shuffle(reads)
    for read, name in reads:
        read(name)


def choose(kind, pages, generator):
    """A page, and the offsets in it to change."""
    page = generator.choice([page for page in pages if bool(page.rows) != (kind == "branch")])
    if kind in ("branch", "leaf"):
        return page, generator.sample(page.used, 8)
    row = generator.choice(page.rows)
    return page, [generator.choice(row.key if kind == "name" else row.stored)]


def test_no_client_gets_a_wrong_answer_from_a_damaged_file(launch, tmp_path, seeded, is_long):
    server = launch(environment=QUIET_CRASHES, arguments=["--history-megabytes=0"])
    values = fill(server, 100_000 if is_long else 10_000)
    assert server.stop() == 0
    shutil.copytree(server.data / "state", tmp_path / "intact")
    file = StatePages(state_file(server).read_bytes())
    pages = file.pages("keys")
    kinds = ["value", "name", "leaf", "branch"] * (10 if is_long else 1)
    for kind, is_running in itertools.product(kinds, (False, True)):
        page, offsets = choose(kind, pages, seeded)
        print(kind, "of a running server" if is_running else "of a stopped server", offsets)
        shutil.rmtree(server.data / "state")
        shutil.copytree(tmp_path / "intact", server.data / "state")
        mark = len(server.log())
        if is_running:
            respawn(server)
            server.wait_until_serving()
        for offset in offsets:
            overwrite(state_file(server), offset, bytes([file.content[offset] ^ seeded.randrange(1, 256)]))
        if not is_running:
            respawn(server)
        check(server, values, [file.bytes_of(key).decode() for key in page.keys], seeded)
        # A branch's key may change within its gap, and a header has unused bytes.
        assert kind in ("leaf", "branch") or "state is damaged" in server.log()[mark:], "it has not repaired itself"
        server.kill()


@pytest.mark.parametrize("release", without_seals(), ids=lambda release: release.name)
def test_a_state_gets_its_seals_and_loses_them_on_the_way_back(release, tmp_path, request):
    server = Held(tmp_path, "n1", [], release=release)
    request.addfinalizer(server.discard)
    values = fill(server.start(), 1_000)

    def run(origin):
        mark = len(server.log())
        assert origin in server.start().log()[mark:]
        assert decoded(answer(server, "rows?recurse")[1]) == values
        assert server.stop() == 0

    server.kill()
    server.release = None
    run("state intact after a crash")
    assert sum(len(page.rows) for page in StatePages(state_file(server).read_bytes()).pages("keys")) == len(values)
    roost_log(server, "verify")
    downgrade(server, release)
    run("state closed cleanly")
    server.release = None
    run("state closed cleanly")
    # Without the downgrade, the older version must not take the state for an empty one.
    server.release = release
    run("rebuilding the state")


@pytest.mark.parametrize("release", without_seals(), ids=lambda release: release.name)
def test_a_state_that_found_no_room_for_its_seals_gets_them_while_it_serves(release, tmp_path, memory_disk, request):
    def lacks_seals():
        return b"checksums-missing" in http_get(f"{server.http}/v1/roost/overview")[1]

    place = memory_disk(256)
    server = Held(tmp_path, "n1", [], release=release)
    server.data = place / "data"
    request.addfinalizer(server.discard)
    values = fill(server.start(), 10_000)
    assert server.stop() == 0
    server.release = None
    # Without the blocks that are reserved past its end.
    os.truncate(state_file(server), state_file(server).stat().st_size)
    take_every_block(place)
    os.truncate(place / "ballast", (place / "ballast").stat().st_size - (2 << 20))
    mark = len(server.log())
    assert "no space to add checksums" in server.start().log()[mark:] and lacks_seals()
    mark = len(server.log())
    remove_ballast(place)
    eventually(lambda: not lacks_seals(), 60, "the state has its seals")
    assert decoded(answer(server, "rows?recurse")[1]) == values
    values = fill(server, 11_000)
    log = server.log()[mark:]
    assert log.count("state written anew") == 1 and "restarting" not in log
    server.kill()
    assert sum(len(page.rows) for page in StatePages(state_file(server).read_bytes()).pages("keys")) >= 10_000
    assert "state intact after a crash" in server.start().log()[mark:]
    assert decoded(answer(server, "rows?recurse")[1]) == values
    assert server.stop() == 0
    roost_log(server, "verify")
