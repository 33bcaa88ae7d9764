"""Keys and znodes in the console: undo, whole folders, lists and the editor. One server, and Chromium."""

import base64
import gzip
import itertools
import json
import subprocess
import urllib.request

import pytest
from harness import servers
import yaml
from harness.console import PHONE, Reader, chromium
from harness.console_scene import (MANAGEMENT, MARKUP, fill_access, guarded_server, key_path, lock, put_key, read_key,
                                   request)
from kazoo.client import KazooClient
from kazoo.security import make_acl, make_digest_acl
from playwright.sync_api import expect

pytestmark = pytest.mark.roost_only

YAML = """\
# A comment: with a colon
server: &base
  url: http://example.com:80/#top
  name: "a \\"b\\": c"
  ports: [80, {tls: 'it''s', more: [1,
    2]}]
  motd: |
    Not: a: key
      "nor a quote
  long: one
    two
hosts:
- name: a
  tags:
    - x # y: z
    - - nested
- <<: *base
---
second: !!str 1
"""
JSON = '{"a": [1, -2.5e+3, true, null], "b": {"c": "x\\n\\u00e9", "d": []},\n "e": {}}'


@pytest.fixture(scope="module")
def browser():
    with chromium() as started:
        yield started


@pytest.fixture(scope="module")
def server(shared):
    started = shared("http")
    request(started, "PUT", "catalog/register", {"Node": "app-1", "Address": "10.0.1.11"})
    return started


@pytest.fixture
def zookeeper(server):
    client = KazooClient(server.zookeeper, timeout=40)
    client.start(60)
    yield client
    client.stop()
    client.close()


@pytest.fixture
def reader(browser):
    one = Reader(browser)
    # A message goes after seconds, which a stalled test would miss.
    one.context.add_init_script("""window.messages = new Set();
        new MutationObserver(() => messages.add(document.querySelector('.toast')?.textContent ?? ''))
            .observe(document, {subtree: true, childList: true, characterData: true})""")
    # Nor may a stall end a burst of changes.
    one.context.add_init_script("window.parseDate = Date.parse; Date.parse = () => 1")
    yield one
    print(one.page.locator("body").inner_text()[:3000])
    one.context.close()
    assert one.errors == []


def fill(server, values):
    operations = [{"KV": {"Verb": "set", "Key": key, "Value": base64.b64encode(value).decode(), "Flags": 2**64 - 1}}
                  for key, value in values.items()]
    for first in range(0, len(operations), 128):
        request(server, "PUT", "txn", operations[first:first + 128])


def folder(server, prefix):
    """Values and flags, by the rest of the name."""
    entries = json.loads(request(server, "GET", key_path(prefix) + "?recurse") or "[]")
    return {entry["Key"][len(prefix):]: (entry["Value"], entry["Flags"]) for entry in entries}


def begin(reader, label, text):
    """Opens a question, and waits until it says the text."""
    reader.button(label).click()
    expect(reader.page.locator("dialog")).to_contain_text(text)


def finish(reader, verb, message):
    reader.button(verb).click()
    reader.page.wait_for_function("(text) => [...messages].some((one) => one.includes(text))", arg=message)
    expect(reader.page.locator("dialog")).to_have_count(0)


def offers(reader):
    return reader.page.locator("dialog button")


def edit(reader, server, key):
    reader.open(server, f"keys/{key}")
    reader.button("Edit").click()
    return reader.page.locator(".editor textarea")


def in_module(reader, server, module, function, cases):
    """The function's result for each list of arguments."""
    return json.loads(reader.open(server, "keys/none/").evaluate("""async ([module, name, cases]) => {
        const found = await import(new URL(module, location.href));
        return JSON.stringify(JSON.parse(cases).map((all) => found[name](...all)));
    }""", [module, function, json.dumps(cases)]))


def test_a_deleted_folder_names_its_locks_and_is_undone_from_the_message(server, reader):
    fill(server, {f"vault/k{number}": b"%d" % number for number in range(20)})
    before = folder(server, "vault/")
    lock(server, "vault/z/leader", "vault", "app-1")
    lock(server, "vaulted", "other", "app-1")
    page = reader.open(server, "keys/vault/")
    begin(reader, "Delete folder", "This deletes 21 keys")
    expect(page.locator("dialog .notice li")).to_have_text(["vault/z/leader"])
    assert reader.findings() == []
    put_key(server, "vault/late", b"unseen")
    reader.button("Delete all").click()
    reader.sees("Nothing was deleted: somebody has just written vault/late", "This deletes 22 keys")
    before["late"] = folder(server, "vault/")["late"]
    finish(reader, "Delete all", "Deleted vault/.")

    page.locator(".toast").get_by_role("button", name="Undo").click()
    expect(page.locator("dialog")).to_contain_text("brings back 21 keys")
    expect(page.locator("dialog .notice")).to_contain_text("vault/z/leader")
    expect(page.locator("tbody tr").first).to_contain_text("22 keys in vault/deleted")
    assert folder(server, "vault/") == {}
    assert reader.findings() == []
    finish(reader, "Undo", "brought back 21 keys")
    assert folder(server, "vault/") == before


