"""Commands in the pipes and loops of scripts."""

import array
import fcntl
import json
import os
import shlex
import subprocess
import termios

import pytest

from harness import commands
from harness.command_table import program_at
from harness.configured import binary_of
from harness.waiting import eventually

pytestmark = pytest.mark.roost_only
PIPE_BYTES = 4096


def waiting_bytes(descriptor):
    count = array.array("i", [0])
    fcntl.ioctl(descriptor, termios.FIONREAD, count)
    return count[0]


def through_full_pipe(server, program, *words):
    """What a command prints into a non-blocking pipe that is full at its start, and is read in small pieces."""
    reading, writing = os.pipe()
    fcntl.fcntl(writing, fcntl.F_SETPIPE_SZ, PIPE_BYTES)
    os.set_blocking(writing, False)
    filled = os.write(writing, bytes(1 << 20))
    process = subprocess.Popen([program_at(program), *words], stdout=writing, env=commands.environment(server, {}))
    os.close(writing)
    with open(reading, "rb", buffering=0) as pipe:
        output = b"".join(iter(lambda: pipe.read(64), b""))
    assert process.wait(60) == 0
    return output[filled:]


def through_slow_input(server, data, *words):
    """Feeds a non-blocking pipe in small pieces, each after the command has emptied the pipe."""
    reading, writing = os.pipe()
    os.set_blocking(reading, False)
    process = subprocess.Popen([binary_of("roost"), *words], stdin=reading, env=commands.environment(server, {}))
    for piece in data[:1], data[1:2], data[2:]:
        os.write(writing, piece)
        eventually(lambda: waiting_bytes(reading) == 0 or process.poll() is not None, 60, "an empty pipe")
    os.close(writing)
    os.close(reading)
    assert process.wait(60) == 0


def test_output_waits_for_a_non_blocking_pipe(launch):
    """Under Node.js, an export was cut off with "Resource temporarily unavailable"."""
    server = launch()
    commands.put(server, "kv/large", data="x" * 200_000)
    for words in ["kv", "export"], ["kv", "get", "large"], ["help", "lock"], ["completion", "bash"]:
        assert through_full_pipe(server, "roost", *words) == commands.run(server, *words).stdout
    for words in ["snapshot", "save", "-"], ["debug", "-"]:
        assert len(through_full_pipe(server, "roost", *words)) > 1000
    state = through_full_pipe(server, "roost-log", "state", str(server.data), "--key", "large", "--json")
    assert len(state) > 200_000 and json.loads(state)
    assert b"EXIT CODES" in through_full_pipe(server, "roost-log", "--help")


def test_input_waits_for_a_non_blocking_pipe(launch):
    server = launch()
    through_slow_input(server, b"early late", "kv", "put", "a", "-")
    through_slow_input(server, b'[{"key": "b", "value": "eA=="}]', "kv", "import", "-")
    snapshot = commands.run(server, "snapshot", "save", "-").stdout
    commands.run(server, "kv", "delete", "", "-R", "--yes")
    through_slow_input(server, snapshot, "snapshot", "verify", "-")
    through_slow_input(server, snapshot, "snapshot", "restore", "-", "--yes")
    assert [commands.text(server, "kv", "get", key) for key in "ab"] == ["early late", "x"]


def test_a_watch_ends_with_its_reader(consul, name):
    commands.put(consul, f"kv/{name}", data="ready")
    line = f"{shlex.quote(str(binary_of('roost')))} watch {shlex.quote(name)} | grep -q ready"
    subprocess.run(["bash", "-o", "pipefail", "-c", line], env=commands.environment(consul, {}), timeout=60, check=True)


def test_a_loop_of_watches_sees_all_of_a_transaction(consul, name):
    commands.put(consul, f"kv/{name}/start")
    after = commands.stored(consul, name)[0]["ModifyIndex"]
    for keys in [f"{name}/a", f"{name}/b", f"other-{name}"], [f"{name}/c"]:
        commands.put(consul, "txn", json=[{"KV": {"Verb": "set", "Key": key}} for key in keys])
    for wanted in "ab", "c":
        changes = commands.objects(consul, "watch", f"{name}/", "-R", "--after", after, "--count", 1)
        assert [change["key"] for change in changes] == [f"{name}/{key}" for key in wanted]
        after = changes[-1]["index"]


def test_a_lock_without_waiting_runs_only_if_it_is_free(consul, name):
    attempt = ["lock", "--try", "0s", name]
    assert commands.text(consul, *attempt, "echo", "ran") == "ran\n"
    assert "timed out" in commands.error(consul, *attempt, binary_of("roost"), *attempt, "true", code=125)
