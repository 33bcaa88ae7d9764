"""`roost rewind --from`, the question of `roost snapshot restore`, and `roost-log diff` of backups."""

import base64
import json
import subprocess
from datetime import datetime, timezone
from pathlib import Path

import pytest
from kazoo.security import make_acl, make_digest_acl
from harness.common.agent_rights import DENYING, ROOT, agent_of, server, start_server  # noqa: F401
from harness.common.browsing import call, kazoo  # noqa: F401
from harness.common.command_line import answered
from harness.common.undo import command, keys, printed, put, roost, token_with
from harness.waiting import eventually

pytestmark = pytest.mark.roost_only


def inspected(process, *words: object) -> subprocess.CompletedProcess:
    return subprocess.run([Path(process.binary).with_name("roost-log"), *map(str, words)], capture_output=True,
                          text=True, timeout=120)


def test_a_folder_and_a_subtree_return_from_a_directory_without_history(tmp_path, request, kazoo) -> None:  # noqa: F811
    backups = tmp_path / "backups"
    process = start_server(tmp_path, request,
                           arguments=[*DENYING, "--backup-directory", str(backups), "--history-seconds", "0"])
    eventually(lambda: list(backups.glob("*.snap")), 60)
    client = kazoo(process)
    job = client.create("/q/job-", b"1", sequence=True, makepath=True)
    put(process, "app/a", "old", flags=7)
    index = call(process, "GET", "kv/app/a", None, ROOT).json()[0]["ModifyIndex"]
    client.delete("/q", recursive=True)
    for key in ("app/a", "other"):
        put(process, key, "new")
    eventually(lambda: "key other" in inspected(process, "diff", index, "now", "--data-dir", backups).stdout, 60)

    assert "--from" in roost(process, "rewind", "--prefix", "app/", "--to", index).stderr
    assert "has no znode" in roost(process, "rewind", "--znode", "/q", "--from", backups).stderr
    for selection in (("--prefix", "app/"), ("--znode", "/q")):
        printed(process, "rewind", *selection, "--from", backups, "--to", index, "--yes")
    assert keys(process, "") == {"app/a": ("old", 7), "other": ("new", 0)}
    assert client.get(job)[0] == b"1" and client.create("/q/job-", sequence=True) > job


def test_a_backup_undoes_no_narrowing_and_a_changed_password_needs_a_choice(server, kazoo, tmp_path) -> None:  # noqa: F811
    client, file = kazoo(server, "owner:old"), tmp_path / "old.snap"
    client.add_auth("digest", "owner:new")
    old, new = ([make_digest_acl("owner", password, all=True)] for password in ("old", "new"))
    narrow = [make_acl("world", "anyone", read=True)]
    client.create("/app/narrowed", b"v", makepath=True)
    client.create("/app/secret", b"saved", acl=old)
    printed(server, "snapshot", "save", file)
    client.set_acls("/app/narrowed", narrow)
    client.set_acls("/app/secret", new)
    client.set("/app/secret", b"later")

    words = ("rewind", "--znode", "/app", "--from", file, "--yes")
    refused = roost(server, *words)
    assert refused.returncode == 1 and "'/app/secret'" in refused.stderr and "--lists present" in refused.stderr
    assert client.get("/app/secret")[0] == b"later"
    assert roost(server, *words, "--lists", "both").returncode == 64
    assert "list kept  /app/narrowed" in printed(server, *words, "--lists", "present")
    assert (client.get("/app/secret")[0], client.get_acls("/app/secret")[0]) == (b"saved", new)
    assert "digest:owner:x gains cdrwa on /app/secret" in printed(server, *words, "--lists", "snapshot")
    assert [client.get_acls(path)[0] for path in ("/app/narrowed", "/app/secret")] == [narrow, old]
    assert "nothing to change" in printed(server, *words)


