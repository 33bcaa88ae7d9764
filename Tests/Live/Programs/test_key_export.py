"""`roost kv export` and `import`, beside Consul's commands."""

import base64
import itertools
import json
import os
import re
import subprocess
from pathlib import Path

import pytest
import requests
from harness.commands import environment, error, objects, put, run, stored, text
from harness.configured import OnLoopback, acl_settings, binary_of
from harness.servers import Consul
from harness.waiting import eventually

ROOT = "5d0c5e2a-7b1f-4c3d-9e8a-6f4b2a1c0d9e"


def entry(key: str, value: bytes = b"x", flags: int = 0) -> dict:
    return {"key": key, "flags": flags, "value": base64.b64encode(value).decode()}


def awkward(top: str) -> list[dict]:
    """In the order of their bytes."""
    return [entry(f"{top}/", b""), entry(f"{top}/<a href=\"x\">&\\?#% +"), entry(f"{top}/binary", bytes(range(256))),
            entry(f"{top}/flags", flags=2**64 - 1), entry(f"{top}/flags-odd", flags=2**53 + 1),
            entry(f"{top}/line\u2028\x1b[2J"), entry(f"{top}/\u00e9\U0001F600", b"a\r\nb")]


def exported(server, prefix: str) -> list[dict]:
    return json.loads(text(server, "kv", "export", prefix))


@pytest.mark.skipif(not os.path.exists(binary_of("consul")), reason="no consul here")
@pytest.mark.roost_only
def test_keys_go_from_consul_to_roost_and_back_unchanged(consul, name, tmp_path):
    def theirs(server, *words: str, stdin: bytes = b"") -> bytes:
        return subprocess.run([binary_of("consul"), "kv", words[0], f"-http-addr={server.http}", *words[1:]],
                              input=stdin, capture_output=True, timeout=60, check=True).stdout
    real = Consul(tmp_path / "consul")
    # Consul's command sets each key by its URL, where its server refuses control characters.
    entries = [one for one in awkward(name) if one["key"].isprintable()]
    try:
        theirs(real.start(), "import", "-", stdin=json.dumps(entries).encode())
        original = theirs(real, "export", name)
        assert json.loads(original) == entries
        assert run(real, "kv", "export", name).stdout == original
        run(consul, "kv", "import", "-", stdin=original)
        ours = run(consul, "kv", "export", f"/{name}").stdout
        assert ours == theirs(consul, "export", name) == original
        for importing in (lambda: theirs(real, "import", "-", stdin=ours),
                          lambda: run(real, "kv", "import", "-", stdin=ours)):
            theirs(real, "delete", "-recurse", name)
            assert run(real, "kv", "export", name).stdout == theirs(real, "export", name) == b"[]\n"
            importing()
            assert theirs(real, "export", name) == original
    finally:
        real.discard()


@pytest.mark.skipif(not os.path.exists(binary_of("consul")), reason="no consul here")
@pytest.mark.roost_only
def test_an_export_from_consul_is_whole_or_fails(tmp_path):
    """Consul 1.8 filters lists without a word."""
    def token(rules: str) -> str:
        name = f"p{next(numbers)}"
        put(real, f"acl/policy?token={ROOT}", json={"Name": name, "Rules": rules})
        put(real, f"acl/role?token={ROOT}", json={"Name": name, "Policies": [{"Name": name}]})
        return put(real, f"acl/token?token={ROOT}", json={"Roles": [{"Name": name}]}).json()["SecretID"]

    numbers, settings = itertools.count(), acl_settings("deny", ROOT)
    settings["acl"]["enable_key_list_policy"] = False
    real = OnLoopback("consul", tmp_path, settings)
    try:
        real.start()
        eventually(lambda: requests.put(f"{real.http}/v1/acl/role?token={ROOT}", json={"Name": "r"}, timeout=60).ok, 60)
        for key in "app/mode", "app/secret/key", "db/password":
            put(real, f"kv/{key}?token={ROOT}", data="x")
        reads, writes = (f'key_prefix "app/" {{ policy = "{level}" }}' for level in ("read", "write"))
        denies, sees_rules = 'key_prefix "app/secret/" { policy = "deny" }', 'acl = "read"'
        for secret, prefix, count in [
            (ROOT, "", 3), ("", "", None), (token(writes), "app/", 2), (token(writes), "", None),
            (token(f"{writes} {denies}"), "app/", None), (token(f"{reads} {denies}"), "app/", None),
            (token(f"{reads} {sees_rules}"), "app/", 2), (token(f"{reads} {sees_rules}"), "", None),
            (token(f"{reads} {denies} {sees_rules}"), "app/", None),
            (token(f'key "app/" {{ policy = "read" }} {sees_rules}'), "app/", None),
        ]:
            printed = text(real, "kv", "export", prefix, code=0 if count else 1, CONSUL_HTTP_TOKEN=secret)
            assert (len(json.loads(printed)) if printed else None) == count
        data = json.dumps([entry("app/new"), entry("db/new")])
        assert "'db/new'" in error(real, "kv", "import", "--dry-run", data, code=2, CONSUL_HTTP_TOKEN=token(writes))
    finally:
        real.discard()


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_a_file_that_powershell_saved_is_imported_under_a_prefix(consul, name, tmp_path, encoding):
    file = tmp_path / "keys.json"
    file.write_text(json.dumps(awkward("app"), indent=4, ensure_ascii=False), encoding, newline="\r\n")
    assert text(consul, "kv", "import", "--dry-run", "--prefix", name, f"@{file}") == "checked 7 keys\n"
    assert not stored(consul, name)
    assert objects(consul, "kv", "import", "--yes", f"-prefix={name}/", f"@{file}") == [{"Imported": 7}]
    assert exported(consul, name) == awkward(f"{name}/app")