def test_history_has_a_row_for_each_burst_and_a_refused_undo_names_the_keys(server, reader):
    put_key(server, "rows/first", b"1")
    fill(server, {f"rows/deep/{number}": b"old" for number in range(40)} | {f"rows/deep/{MARKUP}": b"old"})
    request(server, "DELETE", "kv/rows/deep/?recurse")
    page = reader.open(server, "keys/rows/")
    expect(page.locator("tbody td:first-child")).to_have_text(["41 keys in rows/deep/", "42 keys in rows/2 changes"])
    page.locator("tbody tr").first.get_by_role("button", name="Undo").click()
    expect(page.locator("dialog")).to_contain_text("brings back 41 keys")

    put_key(server, f"rows/deep/{MARKUP}", b"new")
    reader.button("Undo").click()
    expect(page.locator("dialog .notice li")).to_have_text([f"rows/deep/{MARKUP}"])
    expect(offers(reader)).to_have_text(["Rewind instead", "Close"])
    assert list(folder(server, "rows/deep/")) == [MARKUP]
    page.set_viewport_size(PHONE)
    page.emulate_media(color_scheme="dark")
    assert reader.findings() == [] and not reader.is_too_wide()
    reader.button("Rewind instead").click()
    reader.sees("brings back 40 keys, reverts 1 key")
    page.get_by_label("Only bring back what is missing").check()
    finish(reader, "Rewind", "brought back 40 keys.")
    assert read_key(server, f"rows/deep/{MARKUP}") == b"new"


def test_a_subtree_that_a_client_deleted_is_one_row_and_is_rewound(server, zookeeper, reader):
    for number in range(6):
        zookeeper.create(f"/fleet/ships/{number}", b"%d" % number, makepath=True)
    for number in range(6):
        zookeeper.delete(f"/fleet/ships/{number}")
        if number == 3:
            request(server, "POST", "roost/znode?path=/fleet/other", {})
    zookeeper.delete("/fleet/ships")
    request(server, "POST", "roost/znode?path=/fleet/ships", {"ZnodeKind": "container"})
    page = reader.open(server, "znodes/fleet?tab=below")
    expect(page.locator(".list .tag")).to_have_text(["container"])
    reader.button("7 changes").click()
    expect(page.locator("tr.part a").nth(1)).to_have_text("/fleet/ships/5")
    assert reader.findings() == []
    page.locator("tr", has_text="7 znodes in /fleet/ships").get_by_role("button", name="Rewind").click()
    reader.sees("brings back 6 znodes, reverts 1 znode", "from container to persistent")
    page.get_by_label("What to rewind").select_option(label="/fleet and all below it")
    reader.sees("deletes 1 znode")
    assert reader.findings() == []
    finish(reader, "Rewind", "brought back 6 znodes")
    assert (zookeeper.get_children("/fleet"), zookeeper.get("/fleet/ships/0")[0]) == (["ships"], b"0")


def test_the_rewind_of_a_burst_reaches_beyond_what_the_page_has_read(server, reader):
    fill(server, {f"flood/{number}": b"" for number in range(2400)})
    page = reader.open(server, "keys/flood/")
    page.locator("tr", has_text="at least").get_by_role("button", name="Rewind").click()
    finish(reader, "Rewind", "deleted 2,400 keys")


def test_a_pause_or_an_unknown_client_ends_a_burst(server, reader):
    entries = [{"changes": [{"Key": "a", "Action": "set", "Time": f"2026-01-01T00:00:{second}Z", "Who": who}]}
               for second, who in [*((second, {"Address": "a"}) for second in (20, 17, 13)), (12, {}), (12, {})]]
    reader.open(server, "keys/none/").evaluate("() => { Date.parse = parseDate }")
    [bursts] = in_module(reader, server, "data/bursts.js", "burstsOf", [[entries]])
    assert [len(burst["entries"]) for burst in bursts] == [2, 1, 1, 1]


def test_a_deletion_that_cannot_be_undone_says_so_first(launch, reader):
    own = launch("http", arguments=["--history-seconds=0"])
    put_key(own, "last", b"copy")
    page = reader.open(own, "keys/last")
    begin(reader, "Delete", "This cannot be undone: ")
    expect(page.locator("dialog form:invalid")).to_be_visible()
    assert reader.findings() == []
    page.get_by_label("Delete it for good").check()
    finish(reader, "Delete", "Deleted last.")
    assert (read_key(own, "last"), page.locator(".toast button").count()) == (None, 0)


