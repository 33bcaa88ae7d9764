"""The clients of a run, in groups, and the verdict on what they saw."""

import itertools
import math
import time
from collections.abc import Sequence

from harness.faults.checks import judge_histories, judge_indexes, judge_vanished
from harness.faults.clients.base import Client, World
from harness.faults.clients.discovery import SUBSCRIPTIONS, Publisher, Subscriber
from harness.faults.clients.ephemerals import EphemeralOwner, Nursery, Observer
from harness.faults.clients.holders import Abandoner, Invalidator, KeyHolder, ZnodeHolder
from harness.faults.clients.keys import KeyAppender, KeyClient, Registers
from harness.faults.clients.locks import LockClient, Locks
from harness.faults.clients.probes import Signs
from harness.faults.clients.readiness import Visitor
from harness.faults.clients.services import TTL_SECONDS, ServiceOwner
from harness.faults.clients.streams import LocalReader, Streamer
from harness.faults.clients.tokens import PolicyEditor, TokenUser
from harness.faults.clients.trees import STYLES, TreeWatcher
from harness.faults.clients.watchers import Blocker, Watcher
from harness.faults.clients.znodes import ZnodeAppender, ZnodeClient
from harness.faults.ending import finish
from harness.faults.promises import judge_records
from harness.waiting import polls

ZOOKEEPER_GROUPS = ["znodes", "ephemerals", "streams", "trees", "znode-holders"]
GROUPS = [*ZOOKEEPER_GROUPS, "keys", "locks", "key-holders", "sessions", "expiries", "discovery", "health",
          "tokens", "readiness"]
JOIN_SECONDS = 40
# The slowest duty is a key's tenure, which may wait for an old session, its lock-delay and the holder's work.
DUTY_SECONDS = 90


class Workload:
    def __init__(self, world: World, groups: Sequence[str]) -> None:
        self.world, self.history = world, world.history
        self.nursery, self.signs = Nursery(), Signs()
        everyone = self._groups()
        self.clients = [client for group in groups for client in everyone[group]]

    def _groups(self) -> dict[str, list[Client]]:
        world, homes = self.world, list(enumerate(self.world.places))
        keys, znodes, locks = Registers("k", 4), Registers("z", 4), Locks(2)
        return {
            "znodes": [*(ZnodeClient(world, i, znodes) for i in range(5)), ZnodeAppender(world, 0),
                       *(Watcher(world, i, znodes) for i in range(3)),
                       *(LocalReader(world, i, home) for i, home in homes)],
            "ephemerals": [*(EphemeralOwner(world, i, self.nursery) for i in range(3)),
                           *(Observer(world, i, self.nursery) for i in range(2))],
            "streams": [Streamer(world, i, home) for i, home in homes],
            "trees": [TreeWatcher(world, i, style) for i, style in enumerate(STYLES)],
            "znode-holders": [ZnodeHolder(world, i, home) for i, home in enumerate([*world.places, None, None])],
            "keys": [*(KeyClient(world, i, keys) for i in range(5)), KeyAppender(world, 0),
                     *(Blocker(world, i, keys) for i in range(2))],
            "locks": [LockClient(world, i, locks) for i in range(6)],
            "key-holders": [KeyHolder(world, i, home)
                            for i, home in enumerate([*world.places, *world.agents, None, None])],
            "sessions": [Invalidator(world, 0)],
            "expiries": [Abandoner(world, 0)],
            "discovery": [Publisher(world, 0), *(Subscriber(world, i) for i in range(len(SUBSCRIPTIONS)))],
            "health": [ServiceOwner(world, i, length, agent)
                       for i, (length, agent) in enumerate(itertools.product(TTL_SECONDS, [None, *world.agents]))],
            "tokens": [TokenUser(world, 0), PolicyEditor(world, 0)] if world.has_acls else [],
            "readiness": [Visitor(world, i, home, self.signs) for i, home in homes],
        }

    def start(self) -> None:
        for client in self.clients:
            assert client.duties, f"{client.name} has no duties, so its checkers could pass with nothing to judge"
            client.start()

    def await_duties(self, since: float) -> None:
        """Waits until each duty was completed after the last fault, which ended at `since`."""
        self.world.calm.set()
        duties = {duty for client in self.clients for duty in client.duties}
        for _ in polls(math.inf, pause=0.1):
            unfulfilled = sorted(duty for duty in duties if self.world.fulfilled.get(duty, 0) < since)
            if not unfulfilled or self.history.violations:
                return
            if self.history.stalls.exceeds(DUTY_SECONDS, since, time.monotonic()):
                self.history.violate(f"Nothing to judge: {DUTY_SECONDS} s without faults had no {unfulfilled}")

    def stop(self) -> None:
        self.world.stopping.set()
        for client in self.clients:
            client.join(JOIN_SECONDS)
            if client.is_alive():
                self.history.violate(f"{client.name} still waits {JOIN_SECONDS} s after the end")
            elif isinstance(client, Watcher):
                client.last_look()
                client.leave()

    def read_everything(self) -> None:
        """Compares the servers' data, so nobody may write any more."""
        appenders = [client for client in self.clients if isinstance(client, KeyAppender | ZnodeAppender)]
        try:
            facts, violations = finish(self.world, self.nursery, time.monotonic(), appenders)
        except AssertionError as failure:
            facts, violations = {}, [str(failure)]
        self.history.facts |= facts
        self.history.violations += violations

    def judge(self) -> list[str]:
        judgement = judge_histories(self.history)
        self.history.facts |= judgement.facts
        return [*self.history.violations, *judgement.violations, *judge_indexes(self.history),
                *judge_vanished(self.history, self.nursery.endings), *judge_records(self.history)]
