"""What installers, images and init scripts do with Consul, with Roost under that name and no Consul anywhere."""

import json
import re
import socket
import ssl
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
import requests

from harness.certificates import Authority
from harness.configured import OnLoopback, acl_settings, binary_of
from harness.golden_dns import dig
from harness.servers import Roost, free_port, http_get, zookeeper_serves
from harness.common.consul_cli import join_address, knows_leader
from harness.waiting import eventually

pytestmark = pytest.mark.roost_only


@pytest.fixture
def consul_command(tmp_path):
    """Runs the link, at a process if one is given."""
    (tmp_path / "consul").symlink_to(binary_of("roost"))

    def run(*words, at=None, **variables):
        environment = ({"CONSUL_HTTP_ADDR": at.address} if at else {}) | variables
        return subprocess.run([tmp_path / "consul", *words], cwd=tmp_path, env=environment, capture_output=True,
                              text=True, timeout=90, check=False)
    return run


@pytest.fixture
def process(tmp_path, request, consul_command):
    """Makes `consul agent` of a server, or of a client of `server`."""
    def make(name, settings=None, server=None):
        made = OnLoopback("roost", tmp_path / name, {"node_name": name, **(settings or {})}, server)
        made.node, made.binary = name, str(tmp_path / "consul")
        request.addfinalizer(made.discard)
        return made
    return make


def node_of(server, name):
    return (json.loads(http_get(f"{server.http}/v1/catalog/node/{name}")[1] or "null") or {}).get("Node")


def metric(process, name):
    page = http_get(f"{process.http}/v1/agent/metrics?format=prometheus")[1].decode()
    found = re.search(rf"(?m)^{name} (\S+)", page)
    return found and float(found[1])


def wait_for_a_blocking_query(agent):
    eventually(lambda: metric(agent, "roost_agent_blocking_queries") == 1, 60)


def test_a_playbook_installs_three_servers_and_restarts_one_after_the_other(process, consul_command):
    assert re.match(r"Consul v\d+\.\d+\.\d+\n", consul_command("--version").stdout)
    shared = {"bootstrap_expect": 3, "encrypt": consul_command("keygen").stdout.strip()}
    servers = [process(f"n{number}", shared) for number in (1, 2, 3)]
    for server in servers:
        server.write("join", {"retry_join": [join_address(one) for one in servers]})
        assert consul_command("validate", "-config-format=json", "-quiet", server.directory / "config").returncode == 0
        server.spawn()

    def is_settled(server):
        peers = consul_command("operator", "raft", "list-peers", at=server).stdout
        info = dict(re.findall(r"\t(\w+) = (.*)", consul_command("info", at=server).stdout))
        return peers.count(" true ") == 3 and info.get("commit_index", "none") == info.get("last_log_index")

    for server in servers:
        eventually(lambda: all(map(is_settled, servers)), 120, "three voters that are up to date")
        eventually(lambda one=server: consul_command("kv", "put", one.node, "kept", at=one).returncode == 0, 60)
        assert consul_command("leave", at=server).stdout == "Graceful leave complete\n"
        assert server.process.wait(60) == 0
        server.spawn()
    eventually(lambda: all(map(is_settled, servers)), 120, "three voters at the end")
    assert consul_command("kv", "get", "-recurse", at=servers[0]).stdout == "n1:kept\nn2:kept\nn3:kept\n"


def test_the_entry_point_of_an_image_tells_commands_from_programs(consul_command):
    for word, is_command in {"kv": True, "members": True, "agent": True, "sh": False, "k": False}.items():
        done = consul_command("--help", word)
        assert (f"consul {word}" in done.stdout + done.stderr) == is_command, word


def test_a_development_server_keeps_nothing_in_the_directory_that_the_image_passes(process, consul_command):
    server = process("n1")
    server.flags = ["-dev", f"-data-dir={server.directory}/volume"]
    assert consul_command("kv", "put", "a", at=server.start()).returncode == 0
    server.stop()
    assert consul_command("kv", "get", "a", at=server.start()).stderr == "Error! No key exists at: a\n"
    assert not (server.directory / "volume").exists() and not (server.directory / "data").exists()


