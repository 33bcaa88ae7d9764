"""One seed: a life, a way back and its verdict, and mostly some more life and a second way."""

import contextlib
import traceback
from dataclasses import dataclass, field
from pathlib import Path

from harness.ways_back import judges, life
from harness.ways_back.judges import Finding, Wish
from harness.ways_back.operating import REFUSED, Operator, Refused
from harness.ways_back.saboteurs import Saboteur
from harness.ways_back.site import Site
from harness.ways_back.ways import WAYS
from harness.ways_back.world import Cluster, Decision, World

#: Above any count of the clock for years, as zxids from ZooKeeper can be.
HIGH_FIRST_INDEX = 9 * 10 ** 13
BROKEN = "the trial broke"


@dataclass
class Report:
    seed: int
    #: Each way that was taken, and how it ended.
    outcomes: list[tuple[str, str]] = field(default_factory=list)
    findings: list[Finding] = field(default_factory=list)
    story: list[str] = field(default_factory=list)

    def verdict(self) -> str:
        ways = ", ".join(way for way, _ in self.outcomes)
        return "\n".join([f"seed {self.seed} ({ways}); repeat: Tools/develop/ways-back --seed {self.seed}",
                          *(f"    {judgement}: {text}" for judgement, text in self.findings)])

    def __str__(self) -> str:
        return "\n".join([*self.story, self.verdict()])


def seeds_of(way: str, first: int, count: int) -> range:
    """Seeds from `first` on that begin with this way."""
    start = first + (list(WAYS).index(way) - first) % len(WAYS)
    return range(start, start + count * len(WAYS), len(WAYS))


def run(seed: int, directory: Path, saboteur: Saboteur | None = None) -> Report:
    """A saboteur spoils the first way."""
    world = World(seed, directory)
    report = Report(seed, story=world.story)
    plan = [list(WAYS)[seed % len(WAYS)]]
    if world.chance(0.65):
        # A second restore meets what the first way has left, which is where the rules are hardest.
        plan.append(world.random.choice([*WAYS, *["restore"] * 5]))
    with contextlib.ExitStack() as servers:
        try:
            play(world, plan, saboteur or Saboteur(), servers, report)
        except Exception:
            report.findings.append(Finding(BROKEN, traceback.format_exc()))
    return report


def play(world: World, plan: list[str], saboteur: Saboteur, servers: contextlib.ExitStack, report: Report) -> None:
    first_index = HIGH_FIRST_INDEX if world.chance(0.15) else 1
    main = Cluster(Site(world.directory / "main", any(WAYS[name].needs_backups for name in plan), first_index))
    operators = [Operator(world, main, saboteur), *(Operator(world, main, Saboteur()) for _ in plan[1:])]
    abroad = [world.chance(WAYS[name].other) for name in plan]
    clusters = [Cluster(Site(world.directory / "other", False, first_index)), main] if any(abroad) else [main]
    for cluster in clusters:
        servers.callback(cluster.site.discard)
        cluster.site.start()
        life.settle(world, cluster)
        for stage in range(3 if cluster is main else 1):
            life.live(world, cluster, world.random.randint(4, 12))
            life.save(world, cluster)
            for name, operator, is_abroad in zip(plan, operators, abroad, strict=True):
                if stage == 0 and WAYS[name].export and is_abroad == (cluster is not main):
                    WAYS[name].export(operator, cluster)
        life.live(world, cluster, world.random.randint(4, 12))
        if cluster is not main:
            cluster.site.discard()
    for number, (name, operator) in enumerate(zip(plan, operators, strict=True)):
        if number and world.chance(0.6):
            life.save(world, main)
            life.live(world, main, world.random.randint(4, 12))
        take(name, operator, report)
        if report.findings or not main.site.alive():
            return


def take(name: str, operator: Operator, report: Report) -> None:
    operator.highest = operator.cluster.sight.index
    report.outcomes.append((name, REFUSED))
    try:
        wish = WAYS[name].take(operator)
    except Refused:
        if not WAYS[name].may_refuse and not operator.findings:
            operator.findings.append(Finding(judges.REFUSALS, f"no flag helps against this: {operator.said}"))
    else:
        report.outcomes[-1] = name, operator.outcome
        operator.findings += judge(operator, wish)
    report.findings += operator.findings


def judge(operator: Operator, wish: Wish) -> list[Finding]:
    """First what can be seen; then what shows only when clients write."""
    world, cluster, consent, said = operator.world, operator.cluster, operator.consent, operator.said
    after = world.look(cluster)
    findings = [*judges.judge_values(wish, after, consent), *judges.judge_revocations(wish, after, consent, said),
                *judges.judge_keys(wish, after, said), *judges.judge_znodes(wish, after, consent, said),
                *judges.judge_objects(wish, after, said), *judges.judge_quotas(wish, cluster, consent),
                *judges.judge_old_fences(wish, after)]
    turn = next(world.turns)
    # `--revive-tokens` takes back all revocations, also those of which this state shows nothing.
    taken_back = cluster.decisions.keys() if consent.revives and wish.is_whole else after.grants()
    cluster.decisions |= {grant: Decision(turn, False) for grant, decision in cluster.decisions.items()
                          if decision.is_revoked and grant in taken_back}
    cluster.holders += [holder for holder in operator.strangers if holder not in cluster.holders]
    findings += [*judges.judge_locks(world, cluster), *judges.judge_new_fences(world, cluster, operator.highest)]
    if wish.numbers:
        findings += judges.judge_numbers(world, cluster, wish.numbers)
    return findings
