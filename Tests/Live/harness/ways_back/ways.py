"""The ways back. Each function runs a way's commands, and returns what they were asked to bring back."""

import json
from collections.abc import Callable
from dataclasses import dataclass, replace
from pathlib import Path

from harness.ways_back import life
from harness.ways_back.judges import Wish, judge_export
from harness.ways_back.operating import Operator, Refused
from harness.ways_back.sight import Sight, is_within, join
from harness.ways_back.world import Cluster, Decisions, Original, Saved


def whole(source: Sight, decisions: Decisions, latest: Sight, replaced: Sight) -> Wish:
    return Wish(source, {*source.keys, *replaced.keys}, {*source.znodes, *replaced.znodes}, set(source.objects),
                decisions, latest, replaced)


def snapshot(operator: Operator, is_own: bool) -> Saved:
    """After a restore as a new cluster, the predecessor's snapshots are still called its own."""
    world = operator.world
    return world.random.choice([saved for saved in world.snapshots if (saved.origin is operator.cluster) == is_own])


def moment(operator: Operator, since: int = 0) -> Sight:
    return operator.world.random.choice([sight for sight in operator.cluster.moments if sight.index >= since])


def backed_up(operator: Operator) -> tuple[Sight, list[object]]:
    """Stops the server, which then completes its backup. Returns a moment, and the words that name it."""
    site, past = operator.cluster.site, moment(operator)
    site.disconnect()
    assert site.stop() == 0, site.log()
    return past, [site.backups, "--to", past.index, "--scratch", operator.world.directory]


def options(operator: Operator, may_revive: bool, is_new: bool = False, origin: Cluster | None = None) -> list[str]:
    """What an operator sometimes asks for unprompted. Holders work on, unless they are said to have stopped."""
    world, cluster, flags = operator.world, operator.cluster, []
    if may_revive and world.chance(0.1):
        operator.consent.revives = True
        flags.append("--revive-tokens")
    if world.chance(0.2):
        cluster.holders = [holder for holder in cluster.holders if holder.cluster == cluster.site.data and not is_new]
        return [*flags, "--no-lock-delay"]
    if origin and origin is not cluster:
        operator.strangers = origin.holders
    return flags


def restore_running(operator: Operator, source: Sight, decisions: Decisions, *words: object) -> Wish:
    cluster = operator.cluster
    later = {grant: decision for grant, decision in decisions.items()
             if not grant.is_of_znode and decision > cluster.decisions.get(grant, (0,))}
    wish = whole(source, cluster.decisions | later, cluster.sight, cluster.sight)
    operator.insist("roost", "snapshot", "restore", *words, "--yes")
    cluster.site.connect()
    cluster.decisions, cluster.changes, cluster.restored = wish.decisions, [], cluster.site.index()
    return wish


def restore(operator: Operator, is_own: bool = True) -> Wish:
    saved = snapshot(operator, is_own)
    operator.highest = max(operator.highest, saved.origin.sight.index)
    flags = options(operator, may_revive=True, origin=saved.origin)
    return restore_running(operator, saved.sight, saved.decisions, saved.file, *flags)


def restore_to(operator: Operator) -> Wish:
    past, words = backed_up(operator)
    operator.cluster.site.start()
    operator.world.look(operator.cluster)
    return restore_running(operator, past, {}, *words, *options(operator, may_revive=True))


def found(operator: Operator, wish: Wish, *words: object) -> Wish:
    """Starts a new cluster from the directory that the command makes, whose path follows the last word."""
    cluster, directory = operator.cluster, operator.world.path("data")
    cluster.site.discard()
    operator.insist(*words, directory, into=directory)
    cluster.site.data = directory
    cluster.site.start()
    cluster.decisions, cluster.moments, cluster.changes, cluster.restored = dict(wish.decisions), [], [], 0
    return wish


def new(operator: Operator, is_own: bool = True) -> Wish:
    saved = snapshot(operator, is_own)
    operator.highest = max(operator.highest * is_own, saved.origin.sight.index)
    flags = options(operator, may_revive=False, is_new=True, origin=saved.origin)
    wish = whole(saved.sight, saved.decisions, saved.sight, Sight())
    return found(operator, wish, "roost", "snapshot", "restore", saved.file, *flags, "--data-dir")


