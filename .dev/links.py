#!/usr/bin/python3
"""Checks that the relative links of all Markdown files lead to a file, and their anchors to a
heading. Links with a scheme are not followed. In code and in Markdown alike, a path from the root
of the tree must exist, and so must a heading that is quoted behind it. Called by ./dev lint."""

import argparse
import collections
import functools
import pathlib
import re
import sys
import urllib.parse
from collections.abc import Iterator

from prose import ROOT

FENCED = re.compile(r"^ *```.*?^ *```", re.M | re.S)
CODE = re.compile(r"`[^`]+`")
LINK = re.compile(r"\]\(([^)\s]+)[^)]*\)|^\[[^\]]+\]: +(\S+)", re.M)
HEADING = re.compile(r"^#+ +(.*)", re.M)
FOLDERS = (".dev", "base", "bench", "clients", "cmd", "debian", "docs", "examples", "placement",
           "layers", "raft", "range", "router", "leases", "rpc", "storage", "tests",
           "txn", "program", "server")
CITATION = re.compile(rf"""
    (?<![\w./$}}:-])                # not the tail of a longer path, nor one in another commit
    ( (?:{"|".join(map(re.escape, FOLDERS))})/[a-z_\d./-]*(?:README)?\.(?:md|c|h|py|sh|pml|proto)
    | docs/[\w/-]+/                 # a folder of the manual
    | [A-Z]+\.md )                  # a page in capitals, at the root or beside the file
    (?<!pb-c\.h)                    # not a generated header
    (?![\w*<{{-]|\.\w)
    (?:,[ ]"([A-Z][^"\n]*)")?       # a heading
    """, re.X)
# Recorded data and patches speak of other trees, and the tests of the tools make up their paths.
NOT_CITING = ("tests/dev/", "tests/fuzz/corpus/", "tests/releases/", "storage/patches/",
              "rpc/patches/")


def without(pattern, text):
    """Keeps the ends of lines, so that findings have the right numbers."""
    return pattern.sub(lambda match: "\n" * match[0].count("\n"), text)


@functools.cache
def anchors(path):
    """As GitHub makes them: lower case, no punctuation, dashes for blanks, repeated ones numbered."""
    found, seen = set(), collections.Counter()
    for heading in HEADING.findall(without(FENCED, path.read_text(encoding="utf-8"))):
        name = re.sub(r"[^\w\- ]", "", LINK.sub("", heading).strip().lower()).replace(" ", "-")
        found.add(f"{name}-{seen[name]}" if seen[name] else name)
        seen[name] += 1
    return found


def fault(page, link):
    """What is wrong with the link, or None."""
    url = urllib.parse.urlsplit(link)
    if url.scheme:
        return None
    target = page.parent / urllib.parse.unquote(url.path) if url.path else page
    if not target.exists():
        return "no such file; correct the path, which is relative to this page"
    if url.fragment and target.suffix == ".md" and url.fragment not in anchors(target):
        return "no such heading; there are " + ", ".join(sorted(anchors(target)))
    return None


def broken_links(page: pathlib.Path, text: str) -> Iterator[tuple[int, str, str]]:
    text = without(CODE, without(FENCED, text))
    for match in LINK.finditer(text):
        link = match[1] or match[2]
        if why := fault(page, link):
            yield text.count("\n", 0, match.start()) + 1, link, why


def broken_citations(file: pathlib.Path, text: str) -> Iterator[tuple[int, str, str]]:
    for match in CITATION.finditer(text):
        path, heading = match.groups()
        line = text.count("\n", 0, match.start()) + 1
        found = [base / path for base in (ROOT, *file.resolve().parents) if (base / path).exists()
                 and ROOT in (base, *base.parents)]
        if (ROOT / f"{path}.in").exists():  # meson makes the file from this template
            continue
        if not found:
            yield line, path, "no such file; cite its present path, from the root of the tree"
        elif heading and path.startswith("docs/") and found[0].suffix == ".md" and (
                heading not in HEADING.findall(found[0].read_text(encoding="utf-8"))):
            yield line, path, f"no heading '{heading}' there"


def is_checked(file: pathlib.Path) -> bool:
    if not file.is_file() or file.suffix in (".patch", ".pyc"):
        return False
    return file.suffix == ".md" or not str(file.relative_to(ROOT)).startswith(NOT_CITING)


def all_files() -> list[pathlib.Path]:
    below = (file for name in FOLDERS for file in (ROOT / name).rglob("*")
             if not {"node_modules", "dist"} & set(file.relative_to(ROOT).parts))
    return sorted(filter(is_checked, (*ROOT.iterdir(), *below)))


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("files", nargs="*", type=pathlib.Path, help="default: all")
    findings = 0
    for file in parser.parse_args().files or all_files():
        text = file.read_text(encoding="utf-8", errors="replace")
        links = broken_links(file, text) if file.suffix == ".md" else ()
        for line, name, why in (*links, *broken_citations(file, text)):
            print(f"link: {file}:{line}: {name}: {why}")
            findings += 1
    return 1 if findings else 0


if __name__ == "__main__":
    sys.exit(main())