def test_an_access_list_is_edited_after_a_warning_and_undone(server, zookeeper, reader):
    zookeeper.add_auth("digest", "eve:apple")
    zookeeper.create("/garden/tree", makepath=True)
    page = reader.open(server, "znodes/garden")
    reader.add_identity("eve", "apple")
    begin(reader, "Edit access list", "Add an entry")
    page.get_by_label("Scheme").select_option(label="digest")
    page.get_by_label("ID", exact=True).fill("eve:apple")
    reader.sees("You may lock yourself out")
    page.get_by_label("Save it anyway").check()
    reader.button("Save").click()
    reader.sees("not the password")
    assert reader.findings() == []
    own = make_digest_acl("eve", "apple", all=True)
    page.get_by_label("ID", exact=True).fill(own.id.id)
    expect(page.get_by_label("Save it anyway")).to_have_count(0)
    page.get_by_label("Also for all znodes below it").check()
    finish(reader, "Save", "Saved the access list of 2 znodes.")
    assert [zookeeper.get_acls(path)[0] for path in ("/garden", "/garden/tree")] == [[own], [own]]
    page.get_by_role("link", name="History").click()
    expect(page.locator(".history .diff > *")).to_have_text(["-world:anyone all", f"+digest:{own.id.id} all"])
    assert reader.findings() == []
    begin(reader, "Undo", "+world:anyone all")
    reader.sees("These gain access:")
    finish(reader, "Undo", "reverted 1 znode")
    assert zookeeper.get_acls("/garden")[0] == [make_acl("world", "anyone", all=True)]

    reader.open(server, "znodes/garden/tree")
    expect(page.locator("h1")).to_have_text("tree")
    begin(reader, "Edit access list", "Add an entry")
    page.get_by_label("write").uncheck()
    finish(reader, "Save", "Saved the access list of 1 znode.Undo")


def test_the_tree_opens_in_place_by_the_keyboard(server, reader):
    fill(server, {"wood/ash/bud/leaf": b"a:\n  b: 1\n"} | {f"wood/elm/{number}": b"" for number in range(101)})
    page = reader.open(server, "keys/wood/")
    page.locator(".list").get_by_role("link", name="ash/").focus()
    for rows in (3, 4):
        page.keyboard.press("ArrowRight")
        expect(page.locator(".list li")).to_have_count(rows)
        page.keyboard.press("ArrowRight")
    page.keyboard.press("Enter")
    expect(page.locator("h1")).to_have_text("leaf")
    assert page.locator(".list li code").text_content() == "a:↵  b: 1"
    assert reader.findings() == []
    for key in ("ArrowLeft", "ArrowLeft", "End", "ArrowRight"):
        page.keyboard.press(key)
    expect(page.locator(".list li")).to_have_count(104)
    page.get_by_role("link", name="Show all of wood/elm/").click()
    page.locator(".list").get_by_role("link", name="Next page").click()
    expect(page.locator(".list li .grow")).to_have_text(["100"])


def choose(reader, content):
    file = {"name": "saved", "mimeType": "application/octet-stream", "buffer": content}
    reader.page.locator("dialog [type=file]").set_input_files(file)


