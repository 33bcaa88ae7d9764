"""The `consul` command line says the same whether it is Consul's or Roost, and whichever of them it asks.

    Tests/Live/run test_consul_cli.py                            Roost asks Roost, and is compared with the recording
    Tests/Live/run --long test_consul_cli.py                     the pairs with the real Consul too
    ROOST_REWRITE=1 Tests/Live/run --long test_consul_cli.py -k recording

The long ones need the binary that Tools/develop/peers unpacks. The commands are in consul_cli_steps.py.
"""

import difflib
import json
import os
import re
import shlex
import signal
import subprocess
from pathlib import Path

import pytest
import requests

from harness import consul_cli_steps as steps
from harness.configured import OnLoopback, acl_settings, binary_of
from harness.waiting import eventually
from harness.common.consul_cli import join_address, knows_leader

CONSUL = Path(binary_of("consul"))
RECORDING = Path(__file__).parents[1] / "Golden/consul_cli.json"
CASES = [(name, role) for name, one in steps.SCENES.items() for role in one.roles]
pytestmark = pytest.mark.roost_only


def with_consul(test):
    return pytest.mark.long(pytest.mark.skipif(not CONSUL.exists(), reason="no consul command here")(test))


# What two runs of Consul differ in too.
VARYING = [
    (r"\b(?!00000000-)[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}\b", "UUID"),
    (r"(?m)^([mn]\d) +[0-9a-f]{8}\b", r"\1 ID"),
    (r"\d{4}-\d\d-\d\d[ T]\d\d:\d\d:\d\d(\.\d+)?(Z| \+0000 UTC)?", "TIME"),
    (r'((?:Create|Modify) ?Index"?:?|reset index:|index) +\d+', r"\1 INDEX"),
    (r'(Hash"?:) +\S+', r"\1 HASH"),
    (r'("LTime":) ?\d+', r"\1 N"),
    (r"(127\.0\.0\.1:|port=)\d{5}", r"\1PORT"),
    (r"[A-Za-z0-9+/]{43}=", "KEY"),
    (r"\d+\.\d+ (ms|seconds)", r"N \1"),
    (r"[ \t]+", " "),
]


def normalized(text):
    for pattern, replacement in VARYING + steps.INTENDED:
        text = re.sub(pattern, replacement, text)
    return text


def as_recorded(step, output):
    for of_step, pattern, replacement in steps.LATER:
        if re.search(of_step, step):
            output = re.sub(pattern, replacement, output)
    return output


def processes(product, scene, role, directory):
    """The last one is asked."""
    settings = scene.settings | ({"bootstrap_expect": 3} if role == "cluster" else {})
    made = [OnLoopback(product, directory / "n1", settings)]
    if role == "agent":
        made.append(OnLoopback(product, directory / "m1", settings, made[0]))
    for name in ("n2", "n3") if role == "cluster" else ():
        made.append(OnLoopback(product, directory / name, {
            **settings, "node_name": name, "retry_join": [join_address(made[0])], "retry_interval": "1s"}))
        made[-1].node = name
    return made


def transcript(scene, role, directory, *, client, product):
    """Each step's exit code and output."""
    started = processes(product, scene, role, directory)
    (directory / "bin").mkdir()
    (directory / "bin/consul").symlink_to(binary_of(client))
    environment = {"PATH": f"{directory}/bin:{os.environ['PATH']}", "CONSUL_HTTP_ADDR": started[-1].address,
                   "NODE": started[-1].node, "SERVER": join_address(started[0]), "FIRST": started[0].address,
                   "TZ": "UTC", **scene.environment}
    try:
        for one in started:
            one.spawn()
        for one in started:
            eventually(lambda one=one: knows_leader(one) if scene.is_locked else one.serves(), 60)
        # Unlike Python's, this timeout also ends what the shell has started.
        done = [subprocess.run(["timeout", "--signal=KILL", "120", "bash", "-o", "pipefail", "-c", step], cwd=directory,
                               env=environment, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                               stderr=subprocess.STDOUT, text=True, check=False)
                for step in scene.steps]
        assert [one.args[-1] for one in done if one.returncode == -signal.SIGKILL] == []
        outputs = [f"exit {one.returncode}\n{normalized(one.stdout)}" for one in done]
        return {f"{number} {step}": as_recorded(step, output) if client == "roost" else output
                for number, (step, output) in enumerate(zip(scene.steps, outputs, strict=True))}
    finally:
        for one in started:
            one.discard()


