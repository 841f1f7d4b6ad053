#!/usr/bin/python3
"""How fast are YCSB, scans, imports and deletions, beside PostgreSQL and MongoDB?

The servers and the method are those of `./dev bench transact`; see bench/compare/README.md. Takes
about five minutes. `--all --mongodb` measures the table of docs/performance.md, in under 20."""

import pathlib
import sys

BENCH = pathlib.Path(__file__).resolve().parents[1]
sys.path[:1] = [str(BENCH / "harness"), str(BENCH / "compare")]  # not queue.py's folder

import store_rows  # noqa: E402
import transact_command  # noqa: E402

if __name__ == "__main__":
    transact_command.Command("store", __doc__, store_rows.ROWS, seconds=2, attempts=1,
                             all_rows=store_rows.ALL).run()
