#!/usr/bin/python3
"""Commands say what the cluster survives, which input has no effect, and what they wait for."""

import re
import unittest
from typing import Any

import cluster
from cluster import Cluster, run, wait_until


class Survival(unittest.TestCase):
    def start(self, **options: Any) -> Any:
        self.c = self.enterContext(Cluster(split_keys="", clock=cluster.PATIENT_CLOCK, **options))
        return self.c

    def expect(self, words: str, *arguments: object, code: int = 0) -> str:
        """Repeats the command until it says so. Returns its output, with wrapped lines joined."""
        def said() -> str:
            got, out, err = run(["admin", *arguments, "--placement", self.c.placement_address], 90)
            text = " ".join((out + err).split())
            return text if got == code and words in text else ""
        return str(wait_until(f"{arguments} says '{words}'", said, 40, 0.5))

    def test_slips_are_named_and_leave_the_cluster_healthy(self) -> None:
        c = self.start()
        for node, zone in enumerate("aab", 1):
            self.expect("has no effect", "node", "label", node, f"az={zone}")
        self.expect(f"the label az of node {self.c.word(1)} and 2 more", "status", "--check")
        advice = self.expect("has no effect", "rules", "check")
        c.admin(*re.findall("`flotilla admin (.*?)`", advice)[0].split())
        self.expect('"advice":[]', "rules", "check", "--json")
        self.expect("the loss of az=a stops 1 of 1 ranges", "status", "--check")

        c.admin("settings", "set", "range-size", "1024GiB")
        if c.wait_status("it is healthy", lambda s: s["healthy"])["nodes"][0]["disk_bytes"] < 2**44:
            self.expect("too small for ranges of 1024GiB", "status", "--check")
            wait_until("the node is told", lambda: "disk_too_small" in c.nodes[0].log())
        else:
            print("skipped: this disk is large enough for any range")

        self.expect("paused for another", "schedulers", "pause", "all", "--for", "1h")
        c.admin("schedulers", "pause", "repair", "--for", "1s")
        self.expect("repair running rules paused for another", "schedulers", "list")

    def test_commands_say_what_they_wait_for(self) -> None:
        c = self.start(nodes=2, replication=1)
        leader = c.wait_led()["ranges"][0]["leader_node"]
        other = 3 - leader
        c.nodes[c.index_of(other)].stop()
        cause = f"waits for node {c.word(other)}, which is down"
        move = ("--range", 1, "--from", leader, "--to", other, "--timeout-s", 2)
        self.expect(cause, "operators", "add", "move", *move, code=1)
        self.expect(cause, "range", "move-replica", *move, code=1)
        self.expect(cause, "operators", "list")
        self.expect(cause, "node", "drain", leader, "--timeout-s", 1, code=1)


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main()
