"""Seeded bugs. Each spoils a way between the operator and the product, and one judgement must notice."""

import json
import shutil
from dataclasses import dataclass
from pathlib import Path

from harness.ways_back import judges


class Saboteur:
    """This one does no harm."""

    def words(self, line: list[str]) -> list[str]:
        return line

    def result(self, line: list[str], code: int, said: str) -> tuple[int, str]:
        return code, said


class Adds(Saboteur):
    """Gives a command flags that the operator has not asked for."""

    def __init__(self, command: str, *flags: str) -> None:
        self.command, self.flags = command, list(flags)

    def words(self, line: list[str]) -> list[str]:
        return line + self.flags if self.command in line and self.flags[0] not in line else line


class StripsCounters(Saboteur):
    """Leaves only the members that ZooNavigator's files have."""

    def words(self, line: list[str]) -> list[str]:
        if "import" not in line:
            return line
        file = Path(next(word for word in line if word.startswith("@"))[1:])
        known = ("h", "t", "path", "data", "acl", "scheme", "id", "permissions")
        file.write_text(json.dumps(json.loads(
            file.read_text(), object_hook=lambda members: {name: members[name] for name in known if name in members})))
        return line if "--yes" in line else [*line, "--yes"]


class SwallowsOutput(Saboteur):
    def result(self, line: list[str], code: int, said: str) -> tuple[int, str]:
        return code, said if code else ""


class FeignsRefusal(Saboteur):
    def __init__(self, said: str) -> None:
        self.said = said

    def result(self, line: list[str], code: int, said: str) -> tuple[int, str]:
        return (code, said) if code else (1, self.said)


class EmptiesDirectory(Saboteur):
    """The new cluster begins with nothing."""

    def result(self, line: list[str], code: int, said: str) -> tuple[int, str]:
        if not code:
            shutil.rmtree(line[line.index("--data-dir") + 1])
        return code, said


@dataclass(frozen=True)
class Bug:
    way: str
    saboteur: Saboteur
    judgement: str
    #: Words of the finding.
    words: str

    def is_among(self, findings: list[judges.Finding]) -> bool:
        return any(finding.judgement == self.judgement and self.words in finding.text for finding in findings)


BUGS = {
    "present-lists": Bug("restore-other", Adds("restore", "--lists", "present"), judges.SECRETS, "refused them"),
    "open-copy": Bug("copy", Adds("copy", "--acl", "world:anyone:cdrwa"), judges.SECRETS, "refused them"),
    "revived-tokens": Bug("restore", Adds("restore", "--revive-tokens"), judges.REVOCATIONS, "be a token"),
    "revived-rules": Bug("new-to", Adds("restore", "--revive-tokens"), judges.REVOCATIONS, "may write app/"),
    "revived-lists": Bug("restore", Adds("restore", "--revive-tokens"), judges.REVOCATIONS, "may read /"),
    "keys-at-once": Bug("new", Adds("restore", "--no-lock-delay"), judges.LOCKS, "among the keys"),
    "znodes-at-once": Bug("write-directory", Adds("state", "--no-lock-delay"), judges.LOCKS, "among the znodes"),
    "long-indexes": Bug("new", Adds("restore", "--first-index", str(10 ** 15)), judges.FENCES, "14 digits"),
    "empty-cluster": Bug("new", EmptiesDirectory(), judges.FENCES, "clients have seen"),
    "stripped-counters": Bug("import-znodes", StripsCounters(), judges.NUMBERS, "given before"),
    "silent-restore": Bug("restore", SwallowsOutput(), judges.WHOLENESS, "is missing"),
    "silent-rewind": Bug("rewind-keys", SwallowsOutput(), judges.WHOLENESS, "is not named"),
    "late-refusal": Bug("restore", FeignsRefusal("refused\n"), judges.WHOLENESS, "a refused command"),
    "needless-question": Bug("restore", FeignsRefusal("give --lists\n"), judges.REFUSALS, "needs a choice"),
}