def assert_as_recorded(scene, role, found):
    recorded = json.loads(RECORDING.read_text())[f"{scene} {role}"]
    differences = []
    for (step, output), wanted in zip(found.items(), recorded, strict=True):
        if wanted != output:
            lines = difflib.unified_diff(wanted.splitlines(), output.splitlines(), n=1, lineterm="")
            differences.append("\n".join([f"$ {step}", *list(lines)[2:]]))
    assert not differences, f"{len(differences)} of {len(found)} differ:\n" + "\n\n".join(differences)


@with_consul
@pytest.mark.parametrize("scene, role", CASES)
def test_the_recording_is_consuls(scene, role, tmp_path):
    found = transcript(steps.SCENES[scene], role, tmp_path, client="consul", product="consul")
    if os.environ.get("ROOST_REWRITE"):
        recorded = json.loads(RECORDING.read_text()) | {f"{scene} {role}": list(found.values())}
        RECORDING.write_text(json.dumps(recorded, indent=0, sort_keys=True) + "\n")
    assert_as_recorded(scene, role, found)


@with_consul
@pytest.mark.parametrize("client, product", [("consul", "roost"), ("roost", "consul")])
@pytest.mark.parametrize("scene, role", CASES)
def test_each_is_the_others_client(scene, role, client, product, tmp_path):
    assert_as_recorded(scene, role, transcript(steps.SCENES[scene], role, tmp_path, client=client, product=product))


@pytest.mark.parametrize("scene, role", CASES)
def test_roost_alone_has_consuls_output_and_exit_codes(scene, role, tmp_path):
    assert_as_recorded(scene, role, transcript(steps.SCENES[scene], role, tmp_path, client="roost", product="roost"))


@pytest.fixture(params=["roost", pytest.param("consul", marks=[
    pytest.mark.long, pytest.mark.skipif(not CONSUL.exists(), reason="no consul command here")])])
def command(request, tmp_path):
    (tmp_path / "consul").symlink_to(binary_of(request.param))
    return tmp_path / "consul"


def test_consul_monitor_prints_the_log(consul, command, tmp_path):
    """Not compared: the monitor of this build of Consul ends at its first line."""
    output = tmp_path / "output"
    with output.open("w") as file, subprocess.Popen(
            [command, "monitor", f"-http-addr={consul.http}", "-log-level=debug"], stdout=file) as monitor:
        def has_printed_twice():
            requests.put(f"{consul.http}/v1/event/fire/_rexec", timeout=20)
            return output.read_text().count("[DEBUG] roost: ignored an event of consul exec") > 1
        try:
            eventually(has_printed_twice, pause=0.1)
        finally:
            monitor.kill()


def test_consul_debug_captures_the_log_and_the_metrics(consul, command, tmp_path):
    """The log is not compared, for the same reason."""
    with subprocess.Popen([command, "debug", f"-http-addr={consul.http}", "-duration=10s", "-interval=5s",
                           "-archive=false", f"-output={tmp_path}/all"]) as debug:
        eventually(lambda: requests.put(f"{consul.http}/v1/event/fire/_rexec", timeout=20) and debug.poll() is not None,
                   120, pause=0.2)
    assert debug.returncode == 0
    # Consul 1.8.7 has other names, and a folder for each interval.
    own = {"cluster"} if command.resolve() == CONSUL.resolve() else {"members", "metrics", "listpeers"}
    assert {path.stem for path in tmp_path.glob("all/*.json")} == {"agent", "host", "index"} | own
    assert any("ignored an event of consul exec" in path.read_text() for path in tmp_path.glob("all/**/consul.log"))
    assert any("consul.raft" in path.read_text() for path in tmp_path.glob("all/**/metrics.json"))


