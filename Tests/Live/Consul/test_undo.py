"""Undo and rewind, by HTTP and by the command line."""

import base64
import json
import re
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
import requests
from kazoo.security import OPEN_ACL_UNSAFE, make_acl, make_digest_acl
from harness.common.agent_rights import ROOT, agent_of, server  # noqa: F401
from harness.common.browsing import call, kazoo, new_session  # noqa: F401
from harness.common.command_line import answered
from harness.waiting import eventually
from harness.common.undo import command, keys, printed, put, roost, token_with

pytestmark = pytest.mark.roost_only


def delete(process, prefix):
    assert call(process, "DELETE", f"kv/{prefix}", None, ROOT, recurse="").ok
    return newest(process, prefix=prefix)["Index"]


def newest(process, **selector):
    return call(process, "GET", "roost/history", None, ROOT, limit=1, **selector).json()["Items"][0]


def reverse(process, route, method="PUT", token=ROOT, headers=None, **query):
    return requests.request(method, f"{process.http}/v1/roost/{route}", params=query, timeout=300,
                            headers={"X-Consul-Token": token, **(headers or {})})


def done(process, route, **query):
    reply = reverse(process, route, **query)
    assert reply.status_code == 200, reply.text
    return reply.json()


def refused(process, route, **query):
    reply = reverse(process, route, **query)
    return reply.status_code, reply.json()["Names"]


def test_a_deleted_folder_comes_back_without_its_locks_and_the_undo_can_be_undone(server, agent_of):  # noqa: F811
    put(server, "app/a", "1", flags=7)
    put(server, "app/empty", "")
    put(server, "app/b", "old")
    put(server, "app/b", "new")
    before = keys(server, "app/")
    put(server, "app/leader", "n1", acquire=new_session(server, ROOT))
    deletion = delete(server, "app/")

    preview = done(server, "undo", method="GET", entry=deletion)
    assert (preview["Creates"], preview["Skipped"]) == (
        3, [{"Kind": "key", "Key": "app/leader", "Reason": "it was locked"}])
    assert keys(server, "app/") == {}
    undo = done(agent_of(server), "undo", entry=deletion, cas=preview["Index"])["Index"]
    assert keys(server, "app/") == before
    assert newest(server, prefix="app/")["Index"] == undo
    assert refused(server, "undo", entry=deletion) == (409, sorted(before))
    assert done(server, "undo", entry=undo)["Deletes"] == 3
    assert keys(server, "app/") == {}


def test_a_rewind_takes_back_all_but_a_held_lock_unless_its_preview_is_outdated(server):  # noqa: F811
    for key in ("app/kept", "app/changed", "app/deleted"):
        put(server, key, "then")
    then, moment = keys(server, "app/"), newest(server, prefix="app/")
    for key in ("app/changed", "app/new", "other"):
        put(server, key, "now")
    put(server, "app/lock", "held", acquire=new_session(server, ROOT))
    delete(server, "app/deleted")

    preview = done(server, "rewind", method="GET", prefix="app/", to=moment["Index"])
    assert [(item["Action"], item["Key"]) for item in preview["Items"]] == [
        ("set", "app/changed"), ("create", "app/deleted"), ("delete", "app/new")]
    assert refused(server, "rewind", prefix="app/", to="2001-01-01T00:00:00Z") == (410, [])
    put(server, "app/kept", "after the preview")
    assert refused(server, "rewind", prefix="app/", to=moment["Index"], cas=preview["Index"]) == (409, ["app/kept"])
    assert keys(server, "app/new") == {"app/new": ("now", 0)}
    done(server, "rewind", prefix="app/", to=moment["Time"])
    assert keys(server, "") == {**then, "app/lock": ("held", 0), "other": ("now", 0)}
    assert done(server, "rewind", prefix="app/", to=moment["Index"])["Index"] == 0


