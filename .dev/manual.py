#!/usr/bin/python3
"""Checks the manual: its flags, metrics and settings exist, and its index lists every page. Its
length is only advice. The names are taken from the generated pages of docs/reference, which a test
compares with the binary. Called by ./dev lint and ./dev test."""

import argparse
import fnmatch
import functools
import pathlib
import re
import sys
from collections.abc import Iterator

from prose import ROOT

DOCS = ROOT / "docs"
GENERATED = {"flags.md", "metrics.md", "settings.md"}
PAGE_WORDS_MAX, GUIDE_WORDS_MAX, REFERENCE_WORDS_MAX = 2_000, 30_000, 15_000
README_LINES_MAX = 140

FLAG = re.compile(r"(?<![\w-])--([a-z][a-z\d-]*)")
CODE = re.compile(r"^ *```.*?^ *```|`[^`]+`", re.M | re.S)
QUOTED = re.compile(r"'[^']*'|\"[^\"]*\"")
CALL = re.compile(r"(?<![\w/.-])flotilla ([a-z](?:(?! -- | #)[^|;&)`\n])*)")
EVERYWHERE = {"help", "config"}
WITHOUT_OPTIONS = {"help", "version", "manual", "completion"}  # flags.md leaves these out

EXPORTED_NAME = re.compile(r"(?<![\w/.])flotilla_[\w*]+")
BARE_NAME = re.compile(r"`([a-z]+(?:(?:_[a-z\d]+)+|(?:-[a-z]+)+))[`{]")
SETTING_IN_COMMAND = re.compile(r"\bsettings\s+(?:get|set|reset) ([a-z][a-z_-]*)")
SETTINGS_IN_PROSE = re.compile(
    r"\bsettings?(?:\]\(\S+\))?((?:,?\s+(?:and\s+|or\s+)?`[a-z][a-z_-]*`)+)")
UNITS = {"node-main", "placement-main", "backup-main"}  # flotilla setup composes these names
SOURCES = ("base storage raft txn range router leases placement rpc layers clients/c "
           "bench program server cmd").split()

Flags = dict[str, set[str]]


def flags_by_command() -> Flags:
    sections = dict(re.findall(r"^### (.*)\n((?:(?!##).*\n)*)",
                               (DOCS / "reference/flags.md").read_text(encoding="utf-8"), re.M))

    def taken(text: str) -> set[str]:
        """An item begins with its flags. Any may be a switch, which can be negated."""
        heads = " ".join(re.findall(r"^- ((?:`--[^`]+`,?\s*)+):", text, re.M))
        flags = {f"{negation}{name}" for name in re.findall(r"`--(?:\[no-\])?([a-z\d-]+)", heads)
                 for negation in ("", "no-")}
        for title in re.findall(r"\[([\w-]+)\]", text.partition("- Shared:")[2]):
            flags |= taken(sections[f"{title} options"])
        return flags

    return {command: EVERYWHERE | taken(text) for command, text in sections.items()
            if not command.endswith(" options")}


def faults_of_call(call: str, flags: Flags) -> Iterator[str]:
    words = call.split()
    if words[0] in WITHOUT_OPTIONS:
        return
    names = [" ".join(words[:count]) for count in range(len(words), 0, -1)]
    command = next((name for name in names if name in flags), None)
    if command is None:  # only a group's name may stand alone
        path = re.split(r" (?![a-z])", " ".join(words))[0]
        if not any(name.startswith(f"{path} ") for name in flags):
            yield f"flotilla has no command '{path}'"
    else:
        for flag in sorted(set(FLAG.findall(call)) - flags[command]):
            yield f"flotilla {command} has no flag --{flag}"


def wrong_flags(page: pathlib.Path, flags: Flags) -> Iterator[str]:
    """A flag behind a command must be that command's. One that stands alone must be of some."""
    text, known = page.read_text(encoding="utf-8"), set().union(*flags.values())
    for match in CODE.finditer(text):
        line = text.count("\n", 0, match.start()) + 1
        is_block = match[0].lstrip().startswith("```")
        if is_block and not match[0].lstrip().startswith(("```sh", "```console")):
            continue
        code = QUOTED.sub("X", match[0].replace("\\\n" if is_block else "\n", " "))
        faults = [fault for call in CALL.findall(code) for fault in faults_of_call(call, flags)]
        if code.startswith("`--") and page.parent != ROOT:
            faults += [f"no command has the flag --{flag}; if it is another program's, name that"
                       for flag in FLAG.findall(code) if flag not in known]
        yield from (f"{page}:{line}: {fault}" for fault in faults)


def rows_of(page: str) -> dict[str, str]:
    """The names in a generated page's first column, each with its second column."""
    text = (DOCS / "reference" / page).read_text(encoding="utf-8")
    return dict(re.findall(r"^\| `([\w-]+)\S*` \| (.*?) \|", text, re.M))


