#!/usr/bin/python3
"""A scan that asks for its pages ahead gives each row once, however its reader behaves."""

# Takes about 6 s.

import subprocess
import unittest

import cluster

KEYS = 20000


class ScanPages(unittest.TestCase):
    def test_limits_a_reader_that_stops_and_a_router_that_restarts(self):
        c = cluster.Cluster(nodes=1)
        self.addCleanup(c.close)
        c.start()
        code, _, error = cluster.run([
            "bench", "put", "--router", c.router_address, "--keys", KEYS, "--count", KEYS,
            "--distribution", "sequential", "--value-bytes", 100, "--duration-s", 0, "--no-verify"])
        self.assertEqual(code, 0, error)

        def scan(*options):
            return self.enterContext(subprocess.Popen(
                [cluster.BIN, "scan", "--router", c.router_address, "--at", "now", *options],
                stdout=subprocess.PIPE, env=cluster.environment()))

        rows = scan().stdout.readlines()
        self.assertTrue(len(rows) == KEYS and rows == sorted(set(rows)))
        self.assertTrue(scan("--limit", "9001").stdout.readlines() == rows[:9001])
        self.assertTrue(scan("--reverse").stdout.readlines() == rows[::-1])

        stopped, interrupted = scan(), scan()
        for reader in stopped, interrupted:
            self.assertTrue([reader.stdout.readline() for _ in range(6000)] == rows[:6000])
        stopped.stdout.close()
        stopped.wait(30)
        c.router.kill()
        c.router.start()
        self.assertTrue(interrupted.stdout.readlines() == rows[6000:])
        self.assertEqual(interrupted.wait(30), 0)


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main()
