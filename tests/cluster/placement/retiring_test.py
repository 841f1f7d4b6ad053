#!/usr/bin/python3
"""Nodes are retired and lost, and the operator does what the commands advise, word for word."""

# Takes about 30 s.
# Only in CI: it needs several seconds of processor time.

import re
import unittest

import cluster
from cluster import Cluster, run, wait_until

QUICK = ["--node-heartbeat-ms", 200, "--node-silence-ms", 1500]


class Retiring(unittest.TestCase):
    def start(self, placement_options=QUICK, **options):
        self.c = self.enterContext(Cluster(placement_options=placement_options, **options))
        for scheduler in ("repair", "drain"):
            self.c.admin("schedulers", "resume", scheduler)
        self.wait_healthy()
        return self.c

    def attempt(self, *arguments):
        return run(["admin", *arguments, "--placement", self.c.placement_address], 90)

    def admin(self, *arguments, code=0):
        """Returns the output, with its wrapped lines joined."""
        got, out, err = self.attempt(*arguments)
        self.assertEqual(got, code, out + err)
        return " ".join((out + err).split())

    def refusal(self, command, node_id):
        yes = ["--yes"] if command == "decommission" else []
        return self.admin("node", command, node_id, "--timeout-s", 5, *yes, code=1)

    def follow(self, advice, *more):
        self.admin(*re.search("`flotilla admin (.*?)`", advice)[1].split(), *more)

    def wait_healthy(self):
        self.c.wait_status("the cluster is healthy", lambda status: status["healthy"], 50)

    def add_node(self):
        self.c.nodes.append(self.c.make_node(len(self.c.nodes) + 1).start())

    def kill(self, *node_ids):
        for node_id in node_ids:
            self.c.nodes[self.c.index_of(node_id)].kill()
        return self.c.wait_status("they are down", lambda status: all(
            node["down"] for node in status["nodes"] if node["id"] in node_ids))

    def test_a_node_leaves_only_if_enough_remain(self):
        c = self.start(split_keys="m")
        for command in ("decommission", "remove"):
            self.assertRegex(self.refusal(command, 3), "factor asks for 3.*only 2.*a new node")
        self.assertEqual([node["state"] for node in c.admin("nodes")["nodes"]], ["up"] * 3)
        self.add_node()

        self.admin("rules", "set", "--start", "m", "--replicas-in", "zone=a")
        self.assertRegex(self.refusal("decommission", 3), "a rule asks for 3 replicas of range 2")
        self.admin("rules", "set", "--start", "m", "--replicas", 0, "--yes")

        self.admin("node", "drain", 4)
        self.assertIn("undrain the others", self.refusal("decommission", 3))
        wait_until("a drain is healthy", lambda: self.attempt("status", "--check")[0] == 0, 30, 0.2)
        self.assertRegex(self.admin("status"), rf"NOTE: node {c.word(4)} (\S+ )?is drained")
        self.follow(c.status()["notes"][0]["advice"])
        self.assertEqual([n for n in c.status()["notes"] if "paused" not in n["what"]], [])

        retired = c.nodes[c.index_of(3)]
        self.admin("node", "decommission", 3, "--yes")
        self.assertEqual(retired.wait(), 0, retired.tail())
        self.assertNotIn("fenced", retired.log())
        self.assertEqual(retired.launch().wait(), 1, "its directory stays refused")

    def test_dead_nodes_are_replaced_as_advised(self):
        c = self.start(split_keys="m")
        router = "--router", c.router_address, "--timeout-ms", 30000
        self.assertEqual(run(["put", "key", "kept", *router])[0], 0)
        advice = next(one["advice"] for one in self.kill(3)["findings"] if one["node"] == 3)
        self.assertIn("start a new node", advice)
        self.assertIn("too few nodes", self.refusal("decommission", 3))
        self.admin("node", "remove", 3, "--no-wait")
        self.add_node()
        self.follow(advice, "--yes")
        self.wait_healthy()

        advice = self.kill(2, 4)["findings"][0]["advice"]
        self.assertNotRegex(self.admin("status"), "decommission|remove")
        self.admin("status", "--check", code=1)
        self.admin("status", "--check", "--json", code=1)
        self.admin("status", "--check", "--watch", code=2)
        nodes, recovery = advice.split("; ")
        self.assertRegex(nodes,
                         rf"start the missing nodes \({c.word(2)}(: \S+)?, {c.word(4)}(: \S+)?\)")
        for refusal in (self.refusal("decommission", 2),
                        self.admin("node", "forget", 2, "--yes", code=1)):
            self.assertRegex(refusal, rf"start the missing nodes \({c.word(2)}(: \S+)?, 4\); ")
            # An answer about one node has no other's name.
            self.assertIn(recovery.replace(f" {c.word(4)}`", " 4`"), refusal)
        self.follow(advice, "--yes")
        self.assertIn("kept", run(["get", "key", *router])[1])
        self.add_node()
        self.add_node()
        self.wait_healthy()

    def test_repair_goes_on_at_once_after_unsafe_recovery(self):
        """Both want the lost replicas gone. A back-off would outlast the wait for health."""
        self.start([], nodes=5, ranges=16)
        self.admin("settings", "set", "node-moves", 16)
        self.kill(2, 3)
        self.admin("unsafe-recover", 2, 3, "--yes")
        self.wait_healthy()


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main()
