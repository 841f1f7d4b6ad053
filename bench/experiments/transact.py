#!/usr/bin/python3
"""How fast is `transact` in Go and Python, beside PostgreSQL?

Three nodes take turns with a primary and two standbys. Every sync takes 1 ms longer, and the data
is verified. bench/compare/README.md has the method. Takes about four minutes, or one with
--rounds 1 --seconds 2."""

import argparse
import os
import pathlib
import subprocess
import sys
import tempfile

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path[:1] = [str(ROOT / "bench/harness"), str(ROOT / "bench/compare")]  # not queue.py's folder

import cluster  # noqa: E402
import experiment  # noqa: E402
import floors  # noqa: E402
import manual  # noqa: E402
import measure  # noqa: E402
import postgresql  # noqa: E402
import systems  # noqa: E402
import transact_rows  # noqa: E402
from experiment import absolute_path, positive, say  # noqa: E402


def parse_options(words: list[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="./dev bench transact", description=__doc__)
    add = parser.add_argument
    rows = list(transact_rows.ROWS)
    add("--rows", type=experiment.names_among(rows), default=rows, metavar="LIST",
        help=f"comma-separated, of {', '.join(rows)}; default all")
    add("--previous", type=absolute_path, metavar="BINARY",
        help="an earlier flotilla, which takes turns too")
    add("--previous-clients", type=absolute_path, metavar="DIRECTORY",
        help="a copy of clients/, whose libraries load --previous; by default today's do")
    add("--rounds", type=positive, default=3, help="default 3")
    add("--seconds", type=positive, default=4,
        help="of each turn, after a quarter of that to warm up; default 4")
    add("--attempts", type=positive, default=2,
        help="of a turn during which a virtual machine's host takes processors away; default 2")
    add("--publish", action="store_true", help="write the first table into docs/performance.md")
    add("--work", type=systems.disk_directory, default=str(ROOT / "build/compare"),
        help="directory for data, which is removed at the end; default build/compare")
    add("--json", metavar="FILE", help="also write the last line there")
    options = parser.parse_args(words)
    if options.previous and not os.access(options.previous, os.X_OK):
        parser.error(f"--previous names no executable: {options.previous}")
    if options.previous_clients and not (options.previous and all(
            os.path.isdir(f"{options.previous_clients}/{name}") for name in ("go", "python"))):
        parser.error("--previous-clients needs --previous, and a directory with go/ and python/")
    if not (ROOT / "clients").is_dir():
        parser.error("this experiment builds the client libraries; run it in a clone of the source")
    if not postgresql.available():
        parser.error(f"there is no PostgreSQL in {postgresql.PROGRAMS}; ./dev bench transact "
                     "installs it, unless POSTGRESQL_BIN is set")
    if options.publish:
        if options.rows != rows:
            parser.error("--publish replaces the whole table; leave out --rows")
        manual.check_options(parser, options.rounds)
    return options


def main() -> int:
    options = parse_options(sys.argv[1:])
    cluster.need_binary()
    say(f"PostgreSQL is version {postgresql.version()}, in {postgresql.PROGRAMS}")
    with tempfile.TemporaryDirectory(prefix="transact-", dir=options.work) as data:
        os.chmod(data, 0o755)  # for PostgreSQL's user
        try:
            results = transact_rows.Run(options).measure(data)
        except (measure.Failed, AssertionError, subprocess.SubprocessError) as error:
            say(f"the measurement has failed: {error}")
            return floors.report([], options.rows, json_path=options.json)
    if options.publish:
        manual.publish("transact", manual.this_command("transact"), transact_rows.markdown(results),
                       rounds=f"Each figure is the median of {options.rounds} rounds of "
                       f"{options.seconds} seconds.")
    return transact_rows.report(results, options.json)


if __name__ == "__main__":
    experiment.run(main)