def test_nothing_is_imported_from_a_file_that_is_bad_at_its_end(consul, name, tmp_path):
    good = json.dumps([entry(f"{name}/{number}") for number in range(200)], indent=1)[:-1]
    for end, code, words in [("", 5, "cut off"), (',{"key": "k", "value": "no base64"}]', 5, "line 1002: "),
                             (f',{json.dumps(entry("k" * 70_000))}]', 5, "entry 201"),
                             (f',{json.dumps(entry("big", bytes(524_289)))}]', 2, "kv_max_value_size")]:
        assert words in error(consul, "kv", "import", "-", stdin=(good + end).encode(), code=code)
    assert "not an export" in error(consul, "kv", "import", "-", code=6)
    assert "No such file" in error(consul, "kv", "import", f"@{tmp_path}/none", code=4)
    assert "write @" in error(consul, "kv", "import", __file__, code=4)
    assert not stored(consul, name)


@pytest.mark.roost_only
def test_an_entry_without_a_value_is_refused(consul, name):
    put(consul, f"kv/{name}/a", data="x")
    data = json.dumps([entry(f"{name}/new"), {"key": f"{name}/a"}])
    assert b'"value" is missing' in run(consul, "kv", "import", data, code=1).stderr
    assert exported(consul, name) == [entry(f"{name}/a")]
    run(consul, "kv", "import", json.dumps([{"key": f"{name}/a", "value": ""}, {"Key": f"{name}/b", "Value": None}]))
    assert exported(consul, name) == [entry(f"{name}/a", b""), entry(f"{name}/b", b"")]


@pytest.mark.roost_only
@pytest.mark.parametrize("doubtful", [entry("apps//k"), entry("/k"), {**entry("k"), "flag": 7},
                                      {"key": "k", "value": "true"}], ids=["odd", "renamed", "member", "plain"])
def test_an_import_that_warns_needs_consent(consul, name, doubtful):
    words = ("kv", "import", "--prefix", name, json.dumps([entry("first"), doubtful]))
    said = run(consul, *words, code=1).stderr
    assert b"warning" in said and b"add --yes" in said and not stored(consul, name)
    run(consul, *words, "--yes")
    assert len(exported(consul, name)) == 2


@pytest.mark.roost_only
def test_names_that_no_path_leads_to_are_kept_or_refused(consul, name):
    entries = [entry(f"{name}/.hidden"), entry(f"{name}//k", bytes(300_000)), entry(f"{name}/plain")]
    too_long = json.dumps([*entries, entry(f"{name}//long", bytes(500_000))]).encode()
    for options in ([], ["--dry-run"]):
        assert "txn_max_req_len" in error(consul, "kv", "import", *options, "-", stdin=too_long, code=2)
    assert not stored(consul, name)
    run(consul, "kv", "import", "--yes", "-", stdin=json.dumps(entries).encode())
    assert exported(consul, name) == entries
    # Both prefixes lead to all of them, as they do for a listing.
    assert [exported(consul, f"{name}/{end}") for end in "./"] == [entries, entries]


