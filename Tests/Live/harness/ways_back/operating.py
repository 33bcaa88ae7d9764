"""Runs a way's commands as an operator would: one who reads a refusal, and then gives the flag that it offers."""

import os
import subprocess
from pathlib import Path

from harness.ways_back.judges import REFUSALS, WHOLENESS, Consent, Finding, disputed_znodes, judge_refusal, names
from harness.ways_back.saboteurs import Saboteur
from harness.ways_back.site import ROOT
from harness.ways_back.world import Cluster, Holder, Original, World

DONE, ASKED, REFUSED = OUTCOMES = "done", "done with a flag", "refused"
#: Wrong usage, and what a shell or a signal makes of a crash.
FIRST_ABNORMAL_CODE = 64


class Refused(Exception):
    """The way ends here, and no flag helps."""


class Operator:
    """Takes one way."""

    def __init__(self, world: World, cluster: Cluster, saboteur: Saboteur) -> None:
        self.world, self.cluster, self.saboteur = world, cluster, saboteur
        self.consent = Consent()
        self.findings: list[Finding] = []
        self.outcome = DONE
        self.export: Original | None = None
        #: The last index that clients of the way's clusters have seen, and the holders of another cluster's locks.
        self.highest = 0
        self.strangers: list[Holder] = []
        #: All that the last command printed, and its standard output alone.
        self.said = self.printed = ""

    def run(self, *words: object, token: str = ROOT, at: Cluster | None = None) -> int:
        """The first word is the program."""
        site, line = (at or self.cluster).site, [str(word) for word in words]
        program, *rest = self.saboteur.words(line)
        done = subprocess.run([Path(site.binary).with_name(program), *rest], capture_output=True, text=True,
                              stdin=subprocess.DEVNULL, timeout=120, check=False,
                              env=dict(os.environ, ROOST_HTTP_ADDR=site.http, ROOST_HTTP_TOKEN=token))
        self.printed = done.stdout
        code, self.said = self.saboteur.result(line, done.returncode, done.stdout + done.stderr)
        shown = done.stderr if "export" in line else self.said
        text = f"$ {' '.join(line)}\n{shown}exit code {code}".replace(f"{self.world.directory}/", "")
        self.world.tell(at or self.cluster, text.replace("\n", "\n        "))
        assert 0 <= done.returncode < FIRST_ABNORMAL_CODE, f"{program} ended with {done.returncode}"
        return code

    def insist(self, *words: object, into: Path | None = None) -> None:
        """`into` is the directory that the command creates; without it the command changes the running cluster."""
        line = list(words)
        while self.run(*line):
            if into is None:
                before = self.cluster.sight
                self.cluster.site.connect()
                self.findings += judge_refusal(before, self.world.look(self.cluster))
            elif into.exists() and any(into.iterdir()):
                self.findings.append(Finding(WHOLENESS, f"a refused command has left files in {into.name}"))
            flags = self.answer(line)
            if self.findings or not flags:
                raise Refused
            self.outcome = ASKED
            if flags == ["--revive-tokens"] and line[-2] == "--lists":
                del line[-2:]  # That flag decides all lists.
            line += flags

    def answer(self, line: list[object]) -> list[str]:
        """The flag that the refusal offers, if any. It excuses only what the refusal has spoken of."""
        def offers(flag: str) -> bool:
            return flag in self.said and flag not in line

        if offers("--lists"):
            disputed = {path for path in disputed_znodes(self.world) if names(self.said, path)}
            if not disputed:
                self.findings.append(Finding(REFUSALS, "it asks for --lists, but names no znode that needs a choice"))
            choice = self.world.random.choice(["present", "snapshot"])
            (self.consent.exposed if choice == "present" else self.consent.widened).update(disputed)
            return ["--lists", choice]
        flag = next(filter(offers, ("--no-quotas", "--yes", "--replace-acl", "--revive-tokens")), None)
        self.consent.drops_quotas |= flag == "--no-quotas"
        self.consent.revives |= flag in ("--replace-acl", "--revive-tokens")
        return [flag] if flag else []
