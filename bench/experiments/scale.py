#!/usr/bin/python3
"""An alias of `quiet` and `compare --workloads ranges,deep,full,values,offered`.

The group `ranges` also measures the row many-ranges, which has a floor. All other options go to
compare: among them --rounds, --seconds, --minutes, --resume, --out and --work."""

import argparse
import pathlib
import subprocess
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path[0] = str(ROOT / "bench/harness")

import experiment  # noqa: E402

GROUPS = ["ranges", "deep", "full", "values", "offered", "idle"]


def commands(words):
    parser = argparse.ArgumentParser(prog="./dev bench scale", description=__doc__)
    parser.add_argument("--groups", type=experiment.names_among(GROUPS), default=GROUPS,
                        help=f"comma-separated, of {', '.join(GROUPS)}; default all")
    options, others = parser.parse_known_args(words)
    if "idle" in options.groups:
        for ranges in ("64", "1024"):
            quiet = [ROOT / "bench/experiments/quiet.py", "--ranges", ranges, "--seconds", "8"]
            yield from (quiet, [*quiet, "--awake"])
    if loads := [name for name in options.groups if name != "idle"]:
        rows = ["--rows", "many-ranges"] if "ranges" in loads else []
        yield [ROOT / "bench/compare/compare.py", "--systems", "flotilla", "--seconds", "4",
               "--workloads", ",".join(loads), *rows, "--work", ROOT / "build/scale",
               "--out", ROOT / "build/benchmarks/scale", *others]


def main():
    for command in commands(sys.argv[1:]):
        with subprocess.Popen(command) as child:
            try:
                if child.wait():
                    return child.returncode
            finally:
                child.terminate()  # after an interrupt; it removes its data
    return 0


if __name__ == "__main__":
    experiment.run(main)
