#!/usr/bin/python3
"""What the transactions of clients/node send, and what they conflict with."""

# Takes about 15 s.

import subprocess
import unittest

import cluster
from paying_test import TESTS


class Transactions(unittest.TestCase):
    def test_calls(self) -> None:
        c = self.enterContext(cluster.Cluster(nodes=1, split_keys="m", secure=False))
        done = subprocess.run(
            ["node", f"{TESTS}/node/transactions.mjs"], capture_output=True, text=True, timeout=240,
            check=False, env={**cluster.environment(), "FLOTILLA_ROUTER": c.router_address})
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main()
