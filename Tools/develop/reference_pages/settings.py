"""Configuration.md, which the program prints itself."""

import functools
import re

from .common import PageError, roost


@functools.cache
def page() -> str:
    return roost("config", "reference")


@functools.cache
def defaults() -> dict[str, str]:
    """By flag."""
    rows = re.findall(r"(?m)^\| `(--\S+)` \| .* \| `?([^|`]*)`? \| [^|]* \| (?:servers|agents|both) \|", page())
    if not rows or len(rows) != page().count("\n| `--"):
        raise PageError("roost config reference has rows of another form; build the program again")
    return dict(rows)
