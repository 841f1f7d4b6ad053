#!/usr/bin/python3
"""Nodes that are told to stop hand their leaders over: to one that stays, or, when all stop at
once, not for longer than it takes to see that nobody stays. Drains by hand go one at a time."""

import re
import signal
import sys
import unittest
from concurrent.futures import ThreadPoolExecutor

import cluster
from cluster import Cluster, run, wait_until

RANGES = 8


def new_cluster():
    """One for each case, so that the logs hold only its own handovers."""
    return Cluster(nodes=3, ranges=RANGES, clock=cluster.PATIENT_CLOCK,
                   node_options=["--drain-ms", cluster.FAR_DEADLINE_MS])


def last_leaders(c):
    """For each range, the id of the node that won its latest term."""
    logs = "".join(node.log() for node in c.nodes)
    wins = re.findall(r"range_leader node=(\d+) range=(\d+) .*term=(\d+)", logs)
    wins.sort(key=lambda win: int(win[2]))
    return list({range_id: int(node_id) for node_id, range_id, _ in wins}.values())


class Drain(unittest.TestCase):
    def stop_together(self, nodes):
        """They end by themselves: the wait is far shorter than their time to drain."""
        for node in nodes:
            node.child.send_signal(signal.SIGTERM)
        for node in nodes:
            self.assertEqual(node.wait(60), 0, node.tail())

    def test_all_at_once_end_early(self):
        with new_cluster() as c:
            self.stop_together(c.nodes)
            for node in c.nodes:
                self.assertNotIn("drain_incomplete", node.log(), node.name)

    def test_two_at_once_hand_over_to_the_third(self):
        """The two know nothing of each other's leaving; the third ends up with all they led."""
        with new_cluster() as c:
            leaving = [c.nodes[c.index_of(node_id)] for node_id in (1, 2)]
            self.stop_together(leaving)
            for node in leaving:
                self.assertRegex(node.log(), r"drained node=\d leaders_kept=0")
            wait_until("node 3 has won every range", lambda: last_leaders(c) == [3] * RANGES)

    def test_a_second_drain_needs_force_and_fails_the_check(self):
        with new_cluster() as c, ThreadPoolExecutor() as pool:
            def admin(*arguments):
                code, out, err = run(["admin", *arguments, "--placement", c.placement_address])
                return code, " ".join((out + err).split())

            def await_health():
                wait_until("the check passes", lambda: admin("status", "--check")[0] == 0)

            c.admin("schedulers", "resume", "drain")
            answers = list(pool.map(lambda node_id: admin("node", "drain", node_id), (1, 2)))
            self.assertEqual(sorted(code for code, _ in answers), [0, 1], answers)
            first, second = (1, 2) if answers[0][0] == 0 else (2, 1)
            self.assertIn(f"node undrain {first}`, or give --force", answers[second - 1][1])
            await_health()
            c.admin("node", "drain", second, "--force")
            wait_until("it is a problem", lambda: "undrain all but one" in admin("status")[1])
            self.assertEqual(admin("status", "--check")[0], 1)
            c.admin("node", "undrain", first)
            await_health()


def main():
    assert unittest.main(verbosity=2, exit=False).result.wasSuccessful()


if __name__ == "__main__":
    cluster.need_binary()
    sys.exit(main())
