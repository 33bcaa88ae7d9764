"""What a seed has done so far, and what its clients remember."""

import contextlib
import itertools
import random
import time
import uuid
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import NamedTuple

from harness.ways_back.sight import Grant, Sight, see_access, see_keys, see_znodes
from harness.ways_back.site import Site


class Decision(NamedTuple):
    """The last thing that a user has decided about a grant."""
    turn: int
    is_revoked: bool


Decisions = dict[Grant, Decision]


class Holder(NamedTuple):
    """A client that has taken a lock, and has not given it up."""
    lock: str
    #: Its Consul session, or its znode.
    proof: str
    #: The directory of the cluster that granted the lock.
    cluster: Path


class Change(NamedTuple):
    """One entry that changed keys or znodes."""
    before: Sight
    after: Sight


@dataclass
class Cluster:
    site: Site
    sight: Sight = field(default_factory=Sight)
    #: The earlier sights since the cluster began, and the changes since it was last restored.
    moments: list[Sight] = field(default_factory=list)
    changes: list[Change] = field(default_factory=list)
    #: The index of its last restore while it ran.
    restored: int = 0
    decisions: Decisions = field(default_factory=dict)
    holders: list[Holder] = field(default_factory=list)


class Saved(NamedTuple):
    """A snapshot."""
    file: Path
    origin: Cluster
    sight: Sight
    decisions: Decisions


@dataclass
class Original:
    """What was exported, or is to be copied."""
    sight: Sight
    root: str = ""
    #: The last sequence number that each znode had given out.
    numbers: dict[str, int] = field(default_factory=dict)
    #: The znodes that have a quota.
    limited: list[str] = field(default_factory=list)
    file: Path | None = None


class World:
    def __init__(self, seed: int, directory: Path) -> None:
        self.random, self.directory = random.Random(seed), directory
        self.began = time.monotonic()
        self.story: list[str] = []
        self.turns = itertools.count(1)
        self.secrets: dict[str, str] = {}
        #: The IDs of tokens, policies, roles and queries, in the order of their creation.
        self.made: list[str] = []
        self.snapshots: list[Saved] = []
        #: All sets of rights that each znode has had, in any cluster.
        self.rights_seen: dict[str, set[frozenset]] = defaultdict(set)
        #: In half of the seeds, each two lists have a narrower one.
        self.has_ordered_lists = self.chance(0.5)

    def chance(self, share: float) -> bool:
        return self.random.random() < share

    def value(self) -> bytes:
        """No value is written twice, so each tells where it comes from."""
        return b"v%d" % next(self.turns)

    def uuid(self) -> str:
        return str(uuid.UUID(int=self.random.getrandbits(128), version=4))

    def path(self, name: str) -> Path:
        return self.directory / f"{next(self.turns)}-{name}"

    def tell(self, cluster: Cluster, text: str) -> None:
        self.story.append(f"{cluster.site.directory.name} after {cluster.sight.index}: {text}")

    def look(self, cluster: Cluster, part: str = "all") -> Sight:
        """Looks again at the keys, the znodes, the access, or all."""
        site, sight = cluster.site, Sight() if part == "all" else cluster.sight
        if part in ("keys", "all"):
            sight = see_keys(site, sight)
        if part in ("znodes", "all"):
            sight = see_znodes(site, sight)
            for path, znode in sight.znodes.items():
                self.rights_seen[path].add(znode.rights)
        if part in ("access", "all"):
            sight = see_access(site, sight, self.secrets)
        cluster.sight = replace(sight, index=site.index())
        cluster.moments.append(cluster.sight)
        return cluster.sight

    @contextlib.contextmanager
    def step(self, cluster: Cluster, part: str) -> Iterator[None]:
        """What happens inside is a user's will. A grant that it ends is revoked, unless the whole znode goes."""
        before = cluster.sight
        yield
        index = cluster.site.index()
        after = self.look(cluster, part)
        if index == before.index + 1 and (before.keys, before.znodes) != (after.keys, after.znodes):
            cluster.changes.append(Change(before, replace(after, index=index)))
        if part == "keys":
            return
        turn, held = next(self.turns), after.grants()
        for grant in before.grants() | held:
            if grant.is_of_znode == (part == "znodes") and (not grant.is_of_znode or grant.target in after.znodes):
                cluster.decisions[grant] = Decision(turn, grant not in held)
