#!/usr/bin/python3
"""How fast is `transact` in Go and Python, beside PostgreSQL and MongoDB?

Three nodes take turns with a primary and two standbys. Every sync takes 1 ms longer, and the data
is verified. bench/compare/README.md has the method. Takes about four minutes, or one with
--rounds 1 --seconds 2."""

import pathlib
import sys

BENCH = pathlib.Path(__file__).resolve().parents[1]
sys.path[:1] = [str(BENCH / "harness"), str(BENCH / "compare")]  # not queue.py's folder

import transact_command  # noqa: E402
import transact_rows  # noqa: E402

if __name__ == "__main__":
    transact_command.Command("transact", __doc__, transact_rows.ROWS, seconds=4, attempts=2).run()
