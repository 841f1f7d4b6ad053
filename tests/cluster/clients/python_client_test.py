#!/usr/bin/python3
"""The Python client where programs host it, its calls beyond reads and writes, and its HTTP/2."""

# Takes about 15 s.
# Only in CI: it needs gevent.

import os
import subprocess
import sys
import unittest

import cluster

PYTHON = os.environ.get("CLIENT_PYTHON", sys.executable)


class Python(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.c = cls.enterClassContext(cluster.Cluster(nodes=1, ranges=1))

    def run_program(self, name, *arguments):
        done = subprocess.run(
            [PYTHON, "-B", f"{cluster.ROOT}/tests/clients/python/{name}", *arguments],
            capture_output=True, text=True, timeout=120, check=False,
            env={**cluster.environment(), "FLOTILLA_ROUTER": self.c.router_address,
                 "PLACEMENT_ADDRESS": self.c.placement_address,
                 "PYTHONPATH": f"{cluster.ROOT}/clients/python"})
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stderr

    def test_hosts(self):
        for program in ("forks", "forks_in_a_loop", "loops", "dropped_clients", "greenlets",
                        "interrupts"):
            with self.subTest(program):
                self.assertEqual(self.run_program("hosts.py", program), "")

    def test_extras(self):
        self.run_program("extras.py")

    def test_overlaps(self):
        self.run_program("overlaps.py")

    def test_wire(self):
        self.run_program("wire.py")


if __name__ == "__main__":
    cluster.need_binary()
    sys.exit(unittest.main(verbosity=2))
