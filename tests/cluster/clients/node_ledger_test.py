#!/usr/bin/python3
"""Journals, fingerprints, the ends of holds and tuple keys through clients/node."""

# Takes about 5 s.

import subprocess
import unittest

import cluster
from paying_test import TESTS, older_server


class Ledger(unittest.TestCase):
    def passes(self, program, **variables):
        done = subprocess.run(
            ["node", f"{TESTS}/node/{program}"], capture_output=True, text=True, timeout=240,
            check=False, env={**cluster.environment(), **variables})
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)

    def test_calls(self):
        c = self.enterContext(cluster.Cluster(nodes=1, split_keys="m", secure=False))
        self.passes("ledger.mjs", FLOTILLA_ROUTER=c.router_address,
                    OLDER_ADDRESS=self.enterContext(older_server(c.router_address)))

    def test_tuples(self):
        self.passes("tuples.mjs")


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main()
