"""The command line that `./dev bench transact` and `./dev bench store` share."""
import argparse
import dataclasses
import os
import subprocess
import sys
import tempfile
from collections.abc import Mapping
from typing import NoReturn

import cluster
import experiment
import floors
import manual
import measure
import postgresql
import systems
import transact_mongodb
import transact_rows
from experiment import absolute_path, positive, say


@dataclasses.dataclass(frozen=True)
class Command:
    name: str  # also of its section in the manual, if it has one
    description: str
    rows: Mapping[str, transact_rows.Row]
    seconds: int  # the default of that option, as is the next
    attempts: int
    # The rows of the manual's table, if this command publishes it.
    all_rows: Mapping[str, transact_rows.Row] = dataclasses.field(default_factory=dict)

    def run(self) -> NoReturn:
        experiment.run(lambda: main(self))


def parse_options(command: Command, words: list[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog=f"./dev bench {command.name}",
                                     description=command.description)
    add = parser.add_argument
    rows = list(command.rows)
    choice = parser.add_mutually_exclusive_group()
    choice.add_argument("--rows", type=experiment.names_among(rows), default=rows, metavar="LIST",
                        help=f"comma-separated, of {', '.join(rows)}; by default each of them")
    parser.set_defaults(publish=False)
    if command.all_rows:
        choice.add_argument("--all", dest="rows", action="store_const",
                            const=list(command.all_rows),
                            help="also measure the rows of ./dev bench transact")
        add("--publish", action="store_true",
            help="write the first table into docs/performance.md; needs --all and --mongodb")
    add("--mongodb", action="store_true",
        help="let MongoDB take turns too; no floor depends on it")
    add("--previous", type=absolute_path, metavar="BINARY",
        help="an earlier flotilla, which takes turns too")
    add("--previous-clients", type=absolute_path, metavar="DIRECTORY",
        help="a copy of clients/, whose libraries load --previous; by default today's do")
    add("--rounds", type=positive, default=3, help="default 3")
    add("--seconds", type=positive, default=command.seconds,
        help="of each turn, after a quarter of that to warm up; default %(default)s")
    add("--attempts", type=positive, default=command.attempts,
        help="of a turn during which a virtual machine's host takes processors away; "
        "default %(default)s")
    add("--work", type=systems.disk_directory, default=f"{cluster.ROOT}/build/compare",
        help="directory for data, which is removed at the end; default build/compare")
    add("--json", metavar="FILE", help="also write the last line there")
    options = parser.parse_args(words)
    if options.previous and not os.access(options.previous, os.X_OK):
        parser.error(f"--previous names no executable: {options.previous}")
    if options.previous_clients and not (options.previous and all(
            os.path.isdir(f"{options.previous_clients}/{name}") for name in ("go", "python"))):
        parser.error("--previous-clients needs --previous, and a directory with go/ and python/")
    if not os.path.isdir(f"{cluster.ROOT}/clients"):
        parser.error("this experiment builds the client libraries; run it in a clone of the source")
    if not postgresql.available():
        parser.error(f"there is no PostgreSQL in {postgresql.PROGRAMS}; {parser.prog} "
                     "installs it, unless POSTGRESQL_BIN is set")
    if options.mongodb and not transact_mongodb.program():
        parser.error("there is no mongod; install micromamba, or set MONGODB_BIN to its directory")
    if options.publish:
        if options.rows != list(command.all_rows) or not options.mongodb:
            parser.error("--publish replaces the whole table, so it needs --all and --mongodb")
        manual.check_options(parser, options.rounds)
    return options


def main(command: Command) -> int:
    options = parse_options(command, sys.argv[1:])
    cluster.need_binary()
    say(f"PostgreSQL is version {postgresql.version()}, in {postgresql.PROGRAMS}")
    with tempfile.TemporaryDirectory(prefix=f"{command.name}-", dir=options.work) as data:
        os.chmod(data, 0o755)  # for PostgreSQL's user
        try:
            results = transact_rows.Run(options).measure(
                [(command.all_rows or command.rows)[name] for name in options.rows], data)
        except (measure.Failed, AssertionError, subprocess.SubprocessError) as error:
            say(f"the measurement has failed: {error}")
            return floors.report([], options.rows, json_path=options.json)
    if options.publish:
        manual.publish(command.name, manual.this_command(command.name),
                       transact_rows.markdown(results), manual.PAGE,
                       rounds=f"Each figure is the median of {options.rounds} rounds of "
                       f"{options.seconds} seconds.")
    return transact_rows.report(results, options.json)
