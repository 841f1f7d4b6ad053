#!/usr/bin/python3
"""Holds and idempotency keys through clients/python and clients/node."""

# Takes about 10 s.

import subprocess
import sys
import unittest

import cluster

TESTS = f"{cluster.ROOT}/tests/clients"


class Payments(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.c = cls.enterClassContext(cluster.Cluster(nodes=1, split_keys="z", secure=False))

    def passes(self, *command):
        done = subprocess.run(
            command, capture_output=True, text=True, timeout=240, check=False,
            env={**cluster.environment(), "FLOTILLA_ROUTER": self.c.router_address,
                 "FLOTILLA_BIN": cluster.BIN,
                 "PYTHONPATH": f"{cluster.ROOT}/clients/python"})
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)

    def test_python(self):
        self.passes(sys.executable, "-B", f"{TESTS}/python/payments.py")

    def test_node(self):
        self.passes("node", f"{TESTS}/node/payments.mjs")


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main()