@functools.cache
def metrics() -> set[str]:
    kinds = rows_of("metrics.md")
    return set(kinds) | {f"{name}_{series}" for name, kind in kinds.items() if kind == "histogram"
                         for series in ("bucket", "count", "sum")}


@functools.cache
def words_in(*patterns: str) -> set[str]:
    return {word for pattern in patterns for file in ROOT.glob(pattern)
            for word in re.findall(r"\w+(?:-\w+)*", file.read_text(encoding="utf-8"))}


def wrong_metrics(text: str) -> Iterator[tuple[int, str]]:
    """The C library and exports use the same prefix. A final _ or * stands for several names."""
    known = metrics() | words_in("clients/c/**/flotilla*.h", "cmd/rows/export_frame.h")
    for match in EXPORTED_NAME.finditer(text):
        if not fnmatch.filter(known, re.sub(r"[A-Z]+|(?<=_)$", "*", match[0])):
            yield match.start(), f"there is no metric or C name {match[0]}"


def wrong_settings(text: str) -> Iterator[tuple[int, str]]:
    known = {*rows_of("settings.md"), "and", "or"}
    for match in *SETTING_IN_COMMAND.finditer(text), *SETTINGS_IN_PROSE.finditer(text):
        for name in sorted(set(re.findall(r"[\w-]+", match[1])) - known):
            yield match.start(), f"there is no setting {name}"


def wrong_bare_names(text: str) -> Iterator[tuple[int, str]]:
    """A name that only begins like a metric or a setting may be a log event, a field or a command,
    so it is enough that the program's source has it."""
    known = {name.removeprefix("flotilla_") for name in metrics()} | set(rows_of("settings.md"))
    beginnings = tuple({re.split(r"(?<=[_-])", name)[0] for name in known})
    for match in BARE_NAME.finditer(text):
        name = match[1]
        if name.startswith(beginnings) and name not in known | UNITS:
            if name not in words_in(*(f"{folder}/**/*.[ch]" for folder in SOURCES)):
                yield match.start(), f"the program has no metric, setting or other name {name}"


def wrong_names(page: pathlib.Path) -> Iterator[str]:
    text = page.read_text(encoding="utf-8")
    for offset, fault in *wrong_metrics(text), *wrong_settings(text), *wrong_bare_names(text):
        line = text.count("\n", 0, offset) + 1
        yield f"{page}:{line}: {fault}"


def words_of(pages: list[pathlib.Path]) -> int:
    return sum(len(page.read_text(encoding="utf-8").split()) for page in pages)


def excess(guide: list[pathlib.Path], reference: list[pathlib.Path]) -> Iterator[str]:
    readme = ROOT / "README.md"
    lengths = [(str(page), words_of([page]), PAGE_WORDS_MAX, "words") for page in guide] + [
        (f"{DOCS}/*.md", words_of(guide), GUIDE_WORDS_MAX, "words"),
        (f"{DOCS}/reference", words_of(reference), REFERENCE_WORDS_MAX, "words written by hand"),
        (str(readme), readme.read_text(encoding="utf-8").count("\n"), README_LINES_MAX, "lines")]
    return (f"{name}: {length:,} {unit} is long; the aim is {most:,}"
            for name, length, most, unit in lengths if length > most)


def unlisted() -> Iterator[str]:
    index = DOCS / "README.md"
    text = index.read_text(encoding="utf-8")
    return (f"{index}: add {page.relative_to(DOCS)}" for page in sorted(DOCS.rglob("*.md"))
            if page != index and f"]({page.relative_to(DOCS)})" not in text)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("files", nargs="*", type=pathlib.Path,
                        help="check only the names in these; default: the whole manual")
    pages, findings = parser.parse_args().files, []
    if not pages:
        guide = sorted(DOCS.glob("*.md"))
        reference = sorted(page for page in DOCS.glob("reference/*.md")
                           if page.name not in GENERATED)
        internals = sorted([*DOCS.glob("internals/*.md"), *DOCS.glob("*/internals.md")])
        pages = [ROOT / "README.md", *(page for page in sorted(DOCS.rglob("*.md"))
                                       if page not in internals and page.name not in GENERATED)]
        findings = list(unlisted())
        for page in internals:  # their flags are often those of tests
            findings += wrong_names(page)
        for advice in excess(guide, reference):
            print(f"advice: {advice}")
    flags = flags_by_command()
    findings += [finding for page in pages for finding in wrong_flags(page, flags)]
    findings += [finding for page in pages for finding in wrong_names(page)]
    for finding in findings:
        print(f"manual: {finding}")
    return 1 if findings else 0


if __name__ == "__main__":
    sys.exit(main())
