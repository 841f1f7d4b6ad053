"""Go: string constants, structs, and the functions that fill them."""

import subprocess
from collections.abc import Iterator

from schema import NOTICE, STEP_FIELDS, Enum, Field, Member, Result, Schema, camel, pascal, wrap

# The type of each kind, and the conversion to it.
KINDS = {
    "string": ("string", "{0}"),
    "bytes": ("[]byte", "{0}"),
    "bool": ("bool", "{0}"),
    "uint32": ("int", "int({0})"),
    "uint64": ("uint64", "{0}"),
    "moment": ("Version", "Version({0})"),
    "amount": ("*big.Int", "amountOf({0})"),
    "bound": ("*big.Int", "amountOf({0})"),
    "time": ("time.Time", "timeOrZero({0})"),
}
# The constants of other enums begin with the enum's name.
PREFIXES = {"AccountState": "Account", "TransferKind": "Kind", "TransferState": "Transfer"}
# The calls set this member. It follows these fields.
REPLAYED = Member("Replayed", "bool", "",
                  "It was so already, by an earlier attempt of this call or by another call.")
BEFORE_REPLAYED = {"Account.balances", "TransferRecord.more_reversals"}


def comment(text: str) -> list[str]:
    return wrap(text, "    // ", "    // ")


def conversion(field: Field) -> tuple[str, str]:
    name = field.type_name
    if not name:
        return ("[]string", "{0}") if field.is_repeated else KINDS[field.kind]
    if field.is_repeated:
        return f"[]{name}", f"convert({{0}}, {camel(name)}Of)"
    if field.kind == "message" and (field.is_optional or field.is_later):
        return f"*{name}", f"convertOrNil({{0}}, {camel(name)}Of)"
    return name, f"{camel(name)}Of({{0}})"


def members(result: Result) -> Iterator[Member]:
    for field in result.fields:
        if field.path not in STEP_FIELDS:
            kind, template = conversion(field)
            is_embedded = field.path == "Account.balances"
            yield Member("ID" if field.name == "id" else pascal(field.plain_name),
                         "" if is_embedded else kind,
                         template.format(f"m.Get{pascal(field.name)}()"),
                         field.comment + (" nil: it has none." if field.kind == "bound" else ""))
        if field.path in BEFORE_REPLAYED:
            yield REPLAYED


def constants(enum: Enum, is_in_results: bool) -> Iterator[str]:
    name, stub = enum.name, "kv." + enum.proto_name.replace(".", "_")
    yield from comment(f'{enum.comment} "other" stands for those of later servers.')
    yield f"type {name} string\n\n// The values of {name}.\nconst ("
    for value in enum.values:
        yield from comment(value.comment)
        yield f'{PREFIXES.get(name, name)}{pascal(value.word)} {name} = "{value.word}"'
    if name == "Cause":
        yield 'CauseOther Cause = "other"'
    yield ")\n"
    if is_in_results:
        yield f"func {camel(name)}Of(value {stub}) {name} {{"
        yield f'return nameOf[{name}](value, {stub}_name, "{enum.prefix}")\n}}\n'


def new_kinds(enum: Enum) -> Iterator[str]:
    yield "var newKinds = map[TransferKind]kv.TransferKind{"
    yield f'"": kv.TransferKind_{enum.values[0].constant},'
    yield from (f"Kind{pascal(value.word)}: kv.TransferKind_{value.constant},"
                for value in enum.values if not value.is_only_in_entries)
    yield "}\n"


def struct(result: Result) -> Iterator[str]:
    yield from comment(result.comment)
    yield f"type {result.name} struct {{"
    for each in members(result):
        yield from comment(each.comment)
        yield f"{each.name} {each.type}"
    yield f"}}\n\nfunc {camel(result.name)}Of(m *kv.{result.message}) {result.name} {{"
    yield f"return {result.name}{{"
    yield from (f"{each.name}: {each.value}," for each in members(result) if each.value)
    yield "}\n}\n"


def file(schema: Schema) -> list[str]:
    lines = [f"// {NOTICE}\n\n// The enums and results of a ledger, made from its messages.\n",
             "package flotilla\n",
             'import (\n"math/big"\n"time"\n\nkv "example.org/flotilla/flotillav1"\n)\n']
    used = {field.type_name for result in schema.results.values() for field in result.fields}
    for enum in schema.enums.values():
        lines += constants(enum, enum.name in used)
    lines += new_kinds(schema.enums["TransferKind"])
    for result in schema.results.values():
        lines += struct(result)
    return subprocess.check_output(["gofmt"], input="\n".join(lines), encoding="utf-8").splitlines()
