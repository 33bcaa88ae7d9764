"""`roost acl`."""

import json
import os
import re
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest
import requests
from harness.configured import OnLoopback, acl_settings, binary_of
from harness.waiting import eventually

pytestmark = pytest.mark.roost_only

ROOT = "5d0c5e2a-7b1f-4c3d-9e8a-6f4b2a1c0d9e"
APP = '# Für die App\r\nkey_prefix "app/" {\r\n\tpolicy = "write"\r\n}\r\n'


class Shell:
    """`roost acl` at one server."""

    def __init__(self, address: str) -> None:
        self.address = address

    def __call__(self, words: str, *more: str, token: str = ROOT, code: int = 0, stdin: bytes = b"") -> str:
        done = subprocess.run([binary_of("roost"), "acl", *words.split(), *more, "--token", token], input=stdin,
                              env=dict(os.environ, ROOST_HTTP_ADDR=self.address), capture_output=True, timeout=120,
                              check=False)
        assert done.returncode == code, done
        return (done.stdout + done.stderr).decode()

    def json(self, words: str, *more: str, **options) -> dict:
        return json.loads(self(words, *more, "--json", **options))


@pytest.fixture(scope="module")
def acl(tmp_path_factory):
    server = OnLoopback("roost", tmp_path_factory.mktemp("acl"), acl_settings("deny", ROOT))
    try:
        server.start()
        eventually(lambda: requests.put(f"{server.http}/v1/acl/role?token={ROOT}", json={"Name": "first"},
                                        timeout=60).ok, what="the cluster's level allows roles")
        yield Shell(server.http)
    finally:
        server.discard()


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_rules_are_read_as_editors_save_them(acl, tmp_path, encoding):
    (tmp_path / "app.hcl").write_bytes(APP.encode(encoding))
    assert '{\n\tpolicy = "write"\n}\n' in acl(f"policy create {encoding} --rules @{tmp_path}/app.hcl")
    assert acl(f"policy read {encoding} --rules-only") == APP


def test_an_update_of_a_policy_keeps_the_rest_and_a_mistake_changes_nothing(acl, tmp_path):
    made = acl.json("policy create kept --description why --datacenter dc1 --rules -", stdin=APP.encode())
    file = tmp_path / "wrong.hcl"
    file.write_text('\n\nkey "a" { policy = "wirte" }\n')
    assert re.search(r"wrong\.hcl .* line 3", acl(f"policy update kept --rules @{file}", code=2))
    assert f"--rules @{file}" in acl(f"policy update kept --rules {file}", code=4)
    assert "empty" in acl("policy update kept --rules -", code=4)
    assert "not text" in acl("policy update kept --rules -", stdin=b"key \xff", code=4)
    assert acl.json(f"policy read {made['ID']}") == made
    renamed = acl.json("policy update kept --name renamed")
    assert renamed == {**made, "Name": "renamed", "ModifyIndex": renamed["ModifyIndex"]}
    assert "Datacenters" not in acl.json("policy update renamed --all-datacenters")
    acl("policy delete renamed")
    assert "policy 'renamed' not found" in acl("policy delete renamed", code=1)


def test_a_misspelled_rule_is_refused(acl):
    rules = 'key_prefx "secret/" { policy = "deny" }'
    assert "did you mean key_prefix?" in acl("policy create misspelled --rules", rules, code=64)
    acl("policy create misspelled --force --rules", rules)
    acl("policy update misspelled --rules", rules, code=64)


@pytest.mark.parametrize("rules", [
    'key_prefix "" {\n policy = "read"\nkey_prefix "secret/" { policy = "deny" }\n}',
    '{"key_prefix": {"": {"policy": "read", "secret/": {"policy": "deny"}}}}',
    '{"key_prefix": {"": {"policy": "read"}}, "secret/": {"policy": "deny"}}',
], ids=["hcl", "json-late", "json-early"])
def test_no_client_stores_a_rule_that_a_wrong_brace_has_switched_off(acl, rules):
    assert "check the braces" in acl("policy create braces --rules", rules, code=64)
    assert "check the braces" in acl("policy create braces --force --rules", rules, code=2)
    acl("policy read braces", code=1)


