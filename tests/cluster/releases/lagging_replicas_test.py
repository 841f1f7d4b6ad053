#!/usr/bin/python3
"""A replica that gets an old release's entries only now comes to the result that the release had.
So does a member of placement."""

# Takes about 25 s.
# Only in CI: it needs several seconds of processor time.

import re
import sys
import unittest

import cluster
import zones
from certificates import hand_lead_to
from metrics import metric

sys.path.append(f"{cluster.ROOT}/tests/releases")
try:
    import lagging
    import stored
    from journals import includes
except ModuleNotFoundError as missing:
    cluster.skip(str(missing))


class LaggingReplicas(unittest.TestCase):
    def expect_data(self, servers, contents):
        self.assertEqual(stored.Client(servers).rows(contents["end"].encode()), contents["rows"])
        self.assertEqual(stored.answers(servers, contents["requests"]), contents["answers"])

    def catch_up(self, servers):
        """A fourth node starts afterwards, so that its lock is there meanwhile."""
        node = servers.nodes[lagging.LAGGING]
        servers.placement.start()
        for each in servers.nodes[:3]:
            each.launch()
        for each in servers.nodes[:3]:
            each.wait_ready()
        lagging.wait_caught_up(node, servers.nodes[:lagging.LAGGING])
        self.assertEqual(metric(node, "range_snapshots_installed_total"), 0, "it skips the log")
        for each in *servers.nodes[3:], servers.router:
            each.start()

    def expect_agreement(self, name):
        with lagging.unpacked(name) as (servers, contents):
            self.catch_up(servers)
            node_id = servers.node_id(lagging.LAGGING)
            ranges = servers.wait_led(60)["ranges"]
            code, out, error = cluster.run(
                ["admin", "check", "--placement", servers.placement_address], 120)
            if re.search(r"[1-9]\d* different", out):
                self.fail(f"broken rule: the replicas agree\n{out}")  # as tests/mutations/ names it
            self.assertEqual(code, 0, out + error)
            for span in ranges:
                if node_id in span["nodes"]:
                    servers.admin("range", "transfer-leader", "--range", span["id"],
                                  "--to-node", node_id)
            self.expect_data(servers, contents)

    def test_version_1(self):
        self.expect_agreement("version-1")

    def test_version_3(self):
        self.expect_agreement("version-3")

    def test_version_7(self):
        self.expect_agreement("version-7")

    def test_placement(self):
        if not has_namespace:
            self.skipTest("the members need their stored ports")
        with lagging.unpacked("placement") as (servers, contents):
            for member in servers.members:
                member.launch()
            for member in servers.members:
                member.wait_ready()
            hand_lead_to(servers, servers.members[lagging.LAGGING])
            shown = lagging.shown_by_placement(servers)
            self.assertTrue(includes(shown, contents["shown"]), (shown, contents["shown"]))
            for process in *servers.nodes, servers.router:
                process.start()
            servers.admin("check")
            self.expect_data(servers, contents)


if __name__ == "__main__":
    cluster.need_binary()
    has_namespace = zones.enter()  # the servers dial their stored addresses at first
    unittest.main()