@pytest.mark.roost_only
def test_an_import_keeps_to_the_servers_limits_and_names_the_key_that_is_denied(tmp_path):
    limits = {"kv_max_value_size": 2000, "txn_max_req_len": 2000}
    server = OnLoopback("roost", tmp_path, {**acl_settings("deny", ROOT), "limits": limits})
    try:
        server.start()
        rules = 'key_prefix "app/" { policy = "write" } key_prefix "" { policy = "list" } key "z" { policy = "deny" }'
        policy = put(server, f"acl/policy?token={ROOT}", json={"Name": "app", "Rules": rules}).json()
        token = put(server, f"acl/token?token={ROOT}", json={"Policies": [{"ID": policy["ID"]}]}).json()["SecretID"]
        entries = [entry("app/a", b"first"), entry("app/b", bytes(2000), 7), entry("app/a", b"last")]
        run(server, "kv", "import", json.dumps(entries), CONSUL_HTTP_TOKEN=token)
        denied_late = json.dumps([*(entry(f"app/c{number}") for number in range(200)), entry("z")])
        for options in ([], ["--dry-run"]):
            said = error(server, "kv", "import", *options, denied_late, code=2, CONSUL_HTTP_TOKEN=token)
            assert "importing 'z'" in said and "Permission denied" in said and "Nothing was imported" in said
        # This token is not told the limits.
        assert "txn_max_req_len" in error(server, "kv", "import", "--yes", json.dumps([entry("app//d", bytes(2000))]),
                                          code=2, CONSUL_HTTP_TOKEN=token)
        put(server, f"kv/z?token={ROOT}")
        assert json.loads(text(server, "kv", "export", "app/", CONSUL_HTTP_TOKEN=token)) == [entries[2], entries[1]]
        done = run(server, "kv", "export", code=1, CONSUL_HTTP_TOKEN=token)
        assert not done.stdout and b"left out" in done.stderr
        # Nobody tells the anonymous token what is left out.
        run(server, "acl", "token", "update", "anonymous", "--policy", "app", CONSUL_HTTP_TOKEN=ROOT)
        assert len(exported(server, "app/")) == 2 and "no token" in error(server, "kv", "export", code=1)
    finally:
        server.discard()


@pytest.mark.roost_only
def test_an_export_does_not_rename_a_key_that_is_not_utf8(consul, name):
    put(consul, f"kv/{name}/%EF%BF%BD", data="x")
    assert exported(consul, name) == [entry(f"{name}/\ufffd")]
    for prefix in name, f"{name}-alone":
        put(consul, f"kv/{prefix}/%E9", data="x")
        done = run(consul, "kv", "export", f"{prefix}/", code=1)
        assert b"not UTF-8" in done.stderr
        assert "cut off" in error(consul, "kv", "import", "-", stdin=done.stdout, code=5)


@pytest.mark.long
@pytest.mark.roost_only
def test_memory_does_not_grow_with_the_export(launch, tmp_path):
    server = launch()

    def peak_kib(*words: str) -> int:
        with (tmp_path / "output").open("wb") as output:
            process = subprocess.Popen([binary_of("roost"), "kv", *words], stdout=output, env=environment(server, {}))
        peaks = []

        def has_ended() -> bool:
            # Not ru_maxrss, which begins at this process's own.
            peaks.extend(re.findall(r"VmHWM:\s+(\d+)", Path(f"/proc/{process.pid}/status").read_text()))
            return process.poll() is not None
        eventually(has_ended, 600)
        assert process.returncode == 0
        return int(peaks[-1])
    peaks = []
    for count in (15, 105):
        with (tmp_path / "keys.json").open("w") as file:
            for number in range(count):
                file.write(("," if number else "[") + json.dumps(entry(f"k/{number:03}", bytes([number]) * 100_000)))
            file.write("]")
        peaks.append((peak_kib("import", f"@{tmp_path}/keys.json"), peak_kib("export")))
    assert json.loads((tmp_path / "output").read_text()) == json.loads((tmp_path / "keys.json").read_text())
    # The file grew by 12 MB.
    assert all(large - small < 6_000 for small, large in zip(*peaks, strict=True)), peaks
