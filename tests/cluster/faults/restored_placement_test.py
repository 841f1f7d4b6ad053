#!/usr/bin/python3
"""What a restored placement knows of the time after its backup: feeds, settings and nodes."""

# Only in CI: it needs several seconds of processor time.

import json
import shutil
import unittest
from typing import Any

import cluster
from backups import PATIENCE_S, Backup
from cluster import Cluster, wait_until


class RestoredPlacement(unittest.TestCase):
    def start(self, **layout: Any) -> Any:
        self.servers = self.enterContext(
            Cluster(secure=True, clock=cluster.PATIENT_CLOCK, **layout))
        self.state = self.servers.path("state")
        self.ask("placement", "--backup", self.state)
        return self.servers

    def must(self, *words: Any) -> str:
        code, out, err = cluster.run(words, PATIENCE_S)
        self.assertEqual(code, 0, f"{words}: {out}{err}")
        return str(out)

    def ask(self, *words: Any) -> str:
        return self.must(*words, "--placement", self.servers.placement_address)

    def put(self, key: str) -> int:
        return int(json.loads(self.must("put", key, "1", "--json", "--timeout-ms", 60000,
                                        "--router", self.servers.router_address))["version"])

    def restore(self) -> None:
        self.servers.placement.kill()
        shutil.rmtree(self.servers.path("placement"))
        self.must("placement", "--restore", self.state,
                  "--data-dir", self.servers.path("placement"))
        self.servers.placement.start(PATIENCE_S)

    def test_a_feed_of_the_last_moment_skips_nothing(self) -> None:
        self.start(nodes=1)
        feed = "feed", "run", "audit", "--to", "-", "--once"
        self.ask(*feed)
        self.put("before")
        self.restore()
        self.put("after")
        self.assertRegex(self.ask(*feed), '(?s)(?=.*"before").*"after"')

    def test_the_nodes_never_hear_the_old_retention(self) -> None:
        servers = self.start(nodes=1)
        node = servers.nodes[0]
        self.ask("admin", "settings", "set", "retention", "1d")
        wait_until("the node hears it", lambda: "retention_s=86400" in node.log(), PATIENCE_S)
        node.stop(PATIENCE_S)
        self.restore()
        self.ask("admin", "settings", "set", "request-window", "2h", "--yes")
        node.start(PATIENCE_S)
        wait_until("the node hears again", lambda: "window_s=7200" in node.log(), PATIENCE_S)
        self.assertNotRegex(node.log(), r"retention_s=600 .*window_s=7200")
        servers.placement.kill()
        servers.placement.start(PATIENCE_S)
        self.assertIn("1440m", self.ask("admin", "settings", "get", "retention").split())

    def test_a_later_node_is_replaced_and_may_still_return(self) -> None:
        servers = self.start(ranges=1)
        late = servers.make_node(4).start(PATIENCE_S)
        servers.nodes.append(late)
        self.ask("admin", "range", "move-replica", "--range", 1, "--from", 2, "--to", 4)
        late.pause()
        self.restore()
        servers.wait_status("it is listed as down", lambda status: [4] == [
            node["id"] for node in status["nodes"] if node["down"]])
        self.assertRegex(self.ask("admin", "status"), "node 4")
        self.ask("admin", "upgrade", "status")
        servers.placement.kill()
        servers.placement.start(PATIENCE_S)
        self.ask("admin", "settings", "set", "replace-after", "1s")
        self.ask("admin", "schedulers", "resume", "repair")
        servers.wait_status("it is replaced", lambda status: [1, 1, 1, 0] == [
            node["replicas"] for node in status["nodes"]] and status["nodes"][3]["down"])
        late.resume()
        servers.wait_status("it is back", lambda status: status["nodes"][3]["name"] == "node4")
        self.put("after")
        self.assertTrue(late.running())

    def test_a_continuous_backup_has_the_latest_state(self) -> None:
        servers = self.start(nodes=1)
        self.ask("admin", "settings", "set", "large-policy", "on")  # users then come as additions
        backup = Backup(servers.path("backup"))
        agent = backup.agent(servers, "--continuous", "--interval", "200ms").launch()
        self.addCleanup(agent.kill)
        backup.wait_restorable(agent)
        # The answer that brings the node this setting also brings it the backup's hold.
        self.ask("admin", "settings", "set", "retention", "1d")
        wait_until("the node hears it", lambda: "retention_s=86400" in servers.nodes[0].log(),
                   PATIENCE_S)
        for change in ("node", "rename", "1", "renamed"), ("user", "add", "ada"):
            self.ask("admin", *change)
            backup.wait_restorable(agent, self.put("a"))
        with open(servers.path("other"), "w") as other:
            other.write("a key")
        code, _, err = cluster.run(
            ["backup", "extract-placement", "--from", backup.url, "--to", other.name], PATIENCE_S)
        self.assertEqual(code, 1, err)
        with open(other.name) as kept:
            self.assertEqual(kept.read(), "a key")
        self.must("backup", "extract-placement", "--from", backup.url, "--to", self.state)
        self.restore()
        self.put("after")
        self.assertIn("ada", self.ask("admin", "user", "list"))
        self.assertIn("renamed", self.ask("admin", "nodes"))
        backup.wait_restorable(agent, self.put("a"))


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main(verbosity=2)