def test_znodes_come_back_with_their_lists_and_counters_and_without_ephemerals(server, kazoo):  # noqa: F811
    client = kazoo(server)
    client.add_auth("digest", "owner:secret")
    closed = [make_digest_acl("owner", "secret", all=True)]
    client.create("/app/queue", b"q", makepath=True)
    client.create("/app/secret", None, acl=closed)
    client.set("/app", b"twice")
    items = [client.create("/app/queue/item-", b"", sequence=True) for _ in range(5)]
    for item in items[:-1]:
        client.delete(item)
    client.create("/app/alive", ephemeral=True)
    moment = newest(server, znode="/app")["Index"]
    client.delete("/app", recursive=True)

    report = done(server, "rewind", znode="/app", to=moment)
    assert [skip["Path"] for skip in report["Skipped"]] == ["/app/alive"]
    assert sorted(client.get_children("/app")) == ["queue", "secret"]
    data, stat = client.get("/app")
    assert (data, stat.version) == (b"twice", 1)
    assert client.get("/app/secret")[0] is None
    assert client.get_acls("/app/secret")[0] == closed
    assert client.create("/app/queue/item-", b"", sequence=True) > items[-1]
    assert refused(server, "undo", entry=report["Index"]) == (409, ["/app", "/app/queue"])


def test_old_data_returns_only_under_its_old_access_list(server, kazoo):  # noqa: F811
    client, closed = kazoo(server, "owner:secret"), [make_digest_acl("owner", "secret", all=True)]
    client.create("/a", b"secret", acl=closed)
    moment = newest(server, znode="/a")["Index"]
    client.set_acls("/a", OPEN_ACL_UNSAFE)
    client.set("/a", b"public")
    done(server, "rewind", znode="/a", to=moment)
    assert (client.get("/a")[0], client.get_acls("/a")[0]) == (b"secret", closed)
    client.delete("/a")
    client.create("/a", b"of somebody else")
    done(server, "rewind", znode="/a", to=moment)
    assert (client.get("/a")[0], client.get_acls("/a")[0]) == (b"secret", closed)


def test_children_return_below_a_list_that_allows_no_more(server, kazoo):  # noqa: F811
    client = kazoo(server)
    client.create("/full/child", makepath=True)
    client.set_acls("/full", [make_acl("world", "anyone", read=True, delete=True)])
    assert call(server, "DELETE", "roost/znode", None, ROOT, path="/full", recurse="false").text.startswith("NotEmpty")
    assert call(server, "DELETE", "roost/znode", None, ROOT, path="/full", recurse="").ok
    operator = token_with(server, "o", 'operator = "write"')
    done(server, "undo", token=operator, entry=newest(server, znode="/full")["Index"])
    assert client.get_children("/full") == ["child"]


def test_a_rewind_deletes_nothing_that_its_preview_kept_and_frees_no_semaphore(server, kazoo):  # noqa: F811
    put(server, "jobs/.lock", '{"Limit":1,"Holders":{}}')
    moment = newest(server, prefix="jobs/")["Index"]
    put(server, "jobs/.lock", '{"Limit":1,"Holders":{"a":true}}')
    assert done(server, "rewind", prefix="jobs/", to=moment)["Index"] == 0

    client = kazoo(server)
    client.create("/group/member", ephemeral=True, makepath=True)
    preview = done(server, "rewind", method="GET", znode="/group", to=moment)
    assert (preview["Deletes"], preview["Skips"]) == (0, 2)
    client.delete("/group/member")
    assert done(server, "rewind", znode="/group", to=moment, cas=preview["Index"])["Index"] == 0


def test_it_has_the_rights_of_its_caller(server, kazoo):  # noqa: F811
    writer = token_with(server, "w", 'key_prefix "app/open/" { policy = "write" } operator = "write"')
    put(server, "app/open/a", "1")
    put(server, "app/hidden", "1")
    moment, deletion = newest(server, prefix="app/")["Index"], delete(server, "app/")
    for method in ("GET", "PUT"):
        for reply in (reverse(server, "undo", method, writer, entry=deletion),
                      reverse(server, "rewind", method, writer, prefix="app/", to=moment),
                      reverse(server, "undo", method, "", entry=deletion)):
            assert reply.status_code == 403 and "hidden" not in reply.text
    assert done(server, "rewind", token=writer, prefix="app/open/", to=moment)["Creates"] == 1

    client = kazoo(server)
    client.add_auth("digest", "owner:secret")
    client.create("/closed", b"secret", acl=[make_digest_acl("owner", "secret", all=True)])
    client.delete("/closed")
    deletion = newest(server, znode="/closed")["Index"]
    owner = {"X-Roost-Znode-Auth": "digest " + base64.b64encode(b"owner:secret").decode()}
    keys_only = token_with(server, "k", 'key_prefix "" { policy = "write" }')
    assert reverse(server, "undo", "GET", writer, entry=deletion).status_code == 403
    assert reverse(server, "undo", "GET", keys_only, owner, entry=deletion).status_code == 403
    assert done(server, "undo", token=writer, headers=owner, entry=deletion)["Creates"] == 1