@pytest.fixture
def shell(tmp_path, request):
    """Runs a line of bash at a server with ACLs, and returns all that it prints."""
    server = OnLoopback("roost", tmp_path / "n1", acl_settings("deny", steps.ROOT))
    request.addfinalizer(server.discard)
    server.start()
    (tmp_path / "bin").mkdir()
    for name in ("consul", "roost"):
        (tmp_path / "bin" / name).symlink_to(binary_of("roost"))
    environment = {"PATH": f"{tmp_path}/bin:{os.environ['PATH']}", "CONSUL_HTTP_ADDR": server.address,
                   "CONSUL_HTTP_TOKEN": steps.ROOT, "HOME": str(tmp_path)}

    def run(line, code=0):
        done = subprocess.run(["bash", "-eo", "pipefail", "-c", line], cwd=tmp_path, env=environment, text=True,
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                              timeout=120, check=False)
        assert done.returncode == code, done.stdout
        return done.stdout
    return run


def test_odd_names_are_imported_exported_and_deleted_by_one_rule(shell):
    def entries(*keys):
        return shlex.quote(json.dumps([{"key": key, "value": "MQ=="} for key in keys]))

    said = shell(f"consul kv import -prefix=/p//q/ {entries('a//b', '/c', 'd/./', 'e/../f')}")
    assert "'a//b' is imported as 'p/q/a/b'" in said
    assert shell("consul kv get -keys -recurse").split() == ["p/q/a/b", "p/q/c", "p/q/d/", "p/q/f"]
    for line in (f"consul kv import -prefix=p {entries('../x')}", "consul kv export ../agent/self",
                 "consul kv get -keys ../agent/self", "consul watch -type=key -key=../agent/self"):
        assert "leads out of the keys" in shell(line, code=1)
    assert "leads out of the keys" in shell("roost kv put ../agent/reload 1", code=64)
    assert "Nothing was imported" in shell(f"consul kv import {entries('x/db', 'x/db/.')}", code=1)
    shell(f"roost kv import --yes {entries('p//q/c', 'p//q/odd')}")
    assert shell("consul kv get p//q/odd") == "1\n"
    assert [key["key"] for key in json.loads(shell("consul kv export p//q/c"))] == ["p//q/c", "p/q/c"]
    shell("consul kv delete p//q/c; roost kv delete --recursive p//")
    shell("roost kv delete --recursive p//q/c", code=64)
    shell("roost kv put p//r 1", code=64)
    shell("roost kv get p/r", code=1)
    assert shell("consul kv get -keys -recurse").split() == ["p/q/a/b", "p/q/c", "p/q/d/", "p/q/f"]
    rules = 'key_prefix "" { policy = "list" } key "p/q/c" { policy = "deny" }'
    shell(f"consul acl policy create -name=a -rules='{rules}'; consul acl token update -id=anonymous -policy-name=a")
    assert "no token was given" in shell("CONSUL_HTTP_TOKEN= consul kv export")


def test_files_may_be_pipes(shell):
    shell("roost kv put a/b @<(echo 1) --token-file <(echo $CONSUL_HTTP_TOKEN); consul snapshot save s; mkfifo f")
    assert re.search(r"\n KVS +1 +5B\n", shell("consul snapshot save /dev/stdout | consul snapshot inspect /dev/stdin"))
    shell("consul snapshot save f & roost snapshot verify f; wait $!; test -p f")
    shell("roost snapshot save f & consul snapshot restore f; wait $!; test -p f")
    shell("roost snapshot inspect <(cat s); roost snapshot restore <(cat s) --data-dir d")
    shell(f"roost import consul --dry-run <(cat {Path(__file__).parents[1]}/Recorded/consul/1.8.7.snap)")
    assert "nonesuch" in shell("consul validate -config-format=hcl <(echo 'nonesuch = 1')", code=1)
    assert shell("""consul services register <(echo '{"service": {"name": "a"}}')""") == "Registered service: a\n"
    shell("consul tls ca create; consul tls cert create -cli -ca <(cat consul-agent-ca.pem)")