def test_a_subtree_is_exported_and_imported_in_zoonavigators_format(server, zookeeper, reader):
    readable = [make_acl("world", "anyone", read=True)]
    zookeeper.create("/site/conf", None, makepath=True)
    zookeeper.create("/site/conf/é", b"\x00\xff", acl=readable)
    zookeeper.create("/site/conf/alive", ephemeral=True)
    zookeeper.create("/site/conf/secret", acl=[make_digest_acl("alice", "wonder", all=True)])
    request(server, "POST", "roost/znode?path=/site/conf/locks", {"ZnodeKind": "container"})
    page = reader.open(server, "znodes/site/conf")
    begin(reader, "Export", "The file has 3 znodes")
    reader.sees("alive: it is ephemeral", "secret: you may not read it")
    assert sum("roost/subtree" in url and "quota" not in url for url in reader.urls) == 1
    with page.expect_download() as download:
        finish(reader, "Save", "Exported 3 znodes.")
    saved = download.value.path().read_bytes()
    zookeeper.delete("/site/conf/secret")
    printed = subprocess.check_output([server.binary, "znode", "export", "/site/conf", "--address", server.http])
    assert json.loads(printed) == json.loads(saved)
    assert json.loads(saved)[0]["t"][1] == {"t": [], "h": {
        "acl": [{"id": "anyone", "scheme": "world", "permissions": ["read"]}], "path": "/conf/é", "data": "AP8=",
        "version": 0, "sequence": 0}}

    begin(reader, "Import", "ZooNavigator")
    choose(reader, gzip.compress(saved))
    reader.sees("There is nothing to write. 3 znodes have")
    page.get_by_label("Put it below").fill("/twin/site")
    reader.sees("creates 5 znodes")
    assert reader.findings() == []
    finish(reader, "Import", "Imported 5 znodes.")
    assert [zookeeper.get(f"/twin/site/conf{rest}")[0] for rest in ("", "/é")] == [None, b"\x00\xff"]
    assert zookeeper.get_acls("/twin/site/conf/é")[0] == readable
    assert json.loads(request(server, "GET", "roost/znode?path=/twin/site/conf/locks"))["ZnodeKind"] == "container"

    request(server, "POST", "roost/znode?path=/remade/conf&parents", {"ZnodeKind": "container"})
    zookeeper.create("/remade/conf/é", acl=[make_acl("world", "anyone", write=True, admin=True),
                                            make_acl("ip", "127.0.0.1", read=True)])
    begin(reader, "Import", "ZooNavigator")
    page.get_by_label("Put it below").fill("remade/")
    choose(reader, saved)
    reader.sees("/remade/conf: it is a container", "/remade/conf/é: its access list grants what")
    zookeeper.set_acls("/remade/conf/é", [make_acl("world", "anyone", all=True)])
    choose(reader, gzip.compress(saved))
    page.get_by_label("Overwrite 1 znode").check()
    finish(reader, "Import", "Imported 3 znodes.")
    assert zookeeper.get("/remade/conf/é")[0] == b"\x00\xff" and zookeeper.get_acls("/remade/conf/é")[0] == readable


def test_an_imported_queue_continues_after_its_last_number(server, zookeeper, reader):
    def znode(path, *children):
        everybody = {"id": "anyone", "scheme": "world", "permissions": ["read", "create"]}
        return {"t": children, "h": {"acl": [everybody], "path": path, "data": ""}}
    zookeeper.create("/mill")
    page = reader.open(server, "znodes/mill")
    begin(reader, "Import", "ZooNavigator")
    choose(reader, json.dumps([znode("/queue", znode("/other/job"))]).encode())
    reader.sees("is not its child")
    choose(reader, json.dumps([znode("/queue", znode("/queue/job-0000000041"))]).encode())
    page.get_by_label("Put it below").fill("/mill")
    reader.sees("creates 2 znodes", "the file lacks its counter")
    finish(reader, "Import", "Imported 2 znodes.")
    assert zookeeper.create("/mill/queue/job-", sequence=True) == "/mill/queue/job-0000000042"


def test_the_root_moves_with_its_list_counters_and_quotas_and_is_undone(launch, server, zookeeper, reader):
    source = launch()
    client = KazooClient(source.zookeeper)
    client.start(60)
    client.delete(client.create("/ids/id-", sequence=True, makepath=True))
    client.set("/ids", b"new")
    client.create("/zookeeper/quota/ids/zookeeper_limits", b"count=5,bytes=-1", makepath=True)
    client.create("/zookeeper/quota/ids/zookeeper_stats")
    narrow = [make_acl("world", "anyone", read=True, create=True, delete=True, admin=True)]
    client.set_acls("/", narrow)
    client.stop()
    page = reader.open(source, "znodes/")
    begin(reader, "Export", "The file has 2 znodes")
    with page.expect_download() as download:
        finish(reader, "Save", "Exported 2 znodes.")
    saved = download.value.path().read_bytes()
    printed = subprocess.check_output([server.binary, "znode", "export", "/", "--address", source.http])
    assert json.loads(printed) == json.loads(saved)
    zookeeper.create("/moved", b"kept")
    reader.open(server, "znodes/moved")
    begin(reader, "Import", "ZooNavigator")
    choose(reader, saved)
    reader.sees("creates 5 znodes, adjusts the counters or access of 1 znode")
    finish(reader, "Import", "Imported 6 znodes.")
    assert (zookeeper.get("/moved")[0], zookeeper.get_acls("/moved")[0]) == (b"kept", narrow)
    stat = zookeeper.exists("/moved/ids")
    assert (stat.version, stat.cversion) == (1, 2)
    assert zookeeper.get("/zookeeper/quota/moved/ids/zookeeper_stats")[0] == b"count=1,bytes=3"
    page.locator(".toast").get_by_role("button", name="Undo").click()
    finish(reader, "Undo", "deleted 5 znodes")
    assert not zookeeper.exists("/zookeeper/quota/moved") and zookeeper.get_children("/moved") == []
    zookeeper.create("/zookeeper/quota/moved/zookeeper_limits", b"count=9,bytes=-1", makepath=True)
    begin(reader, "Import", "ZooNavigator")
    choose(reader, saved.replace(b'"version":0', b'"version":-5', 1))
    reader.sees("zookeeper_limits: this quota would be nested", "/moved: the file’s version has overflowed")


