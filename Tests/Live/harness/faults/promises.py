"""Checkers of the records in records.py. Each finding begins with the promise's name in Guarantees.md.

A checker that has a time limit subtracts the stalls of the machine.
"""

import bisect
import itertools
from collections.abc import Iterable, Iterator

from harness.faults.checks import tells_of_write
from harness.faults.history import History
from harness.faults.records import (Abandonment, Access, Election, Instance, Invalidation, LocalRead, Multi,
                                    Notification, Publication, Renewal, Stream, Tenure, Trouble, View, Visit)

WAKE_SECONDS = 2.5
READY_SECONDS = 5.0
TIMELY_SECONDS = 15.0
# Beyond twice the TTL. It covers an election that no client has noticed; the simulator's limit is tighter.
EXPIRY_SLACK_SECONDS = 25.0
# A query's last barrier can begin this long before the end of its wait.
QUERY_END_SECONDS = 0.4
# A holder's thread needs a moment to notice that it was told.
NOTICE_SECONDS = 0.25
# A stall this long before a lock changed hands can have delayed the message to its holder.
NOTICE_WINDOW_SECONDS = 6.0
# An entry's date is taken once for a whole batch.
DATE_SECONDS = 0.1
# A renewal in the last moment of a TTL can cross the expiry.
RENEWAL_MARGIN_SECONDS = 0.5
# What an election may add to a TTL, and the longest pause before an agent repeats a write to the catalog.
GRACE_SECONDS, AGENT_RETRY_SECONDS = 10.0, 15.0
# From the end of a TTL until reads show the check as critical.
LEAVE_SLACK_SECONDS = 3.0
# A stall of this length may have caused an election that no client has noticed.
UPSETTING_STALL_SECONDS = 0.4
FINDINGS_MAX = 3


class Acknowledged:
    """The highest index that had been acknowledged at each moment."""

    def __init__(self, writes: Iterable[Publication]) -> None:
        ordered = sorted(writes, key=lambda write: write.acknowledged)
        self.times = [write.acknowledged for write in ordered]
        self.indexes = list(itertools.accumulate((write.index for write in ordered), max))

    def first_above(self, index: int) -> Publication | None:
        at = bisect.bisect_right(self.indexes, index)
        return Publication(self.indexes[at], self.times[at]) if at < len(self.times) else None


def judge_streams(history: History) -> Iterator[str]:
    """A version counts the writes that took effect, so it shows each gap, repetition or swap."""
    for stream in history.all(Stream):
        states = [(reply.sent, reply.version) for reply in stream.replies]
        # With a full disk, a write without a response may have been refused and not lost.
        outcomes = [stream.outcome] if stream.outcome and not stream.refused else []
        for position, (number, version) in enumerate(states + outcomes):
            expected = number - bisect.bisect_right(stream.refused, number)
            if version != expected:
                is_read = position < len(states) and stream.replies[position].is_read
                promise = "Reads in order" if is_read else "Connection order"
                yield (f"{promise}: after write {number} to {stream.path} at {stream.node}, "
                       f"{version} writes had taken effect instead of {expected}")
                break
        if states and stream.outcome and stream.outcome[1] < states[-1][1]:
            yield f"Durable writes: {stream.path} had version {states[-1][1]}, and later {stream.outcome[1]}"


def judge_persistent_watches(history: History) -> Iterator[str]:
    for stream in history.all(Stream):
        for reply in stream.replies:
            if stream.is_watched and reply.is_read and reply.events < reply.version:
                yield (f"Persistent watches: {stream.node} showed version {reply.version} of {stream.path} "
                       f"after {reply.events} events")
                break


def judge_multis(history: History) -> Iterator[str]:
    for multi in history.all(Multi):
        if set(multi.effects) != {multi.should_succeed}:
            yield (f"Atomic transactions: a multi below {multi.root} that must "
                   f"{'succeed' if multi.should_succeed else 'fail'} had the effects {multi.effects}")


def judge_notifications(history: History) -> Iterator[str]:
    for told in history.all(Notification):
        watches, timely = f"the {told.style} watches of {told.root} at {told.node}", told.received[:told.timely_count]
        if sorted(told.received) != sorted(told.expected):
            promise = "One-shot watches" if told.style == "one-shot" else "Persistent watches"
            yield f"{promise}: {watches} reported {told.received} instead of {told.expected}"
        elif timely != (told.received if told.was_away else told.expected):
            yield f"Events before data: before a read, {watches} reported {timely} instead of {told.expected}"