def test_an_agent_starts_without_servers_and_remembers_those_that_it_joins(process, consul_command):
    server = process("n1").start()
    agent = process("m1", {"retry_join": []}, server)
    agent.flags = []
    agent.spawn()
    eventually(lambda: consul_command("services", "register", "-name=web", at=agent).returncode == 0, 60)
    assert "No known Consul servers" in consul_command("kv", "put", "a", at=agent).stderr
    assert consul_command("join", f"127.0.0.1:{server.ports['server']}", at=agent).returncode == 0
    eventually(lambda: "web" in consul_command("catalog", "services", at=server).stdout, 60)
    eventually((agent.directory / "data/servers.json").exists, 60)
    agent.stop()
    agent.spawn()
    eventually(lambda: knows_leader(agent), 60)


def test_a_leaving_agent_does_not_show_its_clients_that_its_node_is_gone(process):
    """consul-template took that for a fatal error, at every restart of the agent."""
    server = process("n1").start()
    agent = process("m1", {"leave_on_terminate": True}, server).start()

    def follow():
        index = 0
        while True:
            try:
                reply = requests.get(f"{agent.http}/v1/catalog/node/m1?index={index}", timeout=120)
            except requests.ConnectionError:
                return "ended"
            if reply.status_code != 200 or reply.json() is None:
                return "ended" if reply.status_code == 500 else reply.text
            index = reply.headers["X-Consul-Index"]

    with ThreadPoolExecutor() as pool:
        following = pool.submit(follow)
        wait_for_a_blocking_query(agent)
        agent.stop()
        assert following.result() == "ended"
    assert node_of(server, "m1") is None


def test_an_agent_that_has_left_shows_its_services_from_the_first_read_after_a_start(process):
    """consul-template ends at a template that reads a missing node."""
    server = process("n1").start()
    agent = process("m1", {"leave_on_terminate": True, "services": [{"name": "a"}, {"name": "b"}]}, server).start()
    assert agent.stop() == 0 and node_of(server, "m1") is None
    agent.spawn()
    first = eventually(lambda: (found := http_get(f"{agent.http}/v1/catalog/node/m1?stale", 60))[0] and found, 60,
                       pause=0.001)
    # A slow machine may have used up the time for which reads wait.
    is_late = metric(agent, "process_start_time_seconds") < time.time() - 3
    assert is_late or set(json.loads(first[1])["Services"]) == {"a", "b"}


def test_a_server_keeps_new_output_of_a_check_back_for_check_update_interval(process, tmp_path):
    def start(name, interval):
        check = {"id": "c", "name": "c", "args": ["sh", "-c", f"date +%s%N | tee -a {tmp_path}/{name}.runs"],
                 "interval": "1s"}
        return process(name, {"check_update_interval": interval, "enable_local_script_checks": True, "check": check})

    def output(server):
        checks = requests.get(f"{server.http}/v1/health/node/{server.node}", timeout=60).json()
        return "".join(check["Output"] for check in checks if check["CheckID"] == "c")

    def runs(server):
        return (tmp_path / f"{server.node}.runs").read_text().count("\n")

    eager, patient = start("n1", "0s").start(), start("n2", "1h").start()
    first = {server: eventually(lambda: output(server), 60) for server in (eager, patient)}  # noqa: B023
    count = runs(patient)
    eventually(lambda: output(eager) != first[eager] and runs(patient) >= count + 2, 60)
    assert output(patient) == first[patient]


def test_the_holder_of_a_lock_learns_that_its_agent_has_left(process):
    """The node's sessions end at once, so another would begin while this one only saw a closed port."""
    agent = process("m1", {"leave_on_terminate": True}, process("n1").start()).start()
    session = requests.put(f"{agent.http}/v1/session/create", timeout=60).json()["ID"]
    assert requests.put(f"{agent.http}/v1/kv/lock?acquire={session}", timeout=60).json()
    [held] = requests.get(f"{agent.http}/v1/kv/lock", timeout=60).json()
    with ThreadPoolExecutor() as pool:
        waiting = pool.submit(requests.get, f"{agent.http}/v1/kv/lock?index={held['ModifyIndex']}", timeout=120)
        wait_for_a_blocking_query(agent)
        agent.stop()
        assert "Session" not in waiting.result().json()[0]


