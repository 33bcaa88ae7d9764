"""Rights.md, from the rules of route_rights.py."""

from .common import codes, filled, table
from .route_rights import TABLES, Effect, Rule


def right(text: str) -> str:
    resource, name, level = text.split()
    named = f"`{resource.removesuffix('_prefix')}:{level}`"
    return named if name == "-" else f"{named} on {name if name.isupper() else f'`{name}`'}"


def needed(rule: Rule) -> str:
    rights = (" or " if rule.effect is Effect.EITHER else " and ").join(map(right, rule.rights))
    return f"For each row: {rights}" if rule.effect is Effect.HIDDEN else rights or "Nothing"


def rendered(rules: list[Rule]) -> str:
    """Neighbours that differ only in their paths, or in what the test sends, share a row."""
    rows: list[tuple[str, list[str], str, str]] = []
    for rule in rules:
        methods, paths = ", ".join(rule.methods.split()), [f"/v1/{path}" for path in rule.paths.split()]
        if rows and rows[-1] == (methods, rows[-1][1], rule.case, needed(rule)):
            rows[-1][1].extend(path for path in paths if path not in rows[-1][1])
        else:
            rows.append((methods, paths, rule.case, needed(rule)))
    if all(rule.paths == "txn" for rule in rules):
        return table(("operation", "needs"), [row[2:] for row in rows])
    return table(("method", "route", "case", "needs"),
                 [(methods, codes(paths), case, rights) for methods, paths, case, rights in rows])


def page() -> str:
    return filled("Rights", lambda title: rendered(TABLES[title]))