def test_a_restore_warns_if_the_backup_ends_before_its_time(tmp_path, request) -> None:
    backups = tmp_path / "backups"
    process = start_server(tmp_path, request, arguments=[*DENYING, "--backup-directory", str(backups)])
    eventually(lambda: list(backups.glob("*.snap")), 60)
    put(process, "a", "1")
    written = json.loads(printed(process, "history", "a", "--json"))["Time"]
    process.stop()
    for moment, warns in ((written, False), (datetime.now(timezone.utc).isoformat(), True)):
        result = roost(process, "snapshot", "restore", backups, "--to", moment, "--data-dir", tmp_path / str(warns))
        assert (result.returncode, "the backup ends earlier" in result.stderr) == (0, warns), result


def test_a_deletion_that_only_a_backup_can_undo_is_counted_in_the_history(server) -> None:  # noqa: F811
    entries = [{"key": f"app/{number:04}{'x' * 4_000}", "value": ""} for number in range(2_200)]
    subprocess.run(command(server, "kv", "import", "-"), input=json.dumps(entries), text=True, check=True, timeout=120)
    assert call(server, "DELETE", "kv/app/", None, ROOT, recurse="").ok
    put(server, "app/later", "1")
    words = ("history", "app/", "--recursive", "--limit", 2)
    assert "2200 keys, too many to keep" in printed(server, *words)
    later, deletion, *earlier = map(json.loads, printed(server, *words, "--json").splitlines())
    assert [deletion.get(name) for name in ("Kind", "Action", "Folder", "Count")] == ["folder", "delete", "app/", 2_200]
    assert later["Key"] == "app/later" and {line["Action"] for line in earlier} == {"set"}


def test_a_large_folder_returns_in_parts_for_who_may_write_all_of_it(server, agent_of, tmp_path) -> None:  # noqa: F811
    for number in range(40):
        put(server, f"app/{number}", base64.b64encode(bytes([number]) * 360_000))
    before, file = keys(server, "app/"), tmp_path / "old.snap"
    printed(server, "snapshot", "save", file)
    assert call(server, "DELETE", "kv/app/", None, ROOT, recurse="").ok
    words = ("rewind", "--prefix", "app/", "--from", file, "--yes")
    token = token_with(server, "most", 'key_prefix "app/" { policy = "write" } key "app/7" { policy = "read" }')
    denied = subprocess.run([*command(server, *words)[:-1], token], capture_output=True, text=True, timeout=120)
    assert "403" in denied.stderr and keys(server, "app/") == {}
    assert printed(agent_of(server), *words).count("Done as change") > 1
    assert keys(server, "app/") == before
    assert inspected(server, "diff", file, file).returncode == 0


def test_a_typed_restore_asks_and_a_script_needs_its_flag(server, tmp_path) -> None:  # noqa: F811
    file = tmp_path / "old.snap"
    printed(server, "snapshot", "save", file)
    put(server, "a", "1")
    preview = json.loads(printed(server, "snapshot", "restore", file, "--dry-run", "--json"))
    assert (preview["counts"]["Keys"], len(keys(server, ""))) == (0, 1) and "Keys" in preview["currentCounts"]
    token = token_with(server, "operator", 'operator = "write" key_prefix "" { policy = "write" }')
    denied = subprocess.run([*command(server, "snapshot", "restore", file, "--dry-run")[:-1], token],
                            capture_output=True, text=True, timeout=120)
    assert denied.returncode != 0 and "403" in denied.stderr and denied.stdout == ""
    assert (roost(server, "snapshot", "restore", file).returncode, len(keys(server, ""))) == (1, 1)
    for answer, code in ("n", 1), ("y", 0):
        ended, shown = answered(command(server, "snapshot", "restore", file), server, answer)
        assert (ended, len(keys(server, ""))) == (code, code) and "will be lost" in shown
    entries = inspected(server, "dump", server.data).stdout
    assert "endRestore" in entries and "abandonRestore" not in entries
