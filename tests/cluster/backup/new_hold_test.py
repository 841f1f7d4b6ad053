#!/usr/bin/python3
"""A backup or feed that has just begun survives the loss of placement, and a drop stays a drop."""

# Only in CI: it waits for slow heartbeats, which leave time to lose placement between two.

import json
import shutil
import unittest
from typing import Any

import cluster
from backups import PATIENCE_S, Backup
from cluster import Cluster, wait_until

CONTINUOUS = "--continuous", "--interval", "200ms"
RARE_HEARTBEATS = "--node-heartbeat-ms", 6000, "--node-silence-ms", 20000
NEVER_DOWN = "--node-heartbeat-ms", 200, "--node-silence-ms", 600000


class NewHold(unittest.TestCase):
    def start(self, placement_options: Any, nodes: int = 1) -> None:
        """The retention is below a restore's margin, so only a hold keeps any history."""
        self.servers = self.enterContext(Cluster(
            nodes=nodes, ranges=1, placement_options=placement_options,
            node_options=("--retention-s", 48, "--testing-short-retention")))
        self.backup = Backup(self.servers.path("backup"))
        self.put("first")
        self.save_placement()

    def must(self, *words: Any) -> str:
        code, out, err = cluster.run(words, PATIENCE_S)
        self.assertEqual(code, 0, f"{words}: {out}{err}")
        return str(out)

    def ask(self, *words: Any) -> str:
        return self.must(*words, "--placement", self.servers.placement_address)

    def put(self, key: str) -> int:
        return int(json.loads(self.must("put", key, "1", "--json", "--timeout-ms", 60000,
                                        "--router", self.servers.router_address))["version"])

    def holds(self) -> list[str]:
        listed = json.loads(self.ask("admin", "holds", "list", "--json"))
        return [hold["name"] for hold in listed["holds"]]

    def launch(self, process: Any) -> Any:
        self.addCleanup(lambda: process.child and process.kill())
        return process.launch()

    def save_placement(self) -> None:
        self.ask("placement", "--backup", self.servers.path("state"))

    def lose_placement(self) -> None:
        self.servers.placement.kill()
        shutil.rmtree(self.servers.path("placement"))
        self.must("placement", "--restore", self.servers.path("state"),
                  "--data-dir", self.servers.path("placement"))
        self.servers.placement.start(PATIENCE_S)

    def expect_no_gap(self) -> None:
        self.assertEqual(len(self.backup.command("backup", "list")["windows"]), 1)

    def check_first_moment(self) -> None:
        agent = self.launch(self.backup.agent(self.servers, *CONTINUOUS))
        self.backup.wait_restorable(agent)
        self.lose_placement()
        self.backup.wait_restorable(agent, self.put("after"))
        self.expect_no_gap()

    def test_a_continuous_backup_goes_on_from_its_first_moment(self) -> None:
        self.start(RARE_HEARTBEATS)
        self.check_first_moment()

    def test_a_dead_node_neither_blocks_it_nor_causes_a_gap(self) -> None:
        self.start(RARE_HEARTBEATS, nodes=3)
        self.servers.nodes[2].kill()
        self.check_first_moment()

    def test_a_single_run_keeps_its_history(self) -> None:
        self.start(NEVER_DOWN)
        agent = self.backup.agent(self.servers, "--keep-history")
        self.assertEqual(agent.launch().wait(PATIENCE_S), 0, agent.tail())
        self.lose_placement()
        self.put("after")
        self.assertEqual(agent.launch().wait(PATIENCE_S), 0, agent.tail())
        self.expect_no_gap()

    def test_holds_that_no_node_has_heard_of_are_taken_again(self) -> None:
        self.start(NEVER_DOWN)
        self.servers.nodes[0].pause()
        agent = self.launch(self.backup.agent(self.servers, *CONTINUOUS))
        feed = self.launch(cluster.Process("feed", self.servers.directory, [
            "feed", "run", "audit", "--to", "-", "--scan",
            "--placement", self.servers.placement_address]))
        wait_until("both have a hold", lambda: len(self.holds()) == 2, PATIENCE_S)
        self.lose_placement()
        self.servers.nodes[0].resume()
        self.backup.wait_restorable(agent, self.put("after"))
        self.expect_no_gap()
        wait_until("it delivers", lambda: '"after"' in feed.log() or not feed.running(), PATIENCE_S)
        self.assertTrue(feed.running(), feed.tail())

    def test_such_a_hold_is_not_taken_again_after_a_drop(self) -> None:
        self.start(NEVER_DOWN)
        self.servers.nodes[0].pause()
        agent = self.launch(self.backup.agent(self.servers, *CONTINUOUS))
        name, = wait_until("it has a hold", self.holds, PATIENCE_S)
        self.ask("admin", "holds", "drop", name, "--yes")
        self.servers.nodes[0].resume()
        self.assertEqual(agent.wait(PATIENCE_S), 1)
        self.assertIn("was dropped", agent.log())
        self.assertEqual(self.holds(), [])


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main(verbosity=2)