def test_a_restore_is_a_gap_and_shows_in_the_history_of_a_key(server, tmp_path):  # noqa: F811
    put(server, "app/mode", "saved")
    saved = newest(server, key="app/mode")["Index"]
    assert roost(server, "snapshot", "save", tmp_path / "file").returncode == 0
    put(server, "app/mode", "later")
    assert roost(server, "snapshot", "restore", tmp_path / "file", "--yes").returncode == 0
    for values in (["later", "saved"], ["after", "later", "saved"]):
        page = call(server, "GET", "roost/history", None, ROOT, key="app/mode").json()
        assert [base64.b64decode(item["Value"]).decode() for item in page["Items"]] == values
        assert len(page["NotKept"]) == 1 and page["Restores"] == page["NotKept"]
        put(server, "app/mode", "after")
    listed = roost(server, "history", "app/mode", "--json").stdout.splitlines()
    assert [json.loads(line)["Action"] for line in listed] == ["set", "restore", "set", "set"]
    reply = reverse(server, "rewind", prefix="app/", to=saved)
    assert reply.status_code == 410 and "restored a snapshot" in reply.text
    done(server, "undo", entry=newest(server, key="app/mode")["Index"])
    assert keys(server, "app/") == {"app/mode": ("saved", 0)}


def test_many_keys_come_back_in_one_entry(server, is_long):  # noqa: F811
    count = 100_000 if is_long else 6_400
    for first in range(0, count, 50):
        operations = [{"KV": {"Verb": "set", "Key": f"big/{number}", "Value": f"{number:0128}"}}
                      for number in range(first, first + 50)]
        assert call(server, "PUT", "txn", operations, ROOT).ok
    before = call(server, "GET", "kv/big/", None, ROOT, recurse="").json()
    assert done(server, "undo", entry=delete(server, "big/"))["Creates"] == count
    after = call(server, "GET", "kv/big/", None, ROOT, recurse="").json()
    assert [(key["Key"], key["Value"]) for key in after] == [(key["Key"], key["Value"]) for key in before]


def test_a_key_to_which_no_path_leads_is_found(server):  # noqa: F811
    assert call(server, "PUT", "txn", [{"KV": {"Verb": "set", "Key": "app//odd", "Value": "MQ=="}}], ROOT).ok
    assert roost(server, "kv", "get", "app//odd").stdout == "1"
    assert "--recursive" in roost(server, "kv", "delete", "app").stderr


def test_the_command_shows_the_difference_and_asks(server):  # noqa: F811
    put(server, "app/mode", "safe")
    put(server, "app/mode", "fast")
    index = newest(server, key="app/mode")["Index"]
    shown = f"Undo change {index}: update 1\nupdate  app/mode\n  -fast\n  +safe\n"
    looked, unasked = roost(server, "undo", index, "--dry-run"), roost(server, "undo", index)
    assert (looked.returncode, looked.stdout) == (0, shown)
    assert (unasked.returncode, unasked.stdout) == (1, shown) and "--yes" in unasked.stderr
    for answer, code, value in (("n", 1, "fast"), ("y", 0, "safe")):
        assert answered(command(server, "undo", index), server, answer)[0] == code
        assert keys(server, "app/") == {"app/mode": (value, 0)}
    again = roost(server, "undo", index, "--yes")
    assert again.returncode == 1 and "'app/mode': changed again" in again.stderr
    rewound = json.loads(roost(server, "rewind", "--prefix", "app/", "--to", index, "--yes", "--json").stdout)
    assert (rewound["Updates"], keys(server, "app/")) == (1, {"app/mode": ("fast", 0)})
    mistaken = roost(server, "rewind", "--prefix", "/apps/", "--to", 1, "--yes")
    assert (mistaken.returncode, keys(server, "app/")) == (1, {"app/mode": ("fast", 0)}) and "znode" in mistaken.stderr
    for moment in ("25:00", "2999-01-01 10:00", "soon"):
        assert roost(server, "rewind", "--prefix", "app/", "--to", moment).returncode == 64


