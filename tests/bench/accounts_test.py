#!/usr/bin/python3
"""The judge of `./dev demo --sale` is shown each way in which a sale can go wrong."""

import pathlib
import sys
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "bench" / "sale"))

from accounts import Buyer, judge  # noqa: E402


def findings(tickets, left, state="confirmed"):
    buyers = [Buyer(1, 3, "pays", hold=7, paid=2, state=state),
              Buyer(2, 1, "leaves", hold=8, state="lapsed"), Buyer(3, 4, "pays")]
    return [kind for kind, _ in judge(buyers, tickets, 5, left)]


class Accounts(unittest.TestCase):
    def test_a_sound_sale(self):
        self.assertEqual(findings({1: [2]}, 3), [])

    def test_tickets(self):
        self.assertEqual(findings({}, 5), ["lost"])
        self.assertEqual(findings({1: [2, 2]}, 1), ["doubled"])
        self.assertEqual(findings({1: [2], 2: [1]}, 2), ["doubled"])

    def test_seats(self):
        self.assertEqual(findings({1: [2]}, 2), ["lost"])
        self.assertEqual(findings({1: [2]}, 4), ["doubled"])
        self.assertEqual(findings({1: [2]}, -1), ["overbooked"])

    def test_a_paid_hold_that_has_lapsed(self):
        self.assertEqual(findings({1: [2]}, 3, "lapsed"), ["wrong"])


if __name__ == "__main__":
    unittest.main()