def test_only_the_parameter_makes_the_server_refuse_doubtful_rules(acl):
    body = {"Name": "doubtful", "Rules": 'key "a" { policy = "read" polciy = "deny" }'}
    refused, stored = (requests.put(f"{acl.address}/v1/acl/policy?token={ROOT}{query}", json=body, timeout=60)
                       for query in ("&unless-doubtful", ""))
    assert (refused.status_code, stored.status_code) == (400, 200) and "polciy" in refused.text


@pytest.mark.parametrize("nothing", ["# later\n", "{}", "key_prefix {}"])
def test_rules_are_not_lost_without_a_copy(acl, nothing):
    def follow(advice: str) -> None:
        words = re.search(r"run: roost (.*)", advice)[1].replace("--token TOKEN", f"--token {ROOT}")
        variables = dict(os.environ, ROOST_HTTP_ADDR=acl.address)
        subprocess.run(["bash", "-c", f"{binary_of('roost')} {words}"], env=variables, timeout=120, check=True)

    made = acl.json("policy create precious --datacenter dc1 --description", "it's ours", "--rules", APP)
    assert "add --yes" in acl("policy update precious --rules", nothing, code=1)
    follow(acl("policy update precious --yes --rules", nothing))
    follow(acl("policy delete precious"))
    again = acl.json("policy read precious")
    acl("policy delete precious")
    assert all(again[name] == made[name] for name in ("Rules", "Description", "Datacenters"))


@pytest.mark.parametrize("kind", ["token", "role"])
def test_simultaneous_updates_all_take_effect(acl, kind):
    """Each wrote back the whole object that it had read, so a removed right returned."""
    name = acl.json("token create --service-identity old")["AccessorID"] if kind == "token" else "contended"
    if kind == "role":
        acl(f"role create {name} --service-identity old")
    added = [f"new{number}" for number in range(12)]
    changes = [f"--service-identity {service}" for service in added] + ["--remove --service-identity old"]
    with ThreadPoolExecutor(len(changes)) as pool:
        list(pool.map(lambda change: acl(f"{kind} update {name} {change}"), changes))
    assert {link["ServiceName"] for link in acl.json(f"{kind} read {name}")["ServiceIdentities"]} == set(added)


@pytest.mark.parametrize("kind", ["token", "role", "policy"])
def test_only_the_parameter_makes_an_update_conditional(acl, kind):
    def put(path: str, body: dict, **query) -> requests.Response:
        return requests.put(f"{acl.address}/v1/acl/{path}", params={"token": ROOT, **query}, json=body, timeout=60)

    made = put(kind, {} if kind == "token" else {"Name": "conditional"}).json()
    path = f"{kind}/{made.get('AccessorID') or made['ID']}"
    conditions = [{"cas": made["ModifyIndex"]}] * 2 + [{"cas": "x"}, {}]
    assert [put(path, made, **query).status_code for query in conditions] == [200, 409, 400, 200]


def test_links_are_added_removed_and_replaced(acl):
    one, _ = (acl.json(f"policy create {name} --rules", "") for name in ("one", "two"))
    acl("role create team --policy one --service-identity web:dc1,dc2 --node-identity m1:dc1")
    acl("role update team --policy two --policy one --templated-policy builtin/service:db")
    assert "not linked" in acl("role update team --remove --policy two --policy three", code=1)
    acl(f"role update team --remove --policy {one['ID']} --node-identity m1:dc1")
    assert " two,service:web:dc1,dc2,template:builtin/service:db\n" in acl("role list")
    made = acl.json("token create --role team --policy one --expires-after 8h --description job")
    changed = acl.json(f"token update {made['AccessorID']} --replace --policy two")
    assert [link["Name"] for link in changed["Policies"]] == ["two"] and not {"Roles", "SecretID"} & set(changed)
    clone = acl("token clone --secret-only", made["AccessorID"]).strip()
    for secret in (made["SecretID"], clone):
        own = acl.json("token read self", token=secret)
        assert all(own[key] == made[key] for key in ("ExpirationTime", "Description"))
    assert made["ExpirationTime"] in acl("token list")
    acl("token create --expires-after 0s", code=64)
    acl("role delete team")
    acl("role read team", code=1)


