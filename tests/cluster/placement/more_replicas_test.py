#!/usr/bin/python3
"""An operator asks for more replicas, by a rule or by a flag."""

import unittest

import cluster
from cluster import Cluster, run, wait_until


def ignored(member: cluster.Process) -> str:
    return "\n".join(line for line in member.log().splitlines() if "options_ignored" in line)


class MoreReplicas(unittest.TestCase):
    def test_a_rule_protects_idempotency_keys_and_holds(self) -> None:
        with Cluster(nodes=3, replication=1, split_keys="") as c:
            self.assertEqual([n for n in c.status()["notes"] if "paused" not in n["what"]], [])
            first = c.nodes[c.leader_of("")[1]]
            for scheduler in ("repair", "rules"):
                c.admin("schedulers", "resume", scheduler)
            c.admin("rules", "set", "--start", "ledger/", "--end", "ledger0", "--replicas", 3)
            status = c.wait_status("the last range has the rule's replicas", lambda now: [
                one["roles"].count("voter") for one in now["ranges"]] == [1, 3, 3])
            self.assertIn("too few members for 3 replicas", status["notes"][0]["what"])
            self.assertIn("loses its only member", status["notes"][0]["what"])
            first.kill()
            for command in (["write", "--idempotency-key", "k"], ["hold", "reserve", "10m"]):
                code, _, err = run([*command, "--add", "ledger/a +1", "--router", c.router_address,
                                    "--timeout-ms", "40000"])
                self.assertEqual(code, 0, err)

    def test_a_rule_that_lacks_nodes_is_reported_before_and_after_the_split(self) -> None:
        with Cluster(nodes=1, split_keys="") as c:
            c.admin("rules", "set", "--start", "ledger/", "--end", "ledger0", "--replicas", 5)
            self.assertEqual(c.status()["ranges_under_replicated"], 1)
            for scheduler in ("repair", "rules"):
                c.admin("schedulers", "resume", scheduler)
            c.wait_status("only the last range is explained", lambda now: sorted(
                "own rows" in one["text"] for one in now["problems"]) == [False, True])

    def test_flags_that_come_too_late_are_logged_with_the_way_out(self) -> None:
        with Cluster(nodes=1, split_keys="m") as c:
            c.admin("settings", "set", "replace-after", "1h")
            c.placement.stop()
            c.placement.start()
            c.wait_led()
            self.assertEqual(ignored(c.placement), "")
            c.placement.stop()
            late = ["--replication-factor", "3", "--birth-nodes", "2", "--split-keys", "n",
                    "--replace-after", "10m"]
            c.members.append(c.make_member(2))
            for member in c.members:
                member.launch(late)
                member.wait_ready()
                wait_until("it has logged them", lambda: "set replace-after" in ignored(member))
                for words in ("rules set --replicas 3", "--birth-nodes 2", "range split"):
                    self.assertEqual(ignored(member).count(words), 1, ignored(member))


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main()
