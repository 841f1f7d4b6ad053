#!/usr/bin/python3 -B
"""Writes the code that mirrors ledger.proto. ./dev clients --generate runs it."""

import argparse
import pathlib
import subprocess
import sys
from collections.abc import Callable, Iterable, Iterator

import for_c
import for_go
import for_python
import for_typescript
import schema

ROOT = pathlib.Path(__file__).resolve().parents[2]
Writer = Callable[[schema.Schema], Iterable[str]]

FILES: dict[str, Writer] = {
    "clients/go/ledger_results.go": for_go.file,
    "clients/node/src/ledger/results.ts": for_typescript.module,
    "clients/python/flotilla/_ledger_enums.py": for_python.enums,
    "clients/python/flotilla/_ledger_results.py": for_python.functions,
    "layers/ledger/rows/enums.c": for_c.core_names,
    "layers/ledger/rows/enums.h": for_c.core_header,
}
# Of these, only the lines between two marks: the C library has one header, and pickles name the
# module of a class.
SECTIONS: dict[str, Writer] = {
    "clients/c/flotilla.h": for_c.library_types,
    "clients/python/flotilla/_ledger_values.py": for_python.types,
}
BEGIN, END = "Generated from ledger.proto", "End of the generated section"


def with_section(path: pathlib.Path, section: Iterable[str]) -> list[str]:
    lines = path.read_text(encoding="utf-8").splitlines()
    marks = [index for index, line in enumerate(lines) if BEGIN in line or END in line]
    if len(marks) != 2:
        raise schema.Unsupported(f"{path} needs one comment '{BEGIN}', and one '{END}'")
    return [*lines[:marks[0] + 1], *section, *lines[marks[1]:]]


def stale_files() -> Iterator[tuple[pathlib.Path, str]]:
    """Each with the text that it should have."""
    ledger = schema.read(ROOT)
    for name, writer in (FILES | SECTIONS).items():
        path = ROOT / name
        lines = with_section(path, writer(ledger)) if name in SECTIONS else writer(ledger)
        text = "\n".join(lines) + "\n"
        if not path.exists() or path.read_text(encoding="utf-8") != text:
            yield path, text


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--check", action="store_true", help="write nothing; fail on stale files")
    only_checks = parser.parse_args().check
    try:
        stale = dict(stale_files())
    except (schema.Unsupported, subprocess.CalledProcessError) as error:
        sys.exit(f"generate: {error}")
    for path, text in stale.items():
        if only_checks:
            print(f"{path.relative_to(ROOT)} is out of date; run ./dev clients --generate")
        else:
            path.write_text(text, encoding="utf-8")
    return 1 if only_checks and stale else 0


if __name__ == "__main__":
    sys.exit(main())
