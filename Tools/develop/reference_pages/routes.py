"""Routes.md, from the OpenAPI description that the program serves."""

import json
import re
from collections import Counter
from collections.abc import Iterator
from typing import Any

from .common import REPOSITORY, blocks, codes, filled, link, paragraph, table

Node = dict[str, Any]

SOURCE = REPOSITORY / "Sources/Consul/CWebConsole/openapi.json"
JSON = "application/json"
# A parameter that more routes take is described once.
REPEATS_MAX = 5
PARAMETER_COLUMNS = ("parameter", "type", "meaning", "default")


def name_of(node: Node) -> str:
    return str(node["$ref"]).rpartition("/")[2]


def resolved(node: Node, named: dict[str, Node]) -> Node:
    return named[name_of(node)] if "$ref" in node else node


def kind(schema: Node) -> str:
    if "$ref" in schema:
        return link(f"{name_of(schema)} type", name_of(schema))
    if choices := schema.get("oneOf") or schema.get("anyOf"):
        return " or ".join(map(kind, choices))
    if "const" in schema:
        return f"`{json.dumps(schema['const'])}`"
    if "enum" in schema:
        return "one of " + codes(word if isinstance(word, str) else json.dumps(word) for word in schema["enum"])
    names = schema.get("type", "any")
    special = {"array": f"list of {kind(schema['items'])}" if "items" in schema else "list",
               "string": schema.get("contentEncoding") or schema.get("format", "string")}
    return " or ".join(special.get(name, name) for name in ([names] if isinstance(names, str) else names))


def fields(schema: Node, prefix: str = "") -> Iterator[tuple[str, str, str]]:
    """With those of the nested objects that have no name of their own."""
    for name, field in schema.get("properties", {}).items():
        optional = "" if name in schema.get("required", []) else ", optional"
        yield f"`{prefix}{name}`", kind(field) + optional, field.get("description", "")
        yield from fields(field, f"{prefix}{name}.")
        yield from fields(field.get("items", {}), f"{prefix}{name}[].")


def described(title: str, schema: Node) -> str:
    rows = list(fields(schema))
    return table((f"{title} field".strip(), "type", "meaning"), rows) if rows else ""


def content(title: str, holder: Node) -> Iterator[str]:
    for media, body in holder.get("content", {}).items():
        schema = body.get("schema", {})
        if events := body.get("x-events"):
            yield table(("event", "data"), [(f"`{name}`", kind(data)) for name, data in events.items()])
        elif media == JSON:
            yield described(title, schema) or f"{title.capitalize()}: {kind(schema)}."


def parameter(node: Node) -> tuple[str, str, str, str]:
    schema, meaning = node.get("schema", {}), node.get("description", "")
    default = json.dumps(schema["default"]).strip('"') if "default" in schema else ""
    shown = "switch" if schema.get("type") == "boolean" else kind(schema)
    return (f"`{node['name']}`" + (" (header)" if node["in"] == "header" else ""),
            shown + (", required" if node.get("required") else ""), meaning, default and f"`{default}`")


def operation(heading: str, node: Node, components: Node, shared: set[str]) -> Iterator[str]:
    yield f"### {heading}"
    yield paragraph(f"{node['summary']}. {node.get('description', '')}")
    own: list[Node] = []
    common: list[str] = []
    for item in node.get("parameters", []):
        whole = resolved(item, components["parameters"])
        if "$ref" in item and name_of(item) in shared:
            common.append(whole["name"])
        else:
            own.append(whole)
    if own:
        yield table(PARAMETER_COLUMNS, map(parameter, own))
    if common:
        yield paragraph(f"{link('Common parameters')}: {codes(common)}.")
    yield from content("request", node.get("requestBody", {}))
    errors = []
    for status, reference in node["responses"].items():
        response = resolved(reference, components["responses"])
        if status == "200":
            yield from content("response", response)
        elif body := response.get("content", {}).get(JSON):
            yield paragraph(f"Status {status}: {response['description']} The body is a JSON {kind(body['schema'])}.")
        else:
            errors.append(status)
    yield f"{link('Errors')}: {', '.join(errors)}." if errors else ""


def plain_errors(operations: list[Node], responses: Node) -> str:
    used = sorted({(status, name_of(response)) for node in operations
                   for status, response in node["responses"].items() if "$ref" in response})
    return table(("status", "meaning"), [(status, responses[name]["description"]) for status, name in used
                                         if JSON not in responses[name].get("content", {})])


def types(components: Node) -> Iterator[str]:
    for name, schema in sorted(components["schemas"].items()):
        yield f"### {name} type"
        yield paragraph(schema.get("description", ""))
        yield described("", schema) or re.sub("^.", lambda first: first[0].upper(), kind(schema)) + "."


def page() -> str:
    description = json.loads(SOURCE.read_text())
    components = description["components"]
    operations = {f"{method.upper()} {path}": node
                  for path, methods in description["paths"].items() for method, node in methods.items()}
    counts = Counter(name_of(item) for node in operations.values() for item in node.get("parameters", [])
                     if "$ref" in item)
    # Two parameters of one name could not be told apart in that table.
    by_name = {components["parameters"][name]["name"]: name
               for name, count in reversed(counts.most_common()) if count > REPEATS_MAX}
    shared = set(by_name.values())
    parts = {
        "overview": table(("route", "purpose"),
                          [(link(heading, f"`{heading}`"), node["summary"]) for heading, node in operations.items()]),
        "parameters": table(PARAMETER_COLUMNS, sorted(parameter(components["parameters"][name]) for name in shared)),
        "errors": plain_errors(list(operations.values()), components["responses"]),
        "routes": blocks(part for heading, node in operations.items()
                         for part in operation(heading, node, components, shared)),
        "types": blocks(types(components)),
    }
    return filled("Routes", parts.__getitem__)