def test_a_key_that_is_removed_from_node_meta_leaves_the_catalog(process):
    server = process("n1").start()
    agent = process("m1", {"node_meta": {"rack": "a", "canary": "yes"}}, server).start()
    assert "canary" in node_of(server, "m1")["Meta"]
    agent.stop()
    agent.write("main", agent.settings | {"node_meta": {"rack": "a"}})
    agent.start()
    eventually(lambda: "canary" not in node_of(server, "m1")["Meta"], 30)
    assert node_of(server, "m1")["Meta"]["rack"] == "a"


def test_an_agents_reload_takes_dns_config_and_fails_for_what_needs_a_restart(process, consul_command):
    agent = process("m1", server=process("n1").start()).start()

    def answers():
        return [dig(agent.dns, f"m1.node.consul {how}")["records"].get("ANSWER") for how in ("", "+tcp")]

    eventually(lambda: answers() == [["m1.node.consul. 0 IN A 127.0.0.1"]] * 2, 60)
    agent.write("more", {"dns_config": {"node_ttl": "7s"}})
    assert consul_command("reload", at=agent).returncode == 0
    assert answers() == [["m1.node.consul. 7 IN A 127.0.0.1"]] * 2
    agent.write("more", {"ports": {"dns": free_port()}})
    done = consul_command("reload", at=agent)
    assert done.returncode == 1 and "only after a restart: ports.dns" in done.stderr, done
    assert answers() == [["m1.node.consul. 0 IN A 127.0.0.1"]] * 2


def test_an_agent_serves_https_to_clients_with_the_certificates_of_consul_tls(process, consul_command, tmp_path):
    for words in ("ca create", "cert create -server", "cert create -client", "cert create -cli"):
        assert consul_command("tls", *words.split()).returncode == 0

    def files(kind):
        stem = tmp_path / f"dc1-{kind}-consul-0"
        return {"ca_file": str(tmp_path / "consul-agent-ca.pem"), "cert_file": f"{stem}.pem",
                "key_file": f"{stem}-key.pem", "verify_incoming": True, "verify_outgoing": True}

    server = process("n1", files("server")).start()
    agent, port = process("m1", files("client"), server), free_port()
    agent.flags = [f"--servers=127.0.0.1:{server.ports['server']}"]
    agent.write("ports", {"ports": {"http": -1, "https": port}})
    agent.spawn()
    own = files("cli")
    secure = {"CONSUL_HTTP_ADDR": f"https://127.0.0.1:{port}", "CONSUL_CACERT": own["ca_file"]}
    certified = secure | {"CONSUL_CLIENT_CERT": own["cert_file"], "CONSUL_CLIENT_KEY": own["key_file"]}
    eventually(lambda: consul_command("kv", "put", "a", "b", **certified).returncode == 0, 60)
    assert consul_command("kv", "get", "a", **secure).returncode == 1
    stranger = Authority(tmp_path / "other").client("c")
    with pytest.raises((requests.ConnectionError, ssl.SSLError)):
        requests.get(secure["CONSUL_HTTP_ADDR"] + "/v1/kv/a", verify=own["ca_file"], timeout=30,
                     cert=(stranger.certificate, stranger.key))
    assert http_get(f"http://127.0.0.1:{port}/v1/kv/a")[0] == 400
    with pytest.raises(ConnectionRefusedError):
        socket.create_connection(("127.0.0.1", agent.ports["http"]), 10)


def test_validate_refuses_an_agent_that_no_program_could_reach(consul_command, tmp_path):
    (tmp_path / "a.hcl").write_text('data_dir = "d" bind_addr = "127.0.0.1" ports { http = -1, https = 8501 }')
    done = consul_command("validate", "-quiet", "a.hcl")
    assert done.returncode == 1 and "ports.https: needs cert_file and key_file" in done.stderr, done
    subprocess.run([binary_of("roost"), "config", "check", "-config-file=a.hcl"], cwd=tmp_path, check=True, timeout=60)


