#!/usr/bin/python3
"""Keeps the prose of all Markdown files within 100 columns. Called by ./dev lint and ./dev fmt.

Tables, headings and blocks of code cannot be wrapped, and are left alone. So is a line that is one
long word, such as a link."""

import argparse
import pathlib
import re
import sys

ROOT = pathlib.Path(__file__).resolve().parents[1]
COLUMNS = 100
MARKER = re.compile(r"\s*(?:[-*+] |\d+\. |> )?")
# At the start of a line these words would begin a list, a heading, a quote or a table.
BEGINS_BLOCK = re.compile(r"[-*+]|\d+[.)]|#+|[>|].*|```.*")


def paragraphs(lines):
    """Yields (index of the first line, index behind the last) of each paragraph or list item."""
    start, fenced = None, False
    for i, line in enumerate([*lines, ""]):
        text = line.strip()
        fenced ^= text.startswith("```")
        indented_code = start is None and line.startswith("    ") and not MARKER.match(line)[0].strip()
        is_prose = text and not (fenced or indented_code or text.startswith(("```", "|", "# ", "##")))
        if start is not None and (not is_prose or MARKER.match(line)[0].strip()):
            yield start, i
            start = None
        if is_prose and start is None:
            start = i


def words_of(text):
    words = []
    for word in text.split():
        if words and BEGINS_BLOCK.fullmatch(word):
            words[-1] += " " + word
        else:
            words.append(word)
    return words


def too_long(line):
    return len(line) > COLUMNS and len(words_of(line[MARKER.match(line).end():])) > 1


def wrap(lines):
    marker = MARKER.match(lines[0])[0]
    indent = marker if ">" in marker else " " * len(marker)
    first, *rest = words_of(" ".join([lines[0][len(marker):], *lines[1:]]))
    wrapped = [marker + first]
    for word in rest:
        if len(wrapped[-1]) + 1 + len(word) <= COLUMNS:
            wrapped[-1] += " " + word
        else:
            wrapped.append(indent + word)
    return wrapped


def markdown_files():
    folders = [path for path in ROOT.iterdir() if path.name not in ("build", ".git")]
    files = [*ROOT.glob("*.md"), *(file for path in folders for file in path.rglob("*.md"))]
    return sorted(file for file in files if "node_modules" not in file.parts)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--wrap", action="store_true", help="rewrite the paragraphs that are too wide")
    parser.add_argument("files", nargs="*", type=pathlib.Path, help="default: all")
    options = parser.parse_args()
    findings = 0
    for path in options.files or markdown_files():
        lines = path.read_text(encoding="utf-8").split("\n")
        wide = [(a, b) for a, b in paragraphs(lines) if any(map(too_long, lines[a:b]))]
        if options.wrap and wide:
            for a, b in reversed(wide):
                lines[a:b] = wrap(lines[a:b])
            path.write_text("\n".join(lines), encoding="utf-8")
            continue
        for a, _ in wide:
            print(f"prose: {path}:{a + 1}: wider than {COLUMNS} columns; ./dev fmt wraps it")
        findings += len(wide)
    return 1 if findings else 0


if __name__ == "__main__":
    sys.exit(main())
