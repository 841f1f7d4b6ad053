#!/usr/bin/python3
"""Ledgers, journals, fingerprints, the ends of holds and tuple keys through clients/node."""

# Takes about 10 s.

import contextlib
import subprocess
import unittest

import cluster
from dropper import Dropper
from paying_test import TESTS


class Ledger(unittest.TestCase):
    def passes(self, program, **variables):
        done = subprocess.run(
            ["node", f"{TESTS}/node/{program}"], capture_output=True, text=True, timeout=240,
            check=False, env={**cluster.environment(), **variables})
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)

    def test_calls(self):
        c = self.enterContext(cluster.Cluster(nodes=1, split_keys="m", secure=False))
        self.passes("ledger.mjs", FLOTILLA_ROUTER=c.router_address)

    def test_accounts_and_transfers(self):
        c = self.enterContext(cluster.Cluster(nodes=1, ranges=1, secure=False))
        relays = {}
        for name in "LOSES_TRANSFER", "LOSES_BATCH", "LOSES_ALL_TRANSFERS", "LOSES_ALL_WRITES":
            relays[name] = self.enterContext(contextlib.closing(Dropper(c.router.port)))
            relays[name].drop("answer", 2, for_good="_ALL_" in name)  # the first is a greeting
        self.passes("accounts.mjs", FLOTILLA_ROUTER=c.router_address,
                    **{name: relay.address for name, relay in relays.items()})
        self.assertTrue(relays["LOSES_TRANSFER"].dropped and relays["LOSES_BATCH"].dropped)

    def test_tuples(self):
        self.passes("tuples.mjs")


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main()
