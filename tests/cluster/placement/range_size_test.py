#!/usr/bin/python3
"""Busy ranges merge down to two per worker once the range size holds them, and no write is lost."""

# Takes about 20 s.

import unittest

from cluster import Cluster, need_binary, run, wait_until

PIECES = 12


class RangeSize(unittest.TestCase):
    def test_busy_ranges_merge_down_to_two_per_worker(self) -> None:
        c = self.enterContext(Cluster(nodes=3, ranges=2, secure=False, schedulers=True,
                                      node_options=["--workers", 1]))

        def starts() -> set[str]:
            return {span["start"] for span in c.admin("ranges")["ranges"]}

        born = starts()
        keys = run(["bench", "split-keys", "--ranges", PIECES, "--issuers", c.issuers])[1]
        for key in keys.strip().split(","):
            c.admin("range", "split", "--key", key, "--for", "0s")
        load = c.steady_load(600, "--zipf", 0)  # too much for merges of idle ranges
        wait_until("placement knows the load", lambda: sum(
            span["writes_per_s"] > 25 for span in c.admin("ranges")["ranges"]) == PIECES, 120, 0.5)
        c.admin("settings", "set", "range-size", "1GiB")
        c.admin("settings", "set", "merge-after", "2s")
        wait_until("the ranges have merged", lambda: len(starts()) == 6, 120, 0.5)
        self.assertEqual(c.end_load(load)["unknown"], 0)
        self.assertEqual(len(starts()), 6)
        self.assertLessEqual(born, starts())


if __name__ == "__main__":
    need_binary()
    unittest.main()
