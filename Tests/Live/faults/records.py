"""What clients record besides operations on registers. promises.py judges these records."""

import math
from dataclasses import dataclass, field
from typing import NamedTuple


@dataclass
class Trouble:
    """One step of faults. It has `settled` when every server serves again."""

    began: float
    healed: float = math.inf
    settled: float = math.inf
    # A server was paused or cut off from its clients, so a response may have arrived very late.
    delays_responses: bool = False


class Reply(NamedTuple):
    """The state of a stream's znode that a response showed."""

    is_read: bool
    # The number of the last write that was sent before this read, or of this write.
    sent: int
    version: int
    # How many events of the persistent watch had arrived.
    events: int


@dataclass
class Stream:
    """One connection sets a znode to 1, 2, 3 and so on, so its value must equal its version."""

    path: str
    node: str
    is_watched: bool
    replies: list[Reply] = field(default_factory=list)
    # The numbers of the writes that were refused for lack of space.
    refused: list[int] = field(default_factory=list)
    # The value and the version that a later connection read.
    outcome: tuple[int, int] | None = None


class Tenure(NamedTuple):
    """The time during which a client worked as the holder of a lock."""

    lock: str
    fence: int
    node: str
    began: float
    ended: float


class Invalidation(NamedTuple):
    """A client ended a Consul session that held a lock, and then took the lock with another."""

    cause: str
    is_still_held: bool
    delay_seconds: float
    # From before the request that ended the session until after the next acquisition.
    retaken_seconds: float


class Publication(NamedTuple):
    index: int
    acknowledged: float


class View(NamedTuple):
    """The result of a blocking query. `versions` has the ModifyIndex of each item."""

    route: str
    mode: str
    node: str
    called: float
    returned: float
    wait_seconds: float
    asked_index: int
    index: int
    versions: tuple[int, ...]


class Access(NamedTuple):
    request: str
    node: str
    is_allowed: bool
    is_granted: bool
    returned: float


class Visit(NamedTuple):
    """A request of some kind. `is_ready`: the server was ready before it, and also after a failure."""

    node: str
    kind: str
    called: float
    returned: float
    is_ready: bool
    is_served: bool


class LocalRead(NamedTuple):
    """A ZooKeeper read without `sync`, and the zxid of its response."""

    node: str
    called: float
    zxid: int