def test_times_are_read_as_gnu_date_reads_them(server):  # noqa: F811
    def date(zone, *words):
        return subprocess.check_output([*zone, "env", "LC_ALL=C", "date", *words], text=True).strip()

    def rewind(zone, text):
        words = command(server, "rewind", "--prefix", "app/", "--to", text, "--dry-run")
        return subprocess.run([*zone, *words], capture_output=True, text=True, timeout=120)

    folder = "/usr/share/zoneinfo"
    names = ("Europe/Berlin", ":Asia/Kolkata", f"{folder}/America/Sao_Paulo", "", "UTC+3", "<+0545>-5:45",
             "AEST-10AEDT,M10.1.0,M4.1.0/3")
    zones = [["env", f"TZ={name}"] for name in names] + [["env", f"TZDIR={folder}/America", "TZ=Chicago"]]
    mount = f'mount --bind {folder}/Asia/Tokyo /etc/localtime && exec env -u TZ "$@"'
    mounted = ["unshare", "--mount", "sh", "-c", mount, "-"]
    if subprocess.run([*mounted, "true"], capture_output=True).returncode == 0:
        zones.append(mounted)
    for zone in zones:
        for text in ("2024-01-15 10:42", date(zone, "-d", "2024-07-01 23:59:59")):
            seconds = date(zone, "-d", text, "+@%s")
            assert f"{text} is {date([], '-ud', seconds, '+%FT%T.000Z')}" in rewind(zone, text).stderr, zone
    for name, text, reason in (("Europe/Berlin", "2024-03-31 02:30", "skipped"),
                               ("Australia/Lord_Howe", "2024-04-07 01:45", "twice"),
                               ("Europe/Berln", "2024-01-15 10:42", "TZ="), ("CEST", "2024-01-15 10:42", "TZ=")):
        result = rewind(["env", f"TZ={name}"], text)
        assert result.returncode == 64 and reason in result.stderr


def test_a_queue_and_a_lock_go_on_beside_the_rewind_that_brings_back_what_is_missing(server, kazoo):  # noqa: F811
    client, producer, holder = (kazoo(server) for _ in range(3))
    client.create("/app/settings", b"old", makepath=True)
    client.set("/app", b"root")
    jobs = [f"old {number}".encode() for number in range(5)]
    for job in jobs:
        # Its priority is part of a job's name, so no new job takes the name of a deleted one.
        client.Queue("/app/queue").put(job, priority=1)
    moment = newest(server, znode="/app")["Index"]
    printed(server, "znode", "delete", "/app", "--recursive")
    lock, stop = holder.Lock("/app/lock", "holder"), threading.Event()
    assert lock.acquire(timeout=30)

    def produce():
        while not stop.is_set():
            with producer.Lock("/app/producers"):
                job = f"new {len(jobs)}".encode()
                producer.Queue("/app/queue").put(job)
                jobs.append(job)

    with ThreadPoolExecutor() as pool:
        producing = pool.submit(produce)
        try:
            eventually(lambda: len(jobs) > 5)
            rewind = ("rewind", "--znode", "/app", "--to", hex(moment))
            assert "--missing" in roost(server, *rewind, "--dry-run").stderr
            assert "create 6" in printed(server, *rewind, "--missing", "--yes")
            count = len(jobs)
            eventually(lambda: len(jobs) > count + 1)
        finally:
            stop.set()
        producing.result()
    assert lock.contenders() == ["holder"] and not client.Lock("/app/lock").acquire(blocking=False)
    assert [client.get(path)[0] for path in ("/app", "/app/settings")] == [b"root", b"old"]
    assert list(iter(client.Queue("/app/queue").get, None)) == jobs


