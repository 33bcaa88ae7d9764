"""Older servers that run beside this version, and nodes that change between them and it.

ROOST_OLD_BIN has their paths, with colons between them and the oldest first. Tools/test takes them from
the releases, and Tools/develop/upgrade-test builds one from an older commit. Of releases before the
window, only recorded data is tested.
"""

import functools
import json
import os
import re
import subprocess
import tempfile
from pathlib import Path

import pytest

from harness.cluster import Node, members, roost
from harness.load import consul_connection, put
from harness.servers import http_get
from harness.common.rolling import caught_up
from harness.waiting import eventually

NEWEST_LEVEL = 15
SEALED_SINCE = (0, 25)


def without_own_variables(environment):
    """The variables of the test run, such as ROOST_BIN, are no settings."""
    return {name: value for name, value in environment.items() if not name.startswith("ROOST_")}


class Release:
    def __init__(self, binary):
        self.binary = binary
        self.name = Path(binary).name

    def node(self, *arguments):
        """A `kind` of node that begins with this release."""
        return Versioned(*arguments, release=self)

    @functools.cached_property
    def version(self):
        return tuple(map(int, re.search(r"(\d+)\.(\d+)\.(\d+)", self.run("--version")).groups()))

    def run(self, *words):
        return subprocess.run([self.binary, *map(str, words)], env=without_own_variables(os.environ),
                              stdout=subprocess.PIPE, text=True, timeout=60, check=True).stdout

    @functools.cached_property
    def level(self):
        """The newest cluster level that it applies."""
        with tempfile.TemporaryDirectory() as directory:
            node = self.node(directory, "n1", [])
            try:
                return members(node.start())["n1"]["LevelMax"]
            finally:
                node.discard()

    def require_lower_level(self):
        if self.level >= NEWEST_LEVEL:
            pytest.skip(f"{self.name} applies level {NEWEST_LEVEL} too")


# Not for the servers of other tests, which would warn of it.
RELEASES = [Release(path) for path in os.environ.pop("ROOST_OLD_BIN", "").split(":") if path]
NEWEST = RELEASES[-1:]


def without_seals():
    """The newest release whose state has no seals, if there is one."""
    return [release for release in RELEASES if release.version < SEALED_SINCE][-1:]


def cases(*values, usual=NEWEST, name=None):
    """Parameters: each release with these values. Only those of the usual releases run without --long."""
    return [pytest.param(release, *values, id="-".join(filter(None, [release.name, name])),
                         marks=() if release in usual else pytest.mark.long)
            for release in RELEASES]


def each_release(usual=NEWEST):
    return pytest.mark.parametrize("release", cases(usual=usual))


class Versioned(Node):
    """Runs its `release`; this version while that is None."""

    newer = ()  # arguments for this version alone

    def __init__(self, *arguments, release=None):
        super().__init__(*arguments)
        self.release = release
        self.environment = without_own_variables(self.environment)

    @property
    def binary(self):
        return self.release.binary if self.release else super().binary

    def command(self):
        return [*super().command(), *(() if self.release else self.newer)]


class Held(Versioned):
    """With this version it waits for an operator to raise the level."""

    newer = ("--hold-level=true",)


def tool(server, *words, code=0):
    beside = Path(server.binary).with_name("roost-log")
    done = subprocess.run([beside, *map(str, words)], capture_output=True, text=True, timeout=120, check=False)
    assert done.returncode == code, (done.returncode, done.stdout[-2000:], done.stderr[-2000:])
    return done.stdout


def downgrade(node, release):
    """Of a stopped node, whose next start is with that release."""
    node.release = None
    if release.version < SEALED_SINCE:
        tool(node, "downgrade", "--data-dir", node.data, "--to", ".".join(map(str, release.version)))
    node.release = release


def exchange(cluster, node, release=None):
    """Starts the node with another binary: this version's unless told."""
    node.departing = True
    assert node.stop() == 0, node.log()[-2000:]
    node.release = None
    if release:
        downgrade(node, release)
    node.start()
    node.departing = False
    eventually(lambda: caught_up(cluster, node), 30, f"{node.name} has caught up")


def metric(node, name):
    """None where the node does not answer, or its version does not have it."""
    status, body = http_get(f"{node.http}/v1/agent/metrics?format=prometheus", 5)
    found = status == 200 and re.search(rf"^{name} (\S+)$".encode(), body, re.MULTILINE)
    return int(float(found[1])) if found else None


def level(node):
    """None while the node does not answer."""
    return metric(node, "roost_cluster_level") or None


def levels(cluster):
    return {level(node) for node in cluster.alive()}


def wait_for_level(cluster, number):
    eventually(lambda: levels(cluster) == {number}, 20, f"every node is at level {number}")


def wait_until_all_can_rise(cluster):
    eventually(lambda: {m["LevelMax"] for m in members(cluster.leader()).values()} == {NEWEST_LEVEL},
               10, "all can apply the newest level")


def cluster_id(node):
    """Empty while the node knows none, or does not answer."""
    code, text = roost(node, "members", "--json")
    return json.loads(text)["ClusterID"] if code == 0 else ""


def wait_until_risen(cluster):
    wait_for_level(cluster, NEWEST_LEVEL)

    def is_shared():
        found = {cluster_id(node) for node in cluster.alive()}
        return len(found) == 1 and "" not in found
    eventually(is_shared, 20, "every node has the cluster's ID")


def compare_states(cluster):
    """At an index that no node has reached yet; an entry brings them there."""
    leader = cluster.leader()
    since = metric(leader, "roost_raft_applied_index")
    assert put(consul_connection(leader.http), "compared", b"%d" % since) == (200, b"true")

    def are_equal():
        found = members(leader).values()
        return len(found) == len(cluster.alive()) and all(m["Data"] == "good" and m["EqualAt"] > since for m in found)
    eventually(are_equal, 30, "all states were compared and are equal")
