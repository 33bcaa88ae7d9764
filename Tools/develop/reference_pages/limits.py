"""Limits.md. A placeholder names a Swift constant, {{Type.member}}, or a setting's default, {{--flag}}.

The unit follows from the name; where that has none, it may stand behind it: {{--jute-max-buffer bytes}}.
"""

import functools
import re

from . import settings
from .common import REPOSITORY, PageError, filled

DECLARATION = re.compile(r"^( *)(?:\w+ )*(?:(?:enum|struct|class|extension) (\w+)|(?:let|var) (\w+)(?:: \w+)? = (.+))",
                         re.MULTILINE)
SIZES = (("GiB", 1 << 30), ("MiB", 1 << 20), ("KiB", 1 << 10))
DURATIONS = (("h", 3_600_000), ("min", 60_000), ("s", 1_000))


@functools.cache
def constants() -> dict[str, list[str]]:
    """The expressions of properties, by the innermost type and their name."""
    found: dict[str, list[str]] = {}
    for path in (REPOSITORY / "Sources").rglob("*.swift"):
        types: dict[int, str] = {}
        for indent, kind, member, expression in DECLARATION.findall(path.read_text()):
            depth = len(indent) // 4
            types = {outer: name for outer, name in types.items() if outer < depth}
            if kind:
                types[depth] = kind
            elif depth - 1 in types:
                found.setdefault(f"{types[depth - 1]}.{member}", []).append(expression)
    return found


def number(name: str) -> int:
    if name.startswith("--"):
        if name not in settings.defaults():
            raise PageError(f"the template names {name}, which is no setting")
        return int(settings.defaults()[name])
    expressions = constants().get(name, [])
    if len(expressions) != 1:
        raise PageError(f"the template names {name}, which the sources declare {len(expressions)} times")
    parts = re.fullmatch(r"(\d\w*)(?: (<<|\*) (\d\w*))?", expressions[0])
    if not parts:
        raise PageError(f"{name} = {expressions[0]} is no number, product or shift")
    left, right = int(parts[1], 0), int(parts[3] or "1", 0)
    return left << right if parts[2] == "<<" else left * right


def size(count: int) -> str:
    return next((f"{count // each:,} {unit}" for unit, each in SIZES if count % each == 0), f"{count:,} bytes")


def duration(milliseconds: int) -> str:
    whole = (f"{milliseconds // each:,} {unit}" for unit, each in DURATIONS if milliseconds % each == 0)
    return next(whole, f"{milliseconds:,} ms")


def value(placeholder: str) -> str:
    amount = number(placeholder.split()[0])
    words = placeholder.rpartition(".")[2].lower()
    if "milliseconds" in words:
        return duration(amount)
    if "seconds" in words:
        return duration(amount * 1_000)
    if "megabytes" in words:
        return size(amount << 20)
    return size(amount) if "bytes" in words else f"{amount:,}"


def page() -> str:
    return filled("Limits", value)
