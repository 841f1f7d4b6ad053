"""Python: literal types, frozen dataclasses, and the functions that fill them."""

from collections.abc import Iterator
from typing import NamedTuple

from schema import NOTICE, STEP_FIELDS, Field, Member, Schema, snake, wrap

# The type of each kind, and the conversion to it.
KINDS = {
    "string": ("str", "{0}"),
    "bytes": ("bytes", "{0}"),
    "bool": ("bool", "{0}"),
    "uint32": ("int", "{0}"),
    "uint64": ("int", "{0}"),
    "moment": ("int", "{0}"),
    "amount": ("int", "int({0})"),
    "bound": ("int | None", 'None if {0} == "none" else int({0})'),
    "time": ("datetime.datetime", "EPOCH + {0} * MILLISECOND"),
}
# The fields of these messages become fields of the result that contains them.
FLATTENED = {"Account.balances", "TransferRecord.decline"}
REPLAYED = Member("replayed", "bool", "replayed",
                  "It was so already, by an earlier attempt of this call or by another call.")
# Members that the proto lacks, by the field that they follow.
EXTRAS = {
    "TransferRecord.legs": Member(
        "currencies", "dict[str, str]",
        "{leg.account: leg.currency for leg in legs if leg.currency}", "By account."),
    "TransferRecord.version": REPLAYED,
    "TransferRecord.posting": Member(
        "reversed", "dict[str, int]",
        "{leg.account: int(leg.reversed) for leg in legs if leg.reversed}",
        "How much has been reversed, by account and without a sign. Only a look-up tells it."),
}
TIME = '''
    @property
    def time(self) -> datetime.datetime:
        """That of `version`, in UTC, to the millisecond."""
        return time_of(self.version)'''


class Class(NamedTuple):
    name: str
    message: str
    comment: str
    fields: list[Field]
    base: "Class | None" = None
    extras: tuple[Member, ...] = ()


def classes(schema: Schema) -> Iterator[Class]:
    for result in schema.results.values():
        if result.name == "Account":
            balances = [field for field in result.fields if field.name == "balances"]
            terms = Class("AccountTerms", "Account", "An account without its balances.",
                          [field for field in result.fields if field not in balances])
            yield terms
            yield Class("AccountChange", "Account", "An account that was opened or changed.", [],
                        terms, (REPLAYED,))
            yield Class("Account", "Account", result.comment, balances, terms)
        elif result.name not in ("Decline", "Leg"):
            yield Class(*result)


def table_of(enum: str) -> str:
    return f"{snake(enum).upper()}S"


def is_local(field: Field) -> bool:
    """Several members read it, and each access to a message costs time."""
    return field.path in {*FLATTENED, "TransferRecord.legs"}


def conversion(field: Field) -> tuple[str, str]:
    name = field.type_name
    if field.kind == "enum":
        return ("EntryKind" if field.path == "AccountEntry.kind" else name,
                f'{table_of(name)}.get({{0}}, "other")')
    if field.kind != "message":
        return ("tuple[str, ...]", "tuple({0})") if field.is_repeated else KINDS[field.kind]
    if not field.is_repeated:
        return name, f"{snake(name)}_of({{0}})"
    if name == "Leg":
        return "dict[str, int]", "{{leg.account: int(leg.amount) for leg in {0}}}"
    return f"tuple[{name}, ...]", f"tuple(map({snake(name)}_of, {{0}}))"


def member(field: Field, owner: str, is_optional: bool) -> Member:
    kind, template = conversion(field)
    source = field.name if is_local(field) else f"{owner}.{field.name}"
    value = template.format(source)
    if is_optional or field.is_optional or field.is_later:
        is_single = field.kind == "message" and not field.is_repeated
        is_set = f'{owner}.HasField("{field.name}")' if is_single else source
        kind = kind.removesuffix(" | None") + " | None"
        value = f"{value} or None" if value == source else f"{value} if {is_set} else None"
    note = " None: it has none." if field.kind == "bound" else ""
    return Member(field.plain_name, kind, value, field.comment + note)


