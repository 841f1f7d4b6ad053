#!/usr/bin/python3
"""Checks that the relative links of all Markdown files lead to a file, and their anchors to a
heading. Called by ./dev lint. Links with a scheme are not followed."""

import argparse
import collections
import functools
import pathlib
import re
import sys
import urllib.parse

from prose import markdown_files

FENCED = re.compile(r"^ *```.*?^ *```", re.M | re.S)
CODE = re.compile(r"`[^`]+`")
LINK = re.compile(r"\]\(([^)\s]+)[^)]*\)|^\[[^\]]+\]: +(\S+)", re.M)
HEADING = re.compile(r"^#+ +(.*)", re.M)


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


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("files", nargs="*", type=pathlib.Path, help="default: all")
    findings = 0
    for page in parser.parse_args().files or markdown_files():
        text = without(CODE, without(FENCED, page.read_text(encoding="utf-8")))
        for match in LINK.finditer(text):
            link = match[1] or match[2]
            if why := fault(page, link):
                line = text.count("\n", 0, match.start()) + 1
                print(f"link: {page}:{line}: {link}: {why}")
                findings += 1
    return 1 if findings else 0


if __name__ == "__main__":
    sys.exit(main())
