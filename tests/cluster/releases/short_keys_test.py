#!/usr/bin/python3
"""A new node stores reserved keys short from its birth, and an upgraded one from its first restart.
Nodes of both kinds work together."""

# Takes about 10 s.
# Only in CI: it needs several seconds of processor time.

import re
import sys
import unittest

import cluster
import zones

sys.path.append(f"{cluster.ROOT}/tests/releases")
try:
    import stored
    import timers
except ModuleNotFoundError as missing:
    cluster.skip(str(missing))


def restart(node):
    node.kill()
    node.start()


class ShortKeys(unittest.TestCase):
    def test_a_new_cluster_has_nothing_to_convert(self):
        with cluster.Cluster(ranges=2) as c:
            opened = timers.leave_open(c)
            for node in c.nodes:
                restart(node)
                self.assertNotIn("storage_conver", node.log())
            timers.settle(c, opened)

    def test_leases_and_holds_of_a_release_are_converted_node_by_node(self):
        with stored.unpacked("019a49df") as (servers, contents):
            servers.drop_security_options()
            servers.start().wait_led()
            timers.expect_open(servers, contents["timers"])
            cluster.wait_until("every node asks for a restart", lambda: all(
                "storage_conversion_due" in node.log() for node in servers.nodes))
            for node in servers.nodes:
                restart(node)
                self.assertTrue(re.search(r"storage_converted .*rows=[1-9]", node.log()))
                timers.expect_open(servers, contents["timers"])
                servers.must("admin", "check")
            timers.settle(servers, contents["timers"])
            servers.must("admin", "check")


if __name__ == "__main__":
    cluster.need_binary()
    zones.enter()  # where that is possible: the nodes dial their stored addresses at first
    unittest.main()
