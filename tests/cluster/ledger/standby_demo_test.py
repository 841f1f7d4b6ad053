#!/usr/bin/python3
"""`./dev demo --standby` plays to its end."""

# Takes about 40 s.
# Only in CI: it needs several seconds of processor time.

import contextlib
import io
import json
import os
import sys
import unittest

import cluster

sys.path.insert(0, os.path.join(cluster.ROOT, "bench", "wallet"))

import standby_demo  # noqa: E402


class Standby(unittest.TestCase):
    def test_the_books_stay_right_through_two_switches_and_a_loss(self):
        with contextlib.redirect_stdout(io.StringIO()) as out:
            code = standby_demo.main("--standby --payments 150 --nodes 1".split())
        figures = json.loads(out.getvalue())
        self.assertEqual(code, 0, figures)
        self.assertEqual(figures["switches"], 2)
        self.assertGreater(figures["paid"], 0, figures)
        self.assertGreater(figures["changes_followed"], 0, figures)


if __name__ == "__main__":
    unittest.main()
