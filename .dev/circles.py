#!/usr/bin/python3
"""Fails when more than three files of a static library call each other in a circle.

    circles.py LIBRARY [PREFIX]     files whose names begin with PREFIX are left out
"""
import collections
import pathlib
import subprocess
import sys

FILES_MAX = 3


def read_calls(library):
    """For each file, the files whose symbols it uses."""
    home, used = {}, collections.defaultdict(set)
    name = None
    for line in subprocess.check_output(["nm", "--extern-only", library], text=True).splitlines():
        if line.endswith(":"):
            name = pathlib.Path(line[:-1]).stem
        elif line:
            kind, symbol = line.split()[-2:]
            if kind == "U":
                used[name].add(symbol)
            else:
                home[symbol] = name
    return {name: {home[symbol] for symbol in symbols if symbol in home}
            for name, symbols in used.items()}


def reached_from(name, calls):
    reached, open_files = set(), [name]
    while open_files:
        new = calls.get(open_files.pop(), set()) - reached
        reached |= new
        open_files += new
    return reached


def main():
    calls = {name: called for name, called in read_calls(sys.argv[1]).items()
             if not name.startswith(tuple(sys.argv[2:]))}
    reach = {name: reached_from(name, calls) for name in calls}
    circles = {frozenset(other for other in reach[name] if name in reach.get(other, ()))
               for name in calls}
    large = [circle for circle in circles if len(circle) > FILES_MAX]
    for circle in large:
        print(f"{len(circle)} files call each other; move what the lower ones need down:")
        for name in sorted(circle):
            print(f"  {name} calls {' '.join(sorted(calls[name] & circle))}")
    print(f"{len(calls)} files, {len(large)} circles of more than {FILES_MAX}")
    return 1 if large or not any(calls.values()) else 0


if __name__ == "__main__":
    sys.exit(main())