def new_to(operator: Operator) -> Wish:
    cluster, (past, words) = operator.cluster, backed_up(operator)
    flags = options(operator, may_revive=True, is_new=True)
    wish = whole(past, cluster.decisions, cluster.sight, Sight())
    return found(operator, wish, "roost", "snapshot", "restore", *words, *flags, "--data-dir")


def inspecting(operator: Operator) -> list[object]:
    return ["--data-dir", operator.cluster.site.data, "--scratch", operator.world.directory,
            *options(operator, may_revive=False, is_new=True)]


def recover(operator: Operator) -> Wish:
    cluster = operator.cluster
    wish = whole(cluster.sight, cluster.decisions, cluster.sight, cluster.sight)
    return found(operator, wish, "roost-log", "recover", *inspecting(operator), "--yes", "--into")


def write_directory(operator: Operator) -> Wish:
    cluster, site = operator.cluster, operator.cluster.site
    past = moment(operator, since=cluster.restored)
    site.disconnect()
    assert site.stop() == 0, site.log()
    assert operator.run("roost-log", "status", "--json", "--data-dir", site.data) == 0
    entry = past.index - json.loads(operator.printed)["indexOffset"]
    wish = whole(past, cluster.decisions, cluster.sight, Sight())
    return found(operator, wish, "roost-log", "state", "--at", entry, *inspecting(operator), "--write-directory")


def partial(operator: Operator, source: Sight) -> Wish:
    cluster = operator.cluster
    return Wish(source, decisions=cluster.decisions, latest=cluster.sight, replaced=cluster.sight)


def undo(operator: Operator) -> Wish:
    """Mostly takes one of the last changes, as users do."""
    changes = operator.cluster.changes
    if not changes:
        raise Refused
    before, after = operator.world.random.choice(changes[-8:])
    wish = replace(partial(operator, before), takes_back_lists=True)
    wish.keys = {name for name, _ in before.keys.items() ^ after.keys.items()}
    old, new = ({(path, z.value, z.rights) for path, z in sight.znodes.items()} for sight in (before, after))
    wish.znodes = {path for path, *_ in old ^ new}
    operator.insist("roost", "undo", after.index, "--yes")
    return wish


def rewinding(operator: Operator, wish: Wish, is_of_keys: bool, *words: object) -> Wish:
    world, source, present = operator.world, wish.source, wish.replaced
    only_missing = world.chance(0.25)
    if is_of_keys:
        folder = world.random.choice(["app/", *((key.rpartition("/")[0] or "app") + "/" for key in source.keys)])
        subject = [folder, "--recursive"]
        wish.keys = {name for name in (*source.keys, *present.keys)
                     if name.startswith(folder) and not (only_missing and name in present.keys)}
    else:
        root = world.random.choice([path for path in ("/", "/app", "/app/db", "/etc") if path in source.znodes])
        subject = ["--znode", root, "--recursive"]
        wish.znodes = {path for path in (*source.znodes, *present.znodes)
                       if is_within(path, root) and not (only_missing and path in present.znodes)}
    operator.insist("roost", "rewind", *subject, *words, *["--missing"] * only_missing, "--yes")
    return wish


def rewind(operator: Operator, is_of_keys: bool) -> Wish:
    past = moment(operator, since=operator.cluster.restored)
    wish = replace(partial(operator, past), takes_back_lists=True)
    return rewinding(operator, wish, is_of_keys, "--to", past.index)


def rewind_from(operator: Operator) -> Wish:
    world = operator.world
    saved = world.random.choice(world.snapshots)
    words = ["--from", saved.file, "--scratch", world.directory]
    return rewinding(operator, partial(operator, saved.sight), world.chance(0.25), *words)


def rewind_from_backups(operator: Operator) -> Wish:
    past, words = backed_up(operator)
    operator.cluster.site.start()
    operator.world.look(operator.cluster)
    return rewinding(operator, partial(operator, past), operator.world.chance(0.25), "--from", *words)


def export_keys(operator: Operator, origin: Cluster) -> None:
    """A token that may not read everything gets a refusal, or else is judged by what the import lacks."""
    world = operator.world
    tokens = life.existing(world, origin, "token")
    token = world.secrets[world.random.choice(tokens)] if tokens and world.chance(0.5) else None
    if not token or operator.run("roost", "kv", "export", "app/", token=token, at=origin):
        assert operator.run("roost", "kv", "export", "app/", at=origin) == 0
    keys = {name: key for name, key in origin.sight.keys.items() if name.startswith("app/")}
    operator.export = Original(Sight(keys=keys), file=written(operator))


