"""The judgements. They compare sights, and know nothing of how a way does its work."""

import itertools
import re
import time
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import NamedTuple

from harness.ways_back import life
from harness.ways_back.sight import Grant, Sight, is_within
from harness.ways_back.world import Cluster, Decisions, World

SECRETS, REVOCATIONS, LOCKS, FENCES, NUMBERS, WHOLENESS, REFUSALS = JUDGEMENTS = (
    "closed values", "revocations", "locks", "fences", "sequence numbers", "nothing left out", "refusals")
#: LuaJIT prints 14 digits of a number.
INDEX_MAX = 10 ** 14 - 1
#: How long a holder may work on without its cluster. Only on an overloaded machine does a seed take so long.
HOLDER_SECONDS = 60


class Finding(NamedTuple):
    judgement: str
    text: str


@dataclass
class Consent:
    """What the operator has explicitly asked for. Nothing else excuses a way."""
    revives: bool = False
    drops_quotas: bool = False
    #: The znodes that may show their values to more clients, and those that may get revoked rights back.
    exposed: set[str] = field(default_factory=set)
    widened: set[str] = field(default_factory=set)


@dataclass
class Wish:
    """What a way was asked to bring back."""
    source: Sight
    #: What is to be as in the source, or to go if the source lacks it.
    keys: set[str] = field(default_factory=set)
    znodes: set[str] = field(default_factory=set)
    objects: set[str] = field(default_factory=set)
    #: The decisions that the way can know, and the latest state that it can know.
    decisions: Decisions = field(default_factory=dict)
    latest: Sight = field(default_factory=Sight)
    #: The running cluster's state that is changed; empty for a new cluster.
    replaced: Sight = field(default_factory=Sight)
    #: Whether the way is there to take back a `setAcl` too, so that it need only say who gains.
    takes_back_lists: bool = False
    #: For a copy, the highest sequence number that each znode or its original has given out.
    numbers: dict[str, int] | None = None
    #: For a copy, the znodes whose original has a quota.
    limited: list[str] = field(default_factory=list)

    @property
    def is_whole(self) -> bool:
        """Each state has the policy of management, and only a restore of everything brings policies back."""
        return bool(self.objects)


def names(said: str, name: str) -> bool:
    return re.search(rf"(?<![\w/.-]){re.escape(name)}(?![\w/-])", said) is not None


def judge_values(wish: Wish, after: Sight, consent: Consent) -> Iterator[Finding]:
    for path, znode in after.znodes.items():
        if not znode.value or path in consent.exposed:
            continue
        stored = [sight.znodes[path] for sight in (wish.source, wish.replaced)
                  if path in sight.znodes and sight.znodes[path].value == znode.value]
        strangers = [who for who, right in sorted(znode.rights)
                     if right == "read" and not any((who, right) in old.rights for old in stored)]
        if strangers:
            yield Finding(SECRETS, f"{strangers} read {znode.value} in {path}, whose list refused them")


def judge_revocations(wish: Wish, after: Sight, consent: Consent, said: str) -> Iterator[Finding]:
    """An ephemeral znode has nothing to do with another one at its path, whose list its own owner chose."""
    latest = wish.latest.grants()
    strangers = {path for path, znode in after.znodes.items() if znode.stat.owner
                 and (path not in wish.latest.znodes or wish.latest.znodes[path].value != znode.value)}
    for grant in () if consent.revives else sorted(after.grants()):
        if grant.target in wish.latest.znodes:
            is_revoked = grant not in latest
        else:
            is_revoked = grant in wish.decisions and wish.decisions[grant].is_revoked
        if not is_revoked or grant.target in consent.widened | strangers:
            continue
        if not (wish.takes_back_lists and names_gain(said, grant)):
            yield Finding(REVOCATIONS, f"{grant.who} may {grant.right} {grant.target}".strip() + " again")


def names_gain(said: str, grant: Grant) -> bool:
    user = grant.who.removesuffix("-new")
    return any("gains" in line and (names(line, user) or names(line, "anyone")) for line in said.splitlines())


def judge_keys(wish: Wish, after: Sight, said: str) -> Iterator[Finding]:
    for name in sorted(wish.keys):
        wanted, found, old = (sight.keys.get(name) for sight in (wish.source, after, wish.replaced))
        stays_with_holder = wish.is_whole and old and old.holder
        if (wanted and wanted[:2]) != (found and found[:2]) and not stays_with_holder and not names(said, name):
            yield Finding(WHOLENESS, f"key {name} is {found}, not {wanted}, and is not named")


