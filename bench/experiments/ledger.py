#!/usr/bin/python3
"""What do a ledger's accounts and transfers cost?

An ordinary user makes transfers over TLS, on three nodes with 64 ranges and syncs that take 1 ms
longer. They take turns with hand-written payments and with PostgreSQL, and the books are verified.
bench/compare/README.md has the method. Takes about ten minutes. --tables measures the tables of
docs/performance.md instead, in about seven minutes each."""

import argparse
import os
import pathlib
import sys
import tempfile

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path[:1] = [str(ROOT / "bench/harness"), str(ROOT / "bench/compare")]  # not queue.py's folder

import cluster  # noqa: E402
import experiment  # noqa: E402
import ledger_floors  # noqa: E402
import ledger_tables  # noqa: E402
import manual  # noqa: E402
import postgresql  # noqa: E402
import systems  # noqa: E402
import workloads  # noqa: E402
from experiment import positive  # noqa: E402

ACCOUNTS_MIN, ACCOUNTS_MAX = 4, 1_000_000
MANY_ACCOUNTS = range(1000, 10_000_001, 1000)


def parse_options(words: list[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="./dev bench ledger", description=__doc__)
    add = parser.add_argument
    rows = ledger_floors.FLOORS
    either = parser.add_mutually_exclusive_group().add_argument
    either("--rows", type=experiment.names_among(rows), metavar="LIST",
           help=f"comma-separated, of {', '.join(rows)}; default all")
    either("--tables", type=experiment.names_among(ledger_tables.NAMES), metavar="LIST",
           help=f"comma-separated, of {', '.join(ledger_tables.NAMES)}")
    add("--previous", type=experiment.absolute_path, metavar="BINARY",
        help="an earlier flotilla; without it, the row previous is left out")
    add("--history", type=positive, default=600_000,
        help="transfers before the table history is measured; default 600,000")
    add("--many-accounts", type=positive, default=5_000_000,
        help="of the table accounts; default 5,000,000")
    add("--publish", action="store_true",
        help="write the --tables into docs/performance.md")
    add("--rounds", type=positive, default=3, help="default 3")
    add("--seconds", type=positive, default=5, help="of each load; default 5")
    add("--accounts", type=positive, default=100_000, help="default 100,000")
    add("--ranges", type=positive, default=ledger_floors.SETUP.ranges,
        help=f"of the ledger, for --rows; default {ledger_floors.SETUP.ranges}")
    add("--attempts", type=positive, default=3,
        help="of a turn during which a virtual machine's host takes processors away; default 3")
    add("--work", type=systems.disk_directory, default=str(ROOT / "build/compare"),
        help="directory for data, which is removed at the end; default build/compare")
    add("--json", metavar="FILE", help="also write the last line there")
    options = parser.parse_args(words)
    if not options.rows:
        options.rows = [row for row in rows if options.previous or row != "previous"]
    if "previous" in options.rows and not os.access(options.previous or "", os.X_OK):
        parser.error("the row previous needs an executable as --previous")
    if not max(options.ranges, ACCOUNTS_MIN) <= options.accounts <= ACCOUNTS_MAX:
        parser.error(f"give {ACCOUNTS_MIN} to {ACCOUNTS_MAX:,} accounts, and no more ranges")
    if options.many_accounts not in MANY_ACCOUNTS:
        parser.error(f"give --many-accounts in whole thousands, up to {MANY_ACCOUNTS[-1]:,}")
    if options.tables and not postgresql.available():
        parser.error("--tables needs PostgreSQL; ./dev bench ledger installs it")
    if options.publish:
        if not options.tables:
            parser.error("--publish needs --tables")
        manual.check_options(parser, options.rounds)
    return options


def main() -> int:
    options = parse_options(sys.argv[1:])
    cluster.need_binary()
    settings = workloads.Settings(rounds=options.rounds, seconds=options.seconds,
                                  warm_up_s=min(options.seconds, 2), keys=options.accounts)
    with tempfile.TemporaryDirectory(prefix="ledger-", dir=options.work) as data:
        os.chmod(data, 0o755)  # PostgreSQL does not run as root
        if options.tables:
            return ledger_tables.report(options, data)
        programs = dict.fromkeys(ledger_floors.CLUSTERS, cluster.BIN)
        programs["previous"] = options.previous
        run = ledger_floors.Run(settings, 0, data, programs, postgresql.available(),
                                options.attempts)
        return run.report(ledger_floors.batches_of(options.rows, options.ranges), options.json)


if __name__ == "__main__":
    experiment.run(main)
