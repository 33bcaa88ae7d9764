"""The fencing number of `roost lock`, the SQL of Locks.md, and a lock whose token is taken away."""

import contextlib
import re
import signal
import sqlite3

import pytest
import requests
from harness.commands import background, error, put, run, stored, text
from harness.configured import OnLoopback, acl_settings
from harness.releases import tool
from harness.servers import REPOSITORY

ROOT = "5d0c5e2a-7b1f-4c3d-9e8a-6f4b2a1c0d9e"
PAGE = REPOSITORY / "Sources/Documentation/use/Locks.md"
HOLD = ("sh", "-c", "printenv ROOST_LOCK_FENCE; exec sleep 300")


def fence(server, name: str) -> int:
    return int(text(server, "lock", name, "printenv", "ROOST_LOCK_FENCE"))


@pytest.mark.parametrize("how", ["session ends", "key is deleted"])
def test_the_database_refuses_a_holder_that_was_paused(consul, name, tmp_path, how):
    table, job = re.findall(r"^```sql\n(.*?)^```", PAGE.read_text(), re.MULTILINE | re.DOTALL)
    database = sqlite3.connect(":memory:", isolation_level=None)
    database.executescript(table + "CREATE TABLE accounts (id, balance); INSERT INTO accounts VALUES (1, 100);")

    def bill(number: int) -> None:
        with database:
            for statement in job.split(";"):
                database.execute(statement, {"fence": number})
    with background(consul, tmp_path / "first", "lock", "--ttl=1h", "--lock-delay=0s", name, *HOLD) as first:
        old = int(first.lines(1)[0])
        bill(old)
        bill(old)
        first.process.send_signal(signal.SIGSTOP)
        try:
            if how == "session ends":
                put(consul, f"session/destroy/{stored(consul, name)[0]['Session']}")
            else:
                requests.delete(f"{consul.http}/v1/kv/{name}/.lock", timeout=60)
            bill(fence(consul, name))
            with pytest.raises(sqlite3.IntegrityError, match="lock_was_lost"):
                bill(old)
        finally:
            first.process.send_signal(signal.SIGCONT)
        assert first.process.wait(60) == 125
    bill(fence(consul, name))
    assert database.execute("SELECT balance FROM accounts").fetchall() == [(60,)]


def test_a_semaphore_is_no_lock(consul, name):
    put(consul, f"kv/{name}/.lock?flags={0xE0F69A2BAA414DE0}")
    assert "is a semaphore" in error(consul, "lock", name, "true", code=125)


@pytest.mark.roost_only
@pytest.mark.parametrize("first", [1, 1 << 60], ids=["usual", "above the clock"])
def test_the_number_grows_in_each_new_cluster(launch, tmp_path, first):
    server, file = launch(arguments=[f"--first-index={first}"]), tmp_path / "monday.snap"
    put(server, "kv/kept", data=b"1")
    run(server, "snapshot", "save", file)
    fences = [fence(server, "job") for _ in range(2)]
    for number, way in enumerate(["recover", "state", "restore"] if first == 1 else ["restore"]):
        server.kill()
        new = tmp_path / f"new{number}"
        if way == "restore":
            run(server, "snapshot", "restore", file, "--data-dir", new, "--no-lock-delay")
        elif way == "recover":
            tool(server, "recover", server.data, "--yes", "--into", new, "--no-lock-delay")
        else:
            tool(server, "state", server.data, "--write-directory", new, "--no-lock-delay")
        server = launch(data=new)
        fences.append(fence(server, "job"))
    server.kill()
    fences.append(fence(server.start(), "job"))
    assert fences == sorted(set(fences)) and (first > 1 or 10**12 < fences[2] < 10**14)
    assert text(server, "kv", "get", "kept") == "1"


@pytest.mark.long
@pytest.mark.roost_only
def test_a_lock_that_is_lost_with_its_token_says_so(tmp_path):
    """The reason was "timed out": that of the last renewal, which the deadline had cut short."""
    server = OnLoopback("roost", tmp_path, acl_settings("deny", ROOT))
    sessions = 'session_prefix "" { policy = "write" }'
    with contextlib.ExitStack() as stack:
        stack.callback(server.discard)
        server.start()
        holders = {}
        for name, words in [("revoked", "ACL not found"), ("blind", "key:read")]:
            rules = {"Name": name, "Rules": sessions + ' key_prefix "" { policy = "write" }'}
            policy = put(server, f"acl/policy?token={ROOT}", json=rules).json()
            token = put(server, f"acl/token?token={ROOT}", json={"Policies": [{"ID": policy["ID"]}]}).json()
            holders[words] = stack.enter_context(background(
                server, tmp_path / name, "lock", "--ttl=10s", name, *HOLD, CONSUL_HTTP_TOKEN=token["SecretID"]))
            holders[words].lines(1)
            if name == "revoked":
                requests.delete(f"{server.http}/v1/acl/token/{token['AccessorID']}?token={ROOT}", timeout=60)
            else:
                put(server, f"acl/policy/{policy['ID']}?token={ROOT}", json={"Name": name, "Rules": sessions})
        for words, holder in holders.items():
            assert holder.process.wait(60) == 125
            said = holder.errors.read_text()
            assert re.search(f"lost lock .*token was revoked or has lost its rights.*{words}", said), said


def test_what_is_no_command_gets_advice(consul, name):
    assert text(consul, "lock", name, "--", "echo", "--") == "--\n"
    assert "sh -c" in error(consul, "lock", name, "echo a; echo b", code=127)
    assert "sh -c" not in error(consul, "lock", name, "no-such-command", code=127)
    # No server is asked.
    nowhere = "--address=unix:///nowhere/http.sock"
    assert "options come before" in error(consul, "lock", nowhere, name, "--try", "1s", "true", code=64)
    assert "missing" in error(consul, "lock", nowhere, name, "--", code=64)