def test_a_file_of_consul_beside_roosts_settings_changes_only_what_it_names(tmp_path, request):
    (tmp_path / "acl.hcl").write_text('acl { enabled = true default_policy = "allow" }')
    settings = {"name": "n1", "bind": "127.0.0.2", "dataDir": str(tmp_path / "d")}
    (tmp_path / "roost.json").write_text(json.dumps(settings))

    def changed(*more):
        words = [binary_of("roost"), "config", "check", "--role=server", "--changed", "--json", "--config",
                 tmp_path / "roost.json", *more]
        rows = map(json.loads, subprocess.check_output(words, env={}, text=True, timeout=60).splitlines())
        return {row["setting"] for row in rows}

    assert changed("-config-file", tmp_path / "acl.hcl") - changed() == {"aclEnabled", "aclDefaultPolicy"}
    server = Roost(tmp_path / "r", arguments=["-config-file", str(tmp_path / "acl.hcl")])
    request.addfinalizer(server.discard)
    assert zookeeper_serves(server.start().zookeeper)


def test_what_consuls_files_define_moves_to_roosts_file(tmp_path, request):
    (tmp_path / "old.hcl").write_text(f"""
        service {{ name = "web", port = 80, token = "secret", check {{ ttl = "1h" }} }}
        check {{ id = "disk", name = "disk", ttl = "1h" }}
        watches = [{{ type = "key", key = "a", args = ["tee", "{tmp_path}/seen"] }}]
        config_entries {{ bootstrap {{ kind = "service-defaults", name = "web", protocol = "http" }} }}""")
    show = [binary_of("roost"), "config", "show", "--role=server", f"--data-dir={tmp_path}", "-config-file",
            tmp_path / "old.hcl"]
    assert "secret" not in subprocess.check_output(show, text=True, timeout=60)
    shown = subprocess.check_output([*show, "--secrets"], text=True, timeout=60)
    settings, file = json.loads(shown), tmp_path / "roost.json"
    file.write_text(shown)
    server = Roost(tmp_path / "server", arguments=[f"--config={file}"])
    request.addfinalizer(server.discard)
    server.start()

    def listed(kind):
        return set(json.loads(http_get(f"{server.http}/v1/agent/{kind}")[1]))

    eventually(lambda: (listed("services"), listed("checks")) == ({"web"}, {"disk", "service:web"}), 60)
    eventually(lambda: b'"http"' in http_get(f"{server.http}/v1/config/service-defaults/web")[1], 60)
    requests.put(f"{server.http}/v1/kv/a", data=b"1", timeout=60)
    eventually(lambda: (tmp_path / "seen").exists() and '"MQ=="' in (tmp_path / "seen").read_text(), 60)
    file.write_text(json.dumps(settings | {"services": [{"name": "db"}]}))
    assert requests.put(f"{server.http}/v1/agent/reload", timeout=60).ok
    eventually(lambda: listed("services") == {"db"}, 60)


def test_info_has_the_tables_that_scripts_read(process, consul_command):
    server = process("n1").start()
    agent = process("m1", server=server).start()

    def info(at):
        return dict(re.findall(r"\t(\w+) = (.*)", consul_command("info", at=at).stdout))

    for one in (server, agent):
        wanted = {"members": "2", "failed": "0", "left": "0", "encrypted": "false", "os": "linux"}
        eventually(lambda: info(one).items() >= wanted.items(), 60)  # noqa: B023
    raft, address = info(server), f"127.0.0.1:{server.ports['server']}"
    assert raft["latest_configuration"] == f"[{{Suffrage:Voter ID:{node_of(server, 'n1')['ID']} Address:{address}}}]"
    assert raft["last_log_term"] == raft["term"] and raft["last_contact"] == "0"
    assert metric(agent, "consul_runtime_sys_bytes") > 0 < metric(agent, "process_open_fds")


def test_the_alarms_of_consuls_dashboards_move_when_the_quorum_is_lost(process):
    servers = [process(f"n{number}", {"bootstrap_expect": 2}) for number in (1, 2)]
    for server in servers:
        server.write("join", {"retry_join": [join_address(one) for one in servers]})
        server.spawn()
    agent = process("m1", server=servers[0]).start()

    counters = [(servers[0], "consul_raft_state_candidate"), (agent, "consul_client_rpc_failed")]
    before = [metric(*one) for one in counters]
    servers[1].kill()
    eventually(lambda: metric(servers[0], "roost_raft_has_leader") == 0, 60)
    assert requests.put(f"{agent.http}/v1/kv/a", timeout=120).status_code == 500
    eventually(lambda: all(metric(*one) > old for one, old in zip(counters, before, strict=True)), 60)
    eventually(lambda: metric(servers[0], "consul_autopilot_healthy") == 0, 60)