def test_the_overview_says_how_far_back_one_can_go(server, reader):
    reader.open(server, "")
    reader.sees("History: reaches back", "Backups: off")


def test_an_import_of_keys_overwrites_only_what_its_preview_showed(server, reader):
    put_key(server, "load/old", b"mine")
    lock(server, "load/held", "loader", "app-1")
    entries = [{"key": f"load/{key}", "flags": 2**64 - 1, "value": "b24="} for key in ("é", "old", "held")]
    text = json.dumps(entries, indent=1, ensure_ascii=False)
    page = reader.open(server, "keys/load/")
    begin(reader, "Import", "consul kv export")
    for content, message in {text.replace("b24=", "on").encode(): 'load/é: "value" must be in base64',
                             b'[{"key": "load/old"}]': 'load/old: "value" is missing',
                             text[:-1].encode(): "Invalid JSON at line 17", text.encode("latin-1"): "Save it as UTF-8",
                             text.replace("\n", "\r\n").encode("utf-16"): "This creates 1 key."}.items():
        choose(reader, content)
        reader.sees(message)
    page.get_by_label("Overwrite 1 key").check()
    put_key(server, "load/old", b"newer")
    reader.button("Import").click()
    reader.sees("Stopped after 0 of 2 keys", "load/held: it is locked")
    assert read_key(server, "load/old") == b"newer"
    finish(reader, "Import", "Imported 2 keys.")
    assert folder(server, "load/") == {"held": (None, 0), "old": ("b24=", 2**64 - 1), "é": ("b24=", 2**64 - 1)}


def test_a_restore_of_a_snapshot_is_a_row_of_the_history(launch, reader):
    own = launch("http")
    put_key(own, "mode", b"saved")
    snapshot = request(own, "GET", "snapshot")
    put_key(own, "mode", b"lost")
    request(own, "PUT", "snapshot", snapshot)
    page = reader.open(own, "keys/mode?tab=history")
    expect(page.locator(".history .tag")).to_have_text(["restored from a snapshot", "changed", "created"])
    assert "too large" not in page.inner_text("main")
    assert reader.findings() == []


def test_a_subtree_names_its_ephemeral_znodes_goes_as_one_entry_and_is_undone(server, zookeeper, reader):
    for number in range(12):
        zookeeper.create(f"/kafka/topics/{number}", b"leader %d" % number, makepath=True)
    zookeeper.create("/kafka/ids/1", ephemeral=True, makepath=True)
    zookeeper.create("/kafkaesque", ephemeral=True)
    page = reader.open(server, "znodes/kafka/topics")
    expect(page.locator(".list li code")).to_have_text([f"leader {number}" for number in range(12)])
    reader.open(server, "znodes/kafka")
    # The znode that was visited stays expanded.
    expect(page.locator(".list li")).to_have_count(2 + 12)
    begin(reader, "Delete", "This deletes 16 znodes")
    expect(page.locator("dialog .notice li")).to_have_text(["/kafka/ids/1"])
    finish(reader, "Delete", "Deleted /kafka.")
    page.locator(".toast").get_by_role("button", name="Undo").click()
    assert not zookeeper.exists("/kafka")
    expect(page.locator("dialog")).to_contain_text("brings back 15 znodes")
    finish(reader, "Undo", "brought back 15 znodes")
    assert zookeeper.get("/kafka/topics/11")[0] == b"leader 11" and zookeeper.get_children("/kafka/ids") == []
    page.get_by_role("link", name="Changes below").click()
    expect(page.locator("tbody tr").nth(1)).to_contain_text("16 znodes in /kafkadeleted")
    assert reader.findings() == []


def test_the_routes_behind_it_keep_to_access_lists(server, zookeeper):
    def status(method, query):
        return servers.http_get(urllib.request.Request(f"{server.http}/v1/roost/{query}", method=method), 30)[0]
    private = [make_digest_acl("alice", "wonder", all=True)]
    zookeeper.create("/mixed/open", b"seen", ephemeral=True, makepath=True)
    zookeeper.create("/mixed/private", b"hidden", acl=private, ephemeral=True)
    zookeeper.create("/mixed/long", b"x" * 9, acl=[make_acl("world", "anyone", read=True)])
    children = json.loads(request(server, "GET", "roost/znode/children?path=/mixed&inline=8"))["Items"]
    assert {child["Name"]: child["Data"] for child in children if "Data" in child} == {"open": "c2Vlbg=="}
    held = json.loads(request(server, "GET", "roost/sessions/held?protocol=zookeeper&prefix=/mixed/"))
    assert held["Items"] == ["/mixed/open"]
    assert status("DELETE", "znode?path=/mixed&recurse") == 403
    assert status("DELETE", "znode?path=/zookeeper&recurse") == 400
    assert status("DELETE", "znode?path=/mixed/open&recurse&cas=1") == 400
    assert status("POST", "znode?path=/mixed/new&recurse") == 400
    assert status("GET", "keys?inline=short") == 400
    assert len(zookeeper.get_children("/mixed")) == 3