def members(schema: Schema, kind: Class, later: bool) -> Iterator[Member]:
    """The released or the later members that the class adds to its base."""
    for field in kind.fields:
        if field.path in FLATTENED:
            yield from (member(inner, field.name, field.is_optional)
                        for inner in schema.results[field.type_name].fields
                        if inner.is_later == later and inner.path not in STEP_FIELDS)
        elif field.is_later == later:
            yield member(field, "message", False)
        if field.path in EXTRAS and not later:
            yield EXTRAS[field.path]
    if not later:
        yield from kind.extras


def docstring(text: str) -> list[str]:
    return wrap(text, '    """', "    ", '"""')


def literal(name: str, words: list[str]) -> list[str]:
    return [f"{name} = Literal[",
            *wrap(", ".join(f'"{word}"' for word in words), "    ", "    ", "]")]


def enums(schema: Schema) -> Iterator[str]:
    yield f'# {NOTICE}\n"""The enums of a ledger, and their names by number."""\n'
    yield "from typing import Any, Literal"
    for enum in schema.enums.values():
        words = [value.word for value in enum.values if not value.is_only_in_entries]
        yield ""
        yield from wrap(enum.comment, "# ", "# ")
        yield from literal(enum.name, [*words, "other"] if enum.name == "Cause" else words)
        if enum.name == "TransferKind":
            yield from literal("EntryKind", [value.word for value in enum.values])
        yield f"{table_of(enum.name)}: dict[int, Any] = {{"
        for value in enum.values:
            yield from wrap(value.comment, "    # ", "    # ")
            yield f'    {value.number}: "{value.word}",'
        yield "}"


def types(schema: Schema) -> Iterator[str]:
    for kind in classes(schema):
        later = [each._replace(type=f"{each.type} = dataclasses.field(default=None, kw_only=True)")
                 for each in members(schema, kind, later=True)]
        yield "\n\n@has_gained_fields" if later else "\n"
        yield "@dataclasses.dataclass(frozen=True, slots=True)"
        yield f"class {kind.name}({kind.base.name}):" if kind.base else f"class {kind.name}:"
        yield from docstring(kind.comment)
        yield ""
        for each in *members(schema, kind, later=False), *later:
            yield f"    {each.name}: {each.type}"
            yield from docstring(each.comment)
        if any(field.name == "version" for field in kind.fields):
            yield TIME
    yield "\n"


def function(schema: Schema, kind: Class) -> Iterator[str]:
    lineage = [kind.base, kind] if kind.base else [kind]
    released = [each for part in lineage for each in members(schema, part, later=False)]
    later = [each for part in lineage for each in members(schema, part, later=True)]
    replayed = ", replayed: bool = False" if REPLAYED in released else ""
    yield f"\n\ndef {snake(kind.name)}_of(message: pb.{kind.message}{replayed}) -> {kind.name}:"
    for field in filter(is_local, kind.fields):
        source = f"message.{field.name}"
        yield f"    {field.name} = " + (f"list({source})" if field.is_repeated else source)
    yield f"    return {kind.name}("
    yield from (f"        {each.name}={each.value}," for each in released)
    for each in later:
        yield from wrap(f"{each.name}={each.value},", " " * 8, " " * 8)
    yield "    )"


def imports(module: str, names: list[str]) -> list[str]:
    start = f"from {module} import ("
    return wrap(", ".join(sorted(names)), start, " " * len(start), ")")


def functions(schema: Schema) -> Iterator[str]:
    made = [kind for kind in classes(schema) if kind.name != "AccountTerms"]
    code = "\n".join(line for kind in made for line in function(schema, kind))
    tables = [table for table in map(table_of, schema.enums) if table in code]
    yield f'# {NOTICE}\n"""Makes the results of a ledger from its messages."""\n'
    yield from imports("._ledger_enums", tables)
    yield from imports("._ledger_values", [kind.name for kind in made])
    yield "from ._values import EPOCH, MILLISECOND\nfrom .v1 import ledger_pb2 as pb"
    yield code
