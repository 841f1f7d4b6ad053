"""What a program that was built against a release's flotilla.h relies on. The compiler and the
linker judge it, so the record holds on every kind of machine."""

import re
import subprocess
import tempfile

HEADER = "clients/c/flotilla.h"
# Singly, by a pointer.
HANDED_OUT = "flotilla_report", "flotilla_event", "flotilla_transfer", "flotilla_account_entry"


def _declarations(tree):
    code = re.sub(r"(?s)/\*.*?\*/|#ifdef __cplusplus.*?#endif", "", (tree / HEADER).read_text())
    macros = re.findall(r"(?m)^#define (\w+) +(\S+)", code)
    code = " ".join(re.sub(r"(?m)^#.*", "", code).split())
    return macros, [text.strip() for text in re.findall(r"(?:[^;{]|\{[^}]*\})+;", code)]


def _enumerators(body):
    value = -1
    for entry in filter(None, map(str.strip, body.split(","))):
        name, _, given = entry.partition(" = ")
        value = int(given, 0) if given else value + 1
        yield f"value {name}", str(value)


def observe(tree):
    """{"value FLOTILLA_OK": "0", "struct flotilla_row": its members, "function ...": its line}"""
    if not (tree / HEADER).exists():
        return {}
    macros, declarations = _declarations(tree)
    found = {f"value {name}": value for name, value in macros}
    for text in declarations:
        if braced := re.fullmatch(r"(enum|struct) (\w+) \{(.*)\};", text):
            if braced[1] == "enum":
                found.update(_enumerators(braced[3]))
            else:
                found[f"struct {braced[2]}"] = braced[3].strip()
        elif named := re.search(r"(flotilla_\w+)\(", text):
            found[f"{'typedef' if text.startswith('typedef') else 'function'} {named[1]}"] = text
    return found


def _struct_checks(name, members):
    """By flotilla.h, a struct may grow if it begins with `size` or if the library hands it out."""
    old, new = f"struct old_{name}", f"struct {name}"
    grows = members.startswith("size_t size;") or name in HANDED_OUT
    yield f"{old} {{ {members} }};"
    yield f'_Static_assert(sizeof({new}) {">=" if grows else "=="} sizeof({old}), "{new}: size");'
    for member in re.findall(r"(\w+)(?:\[\w+\])?[,;]", members):
        yield (f"_Static_assert(offsetof({new}, {member}) == offsetof({old}, {member}) && "
               f"__builtin_types_compatible_p(__typeof__((({new} *)0)->{member}), "
               f'__typeof__((({old} *)0)->{member})), "{new}: {member}");')


def _program(old):
    yield '#include "flotilla.h"\nint main(void) { return 0; }'
    for key, fact in old.items():
        kind, name = key.split()
        if kind == "value":
            yield f'_Static_assert({name} == {fact}, "{name}");'
        elif kind == "struct":
            yield from _struct_checks(name, fact)
        else:  # the header must declare it, the release's line must agree, and it must link
            use = f"{name} *use_{name};" if kind == "typedef" else f"void *use_{name} = {name};"
            yield f"{use}\n{fact}"


def breaks(old, header_directory, library):
    """`library` is the path of libflotilla.so under its soname."""
    with tempfile.TemporaryDirectory() as directory:
        done = subprocess.run(
            ["cc", "-std=c11", f"-I{header_directory}", "-x", "c", "-", "-x", "none", library,
             "-Wl,--allow-shlib-undefined", "-o", f"{directory}/program"],
            input="\n".join(_program(old)), text=True, capture_output=True, check=False)
    return done.stderr.splitlines() if done.returncode else []