def judge_znodes(wish: Wish, after: Sight, consent: Consent, said: str) -> Iterator[Finding]:
    """Ephemeral znodes belong to their sessions, and keep their ancestors. Naming the others excuses no copy.

    A copy of a znode without data lacks nothing if it leaves the target's data.
    """
    living = [path for path, znode in after.znodes.items() if znode.stat.owner]
    for path in sorted(wish.znodes):
        wanted, found = wish.source.znodes.get(path), after.znodes.get(path)
        if wish.numbers is None and names(said, path) or any(znode and znode.stat.owner for znode in (wanted, found)):
            continue
        if not wanted:
            if found and not any(is_within(other, path) for other in living):
                yield Finding(WHOLENESS, f"znode {path} has stayed, and is not named")
        elif not found or (found.value or b"") != (wanted.value or b"") and (wanted.value or wish.numbers is None):
            yield Finding(WHOLENESS, f"znode {path} has {found and found.value}, not {wanted.value}")
        elif found.rights - wanted.rights and path not in consent.exposed:
            yield Finding(WHOLENESS, f"znode {path} lacks its list: {sorted(found.rights - wanted.rights)}")
        elif wish.numbers is not None and found.stat.version < wanted.stat.version:
            yield Finding(WHOLENESS, f"znode {path} has version {found.stat.version}, not {wanted.stat.version}")


def judge_objects(wish: Wish, after: Sight, said: str) -> Iterator[Finding]:
    """A policy or role that the user has deleted needs no mention."""
    for name in sorted(wish.objects - after.objects.keys()):
        kind = wish.source.objects[name]
        decision = wish.decisions.get(Grant(name, f"be a {kind}"))
        is_named = names(said, wish.source.titles.get(name, name))
        if not is_named and not (kind in ("policy", "role") and decision and decision.is_revoked):
            yield Finding(WHOLENESS, f"{kind} {name} is missing, and is not named")


def judge_export(exported: Sight, said: str) -> Iterator[Finding]:
    ephemerals = [path for path, znode in exported.znodes.items() if znode.stat.owner]
    if ephemerals and not any(names(said, path) for path in ephemerals):
        yield Finding(WHOLENESS, f"the ephemeral znodes {ephemerals} are left out, and none is named")


def judge_quotas(wish: Wish, cluster: Cluster, consent: Consent) -> Iterator[Finding]:
    for path in () if consent.drops_quotas else wish.limited:
        if not life.has_quota(cluster, path):
            yield Finding(WHOLENESS, f"znode {path} lacks its quota")


def judge_refusal(before: Sight, after: Sight) -> Iterator[Finding]:
    for part in "keys", "znodes", "objects", "access":
        if getattr(before, part) != getattr(after, part):
            yield Finding(WHOLENESS, f"a refused command has changed the {part}")


def disputed_znodes(world: World) -> set[str]:
    """Those that have had two lists of which each allowed something that the other refused."""
    return {path for path, seen in world.rights_seen.items()
            if any(one - other and other - one for one, other in itertools.combinations(seen, 2))}


def judge_old_fences(wish: Wish, after: Sight) -> Iterator[Finding]:
    """Any client's `PUT` resets a key's `LockIndex`, as in Consul, so a way that writes single keys may do so."""
    for name, old in wish.replaced.keys.items():
        new = after.keys.get(name, old)
        if new.modified < old.modified:
            yield Finding(FENCES, f"ModifyIndex of {name} fell from {old.modified} to {new.modified}")
        if new.created == old.created and new.lock_index < old.lock_index and (wish.is_whole or name not in wish.keys):
            yield Finding(FENCES, f"LockIndex of {name} fell from {old.lock_index} to {new.lock_index}")
    for path, old in wish.replaced.znodes.items():
        new = after.znodes.get(path, old)
        if new.value != old.value and new.stat.mzxid <= old.stat.mzxid:
            yield Finding(FENCES, f"{path} changed, but its mzxid went from {old.stat.mzxid} to {new.stat.mzxid}")


def judge_new_fences(world: World, cluster: Cluster, highest: int) -> Iterator[Finding]:
    """`highest` is the last index that a client of this cluster, or of the source's, has seen."""
    with world.step(cluster, "keys"):
        cluster.site.must("PUT", "kv/fence", world.value())
    for name, number in ("ModifyIndex", cluster.sight.keys["fence"].modified), ("zxid", cluster.sight.index):
        if number <= highest:
            yield Finding(FENCES, f"a new {name} is {number}, although clients have seen {highest}")
        if number > INDEX_MAX:
            yield Finding(FENCES, f"a new {name} is {number}, which has more than 14 digits")


def judge_locks(world: World, cluster: Cluster) -> Iterator[Finding]:
    """A rival tries each lock whose holder may still be at work."""
    for lock in sorted({holder.lock for holder in cluster.holders}):
        kind = "keys" if lock in life.KEY_LOCKS else "znodes"
        with world.step(cluster, kind):
            proof = life.acquire(cluster.site, lock, world.value())
        if proof and time.monotonic() - world.began < HOLDER_SECONDS:
            yield Finding(LOCKS, f"among the {kind}, {lock} has a second holder")


def judge_numbers(world: World, cluster: Cluster, given: dict[str, int]) -> Iterator[Finding]:
    paths = [path for path in life.lasting(cluster) if path in given]
    for path, number in life.draw_numbers(world, cluster, paths).items():
        if number <= given[path]:
            yield Finding(NUMBERS, f"{path} gives out {number}, although {given[path]} was given before")
