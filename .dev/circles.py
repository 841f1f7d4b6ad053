#!/usr/bin/python3
"""Fails when more than three files of a static library call each other in a circle.

    circles.py LIBRARY

A file is named as meson names its object: service/members.c is service_members.c.
"""
import pathlib
import subprocess
import sys
from typing import NamedTuple

FILES_MAX = 3


class File(NamedTuple):
    name: str
    position: int  # in the archive, which may hold several members of one name


Calls = dict[File, set[File]]


def read_calls(library: str) -> Calls:
    """For each file, the files whose symbols it uses."""
    home: dict[str, File] = {}
    used: dict[File, set[str]] = {}
    for line in subprocess.check_output(["nm", "--extern-only", library], text=True).splitlines():
        if line.endswith(":"):
            file = File(pathlib.Path(line[:-1]).stem, len(used))
            used[file] = set()
        elif line:
            kind, symbol = line.split()[-2:]
            if kind in "Uwv":
                used[file].add(symbol)
            else:
                home[symbol] = file
    if not home:
        sys.exit(f"{library} defines no symbols")
    return {file: {home[symbol] for symbol in symbols if symbol in home}
            for file, symbols in used.items()}


def reached_from(file: File, calls: Calls) -> set[File]:
    reached: set[File] = set()
    open_files = [file]
    while open_files:
        new = calls[open_files.pop()] - reached
        reached |= new
        open_files += new
    return reached


def main() -> int:
    calls = read_calls(sys.argv[1])
    reach = {file: reached_from(file, calls) for file in calls}
    circles = {frozenset(other for other in reach[file] if file in reach[other])
               for file in calls}
    large = [circle for circle in circles if len(circle) > FILES_MAX]
    for circle in large:
        print(f"{len(circle)} files call each other; move what the lower ones need down:")
        for file in sorted(circle):
            called = sorted(other.name for other in calls[file] & circle)
            print(f"  {file.name} calls {' '.join(called)}")
    print(f"{len(calls)} files, {len(large)} circles of more than {FILES_MAX}")
    return 1 if large else 0


if __name__ == "__main__":
    sys.exit(main())