def test_text_of_users_stays_text(acl):
    text = "\x1b[2J\u202e"
    rules = f'# {text}\nkey "\u202e" {{ policy = "read" }}'
    shown = acl("policy create odd --description", text, "--rules", rules)
    shown += acl("role create odd --policy odd --description", text)
    secret = acl("token create --role odd --secret-only --description", text).strip()
    shown += "".join(acl(f"{kind} list") for kind in ("policy", "role", "token"))
    shown += acl("explain key:read", "\u202e", token=secret) + acl("policy read", text, code=2)
    assert "\\u{1b}[2J" in shown and not set("\x1b\u202e") & set(shown)
    assert acl.json("policy read odd")["Rules"] == rules


def test_a_decision_is_traced_to_its_rule(acl):
    acl("policy create app --rules", APP + 'operator = "read"')
    acl("policy create vaults --rules", 'key_prefix "app/vault/" { policy = "deny" }')
    acl("policy create far --datacenter dc2 --rules", 'key_prefix "" { policy = "write" }')
    acl("role create shop --policy app --service-identity shop")
    made = acl.json("token create --role shop --policy vaults --policy far")
    app = 'policy app of role shop: key_prefix "app/" { policy = "write" }'
    denial = ['by policy vaults: key_prefix "app/vault/" { policy = "deny" }', f"overrules {app}"]
    identity = 'by service identity shop of role shop: service "shop" { policy = "write" }'
    hint = ("roost: a key rule applies only to exactly its name, and a key_prefix rule to all names that begin with "
            "it; check the token's policies for that")
    for question, code, reasons in [
        ("key:write app/x", 0, [f"by {app}"]),
        ("key:read app/vault/x", 1, denial),
        ("key:write-prefix app/", 1, denial),
        ("key:read other", 1, ["by the default policy (deny): no rule applies", hint]),
        ("service:write shop", 0, [identity]),
        ("intention:read shop", 0, [identity]),
        ("mesh:read", 0, ['by policy app of role shop: operator = "read"']),
    ]:
        shown = acl(f"explain {question}", token=made["SecretID"], code=code)
        assert shown.startswith("denied" if code else "allowed")
        assert [line.strip() for line in shown.splitlines()[1:]] == reasons
    told = acl.json(f"explain key:write app/x --accessor {made['AccessorID']}")
    assert (told["Allow"], told["AccessorID"], told["DecidedBy"][0]["Role"]) == (True, made["AccessorID"], "shop")
    for wrong in ("key:read", "acl:read x", "node:list x", "keys:read x"):
        acl(f"explain {wrong}", code=64)


def test_only_a_reader_of_acls_explains_other_tokens(acl):
    plain, reader = (acl.json(f"token create {links}") for links in ("", "--policy builtin/global-read-only"))
    ask = "explain acl:read --accessor"
    acl(ask, plain["AccessorID"], token=plain["SecretID"], code=1)
    acl(ask, plain["AccessorID"], token=reader["SecretID"], code=1)
    # The refusal does not tell whether the token exists.
    for accessor in (reader["AccessorID"], ROOT):
        for secret in (plain["SecretID"], ""):
            assert "lacks permission 'acl:read'" in acl(ask, accessor, token=secret, code=2)
    assert "does not exist" in acl(ask, ROOT, code=2)
    assert "not a UUID" in acl(ask, "", code=2)
    assert "ACL not found" in acl("explain acl:read", token="unknown", code=2)
    acl("token read --secret-only", plain["AccessorID"], token=reader["SecretID"], code=1)
