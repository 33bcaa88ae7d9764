"""The real `consul` command line says the same to Roost as to Consul, at a server and at an agent.

    Tests/Live/run --long test_consul_cli.py

It needs the binary that Tools/develop/peers unpacks. The commands are in consul_cli_steps.py.
"""

import difflib
import os
import re
import signal
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
import requests

import consul_cli_steps as steps
from configured import PRODUCTS, OnLoopback, binary_of
from servers import http_get
from waiting import eventually

CONSUL = Path(binary_of("consul"))
pytestmark = [pytest.mark.long, pytest.mark.roost_only,
              pytest.mark.skipif(not CONSUL.exists(), reason="no consul command here")]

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
    (r"\d+\.\d+ ms", "N ms"),
    (r"[ \t]+", " "),
]


def normalized(text):
    for pattern, replacement in VARYING:
        text = re.sub(pattern, replacement, text)
    return text


def knows_leader(node):
    status, body = http_get(f"{node.http}/v1/status/leader")
    return status == 200 and b":" in body


def join_address(server):
    return f"127.0.0.1:{server.ports['serf_lan' if server.product == 'consul' else 'server']}"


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


def transcript(product, scene, role, directory):
    """Each step's exit code and output."""
    started = processes(product, scene, role, directory)
    (directory / "bin").mkdir()
    (directory / "bin/consul").symlink_to(CONSUL)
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
        return [f"exit {one.returncode}\n{normalized(one.stdout)}" for one in done]
    finally:
        for one in started:
            one.discard()


@pytest.mark.parametrize("scene, role", [(name, role) for name, one in steps.SCENES.items() for role in one.roles])
def test_commands_have_the_output_and_the_exit_code_that_they_have_with_consul(scene, role, tmp_path):
    scene = steps.SCENES[scene]
    with ThreadPoolExecutor() as pool:
        real, own = pool.map(lambda product: transcript(product, scene, role, tmp_path / product), PRODUCTS)
    differences = []
    for step, wanted, found in zip(scene.steps, real, own, strict=True):
        for pattern, replacement in steps.INTENDED:
            wanted, found = re.sub(pattern, replacement, wanted), re.sub(pattern, replacement, found)
        if wanted != found:
            lines = difflib.unified_diff(wanted.splitlines(), found.splitlines(), "consul", "roost", n=1, lineterm="")
            differences.append("\n".join([f"$ {step}", *list(lines)[2:]]))
    assert not differences, f"{len(differences)} of {len(scene.steps)} differ:\n" + "\n\n".join(differences)


def test_consul_monitor_prints_the_log(consul, tmp_path):
    """Not compared: the monitor of this build of Consul ends at its first line."""
    output = tmp_path / "output"
    with output.open("w") as file, subprocess.Popen(
            [CONSUL, "monitor", f"-http-addr={consul.http}", "-log-level=debug"], stdout=file) as monitor:
        def has_printed_twice():
            requests.put(f"{consul.http}/v1/event/fire/_rexec", timeout=20)
            return output.read_text().count("[DEBUG] roost: ignored an event of consul exec") > 1
        try:
            eventually(has_printed_twice, pause=0.1)
        finally:
            monitor.kill()


def test_consul_debug_captures_the_log_and_the_metrics(consul, tmp_path):
    """The log is not compared, for the same reason."""
    with subprocess.Popen([CONSUL, "debug", f"-http-addr={consul.http}", "-duration=10s", "-interval=5s",
                           "-archive=false", f"-output={tmp_path}/all"]) as debug:
        eventually(lambda: requests.put(f"{consul.http}/v1/event/fire/_rexec", timeout=20) and debug.poll() is not None,
                   120, pause=0.2)
    assert debug.returncode == 0
    assert {path.stem for path in tmp_path.glob("all/*.json")} == {"agent", "cluster", "host", "index"}
    assert any("ignored an event of consul exec" in path.read_text() for path in tmp_path.glob("all/*/consul.log"))
    assert any("consul.raft" in path.read_text() for path in tmp_path.glob("all/*/metrics.json"))