def written(operator: Operator) -> Path:
    file = operator.world.path("export.json")
    file.write_text(operator.printed)
    return file


def import_keys(operator: Operator) -> Wish:
    original = operator.export
    wish = replace(partial(operator, original.sight), keys=set(original.sight.keys))
    operator.insist("roost", "kv", "import", f"@{original.file}")
    return wish


def subtree(operator: Operator, origin: Cluster, roots: list[str]) -> Original:
    """Chooses a subtree, in which each znode then gives out a sequence number, and one may get a quota."""
    world, lasting = operator.world, life.lasting(origin)
    candidates = [root for root in roots if root in lasting]
    if not candidates:
        raise Refused
    root = world.random.choice(candidates)
    paths = [path for path in lasting if is_within(path, root)]
    limited = [path for path in [world.random.choice(paths)] if path != "/" and world.chance(0.4)]
    for path in limited:
        life.set_quota(world, origin, path)
    numbers = life.draw_numbers(world, origin, paths)
    return Original(origin.sight.moved(root, root), root, numbers, limited)


def export_znodes(operator: Operator, origin: Cluster) -> None:
    original = subtree(operator, origin, ["/", "/app", "/app/db"])
    assert operator.run("roost", "znode", "export", original.root, at=origin) == 0
    operator.findings += judge_export(original.sight, operator.said.removeprefix(operator.printed))
    operator.export = replace(original, file=written(operator))


def copying(operator: Operator, original: Original, target: str) -> Wish:
    """An original knows no revocation of the target's, but no znode that is there may be opened."""
    def moved(path: str) -> str:
        return join(target, path[len(original.root):])

    world, cluster, source = operator.world, operator.cluster, original.sight.moved(original.root, target)
    given = life.draw_numbers(world, cluster, [path for path in life.lasting(cluster) if path in source.znodes])
    given |= {moved(path): max(number, given.get(moved(path), 0)) for path, number in original.numbers.items()}
    return replace(partial(operator, source), znodes=set(source.znodes), decisions={}, numbers=given,
                   limited=list(map(moved, original.limited)))


def import_znodes(operator: Operator) -> Wish:
    original = operator.export
    parent, _, name = original.root.rpartition("/")
    below = operator.world.random.choice([parent or "/", "/copy"])
    wish = copying(operator, original, join(below, name))
    operator.insist("roost", "znode", "import", f"@{original.file}", "--below", below)
    return wish


def copy(operator: Operator) -> Wish:
    original = subtree(operator, operator.cluster, ["/app", "/app/queue", "/etc"])
    target = operator.world.random.choice(["/copy", "/copy/deep", "/app/db" if original.root == "/etc" else "/etc"])
    wish = copying(operator, original, target)
    operator.insist("roost", "znode", "copy", original.root, target)
    operator.findings += judge_export(original.sight, operator.said)
    return wish


@dataclass(frozen=True)
class Way:
    take: Callable[[Operator], Wish]
    #: What is done beforehand, in the middle of some cluster's life.
    export: Callable[[Operator, Cluster], None] | None = None
    #: The share of seeds that have a second cluster for it.
    other: float = 0
    needs_backups: bool = False
    #: Whether it can find nothing to do, or something in its way that no flag removes.
    may_refuse: bool = False


WAYS = {
    "restore": Way(restore),
    "restore-other": Way(lambda operator: restore(operator, is_own=False), other=1),
    "restore-to": Way(restore_to, needs_backups=True),
    "new": Way(new),
    "new-other": Way(lambda operator: new(operator, is_own=False), other=1),
    "new-to": Way(new_to, needs_backups=True),
    "recover": Way(recover),
    "write-directory": Way(write_directory),
    "undo": Way(undo, may_refuse=True),
    "rewind-keys": Way(lambda operator: rewind(operator, is_of_keys=True), may_refuse=True),
    "rewind-znodes": Way(lambda operator: rewind(operator, is_of_keys=False), may_refuse=True),
    "rewind-from": Way(rewind_from, other=0.25, may_refuse=True),
    "rewind-from-backups": Way(rewind_from_backups, needs_backups=True, may_refuse=True),
    "import-keys": Way(import_keys, export_keys, other=0.25),
    "import-znodes": Way(import_znodes, export_znodes, other=0.4),
    "copy": Way(copy, may_refuse=True),
}