def judge_tenures(history: History) -> Iterator[str]:
    for holder, successor in itertools.pairwise(sorted(history.all(Tenure))):
        if holder.lock != successor.lock:
            continue
        if holder.fence == successor.fence:
            yield f"Fencing: two holders of {holder.lock} got the number {holder.fence}"
        # A holder that heard late of its acquisition could not be told earlier.
        overlap = holder.ended - max(successor.began, holder.began)
        if overlap <= NOTICE_SECONDS:
            continue
        if overlap > NOTICE_SECONDS + history.stalls.within(successor.began - NOTICE_WINDOW_SECONDS, holder.ended):
            yield (f"Notice of loss: the holder of {holder.lock} at {holder.node} worked for {overlap:.1f} s "
                   f"after its successor began at {successor.began:.3f}")


def judge_invalidations(history: History) -> Iterator[str]:
    for end in history.all(Invalidation):
        if end.is_still_held:
            yield f"Session invalidation: a session still held its lock after {end.cause}"
        elif end.is_deleted != (end.behavior == "delete"):
            yield f"Session invalidation: a session did not {end.behavior} its key after {end.cause}"
        elif end.retaken_seconds < end.delay_seconds - DATE_SECONDS:
            yield (f"Lock-delay: a lock with a delay of {end.delay_seconds} s was acquired "
                   f"{end.retaken_seconds:.2f} s after {end.cause}")


def upsets(history: History) -> list[tuple[float, float]]:
    """The beginning and the end of each period in which the leader may have changed."""
    return [*((trouble.began, trouble.settled) for trouble in history.all(Trouble)),
            *((election.noticed, election.noticed) for election in history.all(Election))]


def judge_expiries(history: History) -> Iterator[str]:
    """Each fault and each election may give a session its full time again."""
    restarts = upsets(history)
    for left in history.all(Abandonment):
        since = max([left.created, *(ended for began, ended in restarts if began < left.alive)])
        if left.gone - left.called < left.ttl_seconds:
            yield f"Full session timeout: session {left.session} expired after {left.gone - left.called:.1f} s"
        elif history.stalls.exceeds(2 * left.ttl_seconds + EXPIRY_SLACK_SECONDS, since, left.alive):
            yield (f"Full session timeout: session {left.session} with a TTL of {left.ttl_seconds} s lived for "
                   f"{left.alive - since:.1f} s without a renewal or a fault")


def judge_healthy_services(history: History) -> Iterator[str]:
    """No fault excuses a check that stops passing while its renewals are in time."""
    def margin(renewal: Renewal) -> float:
        latest = renewal.confirmed + RENEWAL_MARGIN_SECONDS
        return RENEWAL_MARGIN_SECONDS + history.stalls.within(renewal.called, latest)

    for instance in history.all(Instance):
        if (early := instance.alive_until(margin) - instance.missed) > DATE_SECONDS:
            yield (f"Healthy services stay listed: {instance.name} was not passing at {instance.missed:.3f}, "
                   f"{early:.1f} s before its TTL of {instance.ttl_seconds} s could end")


def judge_dead_services(history: History) -> Iterator[str]:
    """A fault counts as an election at its end, since a client cannot know when the leader changed."""
    periods = upsets(history) + [(began, ended) for began, ended in history.stalls.periods
                                 if ended - began > UPSETTING_STALL_SECONDS]
    stops = [trouble for trouble in history.all(Trouble) if trouble.stops_timers]
    for instance in history.all(Instance):
        silent, grace = instance.silent_since(), AGENT_RETRY_SECONDS if instance.is_at_agent else GRACE_SECONDS
        # An agent may still be pausing after a fault that ended before the silence.
        earliest = silent - grace if instance.is_at_agent else silent
        for seen in instance.listed:
            if seen < silent + instance.ttl_seconds + LEAVE_SLACK_SECONDS:
                continue
            ends = [ended for began, ended in periods if began < seen and ended > earliest]
            stopped = sum(max(0.0, min(t.settled, seen) - max(t.began, silent)) for t in stops)
            limits = [(instance.ttl_seconds + stopped + (grace if ends else 0), silent),
                      *((grace, end) for end in ends)]
            if all(history.stalls.exceeds(seconds + LEAVE_SLACK_SECONDS, since, seen) for seconds, since in limits):
                yield (f"Dead services leave: {instance.name} with a TTL of {instance.ttl_seconds} s was passing at "
                       f"{seen:.3f}, {seen - silent:.1f} s after its last renewal"
                       + (f" and {seen - max(ends):.1f} s after the last fault" if ends else ""))
                break


