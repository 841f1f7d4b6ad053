"""python_api.py DIRECTORY prints the public API of the Python client there, for bindings.py."""

import ast
import importlib
import inspect
import json
import sys

PROTOCOLS = {"__init__", "__enter__", "__exit__", "__aenter__", "__aexit__", "__iter__", "__next__",
             "__aiter__", "__anext__", "__await__"}
BUILT_BY_USERS = ("Client", "AsyncClient")


def function_facts(name, function):
    yield name, "coroutine" if inspect.iscoroutinefunction(function) else "function"
    needs = []
    for position, parameter in enumerate(inspect.signature(function).parameters.values()):
        if parameter.kind in (parameter.VAR_POSITIONAL, parameter.VAR_KEYWORD):
            yield f"{name}({parameter.kind.description})", True
            continue
        key = f"{name}({parameter.name})"
        if parameter.kind != parameter.POSITIONAL_ONLY:
            yield key, "keyword"
        if parameter.kind != parameter.KEYWORD_ONLY:
            yield f"{key} position", position
        if parameter.default is parameter.empty:
            needs.append(parameter.name)
        else:
            yield f"{key} default", repr(parameter.default)
    yield f"{name} needs", needs


def members_of(kind):
    """Those of instances too: fields, and what the methods assign to `self`."""
    for base in kind.__mro__:
        if base.__module__.startswith("flotilla"):
            yield from (*vars(base), *inspect.get_annotations(base))
            yield from (node.attr for node in ast.walk(ast.parse(inspect.getsource(base)))
                        if isinstance(node, ast.Attribute) and isinstance(node.ctx, ast.Store)
                        and ast.unparse(node.value) == "self")


def class_facts(name, kind, exported):
    for base in kind.__mro__[1:]:
        if base.__name__ in exported or base.__module__ == "builtins":
            yield f"{name} is {base.__name__}", True
    protocols = PROTOCOLS if name in BUILT_BY_USERS else PROTOCOLS - {"__init__"}
    for member in members_of(kind):
        if member.startswith("_") and member not in protocols:
            continue
        if inspect.isfunction(value := getattr(kind, member, None)):
            yield from function_facts(f"{name}.{member}", value)
        else:
            yield f"{name}.{member}", "attribute"


def exports_of(package):
    """`__all__` is closed, so it also takes what the package imports from its own modules."""
    imported = [alias.asname or alias.name for node in ast.parse(inspect.getsource(package)).body
                if isinstance(node, ast.ImportFrom) and node.level > 0 for alias in node.names]
    return sorted({*package.__all__, *(name for name in imported if not name.startswith("_"))})


def package_facts(package):
    exported = exports_of(package)
    for name in exported:
        value = getattr(package, name)
        if inspect.isfunction(value):
            yield from function_facts(name, value)
        else:
            yield name, "type"
        if inspect.isclass(value):
            yield from class_facts(name, value, exported)


if __name__ == "__main__":
    sys.path.insert(0, sys.argv[1])
    print(json.dumps(dict(package_facts(importlib.import_module("flotilla")))))
