#!/usr/bin/python3
"""The figures of `./dev bench faults` must not hide a stall or an election."""

import pathlib
import sys
import unittest

BENCH = pathlib.Path(__file__).resolve().parents[2] / "bench"
sys.path[:0] = [str(BENCH / "faults"), str(BENCH / "harness")]

from fault_rounds import elections, recovery_s, served  # noqa: E402


class Figures(unittest.TestCase):
    def test_a_backlog_does_not_make_up_for_a_stall(self):
        self.assertEqual(served([100, 0, 200, 100], offered=100), 75)

    def test_recovery_counts_from_the_last_dip(self):
        self.assertEqual(recovery_s([100, 0, 100, 89, 90, 100], before=100), 4)
        self.assertEqual(recovery_s([100, 95], before=100), 0)

    def test_every_term_counts_but_no_new_range(self):
        self.assertEqual(elections({1: 5, 2: 5}, {1: 8, 2: 6, 3: 6}), 4)


if __name__ == "__main__":
    unittest.main()