def describe(view: View) -> str:
    return f"{view.route} ({view.mode or 'default'}, index {view.asked_index}) at {view.node} at {view.called:.3f}"


def judge_transactions(history: History) -> Iterator[str]:
    """One transaction writes all items of a view."""
    for view in history.all(View):
        if len(set(view.versions)) > 1:
            yield f"Atomic transactions: {describe(view)} mixes the versions {view.versions}"


def judge_query_results(history: History) -> Iterator[str]:
    """A result has all that its index covers. Unless stale, it is as new as a read at the query's end."""
    published = Acknowledged(history.all(Publication))
    delays = [trouble for trouble in history.all(Trouble) if trouble.delays_responses]
    for view in history.all(View):
        if not (missed := published.first_above(max(view.versions, default=0))):
            continue
        # The client knows when the server ended a query only if the whole wait has passed.
        expiry = view.called + view.wait_seconds
        has_expired = (view.index <= view.asked_index and view.returned >= expiry
                       and not any(t.began < view.returned and view.called < t.settled for t in delays))
        is_old = missed.acknowledged < view.called
        is_old |= has_expired and history.stalls.exceeds(QUERY_END_SECONDS, missed.acknowledged, expiry)
        if missed.index <= view.index or (is_old and view.mode != "stale"):
            yield (f"Fresh query results: {describe(view)} ended with index {view.index} and without write "
                   f"{missed.index}, acknowledged {view.returned - missed.acknowledged:.1f} s before")


def judge_wakes(history: History) -> Iterator[str]:
    """Between faults, a query returns soon after a write that its client has not seen."""
    published, troubles = Acknowledged(history.all(Publication)), history.all(Trouble)
    for view in history.all(View):
        if not (change := published.first_above(view.asked_index)):
            continue
        due = max(view.called, change.acknowledged)
        if view.returned - due <= WAKE_SECONDS:
            continue
        until = min([view.returned, *(t.began for t in troubles if t.settled > view.called)])
        if history.stalls.exceeds(WAKE_SECONDS, due, until):
            promise = "Service lists wake" if view.route == "/v1/catalog/services" else "No missed change"
            yield f"{promise}: {describe(view)} slept for {until - due:.1f} s after write {change.index}"


def judge_access(history: History) -> Iterator[str]:
    """No fault excuses a wrong decision, since a server that cannot know responds with 500."""
    for access in history.all(Access):
        if access.is_granted and not access.is_allowed:
            yield f"Current rights: {access.node} granted {access.request} at {access.returned:.3f}"
        elif access.is_allowed and not access.is_granted:
            yield f"Current rights: {access.node} denied {access.request} at {access.returned:.3f}"


def judge_readiness(history: History) -> Iterator[str]:
    """Once the faults are healed, no server stays ready while one kind of request keeps failing."""
    troubles = history.all(Trouble)

    def series(visit: Visit) -> tuple[str, str, bool]:
        is_broken = (visit.is_ready and not visit.is_served
                     and not any(t.began < visit.returned and visit.called < t.healed for t in troubles))
        return visit.node, visit.kind, is_broken

    for (node, kind, is_broken), group in itertools.groupby(sorted(history.all(Visit)), series):
        visits = list(group)
        began, ended = visits[0].called, visits[-1].called
        if is_broken and history.stalls.exceeds(READY_SECONDS, began, ended):
            yield f"Ready means serving: {node} was ready but served no {kind} from {began:.3f} to {ended:.3f}"


def judge_timeliness(history: History) -> Iterator[str]:
    written = Acknowledged(Publication(o.zxid, o.returned) for o in history.operations
                           if o.kind == "set" and o.known and tells_of_write(o))
    for read in history.all(LocalRead):
        missed = written.first_above(read.zxid)
        if missed and history.stalls.exceeds(TIMELY_SECONDS, missed.acknowledged, read.called):
            yield (f"Timeliness: {read.node} served zxid {read.zxid} at {read.called:.3f}, "
                   f"{read.called - missed.acknowledged:.1f} s after {missed.index} was acknowledged")


CHECKERS = [judge_streams, judge_persistent_watches, judge_tenures, judge_invalidations, judge_transactions,
            judge_query_results, judge_wakes, judge_access, judge_readiness, judge_timeliness, judge_multis,
            judge_notifications, judge_expiries, judge_healthy_services, judge_dead_services]


def judge_records(history: History) -> list[str]:
    """The first findings of each checker."""
    return [text for checker in CHECKERS for text in itertools.islice(checker(history), FINDINGS_MAX)]
