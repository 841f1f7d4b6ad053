#!/usr/bin/python3
"""History on real processes and disks: it can be read for its retention, as one cut over all ranges, and then it is gone."""

# Takes about 20 s.

import json
import sys
import unittest

import cluster
from cluster import Cluster

c = None


def flotilla(*arguments):
    return cluster.run([arguments[0], "--router", c.router_address, *arguments[1:]])


def put(key, value):
    code, out, err = flotilla("put", key, value, "--json")
    assert code == 0, err
    return json.loads(out)["version"]


class History(unittest.TestCase):
    def test_what_was_there_is_read_until_it_is_too_old(self):
        c.admin("settings", "set", "retention", "1h")  # overrides the nodes' one second
        cluster.wait_until("the nodes have heard it", lambda: all(
            "node_options_ignored" in node.log() for node in c.nodes))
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
        c.admin("settings", "set", "retention", "", "--yes")
        cluster.wait_until("the history is gone",
                           lambda: flotilla("get", "a", "--at", first)[0] != 0, 60, 0.2)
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
    with Cluster(nodes=3, split_keys="m", clock=cluster.PATIENT_CLOCK,
                 node_options=("--retention-s", 1, "--testing-short-retention")) as c_:
        c = c_
        return 0 if unittest.main(verbosity=2, exit=False).result.wasSuccessful() else 1


if __name__ == "__main__":
    cluster.need_binary()
    sys.exit(main())