def test_the_commands_show_and_restore_kinds_lists_and_counters(server, kazoo):  # noqa: F811
    def kind():
        return re.search(r"^kind +(.*)", printed(server, "znode", "stat", "/a"), re.MULTILINE)[1]

    client = kazoo(server)
    version = client.create("/a", b"settings", include_data=True)[1].mzxid
    moment = client.create("/a/job-", sequence=True, include_data=True)[1].mzxid
    client.delete("/a", recursive=True)
    assert call(server, "POST", "roost/znode", {"Data": "", "ZnodeKind": "container"}, ROOT, path="/a").ok
    assert kind() == "container"
    preview = printed(server, "rewind", "--znode", "/a", "--to", moment, "--dry-run")
    assert "  kind: container -> persistent\n  next sequential child: 0 -> 1\n" in preview
    printed(server, "history", "/a", "--znode", "--restore", hex(version))
    assert (kind(), client.get("/a")[0]) == ("persistent", b"settings")

    client.set("/a", b"other")
    closed = [make_acl("world", "anyone", read=True)]
    client.set_acls("/a", closed)
    mistake = newest(server, znode="/a")["Index"]
    for words in ((), ("--diff", mistake)):
        assert "acl: world:anyone:cdrwa -> world:anyone:r\n" in printed(server, "history", "/a", "--znode", *words)
    assert f"roost undo {mistake}" in roost(server, "history", "/a", "--znode", "--restore", mistake).stderr
    assert "only the value" in roost(server, "history", "/a", "--znode", "--restore", version).stderr
    assert (client.get("/a")[0], client.get_acls("/a")[0]) == (b"settings", closed)
    shown = printed(server, "undo", hex(mistake), "--yes")
    assert "  acl: world:anyone:r -> world:anyone:cdrwa\naccess  world:anyone gains cdwa on /a\n" in shown
    assert client.get_acls("/a")[0] == OPEN_ACL_UNSAFE


@pytest.mark.parametrize("has_gap", [False, True])
def test_a_restored_version_is_not_shown_to_new_readers(server, kazoo, tmp_path, has_gap):  # noqa: F811
    client = kazoo(server, "owner:secret")
    closed = [make_digest_acl("owner", "secret", all=True)]
    version = client.create("/a", b"secret", acl=closed, include_data=True)[1].mzxid
    client.set("/a", b"")
    client.set_acls("/a", OPEN_ACL_UNSAFE)
    if has_gap:
        printed(server, "snapshot", "save", tmp_path / "file")
        printed(server, "snapshot", "restore", tmp_path / "file", "--yes")
    result = roost(server, "history", "/a", "--znode", "--restore", version)
    assert result.returncode == 1 and "could not read it then" in result.stderr
    assert kazoo(server).get("/a")[0] == b""


def test_a_restore_that_cannot_rewind_writes_into_no_container(server, kazoo, tmp_path):  # noqa: F811
    client = kazoo(server)
    assert roost(server, "snapshot", "save", tmp_path / "file").returncode == 0
    version = client.create("/a", b"settings", include_data=True)[1].mzxid
    printed(server, "snapshot", "restore", tmp_path / "file", "--yes")
    assert call(server, "POST", "roost/znode", {"Data": "", "ZnodeKind": "container"}, ROOT, path="/a").ok
    result = roost(server, "history", "/a", "--znode", "--restore", version)
    assert result.returncode == 1 and "would vanish" in result.stderr


def test_an_import_that_cannot_be_undone_needs_consent(launch):
    process = launch(arguments=["--history-megabytes", "0"])
    importing = ("kv", "import", '[{"key": "app/a", "value": "Mg=="}]')
    printed(process, *importing)
    put(process, "app/a", "1")
    for words, code, value in ((), 1, "1"), (("--yes",), 0, "2"):
        assert roost(process, *importing, *words).returncode == code
        assert printed(process, "kv", "get", "app/a").strip() == value


def test_a_deletion_that_cannot_be_undone_needs_consent(launch):
    process = launch(arguments=["--history-megabytes", "0"])
    deletion = ("kv", "delete", "app/", "--recursive")
    for words, code in ((), 1), (("--yes",), 0):
        put(process, "app/a", "1")
        result = roost(process, *deletion, *words)
        assert (result.returncode, len(keys(process, "app/"))) == (code, code) and "cannot be undone" in result.stderr
    put(process, "app/a", "1")
    code, shown = answered(command(process, *deletion), process, "y")
    assert code == 0 and "for good?" in shown
    assert roost(process, "kv", "delete", "app/", "--recursive").stderr == "roost: deleted 0 keys\n"
    printed(process, "znode", "create", "/a")
    result = roost(process, "znode", "delete", "/a")
    assert result.returncode == 0 and "cannot be undone" in result.stderr
    printed(process, "znode", "create", "/a", "--acl", "world:anyone:w")
    assert "may not read" in roost(process, "znode", "delete", "/a").stderr