def test_a_list_sorts_numbers_across_its_pages_and_shows_short_values(server, reader):
    fill(server, {f"parts/p{number}": b"on" for number in range(120)}
         | {"parts/q": MARKUP.encode(), "parts/r": b"x" * 41, "parts/s": b"\x00\xff"})
    page = reader.open(server, "keys/parts/")
    expect(page.locator(".list li .grow")).to_have_text([f"p{number}" for number in range(100)])
    page.locator(".list").get_by_role("link", name="Next page").click()
    expect(page.locator(".list li small")).to_have_text(
        ["has the value on"] * 20 + [f"has the value {MARKUP}", "41 B", "2 B"])
    assert reader.findings() == []


def test_a_token_gets_no_value_that_it_may_not_read_and_is_named_by_its_description(tmp_path, reader):
    guarded = guarded_server(tmp_path).start()
    try:
        secret = fill_access(guarded)
        put_key(guarded, "shop/checkout/mode", b"off", token=secret)
        session = json.loads(request(guarded, "PUT", "session/create", {"NodeChecks": []}, MANAGEMENT))["ID"]
        for key in ("shop/lock", "vault/lock"):
            put_key(guarded, key, b"", f"?acquire={session}", MANAGEMENT)
        items = json.loads(request(guarded, "GET", "roost/keys?recurse&inline=40", token=secret))["Items"]
        assert [item["Key"] for item in items if "Value" in item] == ["shop/checkout/mode", "shop/web/banner"]
        for prefix, names in (("shop/", ["shop/lock"]), ("vault/", [])):
            held = request(guarded, "GET", f"roost/sessions/held?prefix={prefix}", token=secret)
            assert json.loads(held)["Items"] == names
        page = reader.open(guarded, "keys/shop/checkout/")
        reader.sign_in(MANAGEMENT)
        expect(page.locator("tbody tr").first).to_contain_text("token checkout team")

        writes = [{"KV": {"Verb": "set", "Key": key}} for key in ("shop/web/a", "shop/checkout/a", "shop/web/b")]
        request(guarded, "PUT", "txn", writes[:2], MANAGEMENT)
        request(guarded, "PUT", "txn", writes[1:], MANAGEMENT)
        put_key(guarded, "shop/web/banner", b"off", token=MANAGEMENT)
        reader.button("Sign out").click()
        reader.open(guarded, "keys/shop/")
        reader.sign_in(secret)
        page.locator("tbody tr", has_text="2 keys").get_by_role("button", name="Undo").click()
        reader.sees("You may not undo this. Permission denied")
        expect(page.locator("tbody tr", has_text="shop/web/banner").locator("td:last-child")).to_have_text(["", ""])
        assert reader.findings() == []
    finally:
        guarded.discard()


def test_a_folder_is_not_exported_or_copied_in_part_without_a_token(tmp_path, reader):
    guarded = guarded_server(tmp_path).start()
    try:
        rules = 'key_prefix "" { policy = "write" } key "blue/secret" { policy = "deny" }'
        request(guarded, "PUT", "acl/policy", {"Name": "most", "Rules": rules}, MANAGEMENT)
        request(guarded, "PUT", "acl/token/00000000-0000-0000-0000-000000000002",
                {"Policies": [{"Name": "most"}]}, MANAGEMENT)
        for key in ("blue/open", "blue/secret"):
            put_key(guarded, key, b"x", token=MANAGEMENT)
        reader.open(guarded, "keys/blue/")
        reader.button("Continue without a token").click()
        reader.button("Export").click()
        reader.sees("Nothing was exported: sign in")
        begin(reader, "Copy", "You may not see all its keys")
        expect(reader.page.get_by_label("New folder")).to_have_count(0)
    finally:
        guarded.discard()


