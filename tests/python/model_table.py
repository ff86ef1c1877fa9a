"""`members.txt` and `values.txt`: what Esker does with each operation, member and enum value of botocore's S3 and SQS. The
tables in `docs/s3-compatibility.md` are made from them."""

import os
import re
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

HERE = Path(__file__).parent
PAGE = HERE.parents[1] / "docs/s3-compatibility.md"


@dataclass
class Entry:
    """An operation with its members, or an enum with its values."""

    kinds: dict[str, str] = field(default_factory=dict)
    note: str = ""
    harmless: str = ""
    missing: str = ""


def read(file: str) -> dict[str, Entry]:
    entries: dict[str, Entry] = {}
    entry = Entry()
    for line in (HERE / file).read_text().splitlines():
        if not line or line.startswith("#"):
            continue
        label, _, text = line.strip().partition(":")
        if not line.startswith(" "):
            assert label not in entries, f"{file}: {label} is listed twice"
            entry = entries[label] = Entry(dict.fromkeys(text.split(), "handled"))
        elif label in ("note", "harmless", "missing"):
            setattr(entry, label, text.strip())
        else:
            assert label == "ignored" or is_refused(label), f"{file}: unknown kind {label}"
            assert not entry.kinds.keys() & text.split(), f"{file}: listed twice: {line}"
            entry.kinds |= dict.fromkeys(text.split(), label)
    return entries


def is_refused(kind: str) -> bool:
    return kind == "refused" or kind.startswith("needs --")


OPERATIONS, ENUMS = read("members.txt"), read("values.txt")


def element_of(shape: Any) -> Any:
    """The shape of a list's elements or a map's keys; any other shape itself."""
    return shape.member if shape.type_name == "list" else shape.key if shape.type_name == "map" else shape


@dataclass
class Member:
    """A header, parameter or element of an operation's request."""

    operation: str
    path: str
    shape: Any

    @property
    def name(self) -> str:
        return self.path.split(".")[-1]

    @property
    def wire_name(self) -> str:
        return str(self.shape.serialization.get("name", self.name))

    @property
    def kind(self) -> str:
        return OPERATIONS[self.operation].kinds.get(self.path, "")

    @property
    def values(self) -> list[str]:
        return [] if is_refused(self.kind) else getattr(element_of(self.shape), "enum", [])

    @property
    def enum(self) -> str:
        name = str(element_of(self.shape).name)
        return next((key for key in (f"{name} in {self.operation}", f"{name} in {self.name}") if key in ENUMS), name)


def members(operation: Any) -> Iterator[Member]:
    """All members of a request, but for those inside what is refused or ignored as a whole."""

    def below(shape: Any, path: str) -> Iterator[Member]:
        for name, inner in getattr(element_of(shape), "members", {}).items():
            member = Member(operation.name, path + name, inner)
            yield member
            if member.kind == "handled":
                yield from below(inner, f"{member.path}.")

    if operation.input_shape and not OPERATIONS[operation.name].missing:
        yield from below(operation.input_shape, "")


def unclassified(operations: list[Any]) -> list[str]:
    """What botocore and the tables disagree on."""
    wrong: list[str] = []

    def compare(where: str, found: Any, listed: Any) -> None:
        wrong.extend(f"{where}: {name} is not classified" for name in set(found) - set(listed))
        wrong.extend(f"{where}: botocore has no {name}" for name in set(listed) - set(found))

    compare("members.txt", [operation.name for operation in operations], OPERATIONS)
    enums = {}
    for operation in operations:
        if operation.name in OPERATIONS:
            compare(operation.name, [member.path for member in members(operation)], OPERATIONS[operation.name].kinds)
            enums |= {member.enum: member.values for member in members(operation) if member.values}
    compare("values.txt", enums, ENUMS)
    for name in enums.keys() & ENUMS.keys():
        compare(name, enums[name], ENUMS[name].kinds)
    return sorted(wrong)


def operation_rows(operations: list[Any]) -> Iterator[str]:
    yield "| operation | status | notes |\n|---|---|---|"
    for name in sorted(operation.name for operation in operations):
        entry = OPERATIONS[name]
        status = "refused" if entry.missing else "harmless" if entry.harmless else "implemented"
        yield f"| {name} | {status} | {entry.harmless or entry.note} |".replace("|  |", "| |")


def member_rows(operations: list[Any]) -> Iterator[str]:
    rows: dict[tuple[str, str, str], set[str]] = defaultdict(set)
    for member in (member for operation in operations for member in members(operation)):
        name = "/".join(member.path.split(".")[-2:]) if member.name == "Status" else member.wire_name
        if member.kind != "handled":
            rows[name, "any", member.kind].add(member.operation)
        elif member.values:
            enum = ENUMS[member.enum]
            for kind in set(enum.kinds.values()) - {"handled"}:
                values = ", ".join(f"`{value}`" for value, its in enum.kinds.items() if its == kind)
                rows[name, enum.note or values, kind].add(member.operation)
    yield "| header, parameter or element | values | status | operations |\n|---|---|---|---|"
    for (name, values, kind), names in sorted(rows.items()):
        status = re.sub("--.*", r"`\g<0>`", kind)
        yield f"| `{name}` | {values} | {status} | {'all that take it' if len(names) > 8 else ', '.join(sorted(names))} |"


def check_page(services: dict[str, list[Any]]) -> None:
    """The page has the tables. With UPDATE_EXPECT, they are written into it."""
    page = expected = PAGE.read_text()
    for service, operations in services.items():
        for subject, rows in [("operations", operation_rows), ("members", member_rows)]:
            before, start, rest = expected.partition(f"<!-- generated: {service} {subject} -->\n")
            _, end, after = rest.partition("<!-- end -->")
            assert start and end, f"{PAGE.name} has no place for the {subject} of {service}"
            expected = "\n".join([before + start, *rows(operations), "", end + after])
    if os.environ.get("UPDATE_EXPECT"):
        PAGE.write_text(expected)
    else:
        assert page == expected, f"{PAGE.name} is outdated: run this test with UPDATE_EXPECT=1"