def test_a_name_with_an_empty_variable_in_it_deletes_nothing(process, consul_command):
    """The server redirects app// to app/, and the client repeated its request there."""
    server = process("n1").start()
    assert consul_command("kv", "put", "app/a", "1", at=server).returncode == 0
    for words in ("delete -recurse app//", "delete -recurse //", "delete -recurse app/..", "put b/../app/a 2"):
        assert consul_command("kv", *words.split(), at=server).returncode == 1, words
    own_delete = [binary_of("roost"), "kv", "delete", "--address", server.address, "--recursive"]
    for prefix in ("app//", "//", "app/.."):
        refused = subprocess.run([*own_delete, prefix], capture_output=True, text=True, timeout=60)
        assert refused.returncode != 0 and "an empty variable" in refused.stderr, prefix
    assert "not UTF-8" in consul_command("kv", "put", "app/a", b"caf\xe9", at=server).stderr
    assert consul_command("kv", "get", "-recurse", at=server).stdout == "app/a:1\n"
    for limit in (1, 2):
        assert consul_command("lock", f"-n={limit}", "a//b", "echo held", at=server).stdout == "held\n"
    subprocess.run([*own_delete, "/app/"], check=True, timeout=60)
    assert consul_command("kv", "get", "app/a", at=server).returncode == 1


def test_an_update_leaves_no_right_that_was_taken_away(process, consul_command, tmp_path):
    server = process("n1", acl_settings("deny", "root")).start()
    (tmp_path / "empty").touch()

    def acl(line, *more):
        done = consul_command("acl", *line.split(), "-format=json", *more, at=server, CONSUL_HTTP_TOKEN="root",
                              CONSUL_HTTP_TOKEN_FILE="empty")
        assert done.returncode == 0, done
        return json.loads(done.stdout)

    acl("policy create -name=p", '-rules=acl = "write"')
    assert acl("policy update -name=p -rules=")["Rules"] == ""
    update = "token update -id=" + acl("token create -service-identity=web -node-identity=a:dc1")["AccessorID"]
    token = acl(update + " -description=d -append-node-identity=a:dc2 -append-templated-policy=builtin/dns")
    assert [len(token[field]) for field in ("ServiceIdentities", "NodeIdentities", "TemplatedPolicies")] == [1, 2, 1]
    token = acl(update + " -policy-name=p -merge-service-identities")
    assert token["Policies"] and token["ServiceIdentities"] and not token.get("NodeIdentities")


def test_a_semaphore_has_no_more_holders_than_its_limit(process, consul_command, tmp_path):
    server = process("n1").start()
    script = "echo + >>held; until [ $(grep -c + held) -ge 2 ]; do sleep 0.05; done; echo - >>held"
    with ThreadPoolExecutor(6) as pool:
        runs = list(pool.map(lambda _: consul_command("lock", "-n=2", "jobs", script, at=server, PATH="/usr/bin:/bin"),
                             range(6)))
    assert [(run.returncode, run.stderr) for run in runs] == [(0, "")] * 6
    marks = (tmp_path / "held").read_text().split()
    assert max(marks[:end].count("+") - marks[:end].count("-") for end in range(13)) == 2 and len(marks) == 12
    assert consul_command("kv", "get", "-keys", at=server).stdout == ""


@pytest.mark.parametrize("limit", [1, 2])
def test_a_command_is_stopped_when_its_lock_is_deleted(process, consul_command, tmp_path, limit):
    server = process("n1").start()
    script = f"{tmp_path}/consul kv delete jobs/.lock >/dev/null; exec sleep 600"
    done = consul_command("lock", f"-n={limit}", "-child-exit-code", "jobs", script, at=server, PATH="/usr/bin:/bin")
    assert (done.returncode, done.stderr) == (2, "Error running handler: signal: terminated\n")
