"""The enums and results of ledger.proto, read from protoc's descriptors."""

import dataclasses
import pathlib
import re
import subprocess
import tempfile
import textwrap
from collections.abc import Iterator
from typing import Any, NamedTuple

from google.protobuf import descriptor_pb2

NOTICE = "Code generated from ledger.proto by ./dev clients --generate. DO NOT EDIT."
COLUMNS = 100

# The messages that clients hand out, each after those that it contains. The number is that of its
# last field when it was first released. Later fields must leave that shape as it is.
RESULTS = {"Decline": 4, "Balances": 5, "Account": 8, "Leg": 4, "TransferRecord": 14,
           "AccountEntry": 9, "RecordedChange": 14, "LedgerTotal": 7}
# Only C hands these out as they are. The others turn them into an error's key and reason.
STEP_FIELDS = {"Decline.index", "Decline.refusal"}

SCALARS = {"string", "bytes", "bool", "uint32", "uint64"}
UNITS = {"amount": "string", "bound": "string", "moment": "uint64", "time": "uint64"}


class Unsupported(Exception):
    """The proto asks for something that cannot be generated. The text says what to do."""


class Value(NamedTuple):
    constant: str  # "TRANSFER_KIND_VOID"
    word: str  # "void"
    number: int
    comment: str
    is_only_in_entries: bool


class Enum(NamedTuple):
    name: str
    proto_name: str  # with the message that it lies in
    prefix: str  # of its constants, if they have one
    comment: str
    values: list[Value]  # without UNSPECIFIED


@dataclasses.dataclass(frozen=True)
class Field:
    path: str  # "AccountEntry.held_amount"
    name: str
    kind: str  # one of SCALARS or UNITS, "enum" or "message"
    type_name: str  # of an enum or a message
    comment: str
    is_optional: bool  # zero or empty stands for none
    is_repeated: bool
    is_later: bool  # see RESULTS

    @property
    def plain_name(self) -> str:
        """For languages that have a type for times."""
        return self.name.removesuffix("_ms") if self.kind == "time" else self.name


class Result(NamedTuple):
    name: str
    message: str
    comment: str
    fields: list[Field]


class Schema(NamedTuple):
    enums: dict[str, Enum]
    results: dict[str, Result]


class Member(NamedTuple):
    """A field in the syntax of one language."""

    name: str
    type: str
    value: str  # the expression that takes it from the message
    comment: str = ""


# ---- names and text ----

def snake(name: str) -> str:
    return re.sub(r"(?<=.)([A-Z])", r"_\1", name).lower()


def pascal(name: str) -> str:
    return "".join(word.capitalize() for word in snake(name).split("_"))


def camel(name: str) -> str:
    return name[0].lower() + pascal(name)[1:]


def client_name(proto_name: str) -> str:
    return proto_name.rpartition(".")[2].removesuffix("Record")


def wrap(text: str, first: str, others: str, end: str = "") -> list[str]:
    """Lines that begin with `first` and `others`. An empty text has none."""
    lines = textwrap.wrap(text, COLUMNS - len(end), initial_indent=first, subsequent_indent=others,
                          break_on_hyphens=False, break_long_words=False)
    return [*lines[:-1], lines[-1] + end] if lines else []


# ---- reading ----

class Source(NamedTuple):
    """A descriptor, and the way to its comments."""

    descriptor: Any
    path: tuple[int, ...]
    locations: dict[tuple[int, ...], Any]

    def each(self, part: str) -> Iterator["Source"]:
        number = self.descriptor.DESCRIPTOR.fields_by_name[part].number
        for index, child in enumerate(getattr(self.descriptor, part)):
            yield Source(child, (*self.path, number, index), self.locations)

    def comment(self) -> str:
        return " ".join(self.locations[self.path].leading_comments.split())

    def tags(self, *allowed: str) -> set[str]:
        tags = {tag.strip() for tag in self.locations[self.path].trailing_comments.split(",")}
        if unknown := tags - {"", *allowed}:
            raise Unsupported(f"{self.descriptor.name} cannot have the tag '{min(unknown)}'; use "
                              f"one of {', '.join(allowed)}, or put the comment above it")
        return tags


def read_enum(source: Source, scope: str = "") -> Enum:
    name = source.descriptor.name
    prefix = "" if scope else f"{snake(name).upper()}_"
    values = [Value(each.descriptor.name, each.descriptor.name.removeprefix(prefix).lower(),
                    each.descriptor.number, each.comment(),
                    "entries only" in each.tags("entries only"))
              for each in source.each("value") if not each.descriptor.name.endswith("UNSPECIFIED")]
    first = min(values[0].number, 1)
    if any(value.number != number for number, value in enumerate(values, first)):
        raise Unsupported(f"number the values of {name} in order and without gaps")
    return Enum(name, scope + name, prefix, source.comment(), values)


def read_fields(message: Source) -> Iterator[Field]:
    for source in sorted(message.each("field"), key=lambda each: int(each.descriptor.number)):
        field = source.descriptor
        path = f"{message.descriptor.name}.{field.name}"
        kind = field.Type.Name(field.type).removeprefix("TYPE_").lower()
        units = [unit for unit in UNITS if UNITS[unit] == kind]
        tags = source.tags(*units, "optional", "requests only")
        if "requests only" in tags:
            continue
        if kind not in {*SCALARS, "enum", "message"} or field.HasField("oneof_index"):
            raise Unsupported(f"make {path} an enum, a message or one of "
                              f"{', '.join(sorted(SCALARS))}, outside any oneof")
        if kind == "message" and field.type_name.rpartition(".")[2] not in RESULTS:
            raise Unsupported(f"add the message of {path} to RESULTS in {__file__}")
        kind = next((unit for unit in units if unit in tags), kind)
        is_repeated = field.label == field.LABEL_REPEATED
        if is_repeated and kind not in ("string", "message"):
            raise Unsupported(f"{path} cannot be repeated; repeat a message that holds it")
        yield Field(path, field.name, kind, client_name(field.type_name), source.comment(),
                    is_optional="optional" in tags, is_repeated=is_repeated,
                    is_later=field.number > RESULTS[message.descriptor.name])


def read_result(source: Source) -> Result:
    message, fields = source.descriptor.name, list(read_fields(source))
    if message == "TransferRecord":  # all clients have its deadline behind its decline
        names = [field.name for field in fields]
        fields.insert(names.index("decline"), fields.pop(names.index("deadline_ms")))
    return Result(client_name(message), message, source.comment(), fields)


def read(root: pathlib.Path) -> Schema:
    with tempfile.NamedTemporaryFile() as output:
        subprocess.run(["protoc", f"-I{root}/rpc/proto", "--include_source_info",
                        f"--descriptor_set_out={output.name}", "flotilla/v1/ledger.proto"],
                       check=True)
        proto = descriptor_pb2.FileDescriptorSet.FromString(output.read()).file[0]
    file = Source(proto, (), {tuple(each.path): each for each in proto.source_code_info.location})
    messages = {each.descriptor.name: each for each in file.each("message_type")}
    enums = [read_enum(each) for each in file.each("enum_type")]
    for name, message in messages.items():
        enums += [read_enum(each, f"{name}.") for each in message.each("enum_type")]
    # Clients turn a LedgerResult into an error, by hand.
    return Schema({enum.name: enum for enum in enums if enum.name != "LedgerResult"},
                  {client_name(name): read_result(messages[name]) for name in RESULTS})
