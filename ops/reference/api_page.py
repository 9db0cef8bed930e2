"""docs/reference/api.md, from the .proto files that define the admin services. Pure.

The parser knows only the layout that these files use. Any other line is an error, so nothing is omitted silently.
"""

import dataclasses
import re
from collections.abc import Iterator, Mapping

from markdown_text import escape, link, page, prose, table

OPEN = re.compile(r"(service|message|enum|oneof) (\w+) \{(\})?")
METHOD = re.compile(r"rpc (\w+)\(((?:stream )?\w+)\) returns \(((?:stream )?\w+)\) \{")
WEB_NOTES = {"option (web) = WITHOUT_LOGIN;": "; none over HTTP", "option (web) = NOT_SERVED;": "; not over HTTP"}
VALUES_MAX = re.compile(r"option \(values_max\) = (\d+);")
ROLE = re.compile(r"option \(role\) = (\w+);")
FIELD = re.compile(r"(?:((?:repeated |optional )?(?:[\w.]+|map<.*>)) )?(\w+) = \d+;")
IGNORED = re.compile(r"((syntax|package|import|reserved|option \((since_level|reason_check|audit_action)\)) .*)?")
INTRODUCTION = """\
The `holdfast` command is a client of this API, and its `--output json` prints these messages in protobuf's JSON
mapping. All services are in the package `holdfast.admin`.

A node serves the API on its admin socket (`admin.sock` in the data directory by default), and over TCP with client
certificates if [`admin.tcp`](configuration.md#admintcp) is set. The audit log identifies a TCP caller by the common
name of its certificate. On the socket it records the caller's user ID and the metadata value `holdfast-actor`.
Over TCP and [over HTTP](../guides/admin-api.md),
each method requires a [role](../guides/remote-administration.md#roles)."""


@dataclasses.dataclass
class Member:
    """A method, a field or an enum value."""

    name: str
    types: tuple[str, ...]  # Request, response and role of a method, the type of a field, none for an enum value.
    text: str


@dataclasses.dataclass
class Definition:
    kind: str  # "service", "message", "enum" or "oneof".
    name: str  # "Outer.Inner" if nested.
    text: str
    members: list[Member] = dataclasses.field(default_factory=list)


def is_admin_api(source: str) -> bool:
    return "\npackage holdfast.admin;" in source and ("\nservice " in source or "\nmessage " in source)


def read(path: str, source: str) -> list[Definition]:
    definitions = []
    stack: list[Definition] = []
    comment: list[str] = []
    for number, line in enumerate(map(str.strip, source.splitlines()), 1):
        if line.startswith("//"):
            comment.append(line.removeprefix("//").removeprefix(" "))
            continue
        text, comment = "\n".join(comment), []
        if found := OPEN.fullmatch(line):
            if found[1] == "oneof":
                stack.append(Definition("oneof", found[2], text, stack[-1].members))
                continue
            definitions.append(Definition(found[1], f"{stack[-1].name}.{found[2]}" if stack else found[2], text))
            stack += [] if found[3] else definitions[-1:]
        elif found := METHOD.fullmatch(line):
            stack[-1].members.append(Member(found[1], (found[2], found[3]), text))
            stack.append(stack[-1])
        elif found := ROLE.fullmatch(line):
            stack[-1].members[-1].types += (found[1].lower(),)
        elif found := VALUES_MAX.fullmatch(line):
            stack[-1].members[-1].text += f" A request can have {int(found[1]):,} fields and list items."
        elif line in WEB_NOTES:
            method = stack[-1].members[-1]
            method.types = (*method.types[:-1], method.types[-1] + WEB_NOTES[line])
        elif found := FIELD.fullmatch(line):
            if stack[-1].kind == "oneof":
                text = f"Part of the oneof `{stack[-1].name}`. {stack[-1].text} {text}"
            stack[-1].members.append(Member(found[2], (found[1],) if found[1] else (), text))
        elif line == "}":
            stack.pop()
        elif not IGNORED.fullmatch(line):
            raise ValueError(f"{path}:{number}: cannot parse {line!r}; extend ops/reference/api_page.py")
    return definitions


def _type(written: str, scope: str, known: set[str]) -> str:
    label, _, name = written.rpartition(" ")
    for candidate in (f"{scope}.{name}", name):
        if candidate in known:
            return f"{label} {link(candidate)}".strip()
    return escape(written)


def _section(definition: Definition, known: set[str]) -> Iterator[str]:
    head = {"service": ["Method", "Request", "Response", "Role"], "message": ["Field", "Type"], "enum": ["Value"]}
    yield f"### {definition.name}{' service' if definition.kind == 'service' else ''}"
    yield from prose(definition.text)
    yield table([*head[definition.kind], "Description"], [
        [f"`{member.name}`", *(_type(written, definition.name, known) for written in member.types), escape(member.text)]
        for member in definition.members]) or "No fields."


def render(sources: Mapping[str, str]) -> str:
    """`sources`: the text of each file, by its path in the repository."""
    files = {path: read(path, source) for path, source in sorted(sources.items())}
    known = {one.name for definitions in files.values() for one in definitions if one.kind != "service"}
    blocks = [INTRODUCTION, table(["Service", "File", "Methods"], [
        [link(f"{one.name} service"), f"`{path}`", ", ".join(f"`{method.name}`" for method in one.members)]
        for path, definitions in files.items() for one in definitions if one.kind == "service"])]
    for path, definitions in files.items():
        blocks += [f"## {path}", *prose(re.sub(r"(?m)^// ?", "", sources[path].partition("\nsyntax ")[0]))]
        for definition in definitions:
            blocks += _section(definition, known)
    return page("gRPC API reference", "the files in proto/", blocks)