def test_a_folder_is_exported_copied_and_renamed_whole_or_not_at_all(server, reader):
    fill(server, {"blue/a": b"1", "blue/sub/é": b"\x00\xff", "blue/empty": b"", "taken/a": b"other"})
    keys = folder(server, "blue/")
    page = reader.open(server, "keys/blue/")
    with page.expect_download() as download:
        reader.button("Export").click()
    exported = subprocess.check_output([server.binary, "kv", "export", "blue/", "--address", server.http])
    assert (download.value.suggested_filename, download.value.path().read_bytes()) == ("blue.json", exported)

    begin(reader, "Copy", "3 keys")
    page.get_by_label("New folder").fill("taken")
    reader.button("Copy").click()
    reader.sees("Nothing was changed: taken/a exists already")
    assert list(folder(server, "taken/")) == ["a"]
    assert reader.findings() == []
    page.get_by_label("New folder").fill("/green")
    finish(reader, "Copy", "Copied 3 keys to green/.")
    expect(page.locator("h1")).to_have_text("green/")
    begin(reader, "Rename", "3 keys")
    page.get_by_label("New folder").fill("red/")
    finish(reader, "Rename", "Moved 3 keys to red/.")
    assert [folder(server, name) for name in ("blue/", "green/", "red/")] == [keys, {}, keys]

    expect(page.locator("h1")).to_have_text("red/")
    lock(server, "red/leader", "red", "app-1")
    begin(reader, "Rename", "would end the locks on these keys:red/leader")
    expect(offers(reader)).to_have_text(["Close"])


def test_a_large_folder_is_renamed_in_batches_that_lose_nothing_and_can_be_repeated(server, reader):
    def disturb(route):
        turn = next(turns)
        if turn == 2:
            route.fetch()
            route.abort()
            return
        if turn == 4:
            put_key(server, "wide/k299", b"newer")
            expect(page.locator("dialog p[role=status]")).to_contain_text("300 of 300 keys, and wide/ still has 236")
        if turn == 3:
            assert len(folder(server, "wide/")) == 300
        route.continue_()
    fill(server, {f"wide/k{number:03}": b"%d" % number for number in range(300)})
    page, turns = reader.open(server, "keys/wide"), itertools.count()
    page.locator(".entry").get_by_role("link", name="wide/").click()
    page.route("**/v1/txn", disturb)
    begin(reader, "Rename", "This is not atomic")
    page.get_by_label("New folder").fill("wide/inner")
    reader.button("Rename").click()
    reader.sees("puts no key inside wide/")
    page.get_by_label("New folder").fill("broad")
    reader.button("Rename").click()
    reader.sees("broad/ has 256 of 300 keys, and wide/ still has 300. 44 more keys may have been copied.")
    assert reader.findings() == []
    reader.button("Rename").click()
    reader.sees("just changed one of the keys. broad/ has 300 of 300 keys, and wide/ still has 44.")
    assert (read_key(server, "wide/k299"), len(folder(server, "wide/"))) == (b"newer", 44)
    keys = folder(server, "broad/") | folder(server, "wide/")
    reader.button("Rename").click()
    reader.sees("broad/k299 exists already")
    request(server, "DELETE", "kv/broad/k299")
    finish(reader, "Rename", "Moved 44 keys to broad/.")
    assert (folder(server, "wide/"), folder(server, "broad/"), len(keys)) == ({}, keys, 300)


def test_batches_keep_to_the_servers_limit_of_bytes(launch, reader):
    own = launch("http", arguments=["--txn-max-req-len=4000", "--kv-max-value-size=4000"])
    for number, length in enumerate([1000] * 6 + [4000]):
        put_key(own, f"heavy/{number}", b"x" * length, f"?flags={number}")
    page = reader.open(own, "keys/heavy/")
    begin(reader, "Copy", "all at once")
    page.get_by_label("New folder").fill("twin")
    reader.button("Copy").click()
    reader.sees("This is not atomic", "Press Copy again")
    assert folder(own, "twin/") == {}
    finish(reader, "Copy", "Copied 7 keys to twin/.")
    assert folder(own, "twin/") == folder(own, "heavy/")


def test_a_new_key_loses_its_leading_slash(server, reader):
    """It was once kept, and no client could reach the key."""
    page = reader.open(server, "keys/none/")
    reader.button("New key").click()
    page.get_by_label("Key", exact=True).fill("/app/lead")
    page.locator("dialog textarea").fill("reached")
    finish(reader, "Create", "Created app/lead.")
    assert read_key(server, "app/lead") == b"reached"


