#!/usr/bin/python3
"""Journals, fingerprints, ends of holds and tuple keys in the Python client."""

# Takes about 5 s.

import subprocess
import sys
import unittest

import cluster


class Python(unittest.TestCase):
    def passes(self, name, **variables):
        done = subprocess.run(
            [sys.executable, "-B", f"{cluster.ROOT}/tests/clients/python/{name}"],
            capture_output=True, text=True, timeout=120, check=False,
            env={**cluster.environment(), "PYTHONPATH": f"{cluster.ROOT}/clients/python",
                 **variables})
        self.assertEqual(done.returncode, 0, done.stderr)

    def test_ledger(self):
        with cluster.Cluster(nodes=1, ranges=1, secure=False) as c:
            self.passes("ledger.py", FLOTILLA_ROUTER=c.router_address)

    def test_tuple_keys(self):
        self.passes("tuple_keys.py")


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main(verbosity=2)
