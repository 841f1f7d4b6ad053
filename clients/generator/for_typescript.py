"""TypeScript: unions of words, interfaces, and the functions that fill them."""

from collections.abc import Iterator

from schema import COLUMNS, NOTICE, STEP_FIELDS, Field, Member, Result, Schema, camel, wrap

# The type of each kind, and the conversion to it.
KINDS = {
    "string": ("string", "{0}"),
    "bytes": ("Buffer", "{0}"),
    "bool": ("boolean", "{0}"),
    "uint32": ("number", "{0}"),
    "uint64": ("bigint", "BigInt({0})"),
    "moment": ("bigint", "BigInt({0})"),
    "amount": ("bigint", "BigInt({0})"),
    "bound": ('bigint | "none"', '{0} === "none" ? "none" : BigInt({0})'),
    "time": ("Date", "new Date(Number({0}))"),
}
# A call that tells the balances returns `Account & Balances`.
LEFT_OUT = {*STEP_FIELDS, "Account.balances"}
TIME = Member("time", "Date", "time: timeOf(BigInt(message.version))", "That of `version`.")


def comment(text: str, indent: str = "") -> list[str]:
    line = f"{indent}/** {text} */"
    if len(line) <= COLUMNS:
        return [line] if text else []
    return [f"{indent}/**", *wrap(text, f"{indent} * ", f"{indent} * "), f"{indent} */"]


def union(schema: Schema, field: Field) -> str:
    if field.type_name == "Cause":
        return "DeclineCause"
    values, named = schema.enums[field.type_name].values, []
    if field.type_name == "TransferKind":
        named = ["TransferKind"]
        values = [value for value in values
                  if value.is_only_in_entries and field.path == "AccountEntry.kind"]
    return " | ".join([*named, *(f'"{value.word}"' for value in values), '"other"'])


def conversion(schema: Schema, result: Result, field: Field) -> tuple[str, str]:
    name = field.type_name
    if field.kind == "enum":
        word = f'wordOf({{0}}, "{schema.enums[name].prefix}")'
        return union(schema, field), f'{word} as {result.name}["{camel(field.name)}"]'
    if field.kind != "message":
        return ("string[]", "{0}") if field.is_repeated else KINDS[field.kind]
    if field.is_repeated:
        return f"{name}[]", f"{{0}}.map({camel(name)}Of)"
    return name, f"{camel(name)}Of({{0}})"


def is_set(field: Field, source: str) -> str:
    if field.is_repeated or field.kind == "bytes":
        return f"{source}.length > 0"
    if field.kind == "enum":
        return f'!String({source}).endsWith("UNSPECIFIED")'
    return f'{source} !== "0"' if field.kind in ("uint64", "moment", "time") else source


def member(schema: Schema, result: Result, field: Field) -> Member:
    """Its value is a whole entry of an object literal."""
    kind, template = conversion(schema, result, field)
    name, source = camel(field.plain_name), f"message.{camel(field.name)}"
    value, condition = template.format(source), is_set(field, source)
    if field.is_later or field.path == "Leg.reversed":  # not even the key, unless it is set
        return Member(f"{name}?", kind, f"...{condition} && {{ {name}: {value} }}", field.comment)
    if not field.is_optional:
        return Member(name, kind, f"{name}: {value}", field.comment)
    value = f"{value} || undefined" if value == condition else f"{condition} ? {value} : undefined"
    return Member(f"{name}?", kind, f"{name}: {value}", field.comment)


def members(schema: Schema, result: Result) -> Iterator[Member]:
    for field in result.fields:
        if field.path not in LEFT_OUT:
            yield member(schema, result, field)
        if field.name == "version":
            yield TIME


def interface(schema: Schema, result: Result) -> Iterator[str]:
    yield from comment(result.comment)
    yield f"export interface {result.name} {{"
    for each in members(schema, result):
        yield from comment(each.comment, "  ")
        yield from wrap(f"{each.name}: {each.type};", "  ", "    ")
    yield "}"


def function(schema: Schema, result: Result) -> Iterator[str]:
    is_plain = result.name == "Decline"  # it lies within other results
    yield (f"export function {camel(result.name)}Of(message: {result.message}__Output): "
           f"{result.name} {{")
    yield "  return {" if is_plain else "  return withJson({"
    for each in members(schema, result):
        yield from wrap(f"{each.value},", " " * 4, " " * 6)
    yield "  };\n}" if is_plain else "  });\n}"


def enums(schema: Schema) -> Iterator[str]:
    """The others are spelt out where they are used."""
    causes = schema.enums["Cause"]
    yield from comment(f'{causes.comment} "other" stands for those of later servers.')
    yield "export type DeclineCause ="
    for value in causes.values:
        yield from wrap(value.comment, "  // ", "  // ")
        yield f'  | "{value.word}"'
    yield '  | "other";\n\n/** The kinds of a new transfer. */\nexport const KINDS = {'
    for value in schema.enums["TransferKind"].values:
        if not value.is_only_in_entries:
            yield from comment(value.comment, "  ")
            yield f'  {value.word}: "{value.constant}",'
    yield "} as const;\n\nexport type TransferKind = keyof typeof KINDS;"


def module(schema: Schema) -> Iterator[str]:
    yield f"// {NOTICE}\n// The enums and results of a ledger, made from its messages."
    for message in sorted(result.message for result in schema.results.values()):
        yield f'import type {{ {message}__Output }} from "../generated/flotilla/v1/{message}";'
    yield 'import { withJson } from "../json";'
    yield 'import { timeOf } from "../values";'
    yield 'import { wordOf } from "../wire";\n'
    yield from enums(schema)
    for result in schema.results.values():
        yield from ("", *interface(schema, result), "", *function(schema, result))
