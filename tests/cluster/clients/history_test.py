#!/usr/bin/python3
"""History on real processes and disks: it can be read for its retention, as one cut over all ranges, and then it is gone."""

# Takes about 20 s.

import json
import sys
import time
import unittest

import cluster
from cluster import Cluster

RETENTION_S = 15  # for eight commands, also on a busy machine
c = None


def flotilla(*arguments):
    return cluster.run([arguments[0], "--router", c.router_address, *arguments[1:]])


def put(key, value):
    code, out, err = flotilla("put", key, value, "--json")
    assert code == 0, err
    return json.loads(out)["version"]


class History(unittest.TestCase):
    def test_what_was_there_is_read_until_it_is_too_old(self):
        first = put("a", "one")
        put("z", "one")
        second = put("a", "two")
        self.assertEqual(flotilla("get", "a", "--at", first), (0, "one\n", ""))
        code, _, err = flotilla("get", "z", "--at", first)
        self.assertEqual(code, 1, err)  # it came later
        self.assertEqual(flotilla("get", "a", "--at", second)[1], "two\n")
        code, out, err = flotilla("scan", "--at", second)
        self.assertEqual((code, out), (0, "a\ttwo\nz\tone\n"), err)
        self.assertEqual(flotilla("scan", "--at", "now")[1], "a\ttwo\nz\tone\n")
        deadline = time.monotonic() + 4 * RETENTION_S
        while flotilla("get", "a", "--at", first)[0] == 0 and time.monotonic() < deadline:
            time.sleep(2)
        code, _, err = flotilla("get", "a", "--at", first)
        self.assertEqual(code, 2)
        self.assertRegex(err, "too old.*longer retention")
        self.assertEqual(flotilla("get", "a")[1], "two\n")

    def test_nonsense_is_refused(self):
        for at in ("yesterday", "-1", "0"):
            self.assertEqual(flotilla("get", "a", "--at", at)[0], 2, at)
        code, _, err = flotilla("get", "a", "--at", str(1 << 63))
        self.assertEqual(code, 2)
        self.assertIn("has not been issued yet", err)


def main():
    global c
    with Cluster(nodes=3, split_keys="m",
                 node_options=("--retention-s", RETENTION_S, "--testing-short-retention")) as c_:
        c = c_
        return 0 if unittest.main(verbosity=2, exit=False).result.wasSuccessful() else 1


if __name__ == "__main__":
    cluster.need_binary()
    sys.exit(main())
