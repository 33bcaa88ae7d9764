"""What clients see at one moment. Rights are learnt by trying them as each client, never by reading a list or rule."""

import base64
from dataclasses import dataclass, field, replace
from typing import NamedTuple

from harness import jute
from harness.ways_back.site import PASSWORDS, Site

FOLDERS = ("app/a/", "app/b/", "etc/")
QUESTIONS = [{"Resource": "acl", "Access": "write"},
             *({"Resource": "key", "Segment": folder, "Access": access}
               for folder in FOLDERS for access in ("read", "write"))]
NO_VERSION = 1 << 30


class Key(NamedTuple):
    value: bytes
    flags: int
    holder: str | None
    created: int
    modified: int
    lock_index: int


class Znode(NamedTuple):
    value: bytes | None
    stat: jute.Stat
    #: Pairs of a client and what it may do.
    rights: frozenset[tuple[str, str]]


class Grant(NamedTuple):
    """Something that a client, token, policy, role or query has. Only a znode's path begins with a slash."""
    who: str
    right: str
    target: str = ""

    @property
    def is_of_znode(self) -> bool:
        return self.target.startswith("/")


@dataclass(frozen=True)
class Sight:
    index: int = 0
    keys: dict[str, Key] = field(default_factory=dict)
    znodes: dict[str, Znode] = field(default_factory=dict)
    #: The kind of each token, policy, role and query, by its ID.
    objects: dict[str, str] = field(default_factory=dict)
    #: What messages call each policy and role, by its ID.
    titles: dict[str, str] = field(default_factory=dict)
    access: frozenset[Grant] = frozenset()

    def grants(self) -> frozenset[Grant]:
        return self.access | {Grant(*right, path) for path, znode in self.znodes.items() for right in znode.rights}

    def moved(self, root: str, to: str) -> "Sight":
        """Only a subtree, at another path."""
        return Sight(self.index, znodes={join(to, path[len(root):]): znode for path, znode in self.znodes.items()
                                         if is_within(path, root)})


def join(parent: str, name: str) -> str:
    return "/" + "/".join(part for part in f"{parent}/{name}".split("/") if part)


def is_within(path: str, root: str) -> bool:
    return root in ("/", path) or path.startswith(root + "/")


def see_keys(site: Site, sight: Sight) -> Sight:
    status, rows = site.ask("GET", "kv/?recurse")
    assert status in (200, 404), rows
    return replace(sight, keys={
        row["Key"]: Key(base64.b64decode(row["Value"] or ""), row["Flags"], row.get("Session"), row["CreateIndex"],
                        row["ModifyIndex"], row["LockIndex"]) for row in (rows if status == 200 else [])})


def see_znodes(site: Site, sight: Sight) -> Sight:
    """A znode keeps the rights that it has in `sight`, unless it is new or its list was set."""
    found, level = {}, ["/"]
    while level:
        for path, reply in zip(level, site.batch("super", [("getData", jute.path_watch(p)) for p in level]),
                               strict=True):
            reader = jute.Reader(reply.body)
            found[path] = reader.buffer(), reader.stat()
        parents = [path for path in level if found[path][1].children]
        replies = site.batch("super", [("getChildren", jute.path_watch(path)) for path in parents])
        level = [join(path, name) for path, reply in zip(parents, replies, strict=True)
                 for name in names_in(reply) if (path, name) != ("/", "zookeeper")]
    rights = {path: old.rights for path, old in sight.znodes.items() if path in found
              and (old.stat.czxid, old.stat.aversion) == (found[path][1].czxid, found[path][1].aversion)}
    rights |= try_rights(site, [path for path in found if path not in rights])
    return replace(sight, znodes={path: Znode(*found[path], rights[path]) for path in found})


def names_in(reply: jute.Frame) -> list[str]:
    reader = jute.Reader(reply.body)
    return sorted(reader.vector(reader.ustring))


def try_rights(site: Site, paths: list[str]) -> dict[str, frozenset[tuple[str, str]]]:
    """The writes name a version that no znode has, so they fail after the check of rights."""
    trials = [(path, right, request) for path in paths for right, request in (
        ("read", ("getData", jute.path_watch(path))),
        ("write", ("setData", jute.set_body(path, b"", NO_VERSION))),
        ("admin", ("setACL", jute.ustring(path) + jute.vector(jute.OPEN) + jute.integer(NO_VERSION))))]
    rights = {path: set() for path in paths}
    for who in PASSWORDS if paths else ():
        for (path, right, _), reply in zip(trials, site.batch(who, [trial[2] for trial in trials]), strict=True):
            assert reply.err in (0, jute.ERR["badVersion"], jute.ERR["noAuth"]), (who, right, path, reply)
            if reply.err != jute.ERR["noAuth"]:
                rights[path].add((who, right))
    return {path: frozenset(held) for path, held in rights.items()}


def see_access(site: Site, sight: Sight, secrets: dict[str, str]) -> Sight:
    """`secrets` has every token that was ever made, by its accessor."""
    objects, titles, access = {}, {}, set()
    for accessor, secret in secrets.items():
        status, answers = site.ask("POST", "internal/acl/authorize", QUESTIONS, secret)
        assert status in (200, 403), answers
        if status == 200:
            objects[accessor] = "token"
            access |= {Grant(accessor, answer["Access"], answer.get("Segment") or answer["Resource"])
                       for answer in answers if answer["Allow"]}
    carried = {secrets[accessor]: accessor for accessor in objects}
    for kind, route in ("policy", "acl/policies"), ("role", "acl/roles"):
        for row in site.must("GET", route):
            objects[row["ID"]], titles[row["ID"]] = kind, f"{kind} {row['Name']}"
    access |= {Grant(name, f"be a {kind}") for name, kind in objects.items()}
    for query in site.must("GET", "query"):
        objects[query["ID"]] = "query"
        if query["Token"] in carried:
            access.add(Grant(query["ID"], "use the token", carried[query["Token"]]))
    return replace(sight, objects=objects, titles=titles, access=frozenset(access))