def test_the_editor_formats_json_and_points_at_faults(server, reader):
    put_key(server, "edit/limits", b'{"z":12345678901234567890,"1":1.0,"z":[]}')
    area = edit(reader, server, "edit/limits")
    page = reader.page
    reader.button("Format").click()
    formatted = '{\n  "z": 12345678901234567890,\n  "1": 1.0,\n  "z": []\n}'
    expect(area).to_have_value(formatted)
    expect(page.locator(".source pre")).to_have_text("1 2 3 4 5")
    area.fill(formatted.replace("1.0,", "1.0"))
    reader.sees("Invalid JSON at line 4, column 3: Expected a comma")
    expect(page.locator(".source mark")).to_have_text("4")
    assert reader.findings() == []
    page.keyboard.press("Control+Enter")
    assert area.evaluate("(area) => area.value.slice(area.selectionStart)") == '"z": []\n}'
    area.fill(formatted)
    finish(reader, "Save", "Saved.")
    assert read_key(server, "edit/limits") == formatted.encode()

    put_key(server, "edit/data", b"pool:\n  min: 1\n")
    edit(reader, server, "edit/data").fill("pool:\n  min: 1\n\tmax: 2\n")
    reader.sees("Invalid YAML at line 3, column 1: Indent with spaces")
    reader.button("Save anyway").click()
    expect(area).to_have_count(0)
    assert read_key(server, "edit/data").endswith(b"\tmax: 2\n")


def test_a_lost_race_is_merged_if_it_touches_other_lines(server, reader):
    put_key(server, "edit/pool", b"min = 1\r\nmax = 2\r\nidle = 3\r\n")
    area = edit(reader, server, "edit/pool")
    area.fill("min = 5\nmax = 2\nidle = 3\n")
    put_key(server, "edit/pool", b"min = 1\r\nmax = 9\r\nidle = 3\r\n")
    reader.button("Save").click()
    expect(area).to_have_value("min = 5\nmax = 9\nidle = 3\n")
    assert read_key(server, "edit/pool").startswith(b"min = 1")
    assert reader.findings() == []
    put_key(server, "edit/pool", b"min = 1\r\nmax = 9\r\n")
    reader.button("Save merged version").click()
    expect(area).to_have_value("min = 5\nmax = 9\n")
    finish(reader, "Save merged version", "Saved.")
    assert read_key(server, "edit/pool") == b"min = 5\r\nmax = 9\r\n"


def test_a_merge_keeps_both_sides_or_gives_up(server, reader):
    cases = {("abc", "Xbc", "aYc"): "XYc", ("abc", "bc", "abcY"): "bcY", ("abc", "aXbc", "aYc"): "aXYc",
             ("abc", "XbZ", "Xbc"): "XbZ", ("abc", "aXc", "aYc"): None, ("abc", "ac", "aYc"): None,
             ("abc", "abcX", "abcY"): None, ("abc", "Xabc", "Yabc"): None, ("abcd", "ad", "abYcd"): None}
    merged = in_module(reader, server, "actions/merge.js", "merge",
                       [["\n".join(text) for text in case] for case in cases])
    assert [text and text.replace("\n", "") for text in merged] == list(cases.values())


def test_valid_text_is_never_called_wrong_and_most_slips_are_found(server, reader, seeded):
    def slipped(text):
        place = seeded.randrange(len(text))
        return text[:place] + seeded.choice(["", *" \t\n:-\"'[]{},#\\|0"]) + text[place + seeded.randrange(2):]

    def is_valid(language, text):
        try:
            json.loads(text) if language == "JSON" else list(yaml.compose_all(text, yaml.CSafeLoader))
        except (ValueError, yaml.YAMLError):
            return False
        return True
    for language, sample, share in (("JSON", JSON, 1), ("YAML", YAML, 0.5)):
        texts = [sample, *(slipped(sample) for _ in range(1500))]
        faults = in_module(reader, server, "core/syntax.js", "faultIn", [[language, text] for text in texts])
        verdicts = [(is_valid(language, text), fault, text) for text, fault in zip(texts, faults, strict=True)]
        assert [(fault, text) for valid, fault, text in verdicts if valid and fault] == []
        found = [bool(fault) for valid, fault, _ in verdicts if not valid]
        assert sum(found) >= share * len(found) > 100


def test_a_duplicate_key_of_yaml_is_found_only_within_one_mapping(server, reader):
    lines = {"a: 1\nb: 2\na: 3": 3, "- x:\n    a: 1\n    a:\n": 3, "a:\n  a: 1\nb:\n  a: 2": None,
             "- a: 1\n- a: 2": None, "a: 1\n---\na: 2": None, "a: |\n  b: 1\n  b: 2": None, "1: a\n'1': b": None,
             "a: &a {}\nb:\n  <<: *a\n  <<: *a": None, "a: 1\n{{ else }}\na: 2": None, "a:b: 1\na:c: 2": None}
    faults = in_module(reader, server, "core/syntax.js", "faultIn", [["YAML", text] for text in lines])
    assert [fault and fault["line"] for fault in faults] == list(lines.values())
