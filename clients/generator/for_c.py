"""C: the enums and structs of flotilla.h, and the enums of ledger/ with their names.

The library fills its structs by hand, because it reads those of ledger/ and not the messages."""

from collections.abc import Iterator

from schema import NOTICE, Enum, Field, Result, Schema, Unsupported, snake, wrap

TEXT = "const char *"
TYPES = {"string": TEXT, "amount": TEXT, "bound": TEXT, "bytes": "struct flotilla_bytes ",
         "bool": "bool ", "uint32": "uint32_t ", "uint64": "uint64_t ", "moment": "uint64_t ",
         "time": "uint64_t "}
NOTES = {"bound": ' It may be "none".', "time": " In Unix time."}

# Where a name does not follow from the proto's: the prefix of an enum's constants in flotilla.h,
# and in ledger/ its tag, the prefix of its constants, and the stem of its function.
LIBRARY_PREFIXES = {"AccountState": "ACCOUNT", "TransferKind": "KIND", "TransferState": "TRANSFER"}
CORE_NAMES = {"AccountState": ("ledger_state", "LEDGER", "ledger_account_state"),
              "LegChoice": ("ledger_choice", "LEDGER_CHOICE", "ledger_choice"),
              "TransferKind": ("ledger_kind", "LEDGER", "ledger_kind"),
              "TransferState": ("ledger_transfer_state", "LEDGER_IS", "ledger_transfer_state")}


def comment(text: str, indent: str = "") -> list[str]:
    return wrap(text.strip(), f"{indent}/* ", f"{indent} * ", " */")


def enumeration(enum: Enum, tag: str, prefix: str) -> Iterator[str]:
    yield ""
    yield from comment(enum.comment)
    yield f"enum {tag} {{"
    for value in enum.values:
        yield from comment(value.comment, "    ")
        yield f"    {prefix}_{value.word.upper()} = {value.number},"
    yield "};"


# ---- flotilla.h ----

def library_tag(name: str) -> str:
    return "flotilla_booked_leg" if name == "Leg" else f"flotilla_{snake(name)}"


def declarations(field: Field) -> Iterator[str]:
    if field.kind == "enum":
        kind = f"enum {library_tag(field.type_name)} "
    elif field.kind == "message":
        kind = f"const struct {library_tag(field.type_name)} *"
    else:
        kind = TYPES[field.kind] + ("const *" if field.is_repeated else "")
    yield from comment(field.comment + NOTES.get(field.kind, ""), "    ")
    yield f"    {kind}{field.name};"
    if field.is_repeated:
        yield f"    size_t {field.name.removesuffix('s')}_count;"


def struct(result: Result, is_in_arrays: bool) -> Iterator[str]:
    yield ""
    yield from comment(result.comment + (" This struct never grows." if is_in_arrays else ""))
    yield f"struct {library_tag(result.name)} {{"
    for field in result.fields:
        if field.is_later and is_in_arrays:
            raise Unsupported(f"C programs index arrays of {result.name}, so it cannot grow; tag "
                              f"{field.path} 'requests only', or move it to the message around it")
        yield from declarations(field)
    yield "};"


def library_types(schema: Schema) -> Iterator[str]:
    in_arrays = {field.type_name for result in schema.results.values() for field in result.fields
                 if field.is_repeated}
    for name, enum in schema.enums.items():
        if name == "LegChoice":  # programs write a choice as the text of an amount
            continue
        prefix = LIBRARY_PREFIXES.get(name, snake(name).upper())
        yield from enumeration(enum, library_tag(name), f"FLOTILLA_{prefix}")
    for name, result in schema.results.items():
        yield from struct(result, name in in_arrays)
    yield ""


# ---- ledger/ ----

def core_enums(schema: Schema) -> Iterator[tuple[Enum, str, str, str]]:
    for name, enum in schema.enums.items():
        if name == "Cause":
            none = enum.values[0]._replace(word="none", number=0, comment="")
            enum = enum._replace(values=[none, *enum.values])
        usual = f"ledger_{snake(name)}"
        tag, prefix, stem = CORE_NAMES.get(name, (usual, usual.upper(), usual))
        yield enum, tag, prefix, stem


def core_header(schema: Schema) -> Iterator[str]:
    yield f"/* {NOTICE} */"
    yield from comment("The enums of a ledger, and their names in lower case. Rows store both "
                       "numbers and names. A function takes only its enum's values. Threads: any.")
    yield "#ifndef FLOTILLA_LEDGER_ROWS_ENUMS_H\n#define FLOTILLA_LEDGER_ROWS_ENUMS_H"
    for enum, tag, prefix, stem in core_enums(schema):
        yield from enumeration(enum, tag, prefix)
        yield f"#define {tag.upper()}_LAST {prefix}_{enum.values[-1].word.upper()}\n"
        yield f"extern const char *const {stem}_names[{tag.upper()}_LAST + 1];"
        yield f"const char *{stem}_name(enum {tag} value);"
    yield "\n#endif"


def core_names(schema: Schema) -> Iterator[str]:
    yield f'/* {NOTICE} */\n#include "layers/ledger/rows/enums.h"\n\n#include "base/assert.h"'
    yield "\n/* clang-format off */"
    for enum, tag, prefix, stem in core_enums(schema):
        yield f"\nconst char *const {stem}_names[] = {{"
        yield from (f'    [{prefix}_{each.word.upper()}] = "{each.word}",' for each in enum.values)
        yield f"}};\n\nconst char *{stem}_name(enum {tag} value) {{"
        yield f"    ASSERT(value <= {tag.upper()}_LAST && {stem}_names[value]);"
        yield f"    return {stem}_names[value];\n}}"