def test_commands_have_what_consul_added_after_the_recorded_version(shell):
    assert "index=0 and key already exists" in shell("consul kv put -cas a/b/c 1; consul kv put -cas a/b/c 2", code=1)
    assert shell("consul kv get -keys -recurse -detailed").endswith("Session          -\n\n")
    assert re.search(r"true +3 +[1-9]\d* +-\n", shell("consul operator raft list-peers"))
    assert "\nOptimistic Failure Tolerance: 0\n" in shell("consul operator autopilot state")
    assert "without -cas" in shell("consul config delete -kind=service-defaults -name=a -modify-index=7", code=1)
    assert "spiffe://7.consul" in shell("consul tls ca create -cluster-id=7; openssl x509 -text <consul-agent-ca.pem")
    shell("consul snapshot save -append-filename=dc,version a.snap")
    own = json.loads(shell("consul snapshot inspect -kvdetails -format=json a-1.22.0-dc1.snap"))
    assert own["StatsKV"] == [{"Name": "a/b", "Sum": 6, "Count": 1}]
    recorded = Path(__file__).parents[1] / "Recorded/consul/1.8.7.snap"
    theirs = shell(f"consul snapshot inspect -format=json {recorded}")
    assert json.loads(theirs)["TotalSize"] == json.loads(theirs)["Meta"]["Size"] and '"Register"' in theirs
    assert shell(f"tar xf {recorded}; consul snapshot inspect -format=json state.bin") == theirs

    shell("consul acl role create -name=r -policy-id=builtin/global-read-only")
    blocks = " ".join(f'TemplatedPolicy "builtin/node" {{ Name = "{name}" }}' for name in "ab")
    token = json.loads(shell("consul acl token create -role-name=r -format=json "
                             f"-templated-policy-file=<(echo '{blocks}')"))
    chosen = f"-accessor-id={token['AccessorID']}"
    assert token["SecretID"] in shell("consul acl token list")
    expanded = shell(f"consul acl token read -expanded {chosen}")
    assert '\t\t\tnode "b" {' in expanded and "\t\t\tPolicy Name: builtin/global-read-only\n" in expanded
    token = json.loads(shell(f"consul acl token update {chosen} -policy-name=global-management -format=json "
                             "-replace-templated-policy=builtin/dns"))
    assert token["Roles"] and [one["TemplateName"] for one in token["TemplatedPolicies"]] == ["builtin/dns"]
    assert "builtin/node\n" in shell("consul acl templated-policy list")
    assert "-var name:" in shell("consul acl templated-policy read -name=builtin/node")
    assert 'node "c" {' in shell("consul acl templated-policy preview -name=builtin/node -var=name:c")


def test_completion_is_installed_once_and_works_in_bash(tmp_path):
    (tmp_path / "consul").symlink_to(binary_of("roost"))
    (tmp_path / ".bashrc").write_text("true")
    script = """consul -autocomplete-install; consul --autocomplete-install; . ~/.bashrc; cat ~/.bashrc
        COMP_LINE='consul kv ex' $(complete -p consul | cut -d' ' -f3 | tr -d "'") consul ex kv
        consul -autocomplete-uninstall; consul --autocomplete-uninstall; cat ~/.bashrc"""
    printed = subprocess.check_output(["bash", "-ec", script], text=True, timeout=60,
                                      env={"HOME": str(tmp_path), "PATH": f"{tmp_path}:{os.environ['PATH']}"})
    assert printed == f"true\ncomplete -C {tmp_path}/consul consul\nexport\ntrue\n"
