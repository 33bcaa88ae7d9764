"""Subtrees of znodes for the tests of `roost znode`: on a server, and in an export."""

import os
import re
import subprocess

from harness.commands import environment
from harness.configured import binary_of
from harness.servers import Server
from kazoo.client import KazooClient
from kazoo.security import ACL, make_acl, make_digest_acl

BOB = {"ROOST_ZNODE_AUTH": "bob:secret"}
OPEN, READABLE = [make_acl("world", "anyone", all=True)], [make_acl("world", "anyone", read=True)]
BOBS = [make_digest_acl("bob", "secret", all=True)]


def state(kazoo: KazooClient, root: str) -> dict[str, tuple[bytes | None, list[ACL]]]:
    """The data and the access list of each znode, by the rest of its path."""
    found, pending = {}, [""] if kazoo.exists(root) else []
    for rest in pending:
        found[rest] = kazoo.get(root + rest)[0], kazoo.get_acls(root + rest)[0]
        pending += [f"{rest}/{child}" for child in kazoo.get_children(root + rest)]
    return found


def tree(path: str, *children: dict, data: str = "", **fields: object) -> dict:
    everybody = {"id": "anyone", "scheme": "world", "permissions": ["create", "delete", "read", "write", "admin"]}
    return {"h": {"acl": [everybody], "path": path, "data": data, **fields}, "t": children}


def undo(server: Server, done: subprocess.CompletedProcess, **variables: str) -> None:
    """Runs the command that was printed."""
    (line,) = re.findall(r"to undo this, run: (roost undo .*)", done.stderr.decode())
    variables["PATH"] = f"{os.path.dirname(binary_of('roost'))}:{os.environ['PATH']}"
    subprocess.run(["sh", "-c", line if "--yes" in line else f"{line} --yes"], env=environment(server, variables),
                   check=True, timeout=300)
